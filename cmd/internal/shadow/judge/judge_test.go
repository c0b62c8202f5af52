package judge

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/integration/harness/tier"
	"yakt/raftlog/store"
	"yakt/records"
)

var topicID = records.UUID{7}

// cluster is a log that a test writes as Apache's controller would. Brokers 1, 2 and 3 serve, and broker 1 leads each partition.
type cluster struct {
	t        testing.TB
	epoch    int32
	settings Settings
	cutter   *Cutter
	// tally has the decisions since the setup, and log their batches.
	tally Tally
	log   []byte
}

func newCluster(t testing.TB, partitions int, isr ...int32) *cluster {
	edit := new(image.Image).Edit()
	add := func(r records.Record) { edit.Replay(r, edit.View().EndOffset()) }
	add(&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(records.LatestMetadataVersion)})
	dirs := []records.UUID{{1}, {2}, {3}}
	for i := range dirs {
		add(&records.RegisterBroker{BrokerID: int32(i + 1), IncarnationID: dirs[i], LogDirs: dirs[i : i+1]})
	}
	add(&records.Topic{Name: "orders", TopicID: topicID})
	for id := range int32(partitions) {
		add(&records.Partition{TopicID: topicID, PartitionID: id, Replicas: []int32{1, 2, 3}, ISR: isr, Leader: 1, Directories: dirs})
	}
	edit.Advance(edit.View().EndOffset(), 1, 1)

	c := &cluster{t: t, epoch: 1, settings: Settings{ControllerID: 9, Known: true}}
	c.cutter = NewCutter(edit.Image(), func(s *Stretch) { c.tally.Add(s.After, s.Decisions(c.settings)) })
	return c
}

func (c *cluster) batch(recs ...records.Record) records.Batch {
	b := records.NewBatchBuilder(c.cutter.Head().EndOffset(), c.epoch, 1)
	for _, r := range recs {
		must(c.t, b.Add(r, records.VersionOf(r, records.LatestMetadataVersion)))
	}
	return b.Batch()
}

// write appends records in batches of at most fullBatch.
func (c *cluster) write(recs ...records.Record) {
	for part := range slices.Chunk(recs, fullBatch) {
		b := c.batch(part...)
		c.log = append(c.log, b...)
		must(c.t, c.cutter.Add(b))
	}
}

func (c *cluster) expect(kind Kind, want Counts) {
	c.t.Helper()
	if c.tally.Kinds[kind] != want || c.tally.Total != want {
		c.t.Errorf("want only %s with %+v, got %+v", kind, want, c.tally)
	}
}

// changes gives the first n partitions a leader and an ISR.
func changes(n int, leader int32, isr ...int32) (recs []records.Record) {
	for id := range int32(n) {
		r := records.NewPartitionChange(topicID, id)
		r.Leader = leader
		r.ISR = isr
		recs = append(recs, r)
	}
	return recs
}

var (
	fence    = []records.Record{&records.BrokerRegistrationChange{BrokerID: 1, Fenced: 1}}
	unfence  = []records.Record{&records.BrokerRegistrationChange{BrokerID: 1, Fenced: -1}}
	shutDown = []records.Record{&records.BrokerRegistrationChange{BrokerID: 1, InControlledShutdown: 1}}
)

func TestOperationOfSeveralBatchesIsOneDecision(t *testing.T) {
	tier.Gate(t)
	const n = 25_000
	c := newCluster(t, n, 1)
	c.write(slices.Concat(changes(n, records.NoLeader), fence)...)
	c.expect(Fencing, Counts{Same: 1})

	c.tally = Tally{}
	c.write(slices.Concat(unfence, changes(n, 1))...)
	c.expect(Unfencing, Counts{Same: 1})

	c = newCluster(t, n, 1, 2, 3)
	c.write(slices.Concat(shutDown, changes(n, 2, 2, 3))...)
	c.expect(Shutdown, Counts{Same: 1})
}

func TestOperationThatAFailoverCutsIsNotJudged(t *testing.T) {
	const n = fullBatch + 10
	for kind, recs := range map[Kind][]records.Record{
		Fencing:  slices.Concat(changes(n, 2, 2, 3), fence),
		Shutdown: slices.Concat(shutDown, changes(n, 2, 2, 3)),
	} {
		c := newCluster(t, n, 1, 2, 3)
		c.write(recs[:fullBatch]...)
		c.epoch++
		c.write(&records.NoOp{})
		c.expect(kind, Counts{NotJudged: 1})

		c.write(recs[fullBatch:]...) // The next controller does the rest.
		c.expect(kind, Counts{NotJudged: 1, Same: 1})
	}
}

func TestAnotherResultDiffers(t *testing.T) {
	for name, test := range map[string]struct {
		kind Kind
		recs []records.Record
	}{
		"another successor":   {Fencing, slices.Concat(changes(2, 3, 2, 3), fence)},
		"a forgotten one":     {Fencing, slices.Concat(changes(1, 2, 2, 3), fence)},
		"nobody takes over":   {Shutdown, slices.Concat(shutDown, changes(2, records.NoLeader, 2, 3))},
		"an unpreferred one":  {Election, changes(1, 3)},
		"an ISR of strangers": {ISRChange, changes(1, records.LeaderUnchanged, 1, 4)},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 2, 1, 2, 3)
			c.write(test.recs...)
			c.expect(test.kind, Counts{Differs: 1})
		})
	}
}

func TestUnknownSettingCausesNoAlarm(t *testing.T) {
	for want, settings := range map[Counts]Settings{
		{Same: 1}:      {Known: true, Properties: map[string]string{uncleanKey: "true"}},
		{Differs: 1}:   {Known: true},
		{NotJudged: 1}: {},
	} {
		c := newCluster(t, 1, 1)
		c.settings = settings
		unclean := changes(1, 2, 2)
		unclean[0].(*records.PartitionChange).LeaderRecoveryState = image.Recovering
		c.write(slices.Concat(unclean, fence)...)
		c.expect(Fencing, want)
	}
}

func TestPanicIsADifference(t *testing.T) {
	s := Stretch{Before: new(image.Image), Operations: []Operation{{Kind: Fencing, Broker: 1}}} // There is no such broker.
	d := s.Decisions(Settings{})[0]
	if d.Result != Differs || !strings.Contains(d.Differences[0].YAKt, "panic") {
		t.Errorf("got %+v", d)
	}
}

func TestReportIsBoundedAndHasNoValues(t *testing.T) {
	c := newCluster(t, 1, 1)
	for i := range 100 {
		key := fmt.Sprint(i, strings.Repeat("x", 30_000))
		c.write(&records.Config{ResourceType: image.ConfigTopic, ResourceName: "orders", Name: key, Value: new("hunter2")})
	}
	c.expect(ConfigChange, Counts{Differs: 100})

	text, err := json.Marshal(c.tally.Report())
	must(t, err)
	if len(text) > 30_000 || bytes.Contains(text, []byte("hunter2")) {
		t.Errorf("the report has %d bytes: %.3000s", len(text), text)
	}
}

func TestRecordThatDoesNotFitIsAnError(t *testing.T) {
	c := newCluster(t, 1, 1, 2)
	before := c.cutter.Head()
	err := c.cutter.Add(c.batch(changes(2, 2)...))
	if err == nil || !strings.Contains(err.Error(), "no partition 1") || c.cutter.Head() != before {
		t.Errorf("got %v at offset %d", err, c.cutter.Head().EndOffset())
	}
}

func TestDirectoryIsJudgedFromItsOldestCheckpoint(t *testing.T) {
	dir := t.TempDir()
	logDir := filepath.Join(dir, store.MetadataDir)
	must(t, os.Mkdir(logDir, 0o700))
	identity := "version=1\nnode.id=9\ncluster.id=MkU3OEVBNTcwNTJENDM2Qk\ndirectory.id=1EXY6aqzQY-32P5TStzaFg\n"
	must(t, os.WriteFile(filepath.Join(dir, store.MetaFile), []byte(identity), 0o600))

	c := newCluster(t, 2, 1, 2, 3)
	first := c.cutter.Head()
	c.write(slices.Concat(changes(2, 2, 2, 3), fence)...)
	for _, img := range []*image.Image{first, c.cutter.Head()} {
		var file bytes.Buffer
		must(t, img.WriteCheckpoint(&file, 1))
		id := records.SnapshotID{EndOffset: img.EndOffset(), Epoch: 1}
		must(t, os.WriteFile(filepath.Join(logDir, id.FileName()), file.Bytes(), 0o600))
	}
	unfinished := c.batch(unfence...)[:30]
	must(t, os.WriteFile(filepath.Join(logDir, fmt.Sprintf("%020d.log", first.EndOffset())), append(c.log, unfinished...), 0o600))

	report, err := Directory(t.Context(), dir, nil)
	must(t, err)
	if report.Total != (Counts{Same: 1}) || report.From != first.EndOffset() || slices.Contains(report.NeverSeen, Fencing) {
		t.Errorf("got %+v", report)
	}
	if files, _ := os.ReadDir(dir); len(files) != 2 {
		t.Errorf("the directory now has %v", files)
	}
}

func TestDeletionOfACredentialIsJudgedInsideATransactionToo(t *testing.T) {
	c := newCluster(t, 1, 1)
	c.write(&records.UserScramCredential{Name: "alice", Mechanism: image.ScramSHA256, Iterations: 4096})

	c.tally = Tally{}
	removal := &records.RemoveUserScramCredential{Name: "alice", Mechanism: image.ScramSHA256}
	c.write(new(records.BeginTransaction), removal, new(records.EndTransaction))
	c.expect(CredentialChange, Counts{Same: 1})
}
