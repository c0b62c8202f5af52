//go:build unix

package quorum

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"yakt/integration/harness"
)

// startUnread starts yakt with an output that nobody reads any more.
func startUnread(t *testing.T, args ...string) *harness.Process {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	r.Close()
	defer w.Close()
	cmd := exec.Command("sh", append([]string{"-c", `exec "$@" >&3 2>&3`, "sh", harness.Binary(t)}, args...)...)
	cmd.ExtraFiles = []*os.File{w}
	return harness.StartProcess(t, "yakt", cmd)
}

func TestServersOutliveTheirTerminal(t *testing.T) {
	t.Parallel()
	node, signpost := &harness.Yakt{Addr: harness.FreeAddr(t)}, harness.FreeAddr(t)
	processes := []*harness.Process{
		startUnread(t, "server", "-a", node.Addr, "-d", t.TempDir()),
		startUnread(t, "signpost", "-a", signpost, "--to", node.Addr),
	}
	serving := func() error {
		conn, err := net.Dial("tcp", signpost)
		if err != nil {
			return err
		}
		conn.Close()
		return node.Ready()
	}
	harness.Eventually(t, time.Minute, "both serve", serving)
	for _, p := range processes {
		// A JVM also survives all of these but the first.
		for _, s := range []syscall.Signal{
			syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGPIPE, syscall.SIGXFSZ, syscall.SIGUSR2, syscall.SIGWINCH,
		} {
			if err := p.Signal(s); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := serving(); err != nil {
		t.Error(err)
	}
	for _, p := range processes {
		if err := p.Stop(time.Minute); err != nil {
			t.Errorf("no clean stop: %v", err)
		}
	}
}

func TestSignalsRemoveTemporaryCopies(t *testing.T) {
	t.Parallel()
	// The commands wait for a controller that does not answer, or for a backup that nobody writes.
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	fifo := filepath.Join(t.TempDir(), "backup")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, s := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP} {
		if signal.Ignored(s) {
			continue // the command would inherit that
		}
		for copies, args := range map[string][]string{
			"yakt-check-*":       {"migrate", "check", "--from", silent.Addr().String(), "--timeout", "1h"},
			"new.yakt-restore/*": {"restore", fifo, "-d", "new"},
		} {
			cmd := exec.Command(harness.Binary(t), args...)
			cmd.Dir = t.TempDir()
			cmd.Env = append(os.Environ(), "TMPDIR="+cmd.Dir)
			p := harness.StartProcess(t, "yakt", cmd)
			has := func(pattern string, want int) error {
				if found, _ := filepath.Glob(filepath.Join(cmd.Dir, pattern)); len(found) != want {
					return fmt.Errorf("%s, %v: found %q: %s", args[0], s, found, p.Output())
				}
				return nil
			}
			harness.Eventually(t, time.Minute, "the copy begins", func() error { return has(copies, 1) })
			if err := p.Signal(s); err != nil {
				t.Fatal(err)
			}
			if p.Wait(time.Minute) == nil {
				t.Errorf("%s, %v: exit status 0", args[0], s)
			}
			if err := has(strings.TrimSuffix(copies, "/*"), 0); err != nil {
				t.Error(err)
			}
		}
	}
}
