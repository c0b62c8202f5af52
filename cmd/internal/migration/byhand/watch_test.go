package byhand

import (
	"testing"
	"time"
)

func TestLeaderCountsAsLastOnlyWithoutAGap(t *testing.T) {
	var (
		all      = probedVoters{leaderAnswers: true, confirmed: true}
		stopping = probedVoters{leaderAnswers: true}
		frozen   = probedVoters{}
		deposed  = probedVoters{leaderAnswers: true, laterLeader: true}
		alone    = probedVoters{leaderAnswers: true, onlyLeader: true}
		ending   = probedVoters{onlyLeader: true}
	)
	for name, test := range map[string]struct {
		probes []probedVoters
		pace   time.Duration
		want   bool
	}{
		"the usual order":           {[]probedVoters{all, stopping, alone, ending}, watchInterval, true},
		"a pause before the stop":   {[]probedVoters{all, frozen, all, alone}, watchInterval, true},
		"a frozen leader":           {[]probedVoters{all, frozen, ending}, watchInterval, false},
		"a leader that wakes late":  {[]probedVoters{all, frozen, alone}, watchInterval, false},
		"a leader that is cut off":  {[]probedVoters{all, deposed, alone}, watchInterval, false},
		"a voter that starts again": {[]probedVoters{all, alone, stopping}, watchInterval, false},
		"a frozen command":          {[]probedVoters{all, alone}, time.Minute, false},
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
