package promises

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/integration/harness"
)

// TestFileRecordOfTheReleaseRevealsLosses damages the write-ahead log of a released program in two ways that would look
// like a crash without its notes. TestDataOfTheReleaseOpensWhole checks that those notes let a whole directory open.
func TestFileRecordOfTheReleaseRevealsLosses(t *testing.T) {
	eachReleaseFrom(t, withRecovery, func(t *testing.T, commit string) {
		t.Run("USED-WALS reveals an emptied log", func(t *testing.T) {
			y := programOf(t, commit).serve(t, newDir(t))
			changeTopics(t, y, 1)
			y.Kill()

			log := latestLog(t, y.Dir)
			must(t, os.Truncate(log, 0))
			refusesToStart(t, y.Dir, log)
		})

		t.Run("LAST-WRITE reveals an older copy", func(t *testing.T) {
			y := programOf(t, commit).serve(t, newDir(t))
			log := latestLog(t, y.Dir)
			olderCopy := readFile(t, log)
			changeTopics(t, y, 1)
			must(t, os.Remove(log))
			harness.Eventually(t, patience, "the node notices the loss", func() error {
				_, err := os.Stat(filepath.Join(y.Dir, "raft", "LAST-WRITE"))
				return err
			})
			y.Kill()

			must(t, os.WriteFile(log, []byte(olderCopy), 0o600))
			refusesToStart(t, y.Dir, log)
		})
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
