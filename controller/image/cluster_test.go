package image_test

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/records"
)

// clusterLog returns the log of a real controller, see testdata/cluster-small/README.md.
func clusterLog(t testing.TB) []records.Batch {
	t.Helper()
	rest, err := os.ReadFile("testdata/cluster-small/00000000000000000000.log")
	if err != nil {
		t.Fatal(err)
	}
	var all []records.Batch
	for len(rest) > 0 {
		b, more, err := records.ParseBatch(rest)
		if err != nil {
			t.Fatal(err)
		}
		all, rest = append(all, b), more
	}
	return all
}

// replayFrom replays the batches of the log that follow the image.
func replayFrom(from *image.Image, log []records.Batch) *image.Image {
	e := from.Edit()
	for _, b := range log {
		if b.BaseOffset() >= from.EndOffset() {
			e.ReplayBatch(b)
		}
	}
	return e.Image()
}

// canonical returns the record in the form of image.jsonl. Lists are sorted if their order has no
// meaning.
func canonical(t *testing.T, r records.Record) string {
	t.Helper()
	version := records.VersionOf(r, records.LatestMetadataVersion)
	b, err := records.AppendJSON(nil, r, version)
	if err != nil {
		t.Fatal(err)
	}
	return sorted(t, r.APIKey().String(), b)
}

func sorted(t *testing.T, kind string, b []byte) string {
	t.Helper()
	var fields map[string]any
	if err := json.Unmarshal(b, &fields); err != nil {
		t.Fatal(err)
	}
	for name, value := range fields {
		list, ok := value.([]any)
		if !ok || name == "replicas" || name == "directories" {
			continue
		}
		slices.SortFunc(list, func(a, b any) int {
			x, _ := json.Marshal(a)
			y, _ := json.Marshal(b)
			return bytes.Compare(x, y)
		})
	}
	b, err := json.Marshal(fields)
	if err != nil {
		t.Fatal(err)
	}
	return kind + " " + string(b)
}

func TestImageOfARealClusterEqualsApaches(t *testing.T) {
	var want []string
	file, err := os.ReadFile("testdata/cluster-small/image.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(bytes.NewReader(file))
	for lines.Scan() {
		var l struct {
			Type string          `json:"type"`
			JSON json.RawMessage `json:"json"`
		}
		if err := json.Unmarshal(lines.Bytes(), &l); err != nil {
			t.Fatal(err)
		}
		want = append(want, sorted(t, l.Type, l.JSON))
	}
	slices.Sort(want)

	var got []string
	i := replayFrom(new(image.Image), clusterLog(t))
	for r := range i.Records() {
		got = append(got, canonical(t, r))
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("image:\n%s\nApache's image:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestImageOfARealClusterHasItsPositionAndQuorum(t *testing.T) {
	log := clusterLog(t)
	last := log[len(log)-1]
	i := replayFrom(new(image.Image), log)
	if positionOf(i) != (position{last.EndOffset(), last.LeaderEpoch(), last.Timestamp()}) || i.InTransaction() {
		t.Errorf("position %+v", positionOf(i))
	}
	if leader, epoch := i.Leader(); epoch != last.LeaderEpoch() || leader < 1 || leader > 2 {
		t.Errorf("leader %d, %d", leader, epoch)
	}
	if i.KRaftVersion() != 1 || len(i.Voters().Voters) == 0 {
		t.Errorf("kraft.version %d, voters %+v", i.KRaftVersion(), i.Voters())
	}
	if i.MetadataVersion() != records.DefaultMetadataVersion || !i.ELREnabled() {
		t.Errorf("metadata.version %v, ELR %v", i.MetadataVersion(), i.ELREnabled())
	}
	if b, ok := i.Broker(103); !ok || b.Epoch > b.RegistrationOffset {
		t.Errorf("broker 103: %+v", b)
	}
}

// position is the position of an image in the log.
type position struct {
	endOffset int64
	epoch     int32
	timestamp int64
}

func positionOf(i *image.Image) position { return position{i.EndOffset(), i.Epoch(), i.Timestamp()} }

func TestCheckpointReplacesTheLogBeforeIt(t *testing.T) {
	log := clusterLog(t)
	want := replayFrom(new(image.Image), log)
	files, err := filepath.Glob("testdata/cluster-small/*.checkpoint")
	if err != nil || len(files) < 5 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		id, ok := records.ParseSnapshotFileName(filepath.Base(file))
		if !ok {
			t.Fatal(file)
		}
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		read, err := image.ReadCheckpoint(id, bytes.NewReader(b))
		if err != nil {
			t.Fatal(err)
		}
		if id.EndOffset > 0 { // the format tool wrote the first one before the log
			replayed := replayFrom(new(image.Image), slices.DeleteFunc(slices.Clone(log), func(b records.Batch) bool {
				return b.EndOffset() > id.EndOffset
			}))
			if diff := harness.DiffImages(read, replayed); diff != "" {
				t.Errorf("%v: checkpoint and log differ: %s", id, diff)
			}
			if positionOf(read) != positionOf(replayed) {
				t.Errorf("%v: position %+v, in the log %+v", id, positionOf(read), positionOf(replayed))
			}
		}
		if diff := harness.DiffImages(replayFrom(read, log), want); diff != "" {
			t.Errorf("%v: checkpoint with the rest of the log and whole log differ: %s", id, diff)
		}
	}
}

func TestCheckpointPreservesEachImageOfARealCluster(t *testing.T) {
	e := new(image.Image).Edit()
	for _, b := range clusterLog(t) {
		e.ReplayBatch(b)
		i := e.Image()
		if i.InTransaction() {
			continue
		}
		var file bytes.Buffer
		if err := i.WriteCheckpoint(&file, i.Timestamp()+1); err != nil {
			t.Fatal(err)
		}
		id := records.SnapshotID{EndOffset: i.EndOffset(), Epoch: i.Epoch()}
		back, err := image.ReadCheckpoint(id, bytes.NewReader(file.Bytes()))
		if err != nil {
			t.Fatal(err)
		}
		if diff := harness.DiffImages(i, back); diff != "" {
			t.Fatalf("at %d: image and checkpoint differ: %s", i.EndOffset(), diff)
		}
		if positionOf(back) != positionOf(i) {
			t.Fatalf("position %+v, in the checkpoint %+v", positionOf(i), positionOf(back))
		}
	}
}

// Nodes write checkpoints while they serve requests. More allocations would mean more garbage
// collection for both.
func TestCheckpointDoesNotAllocateForEachPartition(t *testing.T) {
	level := int16(records.LatestMetadataVersion)
	i := replay(cluster(30, 10, 1000), &records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: level})
	allocations := testing.AllocsPerRun(1, func() {
		if err := i.WriteCheckpoint(io.Discard, 0); err != nil {
			t.Fatal(err)
		}
	})
	if allocations > float64(i.NumPartitions())/10 {
		t.Errorf("%.0f allocations for %d partitions", allocations, i.NumPartitions())
	}
}

func TestBadCheckpointIsRefused(t *testing.T) {
	good := new(bytes.Buffer)
	i := replay(new(image.Image),
		&records.FeatureLevel{Name: "metadata.version", Level: 30},
		&records.Topic{Name: "a", TopicID: id(1)},
	)
	if err := i.WriteCheckpoint(good, 1); err != nil {
		t.Fatal(err)
	}
	at := records.SnapshotID{EndOffset: i.EndOffset(), Epoch: i.Epoch()}
	if _, err := image.ReadCheckpoint(at, bytes.NewReader(good.Bytes())); err != nil {
		t.Fatal(err)
	}
	other := records.SnapshotID{EndOffset: 2, Epoch: 3}
	if _, err := image.ReadCheckpoint(other, bytes.NewReader(good.Bytes())); err == nil {
		t.Error("accepted a checkpoint of another epoch")
	}
	if _, err := image.ReadCheckpoint(at, bytes.NewReader(good.Bytes()[:good.Len()-1])); err == nil {
		t.Error("accepted an incomplete checkpoint")
	}
	bad := new(bytes.Buffer)
	w := new(records.SnapshotHeader).NewWriter(bad, at, 0, nil, nil)
	_ = w.Append([]records.Record{&records.RemoveTopic{TopicID: id(1)}}, 30)
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	var contradiction *image.ReplayError
	if _, err := image.ReadCheckpoint(at, bad); !errors.As(err, &contradiction) {
		t.Errorf("a checkpoint that removes an unknown topic: %v", err)
	}
	open := replay(new(image.Image), &records.BeginTransaction{})
	if err := open.WriteCheckpoint(io.Discard, 0); err == nil {
		t.Error("wrote a checkpoint during a transaction")
	}
}
