//go:build unix

package migrate

// These tests are about a process that is not root, and writes files beside those of Kafka, which runs as another user. It cannot
// give its files to that user. So it must share them as Kafka's files were shared, or refuse before it writes any.

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// The test runs neither as that user nor in that group.
const kafkasUser, foreignGroup = 54321, 54321

func thisProcess() owner { return owner{uid: os.Geteuid(), gid: os.Getegid()} }

func TestNewFilesAreSharedAsThoseOfTheOtherUserWere(t *testing.T) {
	for name, test := range map[string]struct {
		kafkasGroup          int
		kafkasMode           os.FileMode
		wantFile, wantFolder os.FileMode
	}{
		"writable for a common group": {kafkasGroup: os.Getegid(), kafkasMode: 0o664, wantFile: 0o660, wantFolder: 0o770},
		"writable for everyone":       {kafkasGroup: foreignGroup, kafkasMode: 0o666, wantFile: 0o666, wantFolder: 0o777},
	} {
		t.Run(name, func(t *testing.T) {
			kafka := owner{uid: kafkasUser, gid: test.kafkasGroup}
			newOwner, err := thisProcess().sharingWith(kafka, "meta.properties", test.kafkasMode)
			check(t, err)

			// The new files begin private.
			folder := filepath.Join(t.TempDir(), "folder")
			file := filepath.Join(folder, "file")
			check(t, os.Mkdir(folder, 0o700))
			check(t, os.WriteFile(file, nil, 0o600))

			check(t, newOwner.chownAll(vfs.Default, folder))
			wantMode(t, file, test.wantFile)
			wantMode(t, folder, test.wantFolder)
		})
	}
}

func TestFilesThatTheOtherUserHasNotSharedAreRefused(t *testing.T) {
	for name, test := range map[string]struct {
		kafkasGroup int
		kafkasMode  os.FileMode
	}{
		"only readable for a common group": {kafkasGroup: os.Getegid(), kafkasMode: 0o644},
		"writable for a foreign group":     {kafkasGroup: foreignGroup, kafkasMode: 0o664},
	} {
		kafka := owner{uid: kafkasUser, gid: test.kafkasGroup}
		if newOwner, err := thisProcess().sharingWith(kafka, "meta.properties", test.kafkasMode); err == nil {
			t.Errorf("%s: got the owner %+v, want an error", name, newOwner)
		}
	}
}

func wantMode(t *testing.T, path string, want os.FileMode) {
	t.Helper()
	info, err := os.Stat(path)
	check(t, err)
	if got := info.Mode().Perm(); got != want {
		t.Errorf("%s has the mode %v, want %v", path, got, want)
	}
}
