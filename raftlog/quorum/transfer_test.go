package quorum

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"yakt/records"
)

// slowElection is a log whose transfers leave the quorum without a leader for a while.
type slowElection struct {
	*node
	winner *node // nil: the election never ends
}

func (s slowElection) Transfer(records.ReplicaKey) error {
	s.w.leads(nil)
	if s.winner != nil {
		time.AfterFunc(5*time.Second, func() { s.w.leads(s.winner) })
	}
	return nil
}

func TestTransferWaitsForASlowElection(t *testing.T) {
	run(t, func(t *testing.T, w *world) {
		nodes := w.quorum(1, 2, 3)
		transfer := func(winner *node) Reply {
			w.leads(nodes[0])
			q := New(t.Context(), nodes[0].config, slowElection{nodes[0], winner}, nodes[0])
			q.Become(nodes[0].self)
			return q.answerTransfer(t.Context(), "2")
		}
		if reply := transfer(nodes[1]); reply.Outcome != Done || reply.Leader.ID != 2 {
			t.Errorf("node 2 wins: %+v", reply)
		}
		if reply := transfer(nodes[2]); reply.Outcome != AskLeader || reply.Leader.ID != 3 {
			t.Errorf("node 3 wins, and must be asked next: %+v", reply)
		}
		for want, winner := range map[string]*node{"elected again": nodes[0], "not known yet": nil} {
			if reply := transfer(winner); reply.Outcome != NotNow || !strings.Contains(reply.Why, want) {
				t.Errorf("want %q: %+v", want, reply)
			}
		}
	})
}

// refusing is a network on which all requests get one reply.
type refusing struct {
	Network
	reply Reply
}

func (r refusing) Ask(context.Context, string, Self, func(Self) (Request, error)) (Reply, Self, error) {
	return r.reply, Self{}, nil
}

func TestOnlyTheLeadersWordMeansRemoval(t *testing.T) {
	run(t, func(t *testing.T, w *world) {
		nodes := w.quorum(1, 2, 3)
		told := func(self Self, reply Reply) bool {
			config := Config{Logger: slog.New(slog.DiscardHandler)}
			q := New(t.Context(), config, nodes[1], refusing{reply: reply})
			q.Become(self)
			return q.leaderSaysRemoved()
		}
		if told(nodes[1].self, refuse("User:c2 is no controller; if it should be one, add it")) {
			t.Error("a node without permission takes itself for removed")
		}
		gone := Self{"c", key(4, 4)}
		if !told(gone, nodes[0].Answer(t.Context(), gone, Request{Kind: AmIMember, Address: at(4)})) {
			t.Error("a removed node does not believe the leader")
		}
	})
}
