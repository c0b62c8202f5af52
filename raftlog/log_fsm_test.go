package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/records"
)

func TestCommittedGetsEachBatchThatCountsWithItsAuthor(t *testing.T) {
	var authors []string
	n := openNode(t, vfs.NewMem(), "d", func(c *Config) {
		c.Committed = func(_ records.Batch, author []byte) { authors = append(authors, string(author)) }
	})
	n.lead()
	batch := n.batch("a", "1")
	for _, author := range []string{"alice", "a repetition"} {
		call(func(done func(error)) { n.Append(batch, []byte(author), done) })
	}
	if !slices.Equal(authors, []string{"test", "alice"}) {
		t.Errorf("the authors are %q", authors)
	}
}

func TestOnlyADroppedBatchAfterMissedRecordsShowsADivergence(t *testing.T) {
	f := &fsm{sequence: records.Sequence{End: 10, Epoch: 3}}
	for name, test := range map[string]struct {
		offset       int64
		epoch        int32
		leaderChange bool
		diverged     bool
	}{
		"a leader begins beyond the end": {11, 4, true, true},
		"it begins at the end":           {10, 4, true, false},
		"it begins before the end":       {9, 4, true, false},
		"it repeats its first batch":     {11, 3, true, false},
		"a change after a lost batch":    {11, 4, false, false},
		"a change after a restore":       {10, 3 + records.RestoredGap, false, true},
	} {
		b := records.NewBatchBuilder(test.offset, test.epoch, 1)
		var err error
		if test.leaderChange {
			err = b.AddControl(&records.LeaderChange{})
		} else {
			err = b.Add(config("a", "1"), 0)
		}
		if err != nil || f.showsMissedRecords(b.Batch()) != test.diverged {
			t.Errorf("%s: the log has diverged: %v, with %v", name, !test.diverged, err)
		}
	}
}

func TestSnapshotThatCannotBeRestoredIsAnError(t *testing.T) {
	n := openNode(t, vfs.NewMem(), "d")
	n.lead()
	n.set("a", "1")
	id := n.snapshot()
	stored, _ := n.snapshots.WithID(id)
	_, stream, err := n.snapshots.Open(id.FileName())
	if err != nil {
		t.Fatal(err)
	}
	whole, err := io.ReadAll(stream)
	if err := errors.Join(err, stream.Close()); err != nil {
		t.Fatal(err)
	}

	for _, length := range []int{0, len(whole) / 2} {
		if err := n.fsm.Restore(io.NopCloser(bytes.NewReader(whole[:length]))); err == nil {
			t.Errorf("the first %d bytes are restored", length)
		}
	}
	if _, _, err := (snapshotsWithTerms{n.snapshots, n.Log}).Open("unknown"); err == nil {
		t.Error("an unknown snapshot is opened")
	}
	other := stored
	other.ID.EndOffset++
	if err := n.rebuildOffsets(other); err == nil {
		t.Error("a snapshot that disagrees with the log is accepted")
	}
	other = stored
	other.Row.Index += 5
	if err := n.rebuildOffsets(other); err == nil {
		t.Error("a snapshot beyond the log is accepted")
	}
}

// TestDivergedNodeAppliesNothingAndTakesNoSnapshot keeps the entry by which the next start finds the divergence again.
func TestDivergedNodeAppliesNothingAndTakesNoSnapshot(t *testing.T) {
	for _, diverged := range []bool{false, true} {
		f := logWithEntries(t).fsm
		var effects entryEffects
		must(f.takeCommand(&raft.Log{Index: 1, Term: 1, Data: controlBatch(0, 1, &records.LeaderChange{})}, &effects))
		f.log.machine.Apply(effects.batches)
		f.diverged = diverged

		if _, err := f.Snapshot(); (err != nil) != diverged {
			t.Errorf("diverged %v: the snapshot ends with %v", diverged, err)
		}
		err := f.takeCommand(&raft.Log{Index: 2, Term: 2, Data: controlBatch(1, 2, &records.LeaderChange{})}, &effects)
		if errors.Is(err, ErrDropped) != diverged {
			t.Errorf("diverged %v: the next batch ends with %v", diverged, err)
		}
	}
}

// TestSnapshotThatIsNoLongerKeptChangesNoState prevents that the metadata goes back to a state which the log does not continue.
func TestSnapshotThatIsNoLongerKeptChangesNoState(t *testing.T) {
	n := openNode(t, vfs.NewMem(), "d")
	n.lead()
	n.set("a", "old")
	id := n.snapshot()
	deleted, _ := n.snapshots.WithID(id)
	_, stream, err := n.snapshots.Open(id.FileName())
	must(err)
	whole, err := io.ReadAll(stream)
	must(errors.Join(err, stream.Close()))
	for range 2 {
		n.set("a", "new")
		n.snapshot()
	}

	if err := n.fsm.Restore(io.NopCloser(bytes.NewReader(whole))); err == nil || n.machine.get("a") != "new" {
		t.Errorf("the restore ends with %v, and leaves %v", err, n.machine.copy())
	}
	if err := n.rebuildOffsets(deleted); !mentions(err, "has a gap") {
		t.Errorf("the entries after the snapshot are gone, and the error is %v", err)
	}
}

// TestNodeThatHasMissedRecordsAppliesNoLaterBatch prevents that it serves a mixture of two logs until its process ends.
func TestNodeThatHasMissedRecordsAppliesNoLaterBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := loneVoter(t, func(*Config) {})
		results := n.fsm.ApplyBatch([]*raft.Log{
			{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(raft.Configuration{})},
			{Index: 2, Term: 2, Data: controlBatch(5, 2, &records.LeaderChange{})},
			{Index: 3, Term: 3, Data: controlBatch(0, 3, &records.LeaderChange{})},
		})
		if err := <-n.fatal; !mentions(err, "has diverged") {
			t.Error(err)
		}
		if dropped := (contactNode{n.Log}).LastDroppedIndex(); slices.Contains(results[1:], nil) || n.EndOffset() != 0 || dropped != 3 {
			t.Errorf("the log ends at %d, and has last dropped entry %d, with %v", n.EndOffset(), dropped, results)
		}
	})
}

// TestNoEntryIsAppliedAfterAGap stores entries, and passes only the last one to the state machine.
func TestNoEntryIsAppliedAfterAGap(t *testing.T) {
	members := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{initialVoter(0)}})
	for name, test := range map[string]struct {
		skipped          raft.Log
		stopping, counts bool
	}{
		"a no-op":                         {skipped: raft.Log{Type: raft.LogNoop}, counts: true},
		"a barrier":                       {skipped: raft.Log{Type: raft.LogBarrier}, counts: true},
		"a batch":                         {skipped: raft.Log{Data: controlBatch(0, 2, &records.LeaderChange{})}},
		"a configuration":                 {skipped: raft.Log{Type: raft.LogConfiguration, Data: members}},
		"a batch, in a node that stops":   {skipped: raft.Log{Data: controlBatch(0, 2, &records.LeaderChange{})}, stopping: true},
		"a barrier, in a node that stops": {skipped: raft.Log{Type: raft.LogBarrier}, stopping: true, counts: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := loneVoter(t, func(*Config) {})
				n.fsm.ApplyBatch([]*raft.Log{{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: members}})
				test.skipped.Index, test.skipped.Term = 2, 2
				last := &raft.Log{Index: 3, Term: 2, Data: controlBatch(0, 2, &records.LeaderChange{})}
				must(n.store.StoreLogs([]*raft.Log{&test.skipped, last}))
				if test.stopping {
					n.abortWaits()
				}

				result := n.fsm.ApplyBatch([]*raft.Log{last})[0]
				if counts := n.EndOffset() > 0; counts != test.counts || (result == nil) != counts {
					t.Errorf("the log ends at %d, and the entry has the result %v", n.EndOffset(), result)
				}
				if _, err := n.fsm.Snapshot(); test.stopping && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
					t.Errorf("the snapshot of a node that stops ends with %v", err)
				}

				synctest.Wait()
				var fatal error
				select {
				case fatal = <-n.fatal:
				default:
				}
				if mustFail := !test.counts && !test.stopping; mustFail != (fatal != nil) || mustFail && !mentions(fatal, "before entry 2") {
					t.Errorf("the node has failed with %v", fatal)
				}
			})
		})
	}
}

func TestCompactedBarrierIsNoGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := loneVoter(t, func(*Config) {})
		n.replay.applied.Store(1)
		last := &raft.Log{Index: 4, Term: 2, Data: controlBatch(0, 2, &records.LeaderChange{})}
		must(n.store.StoreLogs([]*raft.Log{{Index: 2, Term: 2, Type: raft.LogBarrier}, {Index: 3, Term: 2, Type: raft.LogBarrier}, last}))
		n.store.KeepFrom(3)
		must(n.store.DeleteRange(1, 2))

		if result := n.fsm.ApplyBatch([]*raft.Log{last})[0]; result != nil || (localNode{n.Log}).CompactedIndex() != 3 {
			t.Errorf("the entry has the result %v, in a log that begins at %d", result, localNode{n.Log}.CompactedIndex())
		}
	})
}

// TestRestartFromASnapshotRestoresWhatTheEntriesHadShown restarts a voter that finds no leader, and so applies no entry.
// Its log has a dropped batch, which must get no offset.
func TestRestartFromASnapshotRestoresWhatTheEntriesHadShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := three(t)
		batch := n.batch("a", "2")
		n.mustAppend(batch)
		if err := n.raft.Apply(batch, 0).Error(); err != nil {
			t.Fatal(err)
		}
		n.set("a", "3")
		n.snapshot()

		describe := func(n *node) string {
			members, version := n.membership()
			applied := n.offsets.extent()
			return fmt.Sprint(members, version, len(n.Seats()), applied, n.offsets.checksum(applied.Offsets))
		}
		before := describe(n)
		for _, i := range []int{2, 1, 0} {
			c.stop(i)
		}
		if after := describe(c.join(0)); after != before {
			t.Errorf("the node has\n%s instead of\n%s", after, before)
		}
	})
}

// TestInstalledSnapshotWakesAWaitingBroker covers a follower whose log grows without any batch being applied.
func TestInstalledSnapshotWakesAWaitingBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader := three(t)
		follower := c.nodes[2]
		id, epoch := follower.Leader()
		end := follower.EndOffset()
		result := make(chan error, 1)
		go func() { result <- follower.Wait(t.Context(), end, id, epoch) }()

		c.net.isolate(address(2), true)
		for range 2 {
			leader.set("a", "2")
			leader.snapshot()
		}
		c.net.isolate(address(2), false)
		c.converge()
		if len(result) == 0 {
			t.Error("the broker still waits")
		}
	})
}

// TestSnapshotNeedsAStateThatCanBeWritten prevents that an empty or incomplete file replaces the log.
func TestSnapshotNeedsAStateThatCanBeWritten(t *testing.T) {
	f := logWithEntries(t).fsm
	if _, err := f.Snapshot(); !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		t.Errorf("the snapshot of an empty log ends with %v", err)
	}

	f.sequence.End = 1
	f.log.machine = &machine{end: 1, checkpointErr: errInjected}
	if _, err := f.Snapshot(); !errors.Is(err, errInjected) {
		t.Errorf("a failed checkpoint ends with %v", err)
	}
}

// TestFollowerKnowsItsLeaderBeforeItHasReplayed restarts a follower whose state machine is slow.
// Its snapshot is of the leader's epoch, and lacks a later write.
func TestFollowerKnowsItsLeaderBeforeItHasReplayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := three(t)
		if !l.Replayed() {
			t.Error("the leader has not replayed its log")
		}
		c.converge()
		c.nodes[2].snapshot()
		c.stop(2)
		l.set("a", "new")
		hold := make(chan struct{})
		n, err := c.tryStart(2, func(config *Config) { config.Machine.(*machine).hold = hold })
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Second)
		if leader, _ := n.Leader(); leader != 1 || n.Replayed() {
			t.Errorf("before the replay: leader %d, replayed %v", leader, n.Replayed())
		}
		close(hold)
		await(t, n, "the follower has replayed its log", n.Replayed)
		if got := n.machine.get("a"); got != "new" {
			t.Errorf("after the replay: %q", got)
		}
	})
}

func TestCompleteSnapshotNeedsNoReplay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := three(t)
		l.set("a", "new")
		c.converge()
		c.nodes[2].snapshot()
		c.stop(2)
		n := c.join(2, 0, 1)
		await(t, n, "the follower has replayed its log", n.Replayed)
	})
}
