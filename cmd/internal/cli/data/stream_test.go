package data

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
)

// restoreFrom runs `yakt restore - --yes` at the end of a pipe.
func restoreFrom(t *testing.T, stream []byte, dir string) error {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	go func() {
		w.Write(stream)
		w.Close()
	}()
	defer func(stdin *os.File) { os.Stdin = stdin }(os.Stdin)
	os.Stdin = r
	return cmdtest.Execute(t, &Restore{Sources: []string{"-"}, DataDir: dir, Advertise: "node.example:5010", Yes: true}, io.Discard)
}

func checkEmpty(t *testing.T, dir string) {
	t.Helper()
	if names, err := os.ReadDir(dir); err != nil || len(names) > 0 {
		t.Errorf("%s has %v: %v", dir, names, err)
	}
}

func TestOnlyAWholeStreamIsRestored(t *testing.T) {
	settings, volume, temporary := cmdtest.SettingsIn(t.TempDir()), t.TempDir(), t.TempDir()
	n, addr := cmdtest.RunNode(t, settings)
	cmdtest.MakeChanges(t, n.Controller(), 0, 0)
	t.Setenv("TMPDIR", temporary)
	var stdout bytes.Buffer
	backup := &Backup{File: "-", Flags: client.Flags{Server: addr, Timeout: time.Minute}}
	if err := cmdtest.Execute(t, backup, &stdout); err != nil {
		t.Fatal(err)
	}
	cmdtest.StopNode(t, n)
	stream := bytes.Clone(stdout.Bytes())

	stdout.Reset()
	backup.Timeout = time.Millisecond
	if err := cmdtest.Execute(t, backup, &stdout); err == nil || stdout.Len() > 0 {
		t.Errorf("without a cluster, the command prints %d bytes: %v", stdout.Len(), err)
	}
	checkEmpty(t, temporary)

	for _, size := range []int{0, 100, 1024, len(stream) / 2, len(stream) - 1024, len(stream) - 512, len(stream) - 1} {
		for _, dir := range []string{volume, filepath.Join(volume, "new", "data")} {
			cmdtest.CheckRefused(t, restoreFrom(t, stream[:size], dir), "standard input is damaged")
			checkEmpty(t, volume)
		}
	}
	if err := restoreFrom(t, stream, volume); err != nil {
		t.Fatal(err)
	}
	checkRestored(t, volume, settings.DataDir)
}

func TestCheckReadsABackupAndRestoresNothing(t *testing.T) {
	work, temporary := t.TempDir(), t.TempDir()
	file, cut := filepath.Join(work, "whole.backup"), filepath.Join(work, "cut.backup")
	n, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	cmdtest.MakeChanges(t, n.Controller(), 0, 0)
	if err := cmdtest.Execute(t, &Backup{File: file, Flags: client.Flags{Server: addr, Timeout: time.Minute}}, io.Discard); err != nil {
		t.Fatal(err)
	}
	cmdtest.StopNode(t, n)
	t.Setenv("TMPDIR", temporary)

	var printed strings.Builder
	if err := cmdtest.Execute(t, &Restore{Sources: []string{file}, Check: true}, &printed); err != nil {
		t.Fatal(err)
	}
	if !strings.HasSuffix(printed.String(), "\nThe backup is complete and readable.\n") || strings.Contains(printed.String(), "--yes") {
		t.Errorf("the check prints:\n%s", &printed)
	}

	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(cut, whole[:len(whole)/2], 0o600); err != nil {
		t.Fatal(err)
	}
	cmdtest.CheckRefused(t, cmdtest.Execute(t, &Restore{Sources: []string{cut}, Check: true}, io.Discard), "is damaged")
	cmdtest.CheckRefused(t, cmdtest.Execute(t, &Restore{Sources: []string{file}, Check: true, Yes: true}, io.Discard), "--check", "--yes")
	cmdtest.CheckRefused(t, cmdtest.Execute(t, &Restore{Sources: []string{file}, Check: true, DataDir: temporary}, io.Discard), "--check", " -d ")
	cmdtest.CheckRefused(t, cmdtest.Execute(t, &Restore{Sources: []string{file}, Yes: true}, io.Discard), "with -d")
	checkEmpty(t, temporary)
}
