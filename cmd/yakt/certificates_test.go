package main

import (
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"yakt/integration/harness"
)

// runWithTLS starts a node that may not be ready. It returns the address for health checks.
func runWithTLS(t *testing.T, file string) (*node, string) {
	t.Helper()
	s := mustSettings(t, file, "-d", t.TempDir())
	var err error
	if s.healthPort, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	n, err := startNode(t.Context(), s, harness.NewPipeListener(), "node.example:5010", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stopNode(t, n) })
	return n, s.healthPort.Addr().String()
}

func TestNodeIsNotReadyWithAnExpiredCertificate(t *testing.T) {
	const metric = "yakt_certificate_expiry_timestamp_seconds"
	ca := harness.NewCA(t)
	file := secureFile(t, ca)
	var expiry time.Time
	synctest.Test(t, func(t *testing.T) { // virtual time begins long before today
		ca.Issue(t, "controller")
		expiry = time.Now().Add(24 * time.Hour)
	})
	n, health := runWithTLS(t, file)
	checkRefused(t, n.ready(), "listener CONTROLLER expired", "replace its key store")
	if got := scrapeNode(t, health).one(t, metric); got != float64(expiry.Unix()) {
		t.Errorf("the certificate expires at %v, want %v", got, expiry.Unix())
	}
	ca.Issue(t, "controller")
	harness.Eventually(t, time.Minute, "the node is ready with a new certificate", n.ready)
	if got := scrapeNode(t, health).one(t, metric); got <= float64(time.Now().Unix()) {
		t.Errorf("the new certificate expires at %v", got)
	}
}
