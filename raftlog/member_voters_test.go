package raftlog

import (
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/records"
)

func TestLogMayNameOtherVotersUntilItHasThisNodesAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := openNode(t, vfs.NewMem(), "d")
		if !n.MayNameOtherVoters() {
			t.Error("the log is trusted before its replay")
		}
		n.lead()
		voters := records.NewBatchBuilder(n.EndOffset(), n.epoch, n.timestamp())
		if err := voters.AddControl(&records.KRaftVoters{Voters: n.Voters()}); err != nil {
			t.Fatal(err)
		}
		n.mustAppend(voters.Batch())
		if n.MayNameOtherVoters() {
			t.Error("the log is not trusted, although it has the address")
		}
	})
}

// voterAt returns node i of a cluster as a KRaftVoters record has it. It has no endpoint if host is empty.
func voterAt(i int, host string) records.Voter {
	id := initialIdentity(i)
	voter := records.Voter{ID: id.Node, DirectoryID: id.Directory}
	if host != "" {
		voter.Endpoints = []records.VoterEndpoint{{Host: host, Port: 9093}}
	}
	return voter
}

// loneVoter starts the first of three voters. It finds no leader.
func loneVoter(t *testing.T, change func(*Config)) *node {
	c := emptyCluster(t, 3)
	c.ids = []raft.Server{initialVoter(0), initialVoter(1), initialVoter(2)}
	return c.restart(0, change)
}

// TestOnlyANewRecordChangesTheAddressOfAVoter keeps a node from calling machines that may belong to another cluster by now.
func TestOnlyANewRecordChangesTheAddressOfAVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := loneVoter(t, func(*Config) {})
		stored, term := n.lastIndexAtOpen, n.termAtOpen
		for _, step := range []struct {
			name       string
			index      uint64
			epoch      int32
			host, want string
		}{
			{"a replayed record", stored, term, "old", "node2:9093"},
			{"a record that repeats the last one", stored + 1, term, "old", "node2:9093"},
			{"a later record", stored + 1, term, "later", "later:9093"},
			{"a record that has replaced a stored entry", stored, term + 1, "newest", "newest:9093"},
			{"a record without endpoints", stored + 1, term + 1, "", "newest:9093"},
		} {
			record := &records.KRaftVoters{Voters: []records.Voter{voterAt(0, step.host), voterAt(1, step.host)}}
			n.fsm.applyVoters(record, committedBatch{batch: controlBatch(0, step.epoch, record), index: step.index})
			if got := n.transport.Address(initialVoter(1).ID); got != step.want {
				t.Errorf("after %s, node 2 is at %q", step.name, got)
			}
		}
		if got := (contactNode{n.Log}).ownAddressInLog(""); got != "newest:9093" {
			t.Errorf("the log has this node at %q", got)
		}

		localNode{n.Log}.Heard(initialVoter(1).ID, "leader:9093", uint64(term+1))
		n.learnVoters(&records.KRaftVoters{Voters: []records.Voter{voterAt(1, "old")}}, nil)
		if got := n.transport.Address(initialVoter(1).ID); got != "leader:9093" {
			t.Errorf("a record has moved the leader to %q", got)
		}
	})
}

// TestClientsGetNoVotersThatMayBeOfAnotherCluster covers a copy of a cluster, whose clients would write to the original.
func TestClientsGetNoVotersThatMayBeOfAnotherCluster(t *testing.T) {
	for name, test := range map[string]struct {
		hostInLog string
		leader    int32
		replayed  bool
		want      bool
	}{
		"no leader, at its address":     {"node1", noLeader, false, false},
		"no leader, at another address": {"original", noLeader, false, true},
		"it catches up with node 0":     {"node1", 0, false, true},
		"caught up, at its address":     {"node1", 0, true, false},
		"caught up, at another address": {"original", 0, true, true},
		"caught up, without any record": {"", 0, true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := loneVoter(t, func(*Config) {})
			n.learnVoters(&records.KRaftVoters{Voters: []records.Voter{voterAt(0, test.hostInLog)}}, nil)
			n.publish(test.leader, 2)
			if test.replayed {
				n.replay.recordCommit(1)
				n.replay.applied.Store(1)
			}
			if got := n.MayNameOtherVoters(); got != test.want {
				t.Errorf("%s: the log may name other voters: %v", name, got)
			}
		})
	}
}
