package migrate

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/integration/harness/tier"
	"yakt/raftlog/internal/windowsfs"
	"yakt/records"
)

func TestLockLeavesNoFileOnWindows(t *testing.T) {
	fs := windowsfs.Wrap(vfs.NewMem())
	lock, err := lockPath(fs, workLock)
	check(t, err, lock.Close())
	if _, err := fs.Stat(workLock); !isMissing(err) {
		t.Errorf("the lock's file remains: %v", err)
	}
}

func TestLinksAreRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Mkdir("old", 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile("precious", []byte("text"), 0o600); err != nil {
		t.Fatal(err)
	}
	cluster := records.UUID{9}.String()
	copied, err := OpenCopy("copy", cluster)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(copied.Close(), os.RemoveAll("copy/.lock")); err != nil {
		t.Fatal(err)
	}
	for link, target := range map[string]string{
		"new.yakt-lock": "precious", "old/.lock": "../precious", "copy/.lock": "../precious",
		"alias": "old", "dangling": "gone",
	} {
		if err := os.Symlink(target, link); err != nil {
			tier.Lacks(t, tier.Feature, "symbolic links: %v", err)
		}
	}
	_, copyErr := OpenCopy("copy", cluster)
	for i, c := range []struct {
		err  error
		want string
	}{
		{Reserve("new", func() error { return nil }), "is not a lock file"},
		{copyErr, "is not a lock file"},
		{Seal("old"), "is not a lock file"},
		{CheckSeal("old"), "is not a lock file"},
		{CheckMove([]string{"old"}, "alias/a/new"), "overlap"},
		{CheckMove([]string{"old", "alias"}, "new"), "overlap"},
		{CheckMove([]string{"old"}, "dangling"), "is a symbolic link"},
		{CheckBackupName("dangling"), "is not a backup file"},
		{CheckBackupName("dangling/"), "is not a file name"},
	} {
		if c.err == nil || !strings.Contains(c.err.Error(), c.want) {
			t.Errorf("case %d: got %v, want %q", i, c.err, c.want)
		}
	}
	if text, err := os.ReadFile("precious"); string(text) != "text" {
		t.Errorf("the file behind the links has %q: %v", text, err)
	}
}

func TestReserveLeavesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("killed.yakt-lock", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"a/b/new", "killed"} {
		err := Reserve(path, func() error { return Reserve(path, func() error { return nil }) })
		if err == nil || !strings.Contains(err.Error(), "another command is writing") {
			t.Errorf("%s is reserved twice: %v", path, err)
		}
	}
	if left, err := os.ReadDir("."); err != nil || len(left) > 0 {
		t.Error("left:", left, err)
	}
}
