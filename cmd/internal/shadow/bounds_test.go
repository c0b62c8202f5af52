package shadow

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// The cluster keeps its size, but names, epochs and differences never repeat.
func TestLongLogFillsNeitherMemoryNorDisk(t *testing.T) {
	tier.Gate(t)
	const (
		rounds       = 2000
		historyLimit = 256 << 10
		tallyLimit   = 64 << 10
		// growthLimit is a third of what the batches of those rounds take.
		growthLimit = 512 << 10
	)
	dir := t.TempDir()
	f := startFollowerWithin(t, dir, historyLimit)
	disks, replicas := []records.UUID{{1}}, []int32{1}
	f.send(1, bootstrap, &records.RegisterBroker{BrokerID: 1, IncarnationID: disks[0], LogDirs: disks})

	epoch := int32(1)
	heapAfterRounds := func() int64 {
		for range rounds {
			epoch++
			id := records.UUID{2, byte(epoch >> 8), byte(epoch)}
			name := fmt.Sprint(epoch, strings.Repeat("x", 200))
			f.send(epoch, &records.Topic{Name: name, TopicID: id},
				&records.Partition{TopicID: id, Replicas: replicas, ISR: replicas, Leader: 1, Directories: disks},
				&records.Config{ResourceType: image.ConfigTopic, ResourceName: name, Name: "unknown." + name, Value: new("1")},
				&records.RemoveTopic{TopicID: id})
			f.commitAll()
			if epoch%200 == 1 {
				f.waitForHistory(t)
			}
		}

		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // The second one empties the pools.
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	warm := heapAfterRounds()
	growth := heapAfterRounds() - warm
	f.stop()

	var size int64
	must(t, filepath.Walk(dir, func(_ string, file fs.FileInfo, err error) error {
		if err == nil && !file.IsDir() {
			size += file.Size()
		}
		return err
	}))
	t.Logf("the heap has grown by %d bytes, and the files have %d", growth, size)
	if growth > growthLimit || size > historyLimit+tallyLimit {
		t.Errorf("want at most %d and %d", growthLimit, historyLimit+tallyLimit)
	}
	if total := f.shadow.report().Total; total.Same < 2*rounds || total.Differs < 2*rounds || size < historyLimit/2 {
		t.Errorf("the log is too short to show a limit: %+v", total)
	}
}

// waitForHistory returns once the history's queue, which has a far higher limit, is empty.
func (f *follower) waitForHistory(t *testing.T) {
	harness.Eventually(t, time.Minute, "the history has the last batch", func() error {
		page, err := f.shadow.history.Read(t.Context(), events.Query{Limit: 1})
		if err == nil && (len(page.Events) == 0 || page.Events[0].Offset < f.shadow.Image().EndOffset()-1) {
			return fmt.Errorf("it ends with %+v", page.Events)
		}
		return err
	})
}
