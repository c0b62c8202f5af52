package health

import (
	"strings"
	"testing"
)

func TestQuorumLossAfterAShortenedVoterListNamesTheSetting(t *testing.T) {
	for listed, named := range map[int]bool{0: false, 1: true, 3: false} {
		w := newWorld(true)
		w.LeaderID = -1
		w.Members[1].Node.StaticVoters = listed
		for _, i := range []int{0, 2} {
			w.Members[i].Reachable = false
			w.Members[i].Node = nil
		}

		check := w.Status(w.img).Checks[0]
		if check.Code != "NO_QUORUM" || strings.Contains(check.Remedy, "controller.quorum.voters") != named {
			t.Errorf("with %d voters in the list, got %+v", listed, check)
		}
	}
}
