package data

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/cmdtest"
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
	return cmdtest.Execute(t, &Restore{File: "-", DataDir: dir, Advertise: "node.example:5010", Yes: true}, io.Discard)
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
