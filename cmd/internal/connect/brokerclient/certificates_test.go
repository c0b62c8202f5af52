package brokerclient_test

import (
	"crypto/tls"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"yakt/cmd/internal/connect/brokerclient"
	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/records"
)

// renewableListener is a TLS listener whose certificate can be replaced. It requires a client certificate.
type renewableListener struct {
	records.Endpoint
	config atomic.Pointer[tls.Config]
}

func startRenewableListener(t *testing.T, name string, config *tls.Config) *renewableListener {
	l := new(renewableListener)
	l.show(config)
	l.Endpoint = startRawListener(t, ssl, func(conn net.Conn) { tls.Server(conn, l.config.Load()).Handshake() })
	l.Name = name
	return l
}

// show replaces the certificate.
func (l *renewableListener) show(config *tls.Config) {
	config.ClientAuth = tls.RequireAnyClientCert
	l.config.Store(config)
}

func TestBrokerCertificatesFollowExpiryAndRenewal(t *testing.T) {
	t.Parallel()
	shortLived := harness.NewCA(t)
	longLived := harness.NewCAFor(t, 365*24*time.Hour)
	internal := startRenewableListener(t, "INTERNAL", longLived.Client(t, "broker"))
	external := startRenewableListener(t, "EXTERNAL", shortLived.Expired(t, "broker"))

	file := "security.protocol=SSL\n"
	for _, line := range longLived.Stores(t, "controller") {
		file += line + "\n"
	}
	brokers, err := logDirs(t, onInternal, file)
	if err != nil {
		t.Fatal(err)
	}
	running := brokerAt(internal.Endpoint, external.Endpoint, startRawListener(t, plaintext, func(net.Conn) {
		t.Error("a listener without TLS has got a connection")
	}))
	brokers.Cluster = clusterOf(running)

	var certificates brokerclient.Certificates
	now := time.Now()
	// daysLeftAfter polls some time later, and returns the remaining days of each certificate, rounded.
	daysLeftAfter := func(pause time.Duration) map[string]int {
		now = now.Add(pause)
		certificates.Poll(t.Context(), brokers, now)
		days := map[string]int{}
		for listener, expiry := range certificates.Expiries()[running.ID] {
			days[listener] = int(time.Until(expiry).Round(24*time.Hour).Hours() / 24)
		}
		return days
	}
	// A handshake that a stalled machine has let time out is repeated after its pause.
	expect := func(pause time.Duration, internal, external int) {
		t.Helper()
		days := daysLeftAfter(pause)
		for attempt := 0; len(days) < 2 && attempt < 3; attempt++ {
			days = daysLeftAfter(20 * time.Second)
		}
		if len(days) != 2 || days["INTERNAL"] != internal || days["EXTERNAL"] != external {
			t.Fatalf("the days left are %v, want INTERNAL: %d and EXTERNAL: %d", days, internal, external)
		}
	}
	expect(0, 365, 0)

	// The renewal of a certificate that is about to expire is noticed soon. Other listeners are left in peace for an hour.
	internal.show(shortLived.Client(t, "broker"))
	external.show(longLived.Client(t, "broker"))
	expect(time.Minute, 365, 365)
	expect(time.Hour, 1, 365)

	brokers.Cluster = clusterOf(&image.Broker{ID: running.ID, IncarnationID: running.IncarnationID})
	if days := daysLeftAfter(0); len(days) > 0 {
		t.Errorf("the certificates of removed listeners are still known: %v", days)
	}
}
