package migration

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
)

// TestCheckPrintsOnePage rehearses the move of a small cluster. One properties file fits, and the
// other one does not.
func TestCheckPrintsOnePage(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	n, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	cmdtest.MakeChanges(t, n.Controller(), 0, 0)
	cmdtest.Snapshot(t, n)
	cmdtest.MakeChanges(t, n.Controller(), 0, 1)
	check := func(properties string) (string, error) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "controller.properties")
		if err := os.WriteFile(file, []byte(properties), 0o600); err != nil {
			t.Fatal(err)
		}
		var page bytes.Buffer
		err := cmdtest.Execute(t, &Check{Flags: client.Flags{Server: addr, Timeout: time.Minute}, Config: file}, &page)
		return page.String(), err
	}
	page, err := check("log.dirs=/old\nbroker.session.timeout.ms=7000\ndelegation.token.secret.key=hush\nunused=1\n")
	if err != nil {
		t.Fatal(err, page)
	}
	for _, want := range []string{
		"brokers 2, topics 30", "\nREADY. YAKt leads this cluster already", "are the same in YAKt", "broker.session.timeout.ms=7000",
		"delegation.token.secret.key=(hidden)", "no effect in YAKt: unused", "no readable directory of a controller in /old",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
	if lines := strings.Count(page, "\n"); lines > 40 || strings.Contains(page, "hush") {
		t.Errorf("%d lines, which may have a secret:\n%s", lines, page)
	}
	page, err = check("create.topic.policy.class.name=Policy\n")
	cmdtest.CheckRefused(t, err, "cannot migrate")
	if !strings.Contains(page, "NOT READY") || !strings.Contains(page, "Java plug-ins") {
		t.Error(page)
	}
	if left, err := filepath.Glob(filepath.Join(os.TempDir(), "yakt-check-*")); err != nil || len(left) > 0 {
		t.Error("temporary files are left:", left, err)
	}
}
