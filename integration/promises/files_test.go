package promises

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestFileRecordOfTheReleaseRevealsLosses damages the write-ahead log of a released program in two ways that would look
// like a crash without its notes. TestDataOfTheReleaseOpensWhole checks that those notes let a whole directory open.
func TestFileRecordOfTheReleaseRevealsLosses(t *testing.T) {
	tier.Soak(t, "releases")
	fileRecord.checkLive(t)
}

var fileRecord = format{name: "file-record", since: withRecovery, write: writeFileRecord, check: checkFileRecord}

func writeFileRecord(t *testing.T, s sample) {
	y := s.release.serve(t, s.path("emptied"))
	changeTopics(t, y, 1)
	y.Kill()
	must(t, os.Truncate(latestLog(t, y.Dir), 0))

	y = s.release.serve(t, s.path("older"))
	log := latestLog(t, y.Dir)
	olderCopy := readFile(t, log)
	changeTopics(t, y, 1)
	must(t, os.Remove(log))
	harness.Eventually(t, waitTimeout, "the node notices the loss", func() error {
		_, err := os.Stat(filepath.Join(y.Dir, "raft", "LAST-WRITE"))
		return err
	})
	y.Kill()
	must(t, os.WriteFile(log, []byte(olderCopy), 0o600))
	s.save(t, "older-log", filepath.Base(log))
}

func checkFileRecord(t *testing.T, s sample) {
	t.Run("USED-WALS reveals an emptied log", func(t *testing.T) {
		refusesToStart(t, s.path("emptied"), latestLog(t, s.path("emptied")))
	})
	t.Run("LAST-WRITE reveals an older copy", func(t *testing.T) {
		refusesToStart(t, s.path("older"), s.load(t, "older-log"))
	})
}

// latestLog returns the path of the write-ahead log that a node has written last.
func latestLog(t *testing.T, dir string) string {
	logs := strings.Fields(readFile(t, dir, "raft", "USED-WALS"))
	return filepath.Join(dir, "raft", logs[len(logs)-1])
}

// refusesToStart checks that today's program does not serve from a directory, and names the damaged file.
func refusesToStart(t *testing.T, dir, damaged string) {
	t.Helper()
	stdout, stderr, err := todaysProgram(t).try(t, "server", "-a", harness.FreeAddr(t), "-d", dir)
	if err == nil || harness.BannerField(stdout+stderr, "cluster id") != "" || !strings.Contains(stderr, filepath.Base(damaged)) {
		t.Errorf("want a refusal that names %s, got %v:\n%s%s", damaged, err, stdout, stderr)
	}
}
