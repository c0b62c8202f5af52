package observers

import (
	"testing"
	"time"

	"yakt/controller/access"
)

// A broker of a lost history may take a standby for the leader. It must look elsewhere, or the leader never sees its position.
func TestStandbySendsAwayABrokerThatIsAhead(t *testing.T) {
	for name, epoch := range map[string]int32{"the same epoch": 1, "a later epoch": 2} {
		s, l := start(t)
		now := time.Now()
		s.nodeID, s.clock = 2, func() time.Time { return now }
		isSentAway := func() bool {
			req := fetchRequest(18, epoch, l.EndOffset()+100, epoch)
			_, disconnect := s.Fetch(t.Context(), access.Caller{ClientID: "raft-client-101"}, req)
			return disconnect
		}

		if isSentAway() {
			t.Errorf("%s: the connection ends at once, although the standby may only lag", name)
		}
		now = now.Add(minTimeAhead)
		if !isSentAway() {
			t.Errorf("%s: the broker stays at the standby", name)
		}
	}
}
