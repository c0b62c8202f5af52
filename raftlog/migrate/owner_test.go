//go:build unix

package migrate

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestNewFilesAreSharedAsThoseOfTheOtherUserWere(t *testing.T) {
	self := owner{uid: os.Geteuid(), gid: os.Getegid()}
	const stranger = 54321
	for _, test := range []struct {
		group int
		// file and folder are 0 for a refusal.
		old, file, folder os.FileMode
	}{
		{group: self.gid, old: 0o664, file: 0o660, folder: 0o770},
		{group: stranger, old: 0o666, file: 0o666, folder: 0o777},
		{group: self.gid, old: 0o644},
		{group: stranger, old: 0o664},
	} {
		sharing, err := self.sharingWith(owner{uid: stranger, gid: test.group}, "old", test.old)
		if (err != nil) != (test.file == 0) {
			t.Errorf("%+v: %v", test, err)
		}
		if err != nil {
			continue
		}

		folder := filepath.Join(t.TempDir(), "folder")
		file := filepath.Join(folder, "file")
		check(t, os.Mkdir(folder, 0o700), os.WriteFile(file, nil, 0o600), sharing.chownAll(vfs.Default, folder))
		for path, want := range map[string]os.FileMode{file: test.file, folder: test.folder} {
			info, err := os.Stat(path)
			check(t, err)
			if got := info.Mode().Perm(); got != want {
				t.Errorf("%+v: %s has the mode %v", test, path, got)
			}
		}
	}
}
