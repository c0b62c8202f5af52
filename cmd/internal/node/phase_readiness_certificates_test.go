package node_test

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/node"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// runWithTLS starts a node that may not be ready. It returns the address for health checks.
func runWithTLS(t *testing.T, file string) (*node.Node, string) {
	t.Helper()
	s := cmdtest.Settings(t, file, "-d", t.TempDir())
	s.Health = "127.0.0.1:0"
	n, err := startOnPipe(t, s, harness.NewPipeListener(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() }) // Otherwise it could write to its directory while that is removed.
	return n, n.HealthAddr()
}

func TestNodeIsNotReadyWithAnExpiredCertificate(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	const metric = "yakt_certificate_expiry_timestamp_seconds"
	ca := harness.NewCA(t)
	file := cmdtest.SecureFile(t, ca)
	var expiry time.Time
	synctest.Test(t, func(t *testing.T) { // virtual time begins long before today
		ca.Issue(t, "controller")
		expiry = time.Now().Add(24 * time.Hour)
	})
	n, health := runWithTLS(t, file)
	cmdtest.CheckRefused(t, n.Ready(), "listener CONTROLLER expired", "replace its key store")
	if got := scrapeNode(t, health).one(t, metric); got != float64(expiry.Unix()) {
		t.Errorf("the certificate expires at %v, want %v", got, expiry.Unix())
	}
	ca.Issue(t, "controller")
	harness.Eventually(t, time.Minute, "the node is ready with a new certificate", n.Ready)
	if got := scrapeNode(t, health).one(t, metric); got <= float64(time.Now().Unix()) {
		t.Errorf("the new certificate expires at %v", got)
	}
}
