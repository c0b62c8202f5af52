package raftlog

import (
	"maps"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"yakt/raftlog/internal/contact"
	"yakt/records"
)

// TestSeatOutlastsItsHolderUntilARecovery keeps a quorum from looking healthy while a node changes its directory.
func TestSeatOutlastsItsHolderUntilARecovery(t *testing.T) {
	server := func(id int32, directory byte) raft.Server {
		return raft.Server{ID: serverID(records.ReplicaKey{ID: id, DirectoryID: records.UUID{directory}})}
	}
	first, old, replacement, recovered := server(1, 1), server(2, 1), server(2, 2), server(1, 3)

	l := newLog(Config{})
	for i, step := range []struct {
		name       string
		servers    []raft.Server
		seats      map[int32]raft.Server
		superseded contact.Superseded
	}{
		{"the start", []raft.Server{first, {ID: "malformed"}}, map[int32]raft.Server{1: first}, nil},
		{"a join", []raft.Server{first, old}, map[int32]raft.Server{1: first, 2: old}, nil},
		{"a removal", []raft.Server{first}, map[int32]raft.Server{1: first, 2: old}, nil},
		{"a rejoin", []raft.Server{first, replacement}, map[int32]raft.Server{1: first, 2: replacement}, contact.Superseded{old.ID: 3}},
		{"a recovery", []raft.Server{recovered}, map[int32]raft.Server{1: recovered}, contact.Superseded{old.ID: 3}},
	} {
		l.recordSeats(raft.Configuration{Servers: step.servers}, uint64(i))
		if !maps.Equal(l.seats, step.seats) || !maps.Equal(l.superseded.all(), step.superseded) {
			t.Errorf("after %s, the seats are %v, and %v are superseded", step.name, l.seats, l.superseded.all())
		}
	}
}

// TestOnlyTheLeaderEndsAVacantSeat prevents that a follower confirms a removal of which the leader knows nothing.
func TestOnlyTheLeaderEndsAVacantSeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader := three(t)
		follower, gone := c.nodes[1], c.nodes[2].self
		record := &records.KRaftVoters{Voters: leader.Voters()}
		c.removeAndStop(2)
		c.awaitVoters(follower, 1, 2)

		for _, n := range []*node{follower, leader} {
			leads := n == leader
			n.recordedVoters.Store(record)
			if vacant := (contactNode{n.Log}).VacantSeats(); (len(vacant) == 1) != leads {
				t.Errorf("node %d looks for %v", n.self.ID, vacant)
			}
			err := n.RemoveVoter(t.Context(), gone.ID, gone.DirectoryID)
			if (err == nil) != leads || (len(n.Seats()) == 2) != leads {
				t.Errorf("node %d has the seats %v, with %v", n.self.ID, n.Seats(), err)
			}
		}
	})
}
