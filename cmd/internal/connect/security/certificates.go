package security

// This file reports on the certificates of a running node, for its log, its metrics and its health checks. Package ssl
// reloads a store whose file has changed, and does so in each handshake and each call of Expiry.

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"time"

	"yakt/records/sleep"
)

// certificateCheckInterval is the time between two checks for changed files and expired certificates.
const certificateCheckInterval = time.Second

// Expiries returns when the first certificate in the chain of each listener with TLS expires, by listener name.
func (n *Node) Expiries() map[string]time.Time {
	expiries := map[string]time.Time{}
	for _, l := range n.All() {
		if l.TLS != nil {
			expiries[l.ListenerName] = l.TLS.Expiry()
		}
	}
	return expiries
}

// CheckCertificates returns an error if a certificate in use has expired.
func (n *Node) CheckCertificates() error {
	for _, l := range n.All() {
		if l.TLS != nil && time.Now().After(l.TLS.Expiry()) {
			return fmt.Errorf("a certificate in the chain of the listener %s expired at %s; replace its key store",
				l.ListenerName, l.TLS.Expiry().Format(time.RFC3339))
		}
	}
	return nil
}

// WrongHosts describes each listener whose certificate is not valid for its advertised host. That is no error, because
// clients may skip the verification of host names.
func (n *Node) WrongHosts() []string {
	var findings []string
	for _, l := range n.All() {
		host, _, err := net.SplitHostPort(cmp.Or(l.Advertise, l.Addr))
		if err == nil && l.TLS != nil && !l.TLS.IsValidFor(host) {
			findings = append(findings, fmt.Sprintf("the certificate of the listener %s is not valid for its advertised host %s, "+
				"so brokers and controllers that verify host names will reject it; check ssl.keystore.location", l.ListenerName, host))
		}
	}
	return findings
}

// WatchCertificates reloads changed stores, and logs once when a certificate has expired. It runs until ctx ends, or
// returns at once if no listener has TLS.
//
// Reloading in handshakes alone is not enough. A quiet node has none for days, and would then see the steps of a CA
// rotation as one change.
func (n *Node) WatchCertificates(ctx context.Context, logger *slog.Logger) {
	wasExpired := false
	for len(n.Expiries()) > 0 { // This call reloads the stores of all listeners.
		err := n.CheckCertificates()
		if err != nil && !wasExpired {
			logger.Error("certificate expired; new connections fail", "err", err)
		}
		wasExpired = err != nil

		if !sleep.For(ctx, certificateCheckInterval) {
			return
		}
	}
}

// RefusedFiles returns why a listener keeps its old stores although their files have changed, or "" if none does.
func (n *Node) RefusedFiles() string {
	for _, l := range n.All() {
		if l.TLS != nil && l.TLS.Refusal() != "" {
			return fmt.Sprintf("listener %s: %s", l.ListenerName, l.TLS.Refusal())
		}
	}
	return ""
}
