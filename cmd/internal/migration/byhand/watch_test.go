package byhand

import (
	"testing"
	"time"
)

func TestLeaderCountsAsLastOnlyWithoutAGap(t *testing.T) {
	var (
		all      = probeResult{leaderAnswers: true, confirmed: true}
		stopping = probeResult{leaderAnswers: true}
		frozen   = probeResult{}
		deposed  = probeResult{leaderAnswers: true, laterLeader: true}
		alone    = probeResult{leaderAnswers: true, onlyLeader: true}
		ending   = probeResult{onlyLeader: true}
	)
	for name, test := range map[string]struct {
		probes []probeResult
		pace   time.Duration
		want   bool
	}{
		"the usual order":           {[]probeResult{all, stopping, alone, ending}, watchInterval, true},
		"a pause before the stop":   {[]probeResult{all, frozen, all, alone}, watchInterval, true},
		"a frozen leader":           {[]probeResult{all, frozen, ending}, watchInterval, false},
		"a leader that wakes late":  {[]probeResult{all, frozen, alone}, watchInterval, false},
		"a leader that is cut off":  {[]probeResult{all, deposed, alone}, watchInterval, false},
		"a voter that starts again": {[]probeResult{all, alone, stopping}, watchInterval, false},
		"a frozen command":          {[]probeResult{all, alone}, time.Minute, false},
	} {
		var order stopOrder
		for i, found := range test.probes {
			order.add(found, time.Unix(0, 0).Add(time.Duration(i)*test.pace))
		}
		if order.leaderLast != test.want {
			t.Errorf("%s: the leader was last: %t", name, order.leaderLast)
		}
	}
}
