package brokerclient

// This file finds out whether a broker runs, although it sends no heartbeats to this controller. After a fault of the
// controllers, a broker may need longer than its session to reach the active one. While it answers a ping, it is not fenced.
//
// Both mistakes do harm. If a running broker fails the ping, it is fenced without need. If another server answers for a
// dead one, the partitions of that broker wait longer for new leaders.

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/dialer"
	"yakt/cmd/internal/connect/security"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

const (
	// pingTimeout is how long a busy broker may take to answer.
	pingTimeout = 4 * time.Second
	// disputeWindow is how long an answer without proof waits for the other listeners, which may show that the host
	// runs another server now. It is short, because a firewall may keep them from ever answering.
	disputeWindow = 500 * time.Millisecond
)

// pong is the outcome of a ping at one listener.
type pong struct {
	// at is the listener that was pinged.
	at address
	// answered is set if a Kafka server runs there. An accepted connection does not show that: the kernel accepts
	// for a frozen broker, and a proxy for a dead one.
	answered bool
	// who says whether that server is the broker.
	who identity
}

// Ping returns at once, and calls answered later if the broker runs. It implements transport.Brokers.
func (bc *Client) Ping(ctx context.Context, b *image.Broker, answered func(proved bool)) {
	go func() {
		if runs, proved := bc.Runs(ctx, b); runs {
			answered(proved)
		}
	}()
}

// Runs pings all listeners of a broker at the same time, and reports whether the broker answers at one of them. An
// answer that proves the broker's identity decides at once. One without proof counts unless another one disputes it.
func (bc *Client) Runs(ctx context.Context, b *image.Broker) (runs, proved bool) {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()

	addresses := addressesOf(bc.Cluster.Image(), b, bc.mayConnect)
	arriving := make(chan pong, len(addresses)) // With room for all results, no ping blocks after an early return.
	for _, at := range addresses {
		go func() { arriving <- bc.pingAt(ctx, b.ID, at) }()
	}

	var pongs []pong
	var disputeWindowOver <-chan time.Time // It is nil, and never fires, until an answer without proof has come.
	for len(pongs) < len(addresses) {
		select {
		case p := <-arriving:
			if p.who == expectedBroker {
				return true, true
			}
			pongs = append(pongs, p)
		case <-disputeWindowOver:
			if hasUndisputedAnswer(pongs) {
				return true, false
			}
		}

		// Each further result starts the window again, as long as an answer stands.
		if hasUndisputedAnswer(pongs) {
			disputeWindowOver = time.After(disputeWindow)
		}
	}
	return hasUndisputedAnswer(pongs), false
}

// hasUndisputedAnswer reports whether any of these answers without proof counts as the broker's. An answer is disputed
// if another server has shown itself on the same host, at an address that only this broker has registered. That server
// has probably taken over all the broker's ports there.
func hasUndisputedAnswer(pongs []pong) bool {
	for _, p := range pongs {
		disputed := slices.ContainsFunc(pongs, func(other pong) bool {
			return other.who == anotherServer && !other.at.shared() && other.at.Host == p.at.Host
		})
		if p.answered && !disputed && checkIdentity(p.who, p.at) == nil {
			return true
		}
	}
	return false
}

// pingAt pings one listener. It sends the credentials only to the listener that gets them for sizes too.
func (bc *Client) pingAt(ctx context.Context, broker int32, at address) pong {
	if d := bc.dialerFor(at.Endpoint); d.TLS != nil || d.Login != nil {
		c, err := dialListener(ctx, d.Dial, at)
		if err == nil {
			defer c.Close()
			return bc.pongOf(ctx, c, broker, at)
		}
		// Try again without credentials: a wrong password or an expired certificate must not get a running broker fenced.
	}
	return bc.pingAnonymously(ctx, broker, at)
}

// pingAnonymously pings one listener without any credentials.
func (bc *Client) pingAnonymously(ctx context.Context, broker int32, at address) pong {
	var seen handshake
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		if config.UsesTLS(ProtocolOf(at.Endpoint)) {
			return dialUnverifiedTLS(ctx, addr, &seen)
		}
		return security.Connect(ctx, addr, nil)
	}

	c, err := dialListener(ctx, dial, at)
	if err != nil {
		// A listener with mutual TLS lets no anonymous client get further, so its demand for a certificate is the only
		// sign of life that it can give.
		return pong{at: at, answered: seen.asksForCertificate}
	}
	defer c.Close()

	// Before a login, a broker answers ApiVersions once, and checks no ids in it. So there is no proof to get.
	if dialer.UsesSASL(ProtocolOf(at.Endpoint)) {
		return pong{at: at, answered: true}
	}
	return bc.pongOf(ctx, c, broker, at)
}

// handshake has what a TLS server has shown to an anonymous client, even if it has then refused that client.
type handshake struct {
	// chain has the certificates that the server has sent, if any.
	chain              []*x509.Certificate
	asksForCertificate bool
}

// dialUnverifiedTLS opens a TLS connection that accepts any server and shows no certificate. It fills in seen.
func dialUnverifiedTLS(ctx context.Context, addr string, seen *handshake) (net.Conn, error) {
	anonymous := tls.Dialer{Config: &tls.Config{
		InsecureSkipVerify: true, // An anonymous client sends nothing that needs protection.
		VerifyConnection: func(state tls.ConnectionState) error {
			seen.chain = state.PeerCertificates
			return nil
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			seen.asksForCertificate = true
			return new(tls.Certificate), nil
		},
	}}
	return anonymous.DialContext(ctx, "tcp", addr)
}

// pongOf asks the other end of a connection who it is. One that offers the request and then does not answer it is
// no running broker, but perhaps a gateway that has answered ApiVersions in the place of a dead one.
func (bc *Client) pongOf(ctx context.Context, c *connection, broker int32, at address) pong {
	who, err := bc.identify(ctx, c, broker)
	return pong{at: at, answered: err == nil, who: who}
}

// ProtocolOf returns the name of a listener's security protocol, or "" for an unknown one.
func ProtocolOf(e records.Endpoint) string {
	if e.SecurityProtocol < 0 || int(e.SecurityProtocol) >= len(plan.SecurityProtocols) {
		return ""
	}
	return plan.SecurityProtocols[e.SecurityProtocol]
}
