package raftlog

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/integration/harness/tier"
	"yakt/raftlog/store"
	"yakt/records"
)

// survivor is the index of the node whose volume never goes back in time.
const survivor = 2

// rewinding is a quorum of three in which the volumes of nodes 1 and 2 are put back from snapshots.
type rewinding struct {
	*cluster
	volumes []*vfs.MemFS // These are the snapshots.
}

func newRewinding(t *testing.T) rewinding {
	original, copies := copiedCluster(t)
	original.letLead(0, 0, 1, 2)
	return rewinding{original, copies.disks}
}

// acknowledge commits a number of changes that the snapshots lack. The last one sets "late".
func (c rewinding) acknowledge(changes int) {
	leader := c.leader(0, 1, 2)
	for i := range changes - 1 {
		leader.set("filler", fmt.Sprint(i))
	}
	leader.set("late", "acknowledged")
	c.converge()
}

// settle takes the result of an action, and waits until the nodes within reach have its entries.
func (c rewinding) settle(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
	time.Sleep(5 * time.Second) // virtual
}

// writeUpToSurvivorsLastEntry commits changes until the leader's next entry gets the index of the survivor's last one.
func (c rewinding) writeUpToSurvivorsLastEntry(leader *node) {
	for leader.raft.LastIndex()+1 < c.nodes[survivor].raft.LastIndex() {
		leader.set("after", "the rewind")
	}
}

// compact lets nodes delete all entries that they have now.
func (c rewinding) compact(leader *node, nodes ...int) {
	for round := range 3 {
		leader.set("compacted", fmt.Sprint(round))
		time.Sleep(time.Second) // virtual
		for _, i := range nodes {
			c.nodes[i].snapshot()
		}
	}
}

// rewind puts the two volumes back while the survivor is out of reach, and returns their leader.
func (c rewinding) rewind() *node {
	c.net.isolate(address(survivor), true)
	c.net.isolate(address(1), true)
	for i := range 2 {
		c.crash(i)
		c.disks[i] = c.volumes[i]
	}
	c.net.isolate(address(survivor), true)
	// Node 2 cannot ask for votes, so none are split, and the election takes exactly one term.
	c.net.block(address(1), address(0))
	for i := range 2 {
		c.join(i)
	}
	leader := c.leader(0)
	c.net.unblock(address(1), address(0))

	leader.set("after", "the rewind")
	return leader
}

// cutPower restarts the survivor with what it has synced.
func (c rewinding) cutPower() {
	synced := c.disks[survivor].CrashClone(vfs.CrashCloneCfg{})
	c.stop(survivor)
	c.disks[survivor] = synced
	c.join(survivor)
}

// mustQuarantineSurvivor lets the survivor meet the others, and checks that its log stays as it is.
func (c rewinding) mustQuarantineSurvivor(had []records.Batch) {
	c.t.Helper()
	n := c.nodes[survivor]
	c.net.isolate(address(survivor), false)
	await(c.t, n, "a quarantine", func() bool { return n.QuarantineReason() != "" })
	c.mustNotBeQuarantined(0, 1)

	c.stop(survivor)
	n = c.join(survivor)
	time.Sleep(15 * time.Second) // virtual
	if n.QuarantineReason() == "" {
		c.t.Error("a restart has ended the quarantine")
	}
	c.stop(survivor)

	stopped := openOffline(c.t, c.disks[survivor], "d")
	defer stopped.Close()
	if has := batchesOf(c.t, stopped); !sameBatches(has, had) {
		c.t.Fatalf("the log has changed: it had %d batches, and has %d", len(had), len(has))
	}
}

// mustHealFrom follows the manual: it recovers the quorum from one node, and lets the others join it.
func (c rewinding) mustHealFrom(chosen int, name string) {
	c.t.Helper()
	for i, n := range c.nodes {
		if n != nil {
			c.stop(i)
		}
	}
	recoverDir(c.t, c.disks[chosen])
	leader := c.join(chosen)
	leader.lead()

	for _, i := range c.others(leader) {
		c.disks[i] = vfs.NewMem()
		c.join(i, chosen)
	}
	c.awaitVoters(leader, 1, 2, 3)
	c.mustWrite("healed")
	time.Sleep(15 * time.Second) // virtual
	c.converge()

	c.mustNotBeQuarantined(0, 1, 2)
	if leader.machine.get(name) == "" {
		c.t.Errorf("%q is lost; the quorum has %v", name, leader.machine.copy())
	}
}

func TestSurvivorKeepsWhatARewoundMajorityLacks(t *testing.T) {
	tier.Gate(t)
	for name, test := range map[string]struct {
		before func(c rewinding)               // runs before the volumes are put back
		after  func(c rewinding, leader *node) // runs while the survivor is out of reach
	}{
		"the leader sends entries": {
			before: func(c rewinding) { c.acknowledge(5) },
		},
		"the survivor still leads": {
			before: func(c rewinding) {
				c.letLead(survivor, 0, 1, 2)
				c.acknowledge(5)
			},
			after: func(c rewinding, leader *node) { c.letLead(c.others(leader)[0], 0, 1) },
		},
		"the leader has the longer log": {
			before: func(c rewinding) { c.acknowledge(1) },
			after: func(c rewinding, leader *node) {
				for i := range 200 {
					leader.set("after", fmt.Sprint(i))
				}
				c.letLead(c.others(leader)[0], 0, 1)
			},
		},
		"both sides have a leader for one term": {
			before: func(c rewinding) {
				c.letLead(1, 0, 1, 2)
				c.acknowledge(5)
			},
			after: func(c rewinding, leader *node) {
				for i := range 20 {
					leader.set("after", fmt.Sprint(i))
				}
			},
		},
		"a later leader continues the same index and term": {
			before: func(c rewinding) {
				c.letLead(1, 0, 1, 2)
				c.acknowledge(5)
			},
			after: func(c rewinding, leader *node) {
				for i := range 20 { // their offsets continue the survivor's, so they would count there
					leader.set("after", fmt.Sprint(i))
				}
				c.letLead(c.others(leader)[0], 0, 1)
			},
		},
		"both logs end with a barrier": {
			before: func(c rewinding) {
				leader := c.letLead(1, 0, 1, 2)
				c.acknowledge(1)
				c.settle(leader.raft.Barrier(0).Error())
			},
			after: func(c rewinding, leader *node) {
				c.writeUpToSurvivorsLastEntry(leader)
				c.settle(leader.raft.Barrier(0).Error())
				c.letLead(c.others(leader)[0], 0, 1)
			},
		},
		"only the leader's log ends with a barrier": {
			before: func(c rewinding) {
				c.letLead(1, 0, 1, 2)
				c.acknowledge(1)
			},
			after: func(c rewinding, leader *node) {
				c.writeUpToSurvivorsLastEntry(leader)
				c.settle(leader.raft.Barrier(0).Error())
				c.letLead(c.others(leader)[0], 0, 1)
			},
		},
		"both logs end with the no-op of a new leader": {
			before: func(c rewinding) {
				leader := c.letLead(1, 0, 1, 2)
				c.acknowledge(1)
				c.settle(localNode{leader.Log}.Transfer(c.nodes[0].self))
			},
			after: func(c rewinding, leader *node) {
				c.writeUpToSurvivorsLastEntry(leader)
				c.settle(localNode{leader.Log}.Transfer(c.nodes[c.others(leader)[0]].self))
				c.letLead(slices.Index(c.nodes, leader), 0, 1)
			},
		},
		"the survivor has compacted the difference": {
			before: func(c rewinding) {
				c.acknowledge(50)
				c.compact(c.nodes[0], survivor)
			},
		},
		"the leader sends a snapshot within the survivor's log": {
			before: func(c rewinding) { c.acknowledge(50) },
			after:  func(c rewinding, leader *node) { c.compact(leader, 0, 1) },
		},
		"the leader sends a snapshot beyond the survivor's log": {
			before: func(c rewinding) { c.acknowledge(1) },
			after: func(c rewinding, leader *node) {
				for range 3 {
					c.compact(leader, 0, 1)
				}
				for i := range 2 { // the history of their terms must outlast that
					c.crash(i)
					c.net.isolate(address(survivor), true)
					c.join(i)
				}
				c.leader(0, 1)
			},
		},
		"the survivor has restarted": {
			before: func(c rewinding) { c.acknowledge(1) },
			after: func(c rewinding, _ *node) {
				c.stop(survivor)
				c.join(survivor)
			},
		},
		"the survivor has lost power": {
			before: func(c rewinding) {
				c.acknowledge(1)
				c.nodes[0].set("next", "this append stores that the one before is committed")
				c.converge()
			},
			after: func(c rewinding, _ *node) { c.cutPower() },
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newRewinding(t)
				test.before(c)
				had := readAll(t, c.nodes[survivor].Log, 1<<20)

				leader := c.rewind()
				if test.after != nil {
					test.after(c, leader)
				}

				c.mustQuarantineSurvivor(had)
				c.mustHealFrom(survivor, "late")
			})
		})
	}
}

// TestQuarantinedSurvivorCanBeReplaced follows the other remedy, which gives up the survivor's changes.
func TestQuarantinedSurvivorCanBeReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRewinding(t)
		c.acknowledge(5)
		had := readAll(t, c.nodes[survivor].Log, 1<<20)
		c.rewind()
		c.mustQuarantineSurvivor(had)

		c.disks[survivor] = vfs.NewMem()
		n := c.join(survivor, 0, 1)
		c.awaitVoters(n, 1, 2, 3)
		c.mustWrite("healed")
		c.converge()
		c.mustNotBeQuarantined(0, 1, 2)
	})
}

// TestNoSideLosesItsChangesIfTheSurvivorIsElected gives the survivor the highest term. The two others
// then vote for it, although each side has committed what the other one lacks.
func TestNoSideLosesItsChangesIfTheSurvivorIsElected(t *testing.T) {
	tier.Gate(t)
	for name, chosen := range map[string]int{"late": survivor, "after": 0} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newRewinding(t)
				c.acknowledge(20)
				for i := range 8 {
					c.letLead((i+1)%2, 0, 1, 2)
				}
				c.converge()
				c.rewind()
				time.Sleep(10 * time.Second) // virtual

				// Node 1 can only vote for the survivor.
				c.crash(1)
				c.net.isolate(address(survivor), false)
				rewound := c.nodes[0]
				await(t, rewound, "a quarantine", func() bool { return rewound.QuarantineReason() != "" })
				c.join(1)
				time.Sleep(15 * time.Second) // virtual

				c.mustHealFrom(chosen, name)
			})
		})
	}
}

// TestOneRewoundVolumeQuarantinesNobody has a majority that still knows all committed entries.
func TestOneRewoundVolumeQuarantinesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRewinding(t)
		c.acknowledge(5)
		c.crash(0)
		c.disks[0] = c.volumes[0]
		c.join(0)

		c.mustWrite("again")
		time.Sleep(15 * time.Second) // virtual
		c.converge()
		c.mustNotBeQuarantined(0, 1, 2)
	})
}

// TestUncommittedEntriesAreStillReplaced lets a deposed leader return with entries that only it has.
func TestUncommittedEntriesAreStillReplaced(t *testing.T) {
	for _, by := range []string{"entries", "a snapshot"} {
		t.Run(by, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newRewinding(t)
				deposed := c.letLead(survivor, 0, 1, 2)
				c.acknowledge(5)
				c.net.isolate(address(survivor), true)
				if err := deposed.append(deposed.batch("uncommitted", "yes")); err == nil {
					t.Fatal("a leader without a majority has committed")
				}
				c.cutPower()

				for i := range 3 {
					leader := c.letLead(i%2, 0, 1)
					if by == "a snapshot" {
						c.compact(leader, 0, 1)
					}
				}
				c.net.isolate(address(survivor), false)
				time.Sleep(15 * time.Second) // virtual

				c.converge()
				c.mustNotBeQuarantined(0, 1, 2)
				if c.nodes[survivor].machine.get("uncommitted") != "" {
					t.Error("the uncommitted change counts")
				}
			})
		})
	}
}

// TestLateCommitIndexCommitsNoUncommittedEntry sends a deposed leader a request that ends before its uncommitted entry.
// A new leader makes such a request if it commits after it has chosen the entries. The receiver would apply a change that
// the quorum has dropped, and then be quarantined for it.
func TestLateCommitIndexCommitsNoUncommittedEntry(t *testing.T) {
	for _, hasEntry := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, deposed := idleCluster(t, 3)
			deposed.set("a", "1")
			c.rest()
			var beforeLast, last raft.Log
			lastIndex := deposed.raft.LastIndex()
			if err := errors.Join(deposed.store.Entry(lastIndex-1, &beforeLast), deposed.store.Entry(lastIndex, &last)); err != nil {
				t.Fatal(err)
			}

			eachLink := func(change func(from, to string)) {
				for _, other := range c.others(deposed) {
					change(address(other), address(c.index(deposed)))
					change(address(c.index(deposed)), address(other))
				}
			}
			eachLink(c.net.block)
			if err := deposed.append(deposed.batch("a", "uncommitted")); err == nil {
				t.Fatal("a leader without a majority has committed")
			}
			leader := c.leader(c.others(deposed)...)
			leader.set("b", "2")

			req := &raft.AppendEntriesRequest{
				RPCHeader: header(serverID(leader.self), leader.config.Advertise), Term: leader.raft.CurrentTerm(),
				PrevLogEntry: last.Index, PrevLogTerm: last.Term, LeaderCommitIndex: leader.raft.CommitIndex(),
			}
			if hasEntry {
				req.PrevLogEntry, req.PrevLogTerm = beforeLast.Index, beforeLast.Term
				req.Entries = []*raft.Log{&last}
			}
			var resp raft.AppendEntriesResponse
			err := c.impersonate(deposed, serverID(leader.self)).AppendEntries("", "", req, &resp)
			if err != nil || !resp.Success {
				t.Fatalf("the response is %+v with %v", resp, err)
			}
			c.mustHaveAtOnce("a", "1", c.index(deposed))

			eachLink(c.net.unblock)
			c.converge()
			c.mustNotBeQuarantined(0, 1, 2)
		})
	}
}

// TestTermHistoryDoesNotGrowWithinATerm compacts often. Otherwise hourly snapshots would push the
// older terms out of the history.
func TestTermHistoryDoesNotGrowWithinATerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRewinding(t)
		leader := c.nodes[0]
		c.compact(leader, 0)
		before := leader.storedTerms()
		for range 3 {
			c.compact(leader, 0)
		}

		after := leader.storedTerms()
		kept := len(before) - 1
		if kept < 1 || len(after) != len(before) || !slices.Equal(after[:kept], before[:kept]) {
			t.Errorf("the history %v has become %v", before, after)
		}
	})
}

// The log has the entries 3 to 6, of the terms 2, 2, 4 and 4. Entry 5 is committed.
func TestLeaderContradictsTheLogOnlyByAnEntryThatCannotFitIt(t *testing.T) {
	s, err := store.Open(vfs.NewMem(), "", nil, discard, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if err := s.StoreLogs([]*raft.Log{{Index: 3, Term: 2}, {Index: 4, Term: 2}, {Index: 5, Term: 4}, {Index: 6, Term: 4}}); err != nil {
		t.Fatal(err)
	}

	l := &Log{store: s}
	for theirs, want := range map[entryID]bool{
		{Index: 2, Term: 1}: false, {Index: 2, Term: 2}: false, {Index: 2, Term: 3}: true,
		{Index: 3, Term: 1}: true, {Index: 3, Term: 2}: false, {Index: 4, Term: 3}: true,
		{Index: 5, Term: 3}: true, {Index: 5, Term: 4}: false, {Index: 5, Term: 5}: true,
		{Index: 6, Term: 3}: true, {Index: 6, Term: 4}: false, {Index: 6, Term: 5}: false,
	} {
		if got := l.contradicts(entryID{Index: 5, Term: 4}, theirs); got != want {
			t.Errorf("%+v contradicts the log: %v", theirs, got)
		}
	}

	must(s.Close())
	for _, theirs := range []entryID{{Index: 2, Term: 2}, {Index: 4, Term: 2}} {
		if l.contradicts(entryID{Index: 5, Term: 4}, theirs) {
			t.Errorf("%+v contradicts an entry that cannot be read", theirs)
		}
	}
}

// TestOnlyAnotherCommittedBatchQuarantinesAFollower covers a second leader of one term, whose entries raft would take for
// those of the first.
func TestOnlyAnotherCommittedBatchQuarantinesAFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conns := loneVoter(t, func(*Config) {}).conns
		own, other := []byte("own"), []byte("other")
		for name, test := range map[string]struct {
			theirs      raft.Log
			quarantined bool
		}{
			"the same batch":                 {raft.Log{Index: 4, Data: own}, false},
			"another batch":                  {raft.Log{Index: 4, Data: other}, true},
			"one that is not committed":      {raft.Log{Index: 5, Data: other}, false},
			"one that is compacted":          {raft.Log{Index: 2, Data: other}, false},
			"the end of this log's snapshot": {raft.Log{Index: 3, Data: other}, false},
			"the end of the leader's":        {raft.Log{Index: 4, Type: raft.LogNoop}, false},
		} {
			l := logWithEntries(t, &raft.Log{Index: 3, Type: raft.LogNoop}, &raft.Log{Index: 4, Data: own}, &raft.Log{Index: 5, Data: own})
			l.conns = conns
			l.checkLeaderBatch(1, entryID{Index: 4}, &test.theirs)
			if err := l.refuseIfQuarantined(); (err != nil) != test.quarantined {
				t.Errorf("%s: the request ends with %v", name, err)
			}
		}
	})
}

// TestEachEntryThatARequestNamesIsCompared uses a voter that knows its commit index only from its disk, as after a restart.
func TestEachEntryThatARequestNamesIsCompared(t *testing.T) {
	const term = 5
	history := encodeTerms([]entryID{{Index: 1, Term: 2}})
	otherBatch := &raft.Log{Index: 2, Term: 1, Data: []byte("other")}
	otherLeader := localNode{logWithEntries(t, otherBatch)}
	afterOtherBatch := otherLeader.WithFingerprint(&raft.AppendEntriesRequest{Term: term, PrevLogEntry: 2, PrevLogTerm: 1})
	for name, test := range map[string]struct {
		request any
		refused bool
	}{
		"a heartbeat":            {&raft.AppendEntriesRequest{Term: term}, false},
		"the same log":           {&raft.AppendEntriesRequest{Term: term, PrevLogEntry: 1, PrevLogTerm: 1}, false},
		"another previous entry": {&raft.AppendEntriesRequest{Term: term, PrevLogEntry: 1, PrevLogTerm: 2}, true},
		"another new entry":      {&raft.AppendEntriesRequest{Term: term, Entries: []*raft.Log{{Index: 1, Term: 2}}}, true},
		"another batch":          {&raft.AppendEntriesRequest{Term: 1, Entries: []*raft.Log{otherBatch}}, true},
		"another fingerprint":    {afterOtherBatch, true},
		"a deposed leader":       {&raft.AppendEntriesRequest{Term: 0, PrevLogEntry: 1, PrevLogTerm: 2}, false},
		"a later snapshot":       {&raft.InstallSnapshotRequest{Term: term, LastLogIndex: 9, LastLogTerm: 2}, false},
		"another snapshot":       {&raft.InstallSnapshotRequest{Term: term, LastLogIndex: 1, LastLogTerm: 2}, true},
		"another history":        {&raft.InstallSnapshotRequest{Term: term, LastLogIndex: 9, LastLogTerm: 2, Peers: history}, true},
		"a deposed sender":       {&raft.InstallSnapshotRequest{Term: 0, LastLogIndex: 1, LastLogTerm: 2}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := loneVoter(t, func(*Config) {})
			must(n.store.StoreLog(&raft.Log{Index: 2, Term: 1, Data: []byte("own")}))
			n.store.RecordCommitted(2)

			var err error
			switch request := test.request.(type) {
			case *raft.AppendEntriesRequest:
				err = localNode{n.Log}.CheckEntries(request)
			case *raft.InstallSnapshotRequest:
				err = localNode{n.Log}.CheckSnapshot(request)
			}
			if (err != nil) != test.refused || (localNode{n.Log}).Removed() != test.refused {
				t.Errorf("%s: the request ends with %v, and the reason for a quarantine is %q", name, err, n.QuarantineReason())
			}
		})
	}
}
