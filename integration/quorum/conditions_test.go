package quorum

import (
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// A change needs the disk of a follower, so it cannot be faster than a round trip and an fsync.
func TestFiveControllersCommitAcrossRegions(t *testing.T) {
	tier.Soak(t, "quorum")
	conditions := harness.Regions
	conditions.Fsync = 30 * time.Millisecond // long enough to stand out from the rest of a request
	q := conditions.Start(t, 5).StartQuorum(t, 5, harness.SteadyLeader)
	leader := q.Nodes[q.Leader(t)]

	began := time.Now()
	leader.Send(t, "POST", "/register_broker", `{"brokerId": 101, "brokerHost": "127.0.0.1", "brokerPort": 9092}`)
	if took, least := time.Since(began), conditions.Link.RoundTrip+conditions.Fsync; took < least {
		t.Errorf("a change takes %v, want at least %v", took, least)
	}
}
