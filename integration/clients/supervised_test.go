package clients

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const supervisorTimeout = time.Minute

// logLines returns the lines of a log in JSON by their message.
func logLines(t *testing.T, output string) map[string]map[string]json.RawMessage {
	t.Helper()
	lines := map[string]map[string]json.RawMessage{}
	for line := range strings.Lines(output) {
		var fields map[string]json.RawMessage
		if err := json.Unmarshal([]byte(line), &fields); err != nil || fields["time"] == nil || fields["level"] == nil {
			t.Fatalf("%q is not a log line in JSON: %v", line, err)
		}
		lines[strings.Trim(string(fields["msg"]), `"`)] = fields
	}
	return lines
}

func TestServerWithJSONLogsPrintsNothingElse(t *testing.T) {
	t.Parallel()
	addr := harness.FreeAddr(t)
	args := []string{"-a", addr, "-d", harness.TempDir(t), "--log-format", "json", "--log-level", "debug"}
	p := harness.StartServer(t, args...)
	harness.Eventually(t, supervisorTimeout, "ready", (&harness.Yakt{Addr: addr}).Ready)

	for cause, extra := range map[string][]string{"in use": nil, "sometimes": {"--http", "sometimes"}} {
		output, err := harness.RunYakt(t, append(args, extra...)...)
		if got := string(logLines(t, output)["exiting"]["err"]); err == nil || !strings.Contains(got, cause) {
			t.Errorf("a failed start logs %q, want %q: %v", output, cause, err)
		}
	}

	if err := p.Stop(supervisorTimeout); err != nil {
		t.Fatal(err)
	}
	lines := logLines(t, p.Output().String())
	if up := lines["controller is up"]; string(up["address"]) != `"`+addr+`"` || len(up["cluster"]) != 24 {
		t.Errorf("the log lacks address and cluster id:\n%s", p.Output())
	}
}

func TestSignpostWithJSONLogsPrintsNothingElse(t *testing.T) {
	t.Parallel()
	args := []string{"signpost", "-a", harness.FreeAddr(t), "--to", harness.StartYakt(t).Addr, "--log-format", "json"}
	p := harness.StartProcess(t, "signpost", exec.Command(harness.Binary(t), args...))
	harness.Eventually(t, supervisorTimeout, "the signpost has started", func() error {
		if !strings.Contains(p.Output().String(), "redirects brokers") {
			return errors.New(p.Output().String())
		}
		return nil
	})
	output, err := harness.RunYakt(t, args...)
	if got := string(logLines(t, output)["exiting"]["err"]); err == nil || !strings.Contains(got, "in use") {
		t.Errorf("a second signpost logs %q: %v", output, err)
	}
	if err := p.Stop(supervisorTimeout); err != nil || logLines(t, p.Output().String())["started"] == nil {
		t.Errorf("the signpost has logged %s: %v", p.Output(), err)
	}
}

func TestProbeFindsTheNodeByItsSettings(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	ca := harness.NewCA(t)
	tls := "listener.security.protocol.map=CONTROLLER:SSL\n" + strings.Join(ca.Stores(t, "node"), "\n")
	for name, properties := range map[string]string{
		"PlainText":     "",
		"TLS":           tls,
		"Certificates":  tls + "\nssl.client.auth=required",
		"HealthAddress": tls + "\nssl.client.auth=required\nyakt.health.address=" + harness.FreeAddr(t),
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(harness.TempDir(t), "controller.properties")
			if err := os.WriteFile(file, []byte(properties), 0o600); err != nil {
				t.Fatal(err)
			}
			args := []string{"--config", file, "-a", harness.FreeAddr(t), "-d", harness.TempDir(t)}
			probe := func(extra ...string) (string, error) {
				return harness.RunYakt(t, append(append([]string{"probe"}, args...), extra...)...)
			}
			succeeds := func(extra ...string) func() error {
				return func() error { _, err := probe(extra...); return err }
			}
			if output, err := probe("--live"); err == nil || !strings.Contains(output, "no answer") {
				t.Errorf("without a node: %q, %v", output, err)
			}

			waiting := harness.StartServer(t, append(args, "-e", "2/"+harness.FreeAddr(t))...)
			harness.Eventually(t, supervisorTimeout, "live", succeeds("--live"))
			if output, err := probe(); err == nil || !strings.Contains(output, "not ready: ") {
				t.Errorf("without a quorum: %q, %v", output, err)
			}
			waiting.Kill()

			harness.StartServer(t, args...)
			harness.Eventually(t, supervisorTimeout, "ready", succeeds())
		})
	}
}
