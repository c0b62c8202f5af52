package link

import (
	"io"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// Member 1 has ten entries. The followers have nine unless a case says otherwise.
func TestLeaderFallsSilentOnlyIfOthersCouldDoBetter(t *testing.T) {
	for name, test := range map[string]struct {
		haveAll, down, slow []int
		advances, silent    bool
	}{
		"only heartbeats arrive": {silent: true},
		"a majority has all":     {haveAll: []int{2}},
		"they advance":           {advances: true},
		"one answers a probe":    {slow: []int{3}},
		"too few could elect":    {down: []int{3}},
	} {
		inNetwork(t, 3, func(t *testing.T, n *network) {
			leader := n.members[1]
			for id, m := range n.members[2:] {
				leader.send(m, entriesUpTo(9))
				if slices.Contains(test.haveAll, id+2) {
					leader.send(m, entriesUpTo(10))
				}
				if !slices.Contains(test.slow, id+2) {
					m.change(func(s *state) { s.refusesProbes = true })
				}
			}
			for _, id := range test.down {
				n.members[id].change(func(s *state) { s.dialError = io.EOF })
				n.members[id].conns.HangUp()
			}

			var silentAt time.Duration
			for waited := time.Duration(0); waited < 2*testTimeout && silentAt == 0; waited += 100 * time.Millisecond {
				if test.advances {
					leader.change(func(s *state) { s.lastIndex++ })
					leader.send(n.members[2], entriesUpTo(leader.now().lastIndex-1))
				}
				pass(100 * time.Millisecond)
				leader.beat(n.members[3])
				leader.checkDelivery(100 * time.Millisecond)
				if leader.send(n.members[2], raft.AppendEntriesRequest{}) == errUndelivered {
					silentAt = waited
				}
			}
			if (silentAt > 0) != test.silent || (test.silent && silentAt < testTimeout/2) {
				t.Errorf("%s: the leader falls silent after %v", name, silentAt)
			}

			leader.change(func(s *state) { s.leads = false })
			if leader.checkDelivery(time.Millisecond); leader.delivery.failing.Load() {
				t.Errorf("%s: the stall outlasts the term", name)
			}
		})
	}
}

// TestWatchedLeaderFallsSilentByItsVotersAlone lets the watch run by itself. A nonvoter that lacks an entry delays no commit, and
// voters in another region need more time for their connections.
func TestWatchedLeaderFallsSilentByItsVotersAlone(t *testing.T) {
	for name, test := range map[string]struct {
		setUpTime time.Duration
		match     uint64 // of member 2
		silent    bool
	}{
		"near voters":                      {0, 9, true},
		"distant voters":                   {maxSetUpTime, 9, false},
		"a majority of the voters has all": {0, 10, false},
	} {
		inNetwork(t, 4, func(t *testing.T, n *network) {
			leader, followers := n.members[1], n.members[2:]
			leader.change(func(s *state) { s.servers[3].Suffrage = raft.Nonvoter })
			leader.conns.setUpTimes.observe("node2", test.setUpTime)
			leader.send(followers[0], entriesUpTo(test.match))
			for _, m := range followers {
				leader.send(m, entriesUpTo(9))
				m.change(func(s *state) { s.refusesProbes = true })
			}

			leader.WatchLeader(time.Second)
			for waited := time.Duration(0); waited < testTimeout/2+maxSetUpTime; waited += 100 * time.Millisecond {
				leader.beat(followers...)
				pass(100 * time.Millisecond)
			}
			if err := leader.send(followers[0], raft.AppendEntriesRequest{}); (err == errUndelivered) != test.silent {
				t.Errorf("%s: a heartbeat returns %v", name, err)
			}
		})
	}
}
