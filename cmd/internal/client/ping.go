package client

// This file finds out whether a broker runs, although it sends no heartbeats to this controller.

import (
	"context"
	"crypto/tls"
	"net"
	"slices"
	"strings"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/security"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

const (
	// pingTimeout is how long a busy broker may take to answer.
	pingTimeout = 4 * time.Second
	// objectionTime is how long an answer without proof waits for the other listeners, which may show that the host
	// runs another server now. A firewall may keep them from ever answering.
	objectionTime = 500 * time.Millisecond
)

// pong is the outcome of a ping at one listener.
type pong struct {
	at address
	// answered is set if a Kafka server runs there. An accepted connection does not show that: the kernel accepts
	// for a frozen broker, and a proxy for a dead one.
	answered bool
	// who says whether that server is the broker.
	who identity
}

// Ping is controller.Config.PingRegistered.
func (l *BrokerClient) Ping(ctx context.Context, b *image.Broker, answered func()) {
	go func() {
		if l.Runs(ctx, b) {
			answered()
		}
	}()
}

// Runs reports whether a broker answers at one of its listeners.
func (l *BrokerClient) Runs(ctx context.Context, b *image.Broker) bool {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	addresses := addressesOf(l.Cluster.Image(), b, func(records.Endpoint) bool { return true })
	arriving := make(chan pong, len(addresses))
	for _, at := range addresses {
		go func() { arriving <- l.pingAt(ctx, b.ID, at) }()
	}

	var pongs []pong
	var objectionsEnd <-chan time.Time
	for len(pongs) < len(addresses) {
		select {
		case p := <-arriving:
			if p.who == expectedBroker {
				return true
			}
			pongs = append(pongs, p)
		case <-objectionsEnd:
			if hasUndisputedAnswer(pongs) {
				return true
			}
		}
		if hasUndisputedAnswer(pongs) {
			objectionsEnd = time.After(objectionTime)
		}
	}
	return hasUndisputedAnswer(pongs)
}

// hasUndisputedAnswer reports whether one of some answers without proof counts. It does not if another server has
// shown itself at one of the broker's own addresses on the same host: that server probably has all of them.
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

// pingAt pings one listener. It uses the credentials for sizes only where questions about sizes do.
func (l *BrokerClient) pingAt(ctx context.Context, broker int32, at address) pong {
	if l.protocol != config.Plaintext && l.mayAsk(at.Endpoint) {
		c, err := greet(ctx, l.client.Dial, at)
		if err == nil {
			defer c.Close()
			return l.pongOf(ctx, c, broker, at)
		}
		// A wrong password or an expired certificate must not get a running broker fenced.
	}
	return l.pingAnonymously(ctx, broker, at)
}

// pingAnonymously pings one listener without any credentials.
func (l *BrokerClient) pingAnonymously(ctx context.Context, broker int32, at address) pong {
	protocol := protocolOf(at.Endpoint)
	asksForCertificate := false
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		if !strings.HasSuffix(protocol, "SSL") {
			return security.Connect(ctx, addr, nil)
		}
		secure := tls.Dialer{Config: &tls.Config{
			InsecureSkipVerify: true, // the requests have nothing to protect
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
				asksForCertificate = true
				return new(tls.Certificate), nil
			},
		}}
		return secure.DialContext(ctx, "tcp", addr)
	}

	c, err := greet(ctx, dial, at)
	if err != nil {
		return pong{at: at, answered: asksForCertificate}
	}
	defer c.Close()

	// Before a login, a broker answers ApiVersions once, and checks no ids in it.
	if strings.HasPrefix(protocol, "SASL") {
		return pong{at: at, answered: true}
	}
	return l.pongOf(ctx, c, broker, at)
}

// pongOf asks the other end of a connection who it is. One that offers the request and then does not answer it is
// no running broker, but perhaps a gateway that has answered ApiVersions in the place of a dead one.
func (l *BrokerClient) pongOf(ctx context.Context, c *connection, broker int32, at address) pong {
	who, err := l.identify(ctx, c, broker)
	return pong{at: at, answered: err == nil, who: who}
}

// protocolOf returns the name of a listener's security protocol, or "" for an unknown one.
func protocolOf(e records.Endpoint) string {
	if e.SecurityProtocol < 0 || int(e.SecurityProtocol) >= len(plan.SecurityProtocols) {
		return ""
	}
	return plan.SecurityProtocols[e.SecurityProtocol]
}
