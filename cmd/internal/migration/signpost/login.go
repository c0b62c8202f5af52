package signpost

// A signpost runs at the address of an old controller, and tells brokers where the new leader is. With SASL, a broker
// logs in before it asks. The signpost has no metadata and so knows no users. This file relays each login to one of the
// new controllers instead.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/wire"
)

// signpostHandler answers brokers at a signpost. It is the embedded Handler, except for the requests of a login.
type signpostHandler struct {
	wire.Handler
	// login is nil if the listener has no SASL.
	login *loginRelay
}

// Begin implements wire.Handler.
func (h signpostHandler) Begin(
	ctx context.Context, from wire.Caller, req kmsg.Request,
) (finish func() (kmsg.Response, error), ready bool) {
	if h.login != nil && isLogin(req) {
		return func() (kmsg.Response, error) { return h.login.forward(ctx, from, req) }, false
	}
	return h.Handler.Begin(ctx, from, req)
}

// isLogin reports whether a request is part of a SASL exchange.
func isLogin(req kmsg.Request) bool {
	switch req.(type) {
	case *kmsg.SASLHandshakeRequest, *kmsg.SASLAuthenticateRequest:
		return true
	}
	return false
}

// loginRelay forwards the logins of brokers to a new controller, which knows the users. A signpost
// only tells the address of the leader, so it does not check logins itself.
type loginRelay struct {
	// controllers dials the new controllers, without a login of its own.
	controllers client.Client

	// mu guards conns.
	mu sync.Mutex
	// conns has a connection to a new controller for each connection of a broker, by the broker's host and port.
	// A login takes several messages, which must all travel on the same one.
	conns map[string]net.Conn
}

func newLoginRelay(controllers client.Client) *loginRelay {
	controllers.Login = nil // The broker authenticates instead.
	return &loginRelay{controllers: controllers, conns: map[string]net.Conn{}}
}

// forward sends a message of a login to the new controller, and returns its response.
func (r *loginRelay) forward(ctx context.Context, from wire.Caller, req kmsg.Request) (kmsg.Response, error) {
	broker := peers.Addr(from.Host, from.Port)
	if _, beginsLogin := req.(*kmsg.SASLHandshakeRequest); beginsLogin {
		if err := r.open(ctx, broker); err != nil {
			return nil, err
		}
	}

	r.mu.Lock()
	conn := r.conns[broker]
	r.mu.Unlock()
	if conn == nil {
		return nil, errors.New("the peer has sent SaslAuthenticate without a SaslHandshake, which no Kafka broker does; " +
			"check which process connects from that address")
	}
	return wire.Ask(ctx, conn, from.ClientID, req)
}

// open connects to the first new controller that answers, for the login of a broker. The connection ends with ctx,
// which is that of the broker's own connection.
func (r *loginRelay) open(ctx context.Context, broker string) error {
	var lastErr error
	for _, addr := range r.controllers.Servers {
		conn, err := r.controllers.Dial(ctx, addr)
		if err != nil {
			lastErr = err
			continue
		}

		// Only the first login on a connection registers the cleanup, because each registration needs memory until ctx ends.
		hadConn := r.replace(broker, conn)
		if !hadConn {
			context.AfterFunc(ctx, func() { r.replace(broker, nil) })
		}
		return nil
	}
	return fmt.Errorf("no new controller can authenticate the broker: %w", lastErr)
}

// replace closes the connection for a broker, and stores another one unless it is nil. It reports
// whether there was one.
func (r *loginRelay) replace(broker string, conn net.Conn) (hadConn bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	old := r.conns[broker]
	if old != nil {
		old.Close()
	}

	if conn == nil {
		delete(r.conns, broker)
	} else {
		r.conns[broker] = conn
	}
	return old != nil
}
