package apache

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestRestoreLeavesTopicDataOnBrokers restores a backup while a broker runs that knows later
// records. The broker keeps serving clients until it is restarted with an empty copy of the log.
// Once the loss is accepted, it serves the topics of the backup, and keeps the data of the others.
func TestRestoreLeavesTopicDataOnBrokers(t *testing.T) {
	tier.Soak(t, "brokers")
	needJava(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	y := harness.StartYakt(t)
	b := StartBroker(t, Current, 101, y, ByBootstrapServers(y))
	b.WaitRunning(t)
	client := b.Client(t)
	create := func(topic string) {
		t.Helper()
		if err := createOn(ctx, client, topic, b.ID); err != nil {
			t.Fatal(err)
		}
		produce(t, ctx, client, topic, 100)
	}
	create("earlier")
	work := harness.TempDir(t)
	file := filepath.Join(work, "metadata.backup")
	runYakt(t, "backup", "--server", y.Addr, file)
	create("later")

	y.Kill()
	y.Dir = filepath.Join(work, "new")
	runYakt(t, "restore", file, "-d", y.Dir, "--yes")
	y.Launch() // it is not ready while the broker waits
	named := func(out string) bool { return strings.Contains(out, "broker's metadata log is ahead") }
	if err := y.Process().Output().WaitFor(ctx, named); err != nil {
		t.Fatal(err)
	}
	produce(t, ctx, client, "later", 100)
	checkNamed := func(want bool) {
		t.Helper()
		status := runYakt(t, "quorum", "status", "--server", y.Addr)
		if strings.Contains(status, "broker 101 gets no metadata, because") != want {
			t.Error(status)
		}
	}
	checkNamed(true)
	waitCheck(t, y, "BROKER_KNOWS_LOST_RECORDS")
	b.CheckUp(t)

	b.Stop(t)
	data := b.dataDir()
	b.discardMetadata(t)
	b.Start(t)
	waitCheck(t, y, "it has discarded a newer metadata log")
	runYakt(t, "accept-loss", "--yes", "--server", y.Addr)
	b.WaitRunning(t)
	checkNamed(false)
	consume(t, ctx, b.Client(t, kgo.ConsumeTopics("earlier")), 100)
	kept, err := filepath.Glob(filepath.Join(data, "later-0.*-stray", "*.log"))
	if err != nil || len(kept) != 1 {
		t.Fatal(kept, err)
	}

	// The steps of docs/recover/disasters.md serve these messages again.
	if err := createOn(ctx, client, "later", b.ID); err != nil {
		t.Fatal(err)
	}
	b.WaitServing(t)
	b.Stop(t)
	stray, now := filepath.Dir(kept[0]), filepath.Join(data, "later-0")
	for _, step := range []func() error{
		func() error {
			return os.Rename(filepath.Join(now, "partition.metadata"), filepath.Join(stray, "partition.metadata"))
		},
		func() error { return os.RemoveAll(now) },
		func() error { return os.Rename(stray, now) },
		func() error { return removeIndexes(now) },
	} {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
	b.Start(t)
	b.WaitUnfenced(t)
	consume(t, ctx, b.Client(t, kgo.ConsumeTopics("later")), 200)

	// Retention goes by the same timestamps as this lookup. With the stray folder's time index, all messages date from 1970.
	sinceAnHour := kgo.NewOffset().AfterMilli(time.Now().Add(-time.Hour).UnixMilli())
	consume(t, ctx, b.Client(t, kgo.ConsumeTopics("later"), kgo.ConsumeResetOffset(sinceAnHour)), 200)
}

// removeIndexes deletes the offset indexes and the time indexes in the folder of a partition.
func removeIndexes(folder string) error {
	for _, pattern := range []string{"*.index", "*.timeindex"} {
		files, err := filepath.Glob(filepath.Join(folder, pattern))
		if err != nil {
			return err
		}
		for _, file := range files {
			if err := os.Remove(file); err != nil {
				return err
			}
		}
	}
	return nil
}
