package migrate

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Without its state file of a take-over or a rollback, a node could form a second quorum.
func TestOnlyADamagedNoteWithoutPromisesMayBeMovedAway(t *testing.T) {
	for name, want := range map[string]string{
		TakeOverFile:  "do not remove it",
		rollbackFile:  "do not remove it",
		"others.json": "move the file elsewhere",
	} {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, []byte("{"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := ReadStateFile(path, new(struct{})); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}
