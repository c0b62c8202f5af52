package node_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/integration/harness"
)

func TestIgnoredFirstUsersAreLogged(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		for _, test := range []struct{ password, ignored string }{
			{"one", ""}, // creates the cluster
			{"two", "users=alice "},
			{"one", ""},
		} {
			var out bytes.Buffer
			logger := slog.New(slog.NewTextHandler(&out, nil)) // locks around each write
			s := cmdtest.Settings(t, "", "-d", dir, "--add-scram",
				"SCRAM-SHA-256=[name=alice,password="+test.password+"]")
			n, err := startOnPipe(t, s, harness.NewPipeListener(), logger)
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second) // virtual time: the node leads and has replayed its log
			img := n.Controller().Image()
			if err := n.Close(); err != nil {
				t.Fatal(err)
			}
			first := cmdtest.Settings(t, "", "--add-scram", "SCRAM-SHA-256=[name=alice,password=one]")
			if lacks := first.IgnoredUsers(img); lacks != nil {
				t.Errorf("the cluster lacks the first password of %q", lacks)
			}
			ignored := strings.Contains(out.String(), `"--add-scram ignored; the cluster already exists"`)
			if ignored != (test.ignored != "") || !strings.Contains(out.String(), test.ignored) {
				t.Errorf("with password %s:\n%s", test.password, out.String())
			}
		}
	})
}

func TestIgnoredMetadataVersionIsLogged(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		for _, test := range []struct {
			requested string
			warnings  int
		}{
			{"4.0-IV3", 0}, // creates the cluster
			{"4.3-IV0", 1},
			{"4.0-IV3", 0},
		} {
			var out bytes.Buffer
			logger := slog.New(slog.NewTextHandler(&out, nil)) // locks around each write
			s := cmdtest.Settings(t, "", "-d", dir, "--metadata-version", test.requested)
			n, err := startOnPipe(t, s, harness.NewPipeListener(), logger)
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second) // virtual time: the node leads and has replayed its log
			if err := n.Close(); err != nil {
				t.Fatal(err)
			}
			const message = `msg="--metadata-version ignored; the cluster already has one" ` +
				"requested=4.3-IV0 metadata.version=4.0-IV3"
			if strings.Count(out.String(), message) != test.warnings ||
				strings.Count(out.String(), "--metadata-version ignored") != test.warnings {
				t.Errorf("requested %s: want %d warnings, got:\n%s", test.requested, test.warnings, out.String())
			}
		}
	})
}
