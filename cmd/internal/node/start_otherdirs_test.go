package node_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/node"
)

func TestEditedSettingsDoNotLeaveTheLogBehind(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	old, added := filepath.Join(root, "old"), filepath.Join(root, "added")
	first := cmdtest.RunFixedNode(t, old)
	directory := first.Log().DirectoryID()
	cmdtest.StopNode(t, first)

	paths := strings.NewReplacer("OLD", filepath.ToSlash(old), "ADDED", filepath.ToSlash(added))
	const (
		both   = "log.dirs=OLD\nmetadata.log.dir=ADDED\n"
		voters = "listeners=CONTROLLER://127.0.0.1:1\ncontroller.quorum.voters=1@127.0.0.1:1,2@127.0.0.1:2\n"
	)
	for file, flags := range map[string][]string{
		both:                                 nil,
		both + voters:                        nil,
		voters + both:                        {"--take-over"},
		voters + "log.dirs=OLD":              {"-d", added},
		"log.dirs=ADDED,OLD/meta.properties": nil, // cannot be listed
		"log.dirs=ADDED,OLD":                 nil,
		"log.dir=OLD\nlog.dirs=ADDED":        nil,
		"log.dirs=OLD":                       {"-d", added},
	} {
		_, err := node.Start(t.Context(), cmdtest.Settings(t, paths.Replace(file), flags...), node.Options{})
		cmdtest.CheckRefused(t, err, paths.Replace(" in OLD"))
	}

	for file, flags := range map[string][]string{
		"log.dirs=OLD,ADDED,OLD/":                  nil,
		"log.dirs=ADDED,OLD\nmetadata.log.dir=OLD": nil,
		both + "node.id=2":                         nil,
		voters + "log.dirs=OLD":                    {"-d", added, "-e", "2/127.0.0.1:2"},
	} {
		s := cmdtest.Settings(t, paths.Replace(file), flags...)
		if _, err := s.CheckOtherDirs(); err != nil {
			t.Errorf("%q is refused: %v", file, err)
		}
	}

	// The advice works. The rename would fail if a refused start had created the directory.
	if err := os.Rename(old, added); err != nil {
		t.Fatal(err)
	}
	moved := cmdtest.Settings(t, paths.Replace(both))
	if warnings, err := moved.CheckOtherDirs(); err != nil || len(warnings) > 0 {
		t.Errorf("after the move: %q, %v", warnings, err)
	}
	if cmdtest.RunFixedNode(t, moved.DataDir).Log().DirectoryID() != directory {
		t.Error("the node has not kept its directory")
	}
}

func TestNoEmptyClusterStartsBesideOldData(t *testing.T) {
	const voters = "listeners=CONTROLLER://127.0.0.1:2\ncontroller.quorum.voters=1@127.0.0.1:1,2@127.0.0.1:2\n"
	t.Chdir(t.TempDir())
	old := "old"
	cmdtest.StopNode(t, cmdtest.RunFixedNode(t, old))

	for _, test := range []struct {
		// oldDir has the log of node 1.
		oldDir, file, flags string
		isRefused           bool
	}{
		{"yakt-data", "", "", true},
		{"yakt-data", "", "-i 2", true},
		{"yakt-data/1", "", "-i 2", true},
		{"yakt-data/1", "", "-d yakt-data", true},
		{"volume/1", "", "-d volume", true},
		{"yakt-data", "", "-d yakt-data", false},
		{"yakt-data", "", "-e 2/127.0.0.1:2", false},
		{"yakt-data/1", "", "", false},
		{"yakt-data/1", voters, "-i 2", false},
		{"yakt-data/1", "", "-d yakt-data/trial", false},
		{"yakt-data/trial", "", "", false},
	} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(test.oldDir), 0o700), os.Rename(old, test.oldDir)); err != nil {
			t.Fatal(err)
		}
		s := cmdtest.Settings(t, test.file, strings.Fields(test.flags)...)
		_, err := s.CheckOtherDirs()
		if advice := "-i 1 -d " + test.oldDir; (err != nil) != test.isRefused || (err != nil && !strings.Contains(err.Error(), advice)) {
			t.Errorf("%+v: got %v", test, err)
		}
		if err := errors.Join(os.Rename(test.oldDir, old), os.RemoveAll("yakt-data")); err != nil {
			t.Fatal(err)
		}
	}
}
