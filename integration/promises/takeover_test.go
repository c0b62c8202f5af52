package promises

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestTakeOverOfTheReleaseContinues has one node. The package integration/quorum mixes releases within a take-over.
func TestTakeOverOfTheReleaseContinues(t *testing.T) {
	tier.Soak(t, "releases")
	takeOver.checkLive(t)
}

var takeOver = format{name: "take-over", since: withHistory, write: writeTakeOver, check: checkTakeOver}

func writeTakeOver(t *testing.T, s sample) {
	addr := s.addr(t, "node")
	s.release.writeApacheDirectory(t, addr, s.path("apache"))
	y := s.release.takeOver(t, addr, s.path("apache", "1"))
	changeTopics(t, y, 1)
	_, metadata := call(t, y, "GET", "/get_metadata", "")
	s.save(t, "metadata", metadata)
	s.kill(t, y, withSecurity...)
}

func checkTakeOver(t *testing.T, s sample) {
	current := todaysProgram(t)
	servesWhole(t, current, current.takeOver(t, s.addr(t, "node"), s.path("apache", "1")), s.load(t, "metadata"), byRestart)
}

// writeApacheDirectory writes the directory of Apache's controller 1 of an empty cluster, in the folder "1" of a new directory.
func (p program) writeApacheDirectory(t *testing.T, addr, to string) {
	dir := newDir(t)
	harness.Attach(t, p.launch(t, "-a", addr, "-d", dir, "--cluster-id", scriptedCluster), addr, dir).Stop(t)
	p.run(t, "migrate", "out", dir, "--to", to, "-c", "1@"+addr, "--yes")
}

// takeOver starts a node with the properties of Apache's controller, and returns when it is ready.
func (p program) takeOver(t *testing.T, addr, apache string) *harness.Yakt {
	server := p.launch(t, "--config", newScripted(t, 1, addr, apache, addr).file, "--take-over")
	return harness.Attach(t, server, addr, filepath.Join(apache, "yakt"))
}

func TestRollbackOfTheReleaseStillHolds(t *testing.T) {
	tier.Soak(t, "releases")
	rollback.checkLive(t)
}

var rollback = format{name: "rollback", since: withHistory, write: writeRollback, check: checkRollback}

func writeRollback(t *testing.T, s sample) {
	addr := s.addr(t, "node")
	y := harness.Attach(t, s.release.launch(t, "-a", addr, "-d", s.node()), addr, s.node())
	harness.Eventually(t, waitTimeout, "the rollback", func() error {
		_, _, err := s.release.try(t, "migrate", "out", "--server", y.Addr, "--yes")
		return err
	})
	y.Stop(t)
}

func checkRollback(t *testing.T, s sample) {
	segment := filepath.Join(s.node(), "__cluster_metadata-0", "00000000000000000000.log")
	before, addr := readFile(t, segment), s.addr(t, "node")
	y := harness.Login{}.Adopt(t, todaysProgram(t).launch(t, "-a", addr, "-d", s.node()), addr, s.node())
	awaitLog(t, y, "rolled back to Apache's controller")
	if y.Ready() == nil || readFile(t, segment) != before {
		t.Error("the node serves again, or has changed Apache's log")
	}
}

// awaitLog waits until a node has logged a text.
func awaitLog(t *testing.T, y *harness.Yakt, text string) {
	t.Helper()
	harness.Eventually(t, waitTimeout, "the node logs: "+text, func() error {
		if output := y.Process().Output().String(); !strings.Contains(output, text) {
			return fmt.Errorf("its log is:\n%s", output)
		}
		return nil
	})
}
