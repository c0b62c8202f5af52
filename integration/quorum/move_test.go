package quorum

import (
	"testing"
	"time"

	"yakt/integration/harness"
)

// TestMemberMovesWithoutAnElection moves each follower of three to another address under load. The
// leader stays, and no request fails.
func TestMemberMovesWithoutAnElection(t *testing.T) {
	q := harness.StartSteadyQuorum(t)
	leader := q.Leader(t)
	register(t, q, leader, 101)
	addrs := []string{harness.FreeAddr(t), harness.FreeAddr(t)}
	u := &upgrade{Quorum: q, t: t, load: &load{client: newClient(t, q, addrs...), topics: map[string]bool{}}}
	before, err := q.Describe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	first, second := (leader+1)%3, (leader+2)%3
	changes, slowest := u.load.during(t, func() {
		u.move(first, addrs[0])
		q.WaitVoters(t, 3) // otherwise the next move could leave no majority
		u.move(second, addrs[1])
	})
	t.Logf("%d changes, the slowest took %v", changes, slowest.Round(time.Millisecond))
	after, err := q.Describe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if after.LeaderEpoch != before.LeaderEpoch || u.load.failed > 0 {
		t.Errorf("epoch %d became %d, and %d attempts failed, the latest with %v",
			before.LeaderEpoch, after.LeaderEpoch, u.load.failed, u.load.failure)
	}
	u.load.check(t, q)
}

// TestFollowersTradeAddresses has no majority while both addresses are free.
func TestFollowersTradeAddresses(t *testing.T) {
	q := harness.StartQuorum(t)
	leader := q.Leader(t)
	register(t, q, leader, 101)
	u := &upgrade{Quorum: q, t: t, load: &load{client: newClient(t, q), topics: map[string]bool{}}}
	first, second := (leader+1)%3, (leader+2)%3
	u.step("the followers trade addresses", func() {
		q.Nodes[first].Stop(t)
		q.Nodes[second].Stop(t)
		q.Nodes[first].Addr, q.Nodes[second].Addr = q.Nodes[second].Addr, q.Nodes[first].Addr
		q.Nodes[first].Start(t)
		q.Nodes[second].Start(t)
		q.WaitVoters(t, 3)
	})
}
