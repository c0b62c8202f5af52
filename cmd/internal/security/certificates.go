package security

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"yakt/cmd/internal/peers"
)

// Expiries returns when the first certificate in the chain of each listener with TLS expires, by listener name.
func (n *Node) Expiries() map[string]time.Time {
	all := map[string]time.Time{}
	for _, l := range n.All() {
		if l.TLS != nil {
			all[l.ListenerName] = l.TLS.Expiry()
		}
	}
	return all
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

// WatchCertificates loads changed files and logs an expiry, until ctx ends. A quiet node has no handshakes for
// days, and would otherwise see the steps of a CA rotation as one change.
func (n *Node) WatchCertificates(ctx context.Context, logger *slog.Logger) {
	for expired := false; len(n.Expiries()) > 0; {
		err := n.CheckCertificates()
		if err != nil && !expired {
			logger.Error("certificate expired; new connections fail", "err", err)
		}
		expired = err != nil
		if !peers.Pause(ctx, time.Second) {
			return
		}
	}
}

// RefusedFiles returns why a listener does not use its changed stores, or nothing.
func (n *Node) RefusedFiles() string {
	for _, l := range n.All() {
		if l.TLS != nil && l.TLS.Refusal() != "" {
			return fmt.Sprintf("listener %s: %s", l.ListenerName, l.TLS.Refusal())
		}
	}
	return ""
}
