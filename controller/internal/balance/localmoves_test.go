package balance

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/records"
)

// abandonCopy gives broker 1 a copy of partition 0 of the topic t in the replica's own directory.
func (w *volumeWorld) abandonCopy() {
	t, _ := w.img.TopicByName("t")
	w.futures[replica{image.PartitionKey{Topic: t.ID}, 1}] = &future{path: "/a"}
}

func TestMoveEndsOnceItsCopyIsAbandoned(t *testing.T) {
	for name, abandon := range map[string]func(*volumeWorld){
		"the disk has failed": func(w *volumeWorld) { w.failDisk(1, "/a") },
		"the broker has started without it": func(w *volumeWorld) {
			w.volumes[1] = w.volumes[1][1:]
			w.eachReplica(func(_ *image.Topic, _ *image.Partition, r replica) {
				if r.broker == 1 {
					w.pathOf[r] = "/b"
				}
			})
			w.register(1, 2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := threeCopies(t, kafka44)
			w.store(add(drainDir(1, "/a")))
			w.untilCopying()
			requests := w.requests[1]
			abandon(w)

			w.until("the moves and their throttle end", func() bool { return len(goals.Read(w.img).LocalMoves) == 0 && w.localRate() == 0 })
			if len(w.futures) == 0 || w.requests[1] > requests {
				t.Errorf("%d copies remain, after %d further requests", len(w.futures), w.requests[1]-requests)
			}
		})
	}
}

func TestReplicaWithAnAbandonedCopyGetsNoLocalMove(t *testing.T) {
	w := twoCopies(t, kafka44)
	w.abandonCopy()
	w.wantRefusal(place(0, 1, "/b"), kerr.PolicyViolation, "abandoned copy")

	wantNote(t, w.store(add(drainDir(1, "/a"))), "abandoned copy")
	w.finish()
	w.wantOnDisks(1, 0, 3)
}

func TestPlacementWaitsIfItsReplicaGetsAnAbandonedCopy(t *testing.T) {
	w := twoCopies(t, kafka44)
	w.store(place(0, 1, "/b"))
	w.abandonCopy()
	w.untilBlockedBy("abandoned copy")
	if w.requests[1] > 0 {
		t.Error("the broker has got a request")
	}
	clear(w.futures)
	w.finish()
	w.wantOnDisks(1, 3, 1)
}

func TestCordonInTheHeartbeatsIsEnough(t *testing.T) {
	for name, test := range map[string]struct {
		disks        int
		hidesConfigs bool
		want         []int
		note         string
	}{
		"the only other disk":                       {disks: 2, want: []int{0, 0}, note: `"/b" of broker 1 is cordoned`},
		"the only other disk, with unknown configs": {disks: 2, hidesConfigs: true, want: []int{0, 0}, note: `"/b" of broker 1 is cordoned`},
		"one of two empty disks":                    {disks: 3, want: []int{0, 0, 4}},
		"one of two, with unknown configs":          {disks: 3, hidesConfigs: true, want: []int{0, 0, 0}, note: "may be cordoned"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newVolumeWorld(t, kafka44, 3, slices.Repeat([]int64{10 * gib}, test.disks)...)
			w.staticCordon, w.listsNoCordon, w.hidesConfigs = "/b", true, test.hidesConfigs
			w.topic("t", 30*mib, slices.Repeat([][]int32{{2, 1}, {3, 1}}, 2)...)
			w.collector.Configs.Observe(w.img, w.now)
			w.reportCordons()
			w.ask(add(drainDir(1, "/a")))
			w.steps(4)

			wantNote(t, w.store(add(drainDir(1, "/a"))), test.note)
			w.finish()
			w.wantOnDisks(1, test.want...)

			// Neither does a replica from another broker land on such a disk.
			if test.want[test.disks-1] == 0 {
				if p := w.partition("t", 0); p.Directories[slices.Index(p.Replicas, 3)] == w.volume(3, "/b").id {
					t.Errorf("the partition is %+v", p)
				}
			}
		})
	}
}

func TestWatchKnowsTheCordonsOfTheHeartbeats(t *testing.T) {
	w := twoCopies(t, kafka44)
	w.staticCordon, w.listsNoCordon = "/b", true
	w.reportCordons()
	w.set("relieve.above=85%")
	w.ask(add(rebalance))
	w.until("the disks are polled", func() bool { return len(w.watched().Disks) == 6 })
	for _, disk := range w.watched().Disks {
		if disk.Cordoned != (disk.Path == "/b") {
			t.Errorf("the disk is %+v", disk)
		}
	}
}

func TestMoveToABrokerWithACordonNamesAnotherDirectory(t *testing.T) {
	for cordon, path := range map[string]string{"": "", "/a": "/b", "/b": "/a"} {
		w := newVolumeWorld(t, kafka44, 2, 10*gib, 10*gib)
		w.topic("t", 30*mib, []int32{1})
		w.staticCordon = cordon
		w.reportCordons()
		w.store(add(drain(1)))
		for i := 0; w.reassigning() == 0 && i < 100; i++ {
			w.world.step() // The brokers report no directories in these steps.
		}

		want := records.DirectoryUnassigned
		if path != "" {
			want = w.volume(2, path).id
		}
		p := w.partition("t", 0)
		if got, _ := p.Directory(2); got != want {
			t.Errorf("with the cordon %q, the new replica has the directory %v, expected %v", cordon, got, want)
		}
	}
}

func TestEachPlanSaysWhyAFullDiskGetsNoLocalMoves(t *testing.T) {
	for mention, prepare := range map[string]func(*volumeWorld){
		"Alter on the cluster":  func(w *volumeWorld) { w.isDenied = true },
		"before 4.2":            func(w *volumeWorld) { w.level = kafka39; w.register(1, 2) },
		"is cordoned":           func(w *volumeWorld) { w.staticCordon = "/b" },
		"has room for":          func(w *volumeWorld) { w.volume(1, "/b").otherFiles = 4*gib - 10*mib },
		"share its file system": func(w *volumeWorld) { w.volume(1, "/b").total = 100 * mib },
	} {
		// No other broker can take a replica.
		alone := func(t *testing.T) *volumeWorld {
			w := newVolumeWorld(t, kafka44, 2, 10*gib, 5*gib)
			w.volume(1, "/a").total = 1000 * mib
			w.topic("t", 90*mib, slices.Repeat([][]int32{{1, 2}, {2, 1}}, 5)...)
			prepare(w)
			return w
		}

		t.Run("a rebalance that cannot help: "+mention, func(t *testing.T) {
			if preview, _ := alone(t).ask(add(rebalance)); preview.Moves > 0 || !strings.Contains(preview.Uneven, mention) {
				t.Errorf("the preview is %+v", preview)
			}
		})
		t.Run("a rebalance that uses other brokers: "+mention, func(t *testing.T) {
			w := fullDisk(t, kafka44, 2)
			prepare(w)
			wantNote(t, w.store(add(rebalance)), mention)
		})
		t.Run("the policy: "+mention, func(t *testing.T) {
			w := alone(t)
			w.set("relieve.above=85%")
			w.until("the policy says why", func() bool {
				return slices.ContainsFunc(w.watched().Intents, func(i report.Intent) bool { return i.Held && strings.Contains(i.Reason, mention) })
			})
		})
	}
}

func TestCostOfALocalMoveDoesNotGrowWithTheBroker(t *testing.T) {
	const partitions = 120
	w := newVolumeWorld(t, kafka44, 2, 10*gib, 10*gib)
	w.topic("t", 0, striped(partitions, 2, 2)...)
	w.store(add(drainDir(1, "/a")))
	w.finish()
	w.wantOnDisks(1, 0, partitions)
	if w.longestListing > 2*localSlotsPerBroker+tasksAhead || w.requests[1] > partitions/localSlotsPerBroker {
		t.Errorf("a listing has named %d partitions, and the moves took %d requests", w.longestListing, w.requests[1])
	}
}

func TestWaitingLocalTasksDoNotHoldUpTheOthers(t *testing.T) {
	w := newVolumeWorld(t, kafka44, 3, 10*gib, 10*gib)
	w.topic("waits", 2*mib, slices.Repeat([][]int32{{1, 3}}, 3*tasksAhead)...)
	w.topic("t", mib, slices.Repeat([][]int32{{1, 2}}, 6)...)
	w.store(add(drainDir(1, "/a")))
	w.kill(3)
	w.untilBlockedBy("the one on broker 3 is in sync")
	w.wantOnDisks(1, 3*tasksAhead, 6)
}

func TestRestartAfterTheEndOfADiskDrainLeavesTheGoalsReached(t *testing.T) {
	w := threeCopies(t, kafka44)
	w.store(add(drainDir(1, "/a")))
	w.finish()
	w.volumes[1] = w.volumes[1][1:]
	w.register(1, 2)
	w.until("the goal ends", func() bool { return !goals.HasWork(w.img) })

	w.register(1, 3)
	if p := w.progress(); p.State != report.GoalsReached {
		t.Errorf("the progress is %+v", *p)
	}
}
