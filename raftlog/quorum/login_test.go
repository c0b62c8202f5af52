package quorum

import (
	"context"
	"os"
	"testing"
)

// wrongPassword is the error of a dialer whose login the other node has rejected.
type wrongPassword struct{}

func (wrongPassword) Error() string { return "wrong password" }
func (wrongPassword) Is(target error) bool {
	return target == os.ErrInvalid || target == ErrLoginRejected
}

// rejectingLeader is a Network whose leader rejects each login. All other nodes accept it, and name that leader.
type rejectingLeader struct {
	Network
	address string
}

func (n rejectingLeader) Ask(_ context.Context, address string, _ Self, _ func(Self) (Request, error)) (Reply, Self, error) {
	if address == n.address {
		return Reply{}, Self{}, wrongPassword{}
	}
	return Reply{Outcome: AskLeader, Address: n.address}, Self{Cluster: "cluster"}, nil
}

func TestNodeKeepsAskingIfOnlyTheLeaderRejectsItsLogin(t *testing.T) {
	config := Config{NodeID: 4, Peers: []Peer{
		{NodeID: 1, Addr: "leader:9093"},
		{NodeID: 2, Addr: "follower:9093"},
	}}
	q := New(t.Context(), config, nil, rejectingLeader{address: "leader:9093"})

	round, err := q.askEachPeer(t.Context(), &joinAttempt{kind: MayJoin})
	if err != nil {
		t.Fatalf("the node gives up, although a follower has accepted its login: %v", err)
	}
	if round.decided || len(round.failures) != len(config.Peers) {
		t.Errorf("the round ends with %+v, expected a failure for each peer", round)
	}
}
