package balance

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/records"
)

// threeCopies returns three brokers with two disks, and six partitions that have a replica on each of them.
func threeCopies(t *testing.T, level int16) *volumeWorld {
	w := newVolumeWorld(t, level, 3, 10*gib, 10*gib)
	w.topic("t", 30*mib, striped(6, 3, 3)...)
	return w
}

// twoCopies is threeCopies with two replicas of each partition, so a third broker can take any of them. Broker 1 leads none.
func twoCopies(t *testing.T, level int16) *volumeWorld {
	w := newVolumeWorld(t, level, 3, 10*gib, 10*gib)
	w.topic("t", 30*mib, slices.Repeat([][]int32{{2, 1}, {3, 1}}, 2)...)
	return w
}

func wantNote(t *testing.T, preview report.Preview, words ...string) {
	t.Helper()
	for _, text := range words {
		if !strings.Contains(strings.Join(preview.Notes, "\n"), text) {
			t.Errorf("no note mentions %q: %q", text, preview.Notes)
		}
	}
}

func (w *volumeWorld) untilBlockedBy(words string) {
	w.Helper()
	w.until("blocked by "+words, func() bool {
		p := w.progress()
		saysIt := func(named report.NamedPartition) bool { return strings.Contains(named.Reason, words) }
		return p.State == report.GoalsBlocked && (strings.Contains(p.Reason, words) || slices.ContainsFunc(p.Blocked.First, saysIt))
	})
}

func TestDrainedDiskIsEmptiedOntoTheOtherDisks(t *testing.T) {
	w := newVolumeWorld(t, kafka44, 3, 10*gib, 10*gib, 10*gib)
	w.topic("t", 30*mib, striped(6, 3, 3)...)
	w.topic("empty", 0, striped(6, 3, 3)...)
	change := add(drainDir(1, "/a/"))
	change.ListMoves = true
	preview := w.store(change)
	if preview.Moves != 12 || preview.LocalMoves != 12 || preview.Bytes != 180*mib || len(preview.Assignments[0].LogDirs) != 3 {
		t.Errorf("the preview is %+v", preview)
	}
	wantNote(t, preview, "metadata log")

	w.untilCopying()
	w.wantCordon(1, "/a")
	w.failOver()
	w.until("the goal is reached", func() bool {
		if copies := w.numCopies(1); copies > 4 {
			t.Fatalf("%d replicas move at once", copies)
		}
		return w.progress().State == report.GoalsReached
	})
	w.finish()
	w.wantOnDisks(1, 0, 6, 6)
	w.wantCordon(1, "/a")
	if w.moves() > 0 || len(w.requests) > 1 {
		t.Errorf("%d replicas went to other brokers, and the requests were %v", w.moves(), w.requests)
	}
}

func TestOnlyReplicaMovesLocallyOnlyAsALastResort(t *testing.T) {
	for brokers, wantLocal := range map[int]int{1: 2, 3: 0} {
		w := newVolumeWorld(t, kafka44, brokers, 10*gib, 10*gib)
		w.topic("t", 30*mib, slices.Repeat([][]int32{{1}}, 2)...)
		if preview := w.store(add(drainDir(1, "/a"))); preview.Moves != 2 || preview.LocalMoves != wantLocal {
			t.Errorf("with %d brokers, the preview is %+v", brokers, preview)
		}
		w.finish()
		w.wantOnDisks(1, 0, wantLocal)
	}
}

func TestDrainOfADiskEndsWithTheDisk(t *testing.T) {
	for name, change := range map[string]func(*volumeWorld){
		"removed":  func(w *volumeWorld) { w.volumes[1] = w.volumes[1][1:] },
		"replaced": func(w *volumeWorld) { w.volumes[1][0].id = records.UUID{8} },
		"kept":     nil,
	} {
		t.Run(name, func(t *testing.T) {
			w := threeCopies(t, kafka44)
			w.store(add(drainDir(1, "/a")))
			w.finish()

			w.kill(1)
			w.steps(200)
			w.wantCordon(1, "")
			if state := w.progress().State; state != report.GoalsReached {
				t.Errorf("the state is %s while the broker is stopped", state)
			}

			if change != nil {
				change(w)
			}
			delete(w.conditions, 1)
			w.register(1, 2)
			w.steps(20)
			if stays := len(w.progress().Goals) > 0; stays != (change == nil) {
				t.Errorf("the goals are %v", w.progress().Goals)
			}
			if change == nil {
				w.wantCordon(1, "/a")
			} else {
				w.wantCordon(1, "")
			}
		})
	}
}

func TestMetadataDoesNotProveTheEndOfALocalMove(t *testing.T) {
	w := newVolumeWorld(t, kafka44, 1, 10*gib, 10*gib)
	w.topic("t", mib, []int32{1})
	w.holdsSwaps = true
	w.store(add(drainDir(1, "/a")))
	w.untilBlockedBy("stopped copying")
	if p := w.partition("t", 0); p.Directories[0] != w.volume(1, "/b").id {
		t.Fatalf("the metadata names %v", p.Directories)
	}
	w.holdsSwaps = false
	w.finish()
}

func TestDiskIsNotEmptyWhileTheMetadataNamesIt(t *testing.T) {
	w := threeCopies(t, kafka44)
	w.store(add(drainDir(1, "/a")))
	w.finish()

	topic, _ := w.img.TopicByName("t")
	change := records.NewPartitionChange(topic.ID, 0)
	change.Directories = slices.Clone(w.partition("t", 0).Directories)
	change.Directories[0] = w.volume(1, "/a").id
	w.write(change)
	w.pass(10 * tick) // The broker reports nothing in these steps.
	if w.progress().State == report.GoalsReached {
		t.Error("the goal is reached")
	}
	w.finish()
}

func TestWhatDoesNotFitGoesToOtherBrokers(t *testing.T) {
	w := twoCopies(t, kafka44)
	w.topic("everywhere", 20*mib, []int32{2, 3, 1})
	w.volume(1, "/b").otherFiles = 8*gib - 60*mib
	preview := w.store(add(drainDir(1, "/a")))
	if preview.Moves != 5 || preview.LocalMoves != 2 {
		t.Errorf("the preview is %+v", preview)
	}
	wantNote(t, preview, "has room for the replica")
	w.finish()
	w.wantOnDisks(1, 0, 2)
}

func TestLocalMovesNeedConsentWithoutTheFixes(t *testing.T) {
	w := twoCopies(t, kafka39)
	w.topic("everywhere", 20*mib, []int32{2, 3, 1})
	w.wantRefusal(add(drainDir(1, "/a")), kerr.PolicyViolation, "yakt drain 1 --dir /a --accept-local-moves", "KAFKA-19571", "--partial")

	partial := add(drainDir(1, "/a"))
	partial.Partial = true
	wantNote(t, w.store(partial), "no cordon")
	w.untilBlockedBy("--accept-local-moves")
	if w.requests[1] > 0 {
		t.Error("the broker has got a request without consent")
	}

	w.store(add(withRule(drainDir(1, "/a"), report.LocalMovesAccepted)))
	w.finish()
	w.wantOnDisks(1, 0, 1)
	w.wantCordon(1, "")
}

func TestOtherBrokersComeFirstWithoutTheFixes(t *testing.T) {
	w := twoCopies(t, kafka39)
	w.store(add(withRule(drainDir(1, "/a"), report.LocalMovesAccepted)))
	w.finish()
	w.wantOnDisks(1, 0, 0)
}

func TestBrokerGetsNoLocalMoveIf(t *testing.T) {
	for name, test := range map[string]struct {
		prepare func(*volumeWorld)
		rule    string
		note    string
	}{
		"the permission is missing": {prepare: func(w *volumeWorld) { w.isDenied = true }, note: "--operation alter --cluster"},
		"the goal says so":          {prepare: func(*volumeWorld) {}, rule: report.LocalMovesNever, note: "rules out"},
		"a heartbeat reports a failed disk": {
			prepare: func(w *volumeWorld) { w.failedDisk = []int32{1} }, note: "failed",
		},
		"it lists a failed disk": {
			prepare: func(w *volumeWorld) { w.volumes[1] = append(w.volumes[1], &volume{path: "/c", failed: true}) }, note: "failed",
		},
		"its other disk is cordoned": {prepare: func(w *volumeWorld) { w.staticCordon = "/b" }, note: "no other disk"},
		"it hangs": {
			prepare: func(w *volumeWorld) {
				w.ask(add(drainDir(1, "/a"))) // This shows the ids.
				w.conditions[1] = report.Hung
			},
			note: "may hang",
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := twoCopies(t, kafka44)
			test.prepare(w)
			wantNote(t, w.store(add(withRule(drainDir(1, "/a"), test.rule))), test.note)
			w.until("the replicas have left", func() bool { n, _ := w.img.NumReplicas(1); return n == 0 })
			if w.requests[1] > 0 {
				t.Errorf("the broker has got %d requests", w.requests[1])
			}
		})
	}
}

func TestHungDiskIsNamedByItsID(t *testing.T) {
	w := twoCopies(t, kafka44)
	w.conditions[1] = report.Hung
	id := w.volume(1, "/a").id.String()
	w.wantRefusal(add(drainDir(1, "/a")), kerr.LogDirNotFound, id)

	w.store(add(drainDir(1, id)))
	w.untilBlockedBy("restart the broker without that disk")
	w.wantOnDisks(1, 0, 0)

	w.volumes[1] = w.volumes[1][1:]
	delete(w.conditions, 1)
	w.register(1, 2)
	w.until("the goal ends", func() bool { return len(w.progress().Goals) == 0 })
}

func TestFailedDiskIsDrainedToOtherBrokers(t *testing.T) {
	w := twoCopies(t, kafka44)
	w.failDisk(1, "/a")
	w.store(add(drainDir(1, "/a")))
	w.finish()
	w.wantOnDisks(1, 0, 0)
	if len(w.progress().Goals) != 1 {
		t.Fatal("the goal has ended before the disk was replaced")
	}

	*w.volume(1, "/a") = volume{path: "/a", id: records.UUID{8}, total: gib}
	w.failedDisk = nil
	w.register(1, 2)
	w.until("the goal ends", func() bool { return len(w.progress().Goals) == 0 })
}

func TestDiskThatFailsDuringADrainEndsTheLocalMoves(t *testing.T) {
	w := twoCopies(t, kafka44)
	w.store(add(drainDir(1, "/a")))
	w.untilCopying()
	before := w.requests[1]
	w.failDisk(1, "/b")
	clear(w.futures)
	w.finish()
	w.wantOnDisks(1, 0, 0)
	if w.requests[1] > before {
		t.Error("the broker has got a request after its disk failed")
	}
}

func TestRestartingBrokerKeepsItsReplicas(t *testing.T) {
	w := twoCopies(t, kafka44)
	w.store(add(drainDir(1, "/a")))
	w.untilCopying()
	w.kill(1)
	w.untilBlockedBy("Broker 1 is unavailable")
	w.revive(1)
	w.finish()
	w.wantOnDisks(1, 0, 4)
}

func TestLocalMoveWaitsForTheOtherReplicas(t *testing.T) {
	w := threeCopies(t, kafka44)
	w.kill(3)
	w.store(add(drainDir(1, "/a")))
	w.untilBlockedBy("the one on broker 3 is in sync")
	if w.requests[1] > 0 {
		t.Error("a replica moves that may have the only other copy")
	}
	w.revive(3)
	w.finish()
}

func TestOneReplicaOfAPartitionMovesAtATime(t *testing.T) {
	w := threeCopies(t, kafka44)
	w.store(add(drainDir(1, "/a"), drainDir(2, "/a")))
	w.until("the goals are reached", func() bool {
		moving := map[image.PartitionKey]bool{}
		for r := range w.futures {
			moving[r.PartitionKey] = true
		}
		if len(moving) < len(w.futures) {
			t.Fatalf("these replicas move: %v", slices.Collect(maps.Keys(w.futures)))
		}
		return w.progress().State == report.GoalsReached
	})
	w.wantOnDisks(2, 0, 6)
}

func TestUndoOfADiskDrain(t *testing.T) {
	for name, test := range map[string]struct {
		level int16
		moved int
	}{"cancels the copies": {kafka44, 0}, "lets an older broker finish them": {kafka39, 2}} {
		t.Run(name, func(t *testing.T) {
			w := threeCopies(t, test.level)
			w.store(add(withRule(drainDir(1, "/a"), report.LocalMovesAccepted)))
			w.untilCopying()
			w.store(undo(drainDir(1, "/a")))
			w.finish()
			w.wantOnDisks(1, 6-test.moved, test.moved)
			w.wantCordon(1, "")
			if goals.HasWork(w.img) {
				t.Errorf("the state %+v remains", goals.Read(w.img))
			}
		})
	}
}

func TestMistypedUndoNamesTheDrainedDisk(t *testing.T) {
	w := threeCopies(t, kafka44)
	w.store(add(drainDir(1, "/a")))
	w.wantRefusal(undo(drainDir(1, "/b")), kerr.InvalidRequest, `"/a"`, "--dir")
	w.wantRefusal(undo(report.Goal{Kind: report.GoalDrain, Broker: new(int32(1))}), kerr.InvalidRequest, `"/a"`, "--dir")
	w.wantRefusal(undo(drainDir(2, "/a")), kerr.InvalidRequest, "nothing to undo")
}

func TestUndoCancelsTheMovesToOtherBrokers(t *testing.T) {
	w := twoCopies(t, kafka44)
	w.store(add(withRule(drainDir(1, "/a"), report.LocalMovesNever)))
	w.until("a reassignment runs", func() bool { return w.reassigning() > 0 })
	w.store(undo(drainDir(1, "/a")))
	w.finish()
	w.wantOnDisks(1, 4, 0)
}

func TestPauseLetsTheCopiesFinish(t *testing.T) {
	w := threeCopies(t, kafka44)
	w.store(add(drainDir(1, "/a")))
	w.untilCopying()
	w.store(report.GoalChange{Pause: new(true)})
	w.steps(100)
	w.wantOnDisks(1, 4, 2)
	if w.localRate() != 0 {
		t.Error("the throttle remains")
	}
	w.store(report.GoalChange{Pause: new(false)})
	w.finish()
}

func TestCopyIsCancelledBeforeItFillsADisk(t *testing.T) {
	w := twoCopies(t, kafka44)
	w.store(add(drainDir(1, "/a")))
	w.untilCopying()
	w.volume(1, "/b").otherFiles = 9*gib - 20*mib
	w.finish()
	w.wantOnDisks(1, 0, 0)
	w.wantCordon(1, "/a")
}

func TestStatusSaysWhyLocalMovesDoNotEnd(t *testing.T) {
	w := threeCopies(t, kafka44)
	w.inflow["t"] = 20 * mib
	w.volume(1, "/b").total = 1000 * gib
	w.store(add(drainDir(1, "/a")))
	w.untilBlockedBy("yakt goals --rate")

	w.stuck = true
	w.untilBlockedBy("stopped copying")

	w.stuck = false
	w.inflow["t"] = 0
	w.store(report.GoalChange{Rate: 500 * mib})
	w.finish()
}

func TestRefusedLocalMoveGoesToAnotherBroker(t *testing.T) {
	w := twoCopies(t, kafka44)
	w.refusal = kerr.KafkaStorageError
	w.store(add(drainDir(1, "/a")))
	w.finish()
	w.wantOnDisks(1, 0, 0)
	if w.requests[1] > 4 {
		t.Errorf("the broker has got %d requests for 4 replicas", w.requests[1])
	}
}

func TestDrainFinishesTheMoveOfAnotherTool(t *testing.T) {
	w := newVolumeWorld(t, kafka44, 1, 10*gib, 10*gib, 5*gib)
	w.topic("t", 30*mib, []int32{1})
	topic, _ := w.img.TopicByName("t")
	w.futures[replica{image.PartitionKey{Topic: topic.ID}, 1}] = &future{path: "/c"}
	w.store(add(drainDir(1, "/a")))
	w.finish()
	w.wantOnDisks(1, 0, 0, 1)
}

func TestCordonsOfOthersStay(t *testing.T) {
	for name, test := range map[string]struct{ static, stored, during string }{
		"a stored one for another disk": {stored: "/c", during: "/c,/a"},
		"a stored one for this disk":    {stored: "/a", during: "/a"},
		"a static one for another disk": {static: "/c", during: "/c,/a"},
		"a static one for this disk":    {static: "/a"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newVolumeWorld(t, kafka44, 1, gib, gib, gib)
			w.topic("t", mib, []int32{1})
			w.staticCordon = test.static
			if test.stored != "" {
				w.setConfig(image.ConfigBroker, "1", goals.CordonConfig, &test.stored)
			}
			w.store(add(drainDir(1, "/a")))
			w.finish()
			w.wantCordon(1, test.during)
			w.store(undo(drainDir(1, "/a")))
			w.finish()
			w.wantCordon(1, test.stored)
		})
	}
}

func TestNoCordonUnlessTheBrokerSpellsThePathAlike(t *testing.T) {
	w := threeCopies(t, kafka44)
	w.logDirs = []string{"/a/", "/b/"}
	wantNote(t, w.store(add(drainDir(1, "/a"))), "spells its path")
	w.finish()
	w.wantCordon(1, "")
}

func TestNewReplicasAvoidADrainedDisk(t *testing.T) {
	w := twoCopies(t, kafka39)
	w.topic("other", mib, []int32{2})
	w.store(add(drainDir(1, "/a")))
	w.reassign("other", 0, 2, 1, 3)
	if got := w.partition("other", 0).Directories; got[1] != w.volume(1, "/b").id || got[2] != records.DirectoryUnassigned {
		t.Errorf("the new replicas have the directories %v", got)
	}
}

func TestRebalanceGivesNoReplicaBackToTheDiskThatItLeaves(t *testing.T) {
	w := twoCopies(t, kafka44)
	w.store(add(withRule(drainDir(1, "/a"), report.LocalMovesNever), rebalance))
	w.finish()
	w.eachReplica(func(_ *image.Topic, _ *image.Partition, r replica) {
		if r.broker == 1 && w.path(r) == "/a" {
			t.Errorf("partition %d is on the drained disk", r.ID)
		}
	})
}

func TestImpossibleDiskDrainsAreRefused(t *testing.T) {
	w := threeCopies(t, kafka44)
	w.wantRefusal(add(drainDir(1, "/c")), kerr.LogDirNotFound, `"/a", "/b"`)
	w.wantRefusal(add(drainDir(9, "/a")), kerr.BrokerIDNotRegistered)
	w.wantRefusal(add(drainDir(1, "")), kerr.InvalidRequest)
	w.wantRefusal(add(withRule(drainDir(1, "/a"), "sometimes")), kerr.InvalidRequest)
	w.wantRefusal(add(report.Goal{Kind: report.GoalDrain, Broker: new(int32(1)), Dir: "/a"}), kerr.InvalidRequest)
	w.wantRefusal(add(drainDir(1, "/a"), drainDir(1, "/b")), kerr.PolicyViolation, "yakt drain 1")
	w.wantRefusal(undo(drainDir(1, "/a")), kerr.InvalidRequest)

	w.isDenied = true
	w.now = w.now.Add(tick * 4)
	w.wantRefusal(add(drainDir(1, "/a")), kerr.PolicyViolation,
		"yakt acls create --allow-principal PRINCIPAL --operation alter --cluster --yes", "create ACLs")

	w.isDenied = false
	w.topic(strings.Repeat("x", 214), mib, []int32{1, 2, 3})
	w.now = w.now.Add(tick * 4)
	w.wantRefusal(add(drainDir(1, "/a")), kerr.PolicyViolation, "too long")

	w.kill(1)
	w.wantRefusal(add(drainDir(1, "/a")), kerr.BrokerNotAvailable, "yakt drain 1 --yes")
}

// fullDisk returns brokers with ten replicas each, which fill a disk of the first one to 90 %. Each partition has one replica or two.
func fullDisk(t *testing.T, level int16, factor int) *volumeWorld {
	w := newVolumeWorld(t, level, 2*factor, 10*gib, 5*gib)
	w.volume(1, "/a").total = 1000 * mib
	w.volume(2, "/a").otherFiles = 3 * gib
	first, second := []int32{1, 3}[:factor], []int32{2, 4}[:factor]
	w.topic("t", 90*mib, slices.Concat(slices.Repeat([][]int32{first}, 10), slices.Repeat([][]int32{second}, 10))...)
	return w
}

func TestFullDiskIsRelievedByTheBrokersOtherDiskFirst(t *testing.T) {
	relieve := map[string]func(*volumeWorld){
		"rebalance": func(w *volumeWorld) { w.store(add(rebalance)) },
		"policy": func(w *volumeWorld) {
			w.set("relieve.above=85%")
			w.until("the relief begins", func() bool { return len(w.progress().Goals) > 0 })
		},
	}
	for by, begin := range relieve {
		for name, test := range map[string]struct {
			level   int16
			factor  int
			prepare func(*volumeWorld)
			local   int
		}{
			"with the fixes":         {kafka44, 2, func(*volumeWorld) {}, 2},
			"with one replica":       {kafka44, 1, func(*volumeWorld) {}, 0},
			"without the fixes":      {kafka39, 2, func(*volumeWorld) {}, 0},
			"without the permission": {kafka44, 2, func(w *volumeWorld) { w.isDenied = true }, 0},
		} {
			t.Run(by+" "+name, func(t *testing.T) {
				w := fullDisk(t, test.level, test.factor)
				test.prepare(w)
				begin(w)
				w.finish()
				w.wantOnDisks(1, 8, test.local)
				if test.local == 0 && w.requests[1] > 0 {
					t.Error("the broker has got a request")
				}
			})
		}
	}
}

func place(partition, broker int32, path string) report.GoalChange {
	return report.GoalChange{Place: []report.Placement{{Topic: "t", Partition: partition, Broker: broker, Dir: path}}}
}

func TestPlacementsAreCarriedOutAndEnd(t *testing.T) {
	w := twoCopies(t, kafka44)
	if preview, _ := w.ask(place(0, 1, "/a")); len(preview.Placed) != 0 {
		t.Errorf("a replica that is in its directory counts: %+v", preview)
	}

	w.reassign("t", 0, 3, 1)
	w.store(place(0, 3, "/b"))
	w.store(place(1, 1, "/b/"))
	w.failOver()
	w.finish()
	w.wantOnDisks(1, 3, 1)
	w.wantOnDisks(3, 2, 1)
	if goals.HasWork(w.img) {
		t.Errorf("the state %+v remains", goals.Read(w.img))
	}
}

func TestPlacementsThatCannotBeCarriedOutAreRefused(t *testing.T) {
	for mention, prepare := range map[string]func(*volumeWorld){
		"Alter on the cluster": func(w *volumeWorld) { w.isDenied = true },
		"before 4.2":           func(w *volumeWorld) { w.level = kafka39; w.register(1, 2) },
		"has failed":           func(w *volumeWorld) { w.failedDisk = []int32{1} },
		"is cordoned":          func(w *volumeWorld) { w.staticCordon = "/b" },
		"being drained":        func(w *volumeWorld) { w.store(add(drainDir(1, "/b"))) },
		"beyond 80 %":          func(w *volumeWorld) { w.volume(1, "/b").otherFiles = 8*gib - 25*mib },
		"are unknown":          func(w *volumeWorld) { w.kill(1) },
		"paused": func(w *volumeWorld) {
			w.store(add(demote(2)))
			w.store(report.GoalChange{Pause: new(true)})
		},
	} {
		t.Run(mention, func(t *testing.T) {
			w := twoCopies(t, kafka44)
			prepare(w)
			if _, refusal := w.ask(place(0, 1, "/b")); refusal == nil || !strings.Contains(refusal.Message, mention) {
				t.Errorf("the refusal is %v", refusal)
			}
		})
	}
}

// BenchmarkDiskDrainPreview previews the drain of a disk that has a replica of each partition, without the time for the brokers' answers.
func BenchmarkDiskDrainPreview(b *testing.B) {
	for _, partitions := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(partitions), func(b *testing.B) {
			w := newVolumeWorld(b, kafka44, 3, 1000*gib, 1000*gib)
			for i := range partitions / 1000 {
				w.topic(fmt.Sprint("t", i), mib, striped(1000, 3, 3)...)
			}
			w.ask(add(drainDir(1, "/a")))
			for b.Loop() {
				if preview, refusal := w.ask(add(drainDir(1, "/a"))); preview.LocalMoves != partitions {
					b.Fatal(preview.LocalMoves, refusal)
				}
			}
		})
	}
}
