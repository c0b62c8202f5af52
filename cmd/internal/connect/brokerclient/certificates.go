package brokerclient

// This file finds out when the certificates of the brokers expire. A broker whose certificate has expired keeps its open
// connections and goes on sending heartbeats, so nothing else shows that no new client can connect.

import (
	"context"
	"sync"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/records"
	"yakt/wire/ssl"
)

const (
	// certificateInterval is the usual time between two handshakes with a listener. It is long, because a listener that
	// requires a client certificate logs each anonymous handshake as a failed login.
	certificateInterval = time.Hour
	// renewalInterval replaces it during the renewalPeriod, so that a renewal soon clears the warning CERTIFICATE_EXPIRING.
	renewalInterval = time.Minute
	// renewalPeriod is the time before a certificate's expiry in which the health checks warn of it.
	renewalPeriod = 7 * 24 * time.Hour
	// firstCertificateRetry is the pause after a failed handshake. It doubles up to certificateInterval.
	firstCertificateRetry = 2 * time.Second
	// maxHandshakes limits the handshakes of one poll, which run at the same time.
	maxHandshakes = 50
)

// Certificates knows when the certificate of each TLS listener of the running brokers expires. Any goroutine may
// call Expiries. The zero value is ready for use.
type Certificates struct {
	mu        sync.Mutex
	listeners map[brokerListener]certificateState
}

// brokerListener identifies a listener of one broker process. The next process may have another certificate.
type brokerListener struct {
	broker int32
	epoch  int64
	name   string
}

// certificateState is the outcome of the latest handshake with a listener.
type certificateState struct {
	// expiry is zero if the handshake has shown no certificate.
	expiry time.Time
	// due is the time of the next handshake.
	due time.Time
	// retry is the pause after the latest failed handshake. It is zero after a success.
	retry time.Duration
}

// Expiries returns the known times of expiry, by broker id and listener name.
func (c *Certificates) Expiries() map[int32]map[string]time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()

	expiries := map[int32]map[string]time.Time{}
	for listener, state := range c.listeners {
		if state.expiry.IsZero() {
			continue
		}
		if expiries[listener.broker] == nil {
			expiries[listener.broker] = map[string]time.Time{}
		}
		expiries[listener.broker][listener.name] = state.expiry
	}
	return expiries
}

// Poll makes a handshake with each listener that is due, and forgets the brokers that have stopped. It returns when the
// handshakes have ended. Only one goroutine may call it.
func (c *Certificates) Poll(ctx context.Context, bc *Client, now time.Time) {
	var handshakes sync.WaitGroup
	for listener, endpoint := range c.dueListeners(bc, now) {
		handshakes.Go(func() {
			expiry := bc.certificateExpiry(ctx, endpoint)

			c.mu.Lock()
			defer c.mu.Unlock()
			c.listeners[listener] = c.listeners[listener].after(expiry, now)
		})
	}
	handshakes.Wait()
}

// dueListeners keeps only the listeners that the image has, and returns those whose handshake is due.
func (c *Certificates) dueListeners(bc *Client, now time.Time) map[brokerListener]records.Endpoint {
	c.mu.Lock()
	defer c.mu.Unlock()

	current := map[brokerListener]certificateState{}
	due := map[brokerListener]records.Endpoint{}
	for b := range bc.Cluster.Image().Brokers() {
		if b.Fenced || b.Manual() {
			continue
		}
		for _, endpoint := range b.EndPoints[:min(len(b.EndPoints), maxListeners)] {
			if !config.UsesTLS(ProtocolOf(endpoint)) || !bc.mayConnect(endpoint) {
				continue
			}
			listener := brokerListener{broker: b.ID, epoch: b.Epoch, name: endpoint.Name}
			current[listener] = c.listeners[listener]
			if !now.Before(current[listener].due) && len(due) < maxHandshakes {
				due[listener] = endpoint
			}
		}
	}
	c.listeners = current
	return due
}

// after returns the state that follows a handshake. expiry is zero if the handshake has shown no certificate. The earlier
// time of expiry is then forgotten, because the certificate may have been renewed since.
func (s certificateState) after(expiry, now time.Time) certificateState {
	if expiry.IsZero() {
		retry := min(max(2*s.retry, firstCertificateRetry), certificateInterval)
		return certificateState{due: now.Add(retry), retry: retry}
	}

	remaining := expiry.Sub(now)
	interval := certificateInterval
	if remaining < renewalPeriod {
		interval = renewalInterval
	}
	if remaining > 0 {
		// Without a handshake at the time of expiry, a certificate that was renewed just before would be reported as expired.
		interval = min(interval, remaining)
	}
	return certificateState{expiry: expiry, due: now.Add(interval)}
}

// certificateExpiry returns when the first certificate in the chain of a listener expires, or the zero time if the listener shows none.
func (bc *Client) certificateExpiry(ctx context.Context, listener records.Endpoint) time.Time {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	addr := peers.Addr(listener.Host, listener.Port)

	// Where the settings allow the controller's own certificate, the broker has no failed login to log.
	if tls := bc.dialerFor(listener).TLS; tls != nil {
		if conn, err := security.Connect(ctx, addr, tls); err == nil {
			defer conn.Close()
			return tls.PeerExpiry(conn.(*ssl.Conn).ConnectionState().PeerCertificates)
		}
	}

	// The server sends its certificate before it refuses an anonymous client.
	var seen handshake
	if conn, err := dialUnverifiedTLS(ctx, addr, &seen); err == nil {
		conn.Close()
	}
	if len(seen.chain) == 0 {
		return time.Time{}
	}
	return bc.dialer.TLS.PeerExpiry(seen.chain)
}
