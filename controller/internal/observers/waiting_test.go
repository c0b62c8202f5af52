package observers

import (
	"slices"
	"testing"
	"time"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

// TestFencedBrokerOfALaterEpochIsNamedAfterARestore has a broker that has followed a later continuation than the log's.
// On a log without any, the Fetch alone is no evidence.
func TestFencedBrokerOfALaterEpochIsNamedAfterARestore(t *testing.T) {
	for _, restored := range []bool{false, true} {
		s, l := start(t)
		edit := s.node.Image().Edit()
		edit.Replay(&records.RegisterBroker{BrokerID: 101, IncarnationID: records.UUID{1}, Fenced: true}, l.EndOffset())
		if restored {
			edit.ReplayControl(&records.LeaderChange{LeaderID: 1, Continues: &records.Continuation{Epoch: 1}}, l.EndOffset()+1)
		}
		img := edit.Image()
		s.node.Image = func() *image.Image { return img }
		now := time.Now()
		s.clock = func() time.Time { return now }

		// The first Fetch does not count, because the leader may just have been deposed.
		const laterEpoch = 10_000_000
		for range 2 {
			s.Fetch(t.Context(), access.Caller{}, fetchRequest(18, laterEpoch, 500, laterEpoch))
			now = now.Add(time.Second)
		}
		if named := slices.Contains(s.WaitingBrokers(), 101); named != restored {
			t.Errorf("restored: %v, but the broker is named: %v", restored, named)
		}

		fetchOnce(t, s, fetchRequest(18, 1, 0, 0))
		if ids := s.WaitingBrokers(); len(ids) > 0 {
			t.Errorf("restored: %v; with an empty copy, %v still wait", restored, ids)
		}
	}
}
