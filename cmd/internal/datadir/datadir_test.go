package datadir_test

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/datadir"
	"yakt/integration/harness/tier"
)

// writeFiles returns a new directory with files. A name that ends with a slash is a folder.
func writeFiles(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		folder, file := filepath.Split(name)
		err := os.MkdirAll(filepath.Join(dir, folder), 0o700)
		if err == nil && file != "" {
			err = os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestStartRecognizesEachKindOfDirectory(t *testing.T) {
	const (
		ids    = "cluster.id=MkU3OEVBNTcwNTJENDM2Qk\nnode.id=1\ndirectory.id=ruRyuZ-yR8SS4MQsXNvZHw\n"
		kafkas = "#\n#Tue Mar 03 10:00:00 UTC 2026\n" + ids + "version=1\n"
		own    = "#\nversion=1\n" + ids
		meta   = "meta.properties"
		zero   = datadir.MetadataDir + "/00000000000000000000-0000000000.checkpoint"
		log    = datadir.MetadataDir + "/00000000000000000000.log"
		apache = "--take-over"
	)
	type files = map[string]string
	for name, test := range map[string]struct {
		kind    datadir.Kind
		files   files
		refusal string
	}{
		"formatted by 4.0":         {datadir.Apache, files{meta: kafkas, "bootstrap.checkpoint": ""}, apache},
		"formatted by 4.4":         {datadir.Apache, files{meta: kafkas, zero: ""}, apache},
		"formatted for a broker":   {datadir.Apache, files{meta: kafkas}, apache},
		"without quorum-state":     {datadir.Apache, files{meta: kafkas, log: ""}, apache},
		"without meta.properties":  {datadir.Apache, files{log: ""}, apache},
		"after a mistaken start":   {datadir.Apache, files{meta: kafkas, zero: "", "raft/": ""}, apache},
		"of migrate out":           {datadir.Apache, files{meta: own, log: ""}, apache},
		"sealed":                   {datadir.Sealed, files{meta + ".migrated": kafkas, meta: "version=99\n"}, apache},
		"moved":                    {datadir.Sealed, files{meta + ".migrated": kafkas, log: "", "migrated.to": "/new\n"}, "log to /new"},
		"without its database":     {datadir.Damaged, files{meta: own}, "Never use an older copy"},
		"unfinished":               {datadir.Unfinished, files{".yakt-part/raft/": ""}, "repeat that command"},
		"split":                    {datadir.Unfinished, files{".yakt-whole/" + meta: own, "raft/": ""}, "repeat that command"},
		"empty volume":             {datadir.New, files{"lost+found/": ""}, ""},
		"migrated":                 {datadir.Whole, files{meta: own, zero: "", "raft/": ""}, ""},
		"begun after a format":     {datadir.Whole, files{meta: kafkas, datadir.MetadataDir + "/": "", "raft/": ""}, ""},
		"without its manifest":     {datadir.Damaged, files{meta: own, "raft/000002.log": ""}, "marker.manifest"},
		"waiting to join":          {datadir.New, files{"raft/LOCK": ""}, ""},
		"without its identity":     {datadir.Damaged, files{"raft/000002.log": ""}, "no meta.properties"},
		"with an empty identity":   {datadir.Damaged, files{meta: "", "raft/": ""}, meta},
		"sealed by migrate out":    {datadir.Sealed, files{meta + ".migrated": own, "raft/": ""}, "is sealed"},
		"nested, without its log":  {datadir.Damaged, files{"yakt/" + meta: own}, "JAVA_HOME"},
		"with a file for a folder": {datadir.Unreadable, files{"raft": ""}, "cannot read"},
	} {
		found := datadir.Inspect(writeFiles(t, test.files))
		if found.Kind != test.kind {
			t.Errorf("%s: the directory is %s, want %s", name, found.Kind, test.kind)
		}
		err := found.CheckStart()
		if (err == nil) != (test.refusal == "") || err != nil && !strings.Contains(err.Error(), test.refusal) {
			t.Errorf("%s: got %v, want the refusal %q", name, err, test.refusal)
		}
	}
}

func TestCommandsNameADirectoryOfApache(t *testing.T) {
	_, err := datadir.OpenStopped(writeFiles(t, map[string]string{"meta.properties": "", "bootstrap.checkpoint": ""}))
	cmdtest.CheckRefused(t, err, "belongs to Apache Kafka")
}

func TestDiskErrorsNameTheirRemedy(t *testing.T) {
	for cause, want := range map[syscall.Errno]string{
		syscall.ENOSPC: "free some space", syscall.EROFS: "mount it for writing", syscall.EMFILE: "ulimit",
		syscall.ENOLCK: "does not support locks", syscall.EIO: "check it", syscall.EACCES: "chmod",
	} {
		err := datadir.WithRemedy(&fs.PathError{Op: "open", Path: filepath.Join(t.TempDir(), "a", "b"), Err: cause})
		if !errors.Is(err, cause) || !strings.Contains(err.Error(), want) {
			t.Error(err)
		}
	}
	if err := os.NewSyscallError("bind", syscall.EACCES); datadir.WithRemedy(err) != err {
		t.Error("a port is taken for a file")
	}
}

func TestOtherOwnerIsNamed(t *testing.T) {
	dir := filepath.Join(writeFiles(t, map[string]string{"my data/meta.properties": "", "my data/raft/a": ""}),
		"my data")
	file := filepath.Join(dir, "raft", "a")
	if err := errors.Join(os.Chown(file, 54321, -1), os.Chown(dir+"/meta.properties", 54321, -1)); err != nil {
		tier.Lacks(t, tier.Feature, "the right to give files away: %v", err)
	}
	err := datadir.WithRemedy(&fs.PathError{Op: "open", Path: file, Err: syscall.EACCES})
	cmdtest.CheckRefused(t, err, "belongs to the user 54321")
	cmdtest.CheckRefused(t, err, "chown -R root '"+dir+"'")
	var logged strings.Builder
	datadir.WarnOfOtherOwner(dir, slog.New(slog.NewTextHandler(&logged, nil)))
	if !strings.Contains(logged.String(), "chown -R 54321") {
		t.Errorf("root gets the warning %q", logged.String())
	}
}

func TestRootLeavesNewFilesToTheOwnerOfTheDirectory(t *testing.T) {
	volume := writeFiles(t, map[string]string{"other/meta.properties": "", "linked/meta.properties": ""})
	if err := os.Chown(volume, 54321, 54321); err != nil {
		tier.Lacks(t, tier.Feature, "the right to give files away: %v", err)
	}
	dir := filepath.Join(volume, "new", "data")
	owner := datadir.OwnerOf(dir)
	err := errors.Join(
		os.MkdirAll(dir, 0o700),
		os.WriteFile(filepath.Join(dir, "meta.properties"), nil, 0o600),
		os.Symlink(filepath.Join(volume, "other"), filepath.Join(dir, "soft")),
		os.Link(filepath.Join(volume, "linked", "meta.properties"), filepath.Join(dir, "hard")),
		os.Chown(filepath.Join(volume, "other"), 54321, 54321), // Its node runs as root.
		owner.GiveFiles(),
	)
	if err != nil {
		t.Fatal(err)
	}

	for path, wantRoot := range map[string]bool{"new": false, "new/data/meta.properties": false, "other": true, "linked": true} {
		if isRoots := datadir.OwnerOf(filepath.Join(volume, path)).LeavesFilesToRoot(); isRoots != wantRoot {
			t.Errorf("%s belongs to root: %t", path, isRoots)
		}
	}
}
