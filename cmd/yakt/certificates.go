package main

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"yakt/wire/ssl"
)

// certificates has the TLS of each listener that uses it.
type certificates []listenerTLS

type listenerTLS struct {
	listener string
	*ssl.TLS
}

func (s *Settings) certificates() (all certificates) {
	for _, l := range s.all() {
		if l.security.tls != nil {
			all = append(all, listenerTLS{l.ListenerName, l.security.tls})
		}
	}
	return all
}

// check returns an error if a certificate in use has expired.
func (all certificates) check() error {
	for _, c := range all {
		if expiry := c.Expiry(); time.Now().After(expiry) {
			return fmt.Errorf("the certificate of the listener %s expired at %s; replace its key store",
				c.listener, expiry.Format(time.RFC3339))
		}
	}
	return nil
}

// watch loads changed files and logs an expiry, until ctx ends. A quiet node has no handshakes for
// days, and would otherwise see the steps of a CA rotation as one change.
func (all certificates) watch(ctx context.Context, logger *slog.Logger) {
	for expired := false; len(all) > 0; {
		err := all.check()
		if err != nil && !expired {
			logger.Error("certificate expired; new connections fail", "err", err)
		}
		expired = err != nil
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
		}
	}
}

// hasPeers reports whether the quorum has other voters.
func (u *users) hasPeers() bool {
	log := u.log.Load()
	return log != nil && len(log.Voters()) > 1
}
