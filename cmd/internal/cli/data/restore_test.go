package data

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/datadir"
	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// restoreOf returns the command that restores some sources into the directory "new".
func restoreOf(sources ...string) *Restore {
	return &Restore{Sources: sources, DataDir: "new", NodeID: new(int32(1)), Advertise: "node.example:5010", Yes: true}
}

// restoredImage runs a restore, and returns the metadata in the new directory.
func restoredImage(t *testing.T, restore *Restore) *image.Image {
	t.Helper()
	if err := cmdtest.Execute(t, restore, io.Discard); err != nil {
		t.Fatal(err)
	}
	stopped, err := datadir.OpenStopped(restore.DataDir)
	if err != nil {
		t.Fatal(err)
	}
	defer stopped.Close()
	img, err := datadir.ReplayLog(stopped, nil)
	if err != nil {
		t.Fatal(err)
	}
	return img
}

func topicNames(img *image.Image) string {
	var names []string
	for topic := range img.Topics() {
		names = append(names, topic.Name)
	}
	return strings.Join(names, " ")
}

// backUp saves a directory in a file.
func backUp(t *testing.T, dir string) string {
	t.Helper()
	if err := cmdtest.Execute(t, &Backup{File: dir + ".backup", Dir: dir}, io.Discard); err != nil {
		t.Fatal(err)
	}
	return dir + ".backup"
}

// refusal runs a restore that must fail and write nothing, and returns all that it has printed.
func refusal(t *testing.T, restore *Restore) string {
	t.Helper()
	var printed bytes.Buffer
	err := cmdtest.Execute(t, restore, &printed)
	if names, _ := filepath.Glob("new*"); err == nil || len(names) > 0 {
		t.Fatalf("expected a refusal, and got %v and the files %v:\n%s", err, names, &printed)
	}
	return printed.String() + err.Error()
}

func checkHas(t *testing.T, text string, fragments ...string) {
	t.Helper()
	for _, fragment := range fragments {
		if !strings.Contains(text, fragment) {
			t.Errorf("the output lacks %q:\n%s", fragment, text)
		}
	}
}

func TestRestoreTakesTheNewestSourceAndChangesNone(t *testing.T) {
	t.Chdir(t.TempDir())
	old := newTestLog(t)
	newer := old.topic("second", 1).elect(2)
	newest := newer.compacted().topic("third", 1)
	sources := []string{
		backUp(t, old.onBroker("in/a", 101)), newer.writeTo("in/b", 101, true), newest.onBroker("in/c", 102),
		testLog{t: t}.onBroker("in/emptied", 103),
	}
	before := filesIn(t, "in")

	preview := restoreOf(sources...)
	preview.Yes = false
	var printed bytes.Buffer
	if err := cmdtest.Execute(t, preview, &printed); err != nil {
		t.Fatal(err)
	}
	checkHas(t, strings.Join(strings.Fields(printed.String()), " "),
		"in/a.backup backup of broker 101 1 7 ", "in/b broker 101 2 10 ", "in/c broker 102 2 12 ", "chosen in/emptied broker 103 0 0 ")

	if got := topicNames(restoredImage(t, restoreOf(sources...))); got != "old second third" {
		t.Errorf("the restore has the topics %s", got)
	}
	if !maps.Equal(before, filesIn(t, "in")) {
		t.Error("a source has changed")
	}

	inside := restoreOf(sources...)
	inside.DataDir = "in/c/new"
	checkHas(t, laterRefusal(t, inside), "outside the source in/c")
}

func TestPreviewWarnsOfALossUnlessItHasTheLogsOfAllBrokers(t *testing.T) {
	t.Chdir(t.TempDir())
	log := newTestLog(t)
	older, newer, third := log.onBroker("older", 101), log.topic("second", 1).onBroker("newer", 102), log.onBroker("third", 103)
	preview := func(choice string, sources ...string) string {
		restore := restoreOf(sources...)
		restore.Yes, restore.Choose = false, choice
		var printed bytes.Buffer
		if err := cmdtest.Execute(t, restore, &printed); err != nil {
			t.Fatal(err)
		}
		return printed.String()
	}

	checkHas(t, preview("", older, newer, third), "this log has all their records")
	checkHas(t, preview("", older, newer), "A restore loses")
	checkHas(t, preview(older, older, newer, third), "A restore loses")
}

// laterRefusal is refusal after an earlier restore.
func laterRefusal(t *testing.T, restore *Restore) string {
	t.Helper()
	if err := os.RemoveAll("new"); err != nil {
		t.Fatal(err)
	}
	return refusal(t, restore)
}

func TestWhichOfTwoLogsIsRestored(t *testing.T) {
	old := newTestLog(t).idle()
	ahead := old.topic("lost", 1).idle()
	onlyIdle := old.idle()
	jumped := old.restored().idle()
	producerIDs := &records.ProducerIDs{BrokerID: 101, NextProducerID: 1000}

	for name, test := range map[string]struct {
		controller, broker testLog
		want               string
	}{
		"the controller is ahead":             {ahead, old, "controller"},
		"its snapshot is ahead":               {ahead.elect(2).compacted(), old, "controller"},
		"the broker is ahead":                 {old, ahead.compacted().idle(), "broker"},
		"a restore of all that it has":        {ahead.restored().topic("later", 1), old, "controller"},
		"a restore":                           {jumped, ahead, "broker"},
		"a restore, and idle records":         {jumped, onlyIdle, "broker"},
		"a restore in a snapshot":             {jumped.compacted(), ahead.compacted(), "broker"},
		"a restore of a snapshot":             {old.compacted().restored(), ahead, "broker"},
		"a restore with a longer log":         {jumped.idle().idle().idle().compacted(), ahead, "broker"},
		"two restores":                        {jumped.restored(), ahead, "broker"},
		"a restore and a change":              {jumped.topic("later", 1), ahead, asks},
		"a change in the snapshot":            {jumped.topic("later", 1).compacted(), ahead, asks},
		"a change that no broker has":         {jumped.topic("later", 1), onlyIdle, asks},
		"a change that brokers have":          {jumped.followed().topic("later", 1), onlyIdle, "controller"},
		"a restore that brokers follow":       {jumped.followed(), onlyIdle, "controller"},
		"the same, and a lost change":         {jumped.followed(), ahead, "broker"},
		"a restore of a diverged log":         {old.elect(2).topic("later", 1).restored().compacted(), ahead, asks},
		"an old volume":                       {old.elect(2).idle(), ahead, "broker"},
		"an old volume, and idle records":     {old.elect(2).idle().idle(), onlyIdle, "broker"},
		"an old volume, and a snapshot":       {old.elect(2).idle(), ahead.compacted(), "broker"},
		"an old volume and a change":          {old.elect(2).topic("later", 1), ahead, asks},
		"an epoch that is used twice":         {old.topic("other", 1).idle().idle(), ahead, asks},
		"the same, behind a snapshot":         {old.topic("other", 1).compacted().add(producerIDs), ahead.idle(), asks},
		"an uncommitted idle record":          {onlyIdle, old.elect(2).topic("later", 1), "broker"},
		"an epoch that a restore has skipped": {ahead.restored().compacted(), old.elect(2).topic("later", 1), asks},
		"an epoch that a snapshot lacks":      {ahead.compacted().elect(3), old.elect(2).topic("later", 1), asks},
		"a loss that a broker has revealed":   {old.elect(2).idle().idle().observed(old).compacted(), ahead, "broker"},
		"equal metadata in two snapshots":     {old.elect(2).compacted(), onlyIdle.compacted(), "broker"},
		"a partition epoch that goes back":    {old.add(partitionOf("old", 0, 5)), old.topic("other", 9).elect(2).compacted(), asks},
		"a snapshot without producer ids":     {old.topic("other", 9).elect(2).compacted(), ahead.add(producerIDs), asks},
		"a snapshot without a partition":      {old.topic("other", 9).elect(2).compacted(), old.add(partitionOf("old", 1, 0)), asks},
		"a snapshot with an earlier broker":   {old.topic("other", 9).compacted(), ahead.add(&records.RegisterBroker{BrokerID: 101, BrokerEpoch: 13}), asks},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			checkChoice(t, test.want, test.controller.onController("controller"), test.broker.onBroker("broker", 101))
		})
	}
}

// TestWhichOfTwoControllersIsRestored also gives the log of a broker that both contain, which must decide nothing.
func TestWhichOfTwoControllersIsRestored(t *testing.T) {
	old := newTestLog(t).withVoter("a")
	for name, test := range map[string]struct {
		a, b testLog
		want string
	}{
		"a restore":                     {old.idle(), old.restored(), "a"},
		"a restore that stores no loss": {old.idle(), old.continued(records.Restoration{}), "a"},
		"a complete migration":          {old.idle(), old.continued(records.Restoration{Proven: 1}), "b"},
		"a removal that a has missed":   {old.topic("later", 1), old.elect(2).withVoter("b"), asks},
		"the same, without a change":    {old.idle().idle(), old.elect(2).withVoter("b"), "b"},
		"a restore is no removal":       {old.topic("later", 1), old.restored().withVoter("b"), "a"},
		"a has joined later":            {old.withVoter("b").withVoter("a").topic("later", 1), old.withVoter("b"), "a"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			checkChoice(t, test.want, test.a.onController("a"), test.b.onController("b"), old.onBroker("behind", 101))
		})
	}
}

// asks stands for a restore that lets the operator choose.
const asks = ""

// checkChoice checks which source a restore takes, in both orders of the arguments.
func checkChoice(t *testing.T, want string, sources ...string) {
	t.Helper()
	for range 2 {
		result, err := (&Restore{Sources: sources, Check: true}).Run(t.Context(), io.Discard)
		got := asks
		if err == nil {
			got = result.(checkedSources).chosen.Name
		} else if !strings.Contains(err.Error(), "--choose") {
			t.Fatal(err)
		}
		if got != want {
			t.Errorf("of %v the restore takes %q, expected %q", sources, got, want)
		}
		slices.Reverse(sources)
	}
}

func TestOperatorChoosesBetweenDivergedLogs(t *testing.T) {
	t.Chdir(t.TempDir())
	old := newTestLog(t)
	restore := restoreOf(old.topic("left", 1).onBroker("a", 101), old.restored().followed().topic("right", 1).onBroker("b", 102))
	checkHas(t, refusal(t, restore), "--choose",
		"To restore a instead of b has this cost:\n- the topic \"right\" vanishes",
		"To restore b instead of a has this cost:\n- the topic \"left\" vanishes")

	restore.Choose = "c"
	checkHas(t, refusal(t, restore), "not among the sources")
	restore.Choose = "a/"
	if got := topicNames(restoredImage(t, restore)); got != "left old" {
		t.Errorf("the restore has the topics %s", got)
	}
}

func TestEpochsRiseAboveThoseOfAllSources(t *testing.T) {
	t.Chdir(t.TempDir())
	const heardOf, partitionEpoch = 150_000_000, 900_000_000
	old := newTestLog(t)
	behind := old.onBroker("behind", 102)
	state := fmt.Appendf(nil, `{"leaderId":1,"leaderEpoch":%d}`, heardOf)
	old.must(os.WriteFile(filepath.Join(behind, datadir.MetadataDir, "quorum-state"), state, 0o600))
	lost := old.restored().add(partitionOf("old", 0, partitionEpoch))

	img := restoredImage(t, restoreOf(old.topic("new", 1).onBroker("ahead", 101), backUp(t, behind), lost.onController("lost")))
	if topicNames(img) != "new old" || img.Epoch() <= heardOf || img.Restore().Epoch <= partitionEpoch {
		t.Errorf("the restore has the topics %s, the epoch %d, and %+v", topicNames(img), img.Epoch(), img.Restore())
	}
}

func TestRestoreNamesEachUnusableSource(t *testing.T) {
	t.Chdir(t.TempDir())
	log := newTestLog(t)
	good := log.onBroker("good", 101)

	log.must(os.RemoveAll(filepath.Join(log.onBroker("data-only", 102), datadir.MetadataDir)))
	log.must(os.Remove(filepath.Join(log.onBroker("nameless", 102), "meta.properties")))
	log.must(os.WriteFile("text", []byte("no backup"), 0o600))
	checkHas(t, refusal(t, restoreOf(good, "data-only", "nameless", "text", "missing", "good/"+datadir.MetadataDir)),
		"data-only has no metadata log", "metadata.log.dir", "nameless has no meta.properties", "text is damaged", "open missing",
		datadir.MetadataDir+" has no meta.properties", "broker 101")

	foreign := filepath.Join(log.onBroker("foreign", 102), "meta.properties")
	log.must(os.WriteFile(foreign, []byte("version=1\nnode.id=102\ncluster.id=other\ndirectory.id="+testCluster), 0o600))
	restore := restoreOf(good, "foreign")
	restore.Choose = good
	checkHas(t, refusal(t, restore), "different clusters", "good to "+testCluster, "foreign to other")
	checkHas(t, refusal(t, restoreOf(testLog{t: t}.onBroker("empty", 101))), "is empty")
}

func TestOnlyAHalfWrittenLastBatchIsNoDamage(t *testing.T) {
	tier.Gate(t)
	whole := newTestLog(t).compacted().topic("second", 1).topic("third", 1)
	second, third := segmentName(whole.batches[0].BaseOffset()), segmentName(whole.batches[1].BaseOffset())
	checkpoint := records.SnapshotID{EndOffset: whole.start.EndOffset(), Epoch: 1}.FileName()
	flip := func(at int) func([]byte) []byte {
		return func(b []byte) []byte { b[at] ^= 0x10; return b }
	}
	cut := func(b []byte) []byte { return b[:len(b)-20] }

	for name, test := range map[string]struct {
		file    string
		change  func([]byte) []byte
		damaged bool
		// readable has the topics of a restore.
		readable string
	}{
		"the end is cut":              {third, cut, false, "old second"},
		"the header is cut":           {third, func(b []byte) []byte { return b[:5] }, false, "old second"},
		"zeros follow":                {third, func(b []byte) []byte { return append(b, make([]byte, 4096)...) }, false, "old second third"},
		"zeros replace the end":       {third, func(b []byte) []byte { return append(b[:70], make([]byte, 4096)...) }, false, "old second"},
		"a bit of the last batch":     {third, flip(70), true, "old second"},
		"the length of the last one":  {third, flip(10), true, "old second"},
		"an earlier segment is cut":   {second, cut, true, "old"},
		"an earlier segment is empty": {second, func([]byte) []byte { return nil }, true, "old"},
		"a bit of the snapshot":       {checkpoint, flip(200), true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			path := filepath.Join(whole.writeTo("suspect", 101, true), datadir.MetadataDir, test.file)
			content, err := os.ReadFile(path)
			whole.must(err)
			whole.must(os.WriteFile(path, test.change(content), 0o600))

			restore := restoreOf("suspect", newTestLog(t).onBroker("intact", 102))
			if test.damaged {
				checkHas(t, refusal(t, restore), "suspect is damaged", "--choose")
				restore.Choose = "suspect"
			}
			if test.readable == "" {
				checkHas(t, refusal(t, restore), "no readable record")
			} else if got := topicNames(restoredImage(t, restore)); got != test.readable {
				t.Errorf("the restore has the topics %q, expected %q", got, test.readable)
			}
		})
	}
}

// A broker that has the beginning of the transaction must not count as ahead, and must get a snapshot that ends it.
func TestOpenTransactionIsAborted(t *testing.T) {
	tier.Gate(t)
	t.Chdir(t.TempDir())
	open := newTestLog(t).add(&records.BeginTransaction{}).topic("unfinished", 2)
	img := restoredImage(t, restoreOf(backUp(t, open.onBroker("broker", 101))))
	mark := img.ContinuationAfter(1)
	if topicNames(img) != "old" || img.InTransaction() || mark == nil || mark.Offset != open.img.EndOffset() || mark.LastEpoch != 1 {
		t.Fatalf("the restore has the topics %s, and continues at %+v", topicNames(img), mark)
	}

	n := cmdtest.RunFixedNode(t, "new")
	if start := n.Log().StartOffset(); start <= open.img.EndOffset() {
		t.Errorf("the log starts at offset %d, so the broker would stay in the transaction", start)
	}
	if got := topicNames(n.Controller().Image()); got != "old" {
		t.Errorf("the controller has the topics %s", got)
	}

	finished := open.add(&records.EndTransaction{}).onBroker("finished", 102)
	restore := restoreOf("broker", finished)
	restore.DataDir = "second"
	if got := topicNames(restoredImage(t, restore)); got != "old unfinished" {
		t.Errorf("with the end of the transaction, the restore has the topics %s", got)
	}
}

func TestSealedDirectoryIsNotPreferred(t *testing.T) {
	t.Chdir(t.TempDir())
	old := newTestLog(t)
	old.must(migrate.Seal(old.topic("later", 1).onController("sealed")))
	old.must(migrate.Seal(old.idle().onController("idle")))
	checkHas(t, refusal(t, restoreOf("sealed", old.onBroker("broker", 101))), "sealed has changes", "--choose")
	checkChoice(t, "broker", "idle", "broker")
}

func TestRestoreFromControllers(t *testing.T) {
	tier.Gate(t)
	t.Chdir(t.TempDir())
	nodes, addr := cmdtest.RunQuorum(t, cmdtest.SettingsIn("1"))
	cmdtest.MakeChanges(t, nodes[0].Controller(), 0, 0)
	backup := &Backup{File: "early.backup"}
	backup.Server, backup.Timeout = addr, time.Minute
	if err := cmdtest.Execute(t, backup, io.Discard); err != nil {
		t.Fatal(err)
	}
	checkHas(t, refusal(t, restoreOf("1")), "a controller is running on 1")

	// Node 1 is removed after changes that the backup lacks.
	cmdtest.MakeChanges(t, nodes[0].Controller(), 1, 0)
	want := nodes[0].Controller().Image()
	harness.Eventually(t, time.Minute, "node 1 is removed", func() error {
		if voters := nodes[1].Controller().Image().Voters().Voters; voters[0].ID == 1 {
			return errors.Join(errors.New("it still votes"), removeVoter(t, []string{addr, nodes[1].Addr(), nodes[2].Addr()}, voters[0]))
		}
		return nil
	})
	for _, n := range nodes {
		cmdtest.StopNode(t, n)
	}
	before := filesIn(t, "1")

	restore := restoreOf("1", "early.backup")
	checkHas(t, refusal(t, restore), "removed from the quorum", `"1-0-0" vanishes`)
	restore.Choose = "1"
	if got := restoredImage(t, restore); topicNames(got) != topicNames(want) {
		t.Errorf("the restore has the topics %s", topicNames(got))
	}
	if !maps.Equal(before, filesIn(t, "1")) {
		t.Error("the source has changed")
	}

	// The restored directory is a source like any other, also when it has lost a file.
	again := &Restore{Sources: []string{"early.backup", "new"}, DataDir: "again", Advertise: "node.example:5010", Yes: true}
	if got := restoredImage(t, again); topicNames(got) != topicNames(want) {
		t.Errorf("the second restore has the topics %s", topicNames(got))
	}
	manifests, _ := filepath.Glob("again/raft/MANIFEST-*")
	for _, path := range manifests {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	checkHas(t, laterRefusal(t, restoreOf("early.backup", "again")), "again is damaged", "--choose=again")
}

// removeVoter sends the request to each node, because the leader changes.
func removeVoter(t *testing.T, addrs []string, voter records.Voter) error {
	request := kmsg.NewPtrRemoveRaftVoterRequest()
	request.VoterID, request.VoterDirectoryID = voter.ID, voter.DirectoryID
	for _, addr := range addrs {
		conn, err := harness.DialKafka(t.Context(), addr, "test")
		if err != nil {
			return err
		}
		_, err = conn.Request(request)
		if err := errors.Join(err, conn.Close()); err != nil {
			return err
		}
	}
	return nil
}

// BenchmarkRestoreFromThreeBrokers restores a million partitions. Two brokers have them in a snapshot, and one in segments.
func BenchmarkRestoreFromThreeBrokers(b *testing.B) {
	b.Chdir(b.TempDir())
	const partitionsPerTopic = 1000
	log := newTestLog(b)
	for i := range tier.BenchmarkSize(1000, 2) {
		log = log.topic(fmt.Sprint("topic-", i), partitionsPerTopic)
	}
	sources := []string{
		log.onBroker("101", 101), log.compacted().idle().onBroker("102", 102), log.idle().compacted().idle().onBroker("103", 103),
	}

	for b.Loop() {
		log.must(os.RemoveAll("new"))
		log.must(cmdtest.Execute(b, restoreOf(sources...), io.Discard))
	}
}
