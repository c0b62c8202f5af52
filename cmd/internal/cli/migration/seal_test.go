package migration

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/datadir"
)

// TestSealNamesTheDirectoryThatCounts seals one of several log.dirs. Kafka takes it for offline.
func TestSealNamesTheDirectoryThatCounts(t *testing.T) {
	t.Parallel()
	for folder, want := range map[string]string{datadir.MetadataDir: "no controller starts",
		"orders-0": "metadata.log.dir"} {
		dir := t.TempDir()
		err := errors.Join(
			os.Mkdir(filepath.Join(dir, folder), 0o700),
			os.WriteFile(filepath.Join(dir, "meta.properties"), []byte("version=1\n"), 0o600))
		if err != nil {
			t.Fatal(err)
		}
		var printed strings.Builder
		err = cmdtest.Execute(t, &Seal{Dirs: []string{dir}}, &printed)
		if err != nil || !strings.Contains(printed.String(), want) {
			t.Errorf("with %s: %q, %v", folder, printed.String(), err)
		}
	}
}
