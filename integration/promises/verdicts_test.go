package promises

import (
	"fmt"
	"path/filepath"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestVerdictOfTheReleaseStillHolds restores one backup on two controllers, so that the released program sets
// one of them aside. Today's program must not let that directory serve, even while its rival is down.
func TestVerdictOfTheReleaseStillHolds(t *testing.T) {
	tier.Soak(t, "releases")
	verdict.checkLive(t)
}

var verdict = format{name: "verdict", since: withPolicies, write: writeVerdict, check: checkVerdict}

// setAside is what a node logs about such a directory.
const setAside = "takes no part in its quorum"

func writeVerdict(t *testing.T, s sample) {
	original := s.release.serve(t, newDir(t))
	backup := filepath.Join(t.TempDir(), "backup")
	s.release.run(t, "backup", backup, "--server", original.Addr)
	original.Stop(t)

	dirs := map[string]string{"1": newDir(t), "2": s.node()}
	for id, dir := range dirs {
		s.release.run(t, "restore", backup, "-i", id, "-a", s.addr(t, id), "-d", dir, "--yes")
	}

	winner := startRival(t, s, s.release, "1", dirs["1"])
	winner.WaitReady(t)
	loser := startRival(t, s, s.release, "2", dirs["2"])
	awaitLog(t, loser, setAside)
	loser.Stop(t)
	winner.Stop(t)
}

func checkVerdict(t *testing.T, s sample) {
	awaitLog(t, startRival(t, s, todaysProgram(t), "2", s.node()), setAside)
}

// startRival starts one of two nodes that list each other. It does not wait.
func startRival(t *testing.T, s sample, p program, id, dir string) *harness.Yakt {
	voters := fmt.Sprintf("controller.quorum.voters=1@%s,2@%s", s.addr(t, "1"), s.addr(t, "2"))
	process := p.launch(t, "-i", id, "-a", s.addr(t, id), "-d", dir, "--override", voters)
	return harness.Login{}.Adopt(t, process, s.addr(t, id), dir)
}
