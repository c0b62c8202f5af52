package byhand

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// The TLS handshake and the request each fit into probeTimeout, but not both together.
func TestProberReachesADistantController(t *testing.T) {
	tier.Gate(t)
	ca := harness.NewCA(t)
	_, addr := cmdtest.RunNode(t, cmdtest.Settings(t, cmdtest.SecureFile(t, ca), "-d", t.TempDir()))
	distant := harness.StartSlowRelay(t, addr, probeTimeout*6/10)

	file := filepath.Join(t.TempDir(), "client.properties")
	properties := append(ca.Stores(t, "admin"), "security.protocol=SSL")
	if err := os.WriteFile(file, []byte(strings.Join(properties, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := client.Flags{Server: distant, CommandConfig: file}.Client()
	if err != nil {
		t.Fatal(err)
	}

	p := newProber(c)
	defer p.close()
	harness.Eventually(t, 30*time.Second, "the controller answers", func() error { return p.ask(t.Context(), distant).err })
}
