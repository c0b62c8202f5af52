package raftlog

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"yakt/raftlog/internal/contact"
	"yakt/records"
)

// TestOnlyARestoredNodeThatHasNeverLedWaitsForRivals checks both errors: a restored node that does not ask may form a
// second cluster, and any other node that asks may be quarantined without a reason.
func TestOnlyARestoredNodeThatHasNeverLedWaitsForRivals(t *testing.T) {
	const epoch = records.RestoredGap
	restored := &records.Continuation{Offset: 7, Epoch: epoch}
	for name, test := range map[string]struct {
		continues     *records.Continuation
		change        func(*Log)
		ranked, waits bool
	}{
		"a restored node":    {restored, func(*Log) {}, true, true},
		"it has led":         {restored, func(l *Log) { l.termAtOpen++ }, true, false},
		"it has no peers":    {restored, func(l *Log) { l.config.Peers = nil }, false, false},
		"it has listed them": {restored, func(l *Log) { l.identity.Listed = "1,2" }, false, false},
		"it is quarantined":  {restored, func(l *Log) { l.adoptQuarantine("a reason") }, false, false},
		"only a high term":   {nil, func(*Log) {}, false, false},
	} {
		batch := controlBatch(7, epoch, &records.LeaderChange{Continues: test.continues})
		l := logWithEntries(t, &raft.Log{Index: 1, Term: epoch, Data: batch})
		l.config.Peers = peersOf(1)
		l.termAtOpen = epoch
		test.change(l)

		waits, err := l.rankRestoredLog()
		if err != nil || waits != test.waits || (l.restoreRank != nil) != test.ranked {
			t.Errorf("%s: it waits: %v, with the rank %v and the error %v", name, waits, l.restoreRank, err)
		}
	}
}

// TestRestoredNodeDoesNotStartAfterAFailedReadOfItsSnapshot fails each opening of the file in turn. A node that went on
// would lead without asking its rivals, or without knowing its voters.
func TestRestoredNodeDoesNotStartAfterAFailedReadOfItsSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader := three(t)
		leader.snapshot()
		for _, i := range []int{2, 1, 0} {
			c.stop(i)
		}
		recoverDir(t, c.disks[0])

		for failing := int64(1); ; failing++ {
			var opened atomic.Int64
			disk := errorfs.Wrap(c.disks[0], errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpOpen && strings.HasSuffix(op.Path, ".checkpoint") && opened.Add(1) == failing {
					return errInjected
				}
				return nil
			}))
			_, err := c.open(0, func(config *Config) {
				config.FS = disk
				config.Peers = peersOf(1)
			})

			hasFailed := opened.Load() >= failing
			if hasFailed != (err != nil) {
				t.Fatalf("opening %d of %d fails, and the start ends with %v", failing, opened.Load(), err)
			}
			if !hasFailed {
				return
			}
			if !errors.Is(err, errInjected) && !mentions(err, "start raft", "snapshot") {
				t.Errorf("the error hides its cause: %v", err)
			}
		}
	})
}

// TestUseByABrokerOutlastsARestartButNoRecovery keeps a node that brokers have used from giving way to a rival.
func TestUseByABrokerOutlastsARestartButNoRecovery(t *testing.T) {
	l := logWithEntries(t)
	const registeredAt = 5
	l.config.HasBrokers = func(since int64) bool { return registeredAt >= since }
	if !(contactNode{l}).usedByBroker() {
		t.Error("a node that was not restored ignores its broker")
	}
	l.restoreRank = &contact.RestoreRank{Offset: registeredAt + 1}
	if (contactNode{l}).usedByBroker() {
		t.Error("a registration in the restored log counts")
	}

	contactNode{l}.MarkInUse()
	for directory, want := range map[records.UUID]bool{l.self.DirectoryID: true, {7}: false} {
		restarted := &Log{store: l.store, self: records.ReplicaKey{DirectoryID: directory}}
		restarted.loadUsedByBroker()
		if got := (contactNode{restarted}).usedByBroker(); got != want {
			t.Errorf("directory %v counts as used: %v", directory, got)
		}
	}
}
