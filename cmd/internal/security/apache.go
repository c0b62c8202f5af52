package security

import (
	"context"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire"
	"yakt/wire/ssl"
)

// IsApache reports whether one of Apache's controllers answers at an address. Only they serve Vote.
// The question needs no authentication, so no password reaches the next owner of an address.
func IsApache(ctx context.Context, addr string, secure *ssl.TLS) bool {
	isApache, _ := FindsApache(ctx, addr, secure)
	return isApache
}

// FindsApache is IsApache with the reason why nothing has answered.
func FindsApache(ctx context.Context, addr string, secure *ssl.TLS) (bool, error) {
	conn, err := Connect(ctx, addr, secure)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	resp, err := wire.Ask(ctx, conn, clientID, kmsg.NewPtrApiVersionsRequest())
	isVote := func(api kmsg.ApiVersionsResponseApiKey) bool { return api.ApiKey == kmsg.Vote.Int16() }
	return err == nil && slices.ContainsFunc(resp.(*kmsg.ApiVersionsResponse).ApiKeys, isVote), err
}

// DialVoter opens a connection for Kafka's protocol to a voter, which may be one of Apache's.
func (l *Listener) DialVoter(ctx context.Context, addr string) (net.Conn, error) {
	if l.login == nil {
		return l.Dial(ctx, addr)
	}
	conn, err := Connect(ctx, addr, l.TLS)
	if err != nil {
		return nil, err
	}
	if err := wire.LogIn(ctx, conn, clientID, l.login.kafkas()); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}
