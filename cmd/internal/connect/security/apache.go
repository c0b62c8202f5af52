package security

// During a migration, a controller's address may belong to one of Apache's controllers or to a node of YAKt. This file
// tells the two apart, and connects to a voter in the way that Apache's controllers expect.

import (
	"context"
	"errors"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/peers"
	"yakt/raftlog/link"
	"yakt/wire"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

// ErrBroker is the error for the address of a broker instead of a controller.
var ErrBroker = errors.New("this is a broker")

// ProbeApache reports whether one of Apache's controllers answers at an address. It returns false and no error for a
// node of YAKt, and an error if no controller answers. tls is nil for plain text.
//
// It sends only ApiVersions, which needs no login. So no password reaches the next owner of an address.
func ProbeApache(ctx context.Context, addr string, tls *ssl.TLS) (bool, error) {
	return ProbeApacheWith(ctx, connector(tls), addr)
}

// ProbeApacheWith is ProbeApache on a connection from open.
func ProbeApacheWith(ctx context.Context, open link.Dialer, addr string) (bool, error) {
	conn, err := open(ctx, addr)
	if err != nil {
		return false, err
	}
	defer conn.Close()

	resp, err := wire.Ask(ctx, conn, peers.ClientID, kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		return false, err
	}
	apis := resp.(*kmsg.ApiVersionsResponse).ApiKeys
	offers := func(key kmsg.Key) bool {
		return slices.ContainsFunc(apis, func(api kmsg.ApiVersionsResponseApiKey) bool { return api.ApiKey == key.Int16() })
	}

	// Only brokers offer Produce, and only Apache's controllers offer Vote.
	if offers(kmsg.Produce) {
		return false, ErrBroker
	}
	return offers(kmsg.Vote), nil
}

// IsApache is like ProbeApache, but counts any failure as false.
func IsApache(ctx context.Context, addr string, tls *ssl.TLS) bool {
	isApache, _ := ProbeApache(ctx, addr, tls)
	return isApache
}

// LoginAtApache returns the credentials with which Apache's controller would log in at the others, given this node's
// settings. Unlike YAKt, it may use any mechanism for that. The result is nil if it needs no login, or if the settings
// lack one.
func (n *Node) LoginAtApache() *sasl.Login {
	if n.login != nil {
		return n.login
	}

	mechanism := n.settings.Properties[controllerMechanismKey]
	properties := mechanismProperties(mechanism, n.settings.OfListener(n.ListenerName))
	properties["sasl.mechanism"] = mechanism
	login, err := sasl.NewLogin(properties)

	// The error can be dropped: if a login is needed, the refusal of the other controller names the cause.
	if n.SASL == nil || err != nil {
		return nil
	}
	return &login
}

// DialVoter opens a connection for Kafka's protocol to a voter, which may be one of Apache's.
func (n *Node) DialVoter(ctx context.Context, addr string) (net.Conn, error) {
	login := n.LoginAtApache()
	if login == nil {
		return n.Dial(ctx, addr)
	}

	// Dial would begin its login with wire.LoginMagic, which only YAKt understands.
	conn, err := Connect(ctx, addr, n.TLS)
	if err != nil {
		return nil, err
	}
	if err := wire.LogIn(ctx, conn, peers.ClientID, *login); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}
