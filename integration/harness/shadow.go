package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// StartShadow runs `yakt shadow` on a directory, and waits until it has caught up. Of the result, use only the address, the
// process and HTTP.
func StartShadow(t testing.TB, dir string, args ...string) *Yakt {
	t.Helper()
	return StartShadowOf(t, Binary(t), dir, args...)
}

// StartShadowOf is StartShadow for another program, such as that of a release.
func StartShadowOf(t testing.TB, program, dir string, args ...string) *Yakt {
	t.Helper()
	y := &Yakt{Addr: FreeAddr(t)}
	args = append([]string{"shadow", "--addr", y.Addr, "--data-dir", dir}, args...)
	y.process = StartProcess(t, "the shadow", exec.Command(program, args...))
	Eventually(t, 2*time.Minute, "the shadow has caught up", func() error {
		select {
		case <-y.process.Exited():
			t.Fatalf("the shadow has ended:\n%s", y.process.Output())
		default:
		}
		token, _ := os.ReadFile(filepath.Join(dir, "token")) // Only the shadow of a secured cluster has one.
		y.Token = strings.TrimSpace(string(token))
		_, err := y.Get("/v1/shadow")
		return err
	})
	return y
}
