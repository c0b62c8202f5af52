package promises

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"yakt/integration/harness"
)

// TestVerdictOfTheReleaseStillHolds restores one backup on two controllers, so that the released program sets
// one of them aside. Today's program must not let that directory serve, even while its rival is down.
func TestVerdictOfTheReleaseStillHolds(t *testing.T) {
	eachReleaseFrom(t, withPolicies, verdictStillHolds)
}

func verdictStillHolds(t *testing.T, commit string) {
	old, current := programOf(t, commit), todaysProgram(t)
	original := old.serve(t, newDir(t))
	backup := filepath.Join(t.TempDir(), "backup")
	old.run(t, "backup", backup, "--server", original.Addr)
	original.Stop(t)

	addrs := map[int]string{1: harness.FreeAddr(t), 2: harness.FreeAddr(t)}
	dirs := map[int]string{1: newDir(t), 2: newDir(t)}
	voters := fmt.Sprintf("controller.quorum.voters=1@%s,2@%s", addrs[1], addrs[2])
	start := func(p program, id int) *harness.Yakt {
		process := p.launch(t, "-i", strconv.Itoa(id), "-a", addrs[id], "-d", dirs[id], "--override", voters)
		return harness.Login{}.Adopt(t, process, addrs[id], dirs[id])
	}
	for id := range addrs {
		old.run(t, "restore", backup, "-i", strconv.Itoa(id), "-a", addrs[id], "-d", dirs[id], "--yes")
	}

	winner := start(old, 1)
	winner.WaitReady(t)
	loser := start(old, 2)
	awaitSetAside(t, loser)
	loser.Stop(t)
	winner.Stop(t)

	awaitSetAside(t, start(current, 2))
}

func awaitSetAside(t *testing.T, y *harness.Yakt) {
	t.Helper()
	harness.Eventually(t, patience, "the node says that it takes no part", func() error {
		if output := y.Process().Output().String(); !strings.Contains(output, "takes no part in its quorum") {
			return fmt.Errorf("its log is:\n%s", output)
		}
		return nil
	})
}
