package health

import (
	"fmt"
	"strings"
	"testing"
)

func TestRecoveryIsAdvisedOnlyIfNoMajorityIsLeft(t *testing.T) {
	for _, test := range []struct {
		reasons []string
		recover bool
	}{
		{[]string{"it differs"}, false},
		{[]string{"it differs", "it differs"}, true},
		{[]string{"it differs", "a copy"}, false},
	} {
		w := newWorld(true)
		w.LeaderID = -1
		for i, why := range test.reasons {
			w.Members[i].Node.SetAside = why
			w.Members[i].Node.TakenForCopy = why == "a copy"
		}

		text := fmt.Sprint(Status(w.img, w.Facts, seesAll).Checks)
		if strings.Contains(text, "yakt quorum recover") != test.recover {
			t.Errorf("with the reasons %q, the checks are %s", test.reasons, text)
		}
	}
}

// TestDecidedDifferenceHasOneRemedy asks before the others have heard of the quarantine. The remedy of LOGS_DIFFER
// would forbid what the other one demands.
func TestDecidedDifferenceHasOneRemedy(t *testing.T) {
	w := newWorld(true)
	w.Members[0].Node.Differing = map[int32]string{3: "offsets 3 to 9"}
	w.Members[2].Node.SetAside = "it differs"

	found := codes(Status(w.img, w.Facts, seesAll).Checks)
	if !strings.Contains(found, "CONTROLLER_SET_ASIDE") || strings.Contains(found, "LOGS_DIFFER") {
		t.Errorf("the checks are %s", found)
	}
}

func TestNodeWithTheLastCopyIsNotToBeStopped(t *testing.T) {
	for _, hasLeader := range []bool{true, false} {
		w := newWorld(true)
		losers := w.Members[2:]
		if !hasLeader {
			w.LeaderID = -1
			losers = w.Members
		}
		for _, m := range losers {
			m.Node.LostFile = "000007.log is missing"
			m.Node.SetAside = "it has lost a file"
		}

		checks := Status(w.img, w.Facts, seesAll).Checks
		text := fmt.Sprint(checks)
		advisesStop := advises(checks, SetAside) || advises(checks, RestoreQuorum) || advises(checks, RecoverQuorum)
		if !strings.HasPrefix(codes(checks), "CONTROLLER_FILES_LOST") || !strings.Contains(text, "000007.log") ||
			advisesStop != hasLeader || strings.Contains(text, "yakt backup") == hasLeader {
			t.Errorf("with a leader (%v), the checks are %s", hasLeader, text)
		}
	}
}
