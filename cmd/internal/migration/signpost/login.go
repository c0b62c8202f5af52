package signpost

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/peers"
	"yakt/wire"
)

// signpostHandler answers brokers at a signpost.
type signpostHandler struct {
	wire.Handler
	login *loginRelay // nil: the listener has no SASL
}

// Begin implements wire.Handler.
func (h signpostHandler) Begin(
	ctx context.Context, from wire.Caller, req kmsg.Request,
) (finish func() (kmsg.Response, error), ready bool) {
	switch req.(type) {
	case *kmsg.SASLHandshakeRequest, *kmsg.SASLAuthenticateRequest:
		if h.login != nil {
			return func() (kmsg.Response, error) { return h.login.forward(ctx, from, req) }, false
		}
	}
	return h.Handler.Begin(ctx, from, req)
}

// loginRelay forwards the logins of brokers to a new controller, which knows the users. A signpost
// only tells the address of the leader, so it does not check logins itself.
type loginRelay struct {
	controllers client.Client

	mu    sync.Mutex
	conns map[string]net.Conn // to a new controller, by the address of the broker
}

func newLoginRelay(to client.Client) *loginRelay {
	to.Login = nil // the broker authenticates instead
	return &loginRelay{controllers: to, conns: map[string]net.Conn{}}
}

// forward sends a message of a login to the new controller, and returns its response.
func (r *loginRelay) forward(ctx context.Context, from wire.Caller, req kmsg.Request) (kmsg.Response, error) {
	broker := peers.Addr(from.Host, from.Port)
	if _, begins := req.(*kmsg.SASLHandshakeRequest); begins {
		if err := r.open(ctx, broker); err != nil {
			return nil, err
		}
	}
	r.mu.Lock()
	conn := r.conns[broker]
	r.mu.Unlock()
	if conn == nil {
		return nil, errors.New("the authentication does not start with SaslHandshake")
	}
	return wire.Ask(ctx, conn, from.ClientID, req)
}

// open connects to a new controller for the login of a broker. The connection ends with ctx, which
// is that of the broker's own connection.
func (r *loginRelay) open(ctx context.Context, broker string) error {
	var latest error
	for _, addr := range r.controllers.Servers {
		conn, err := r.controllers.Dial(ctx, addr)
		if err != nil {
			latest = err
			continue
		}
		if again := r.replace(broker, conn); !again { // each registration needs memory until ctx ends
			context.AfterFunc(ctx, func() { r.replace(broker, nil) })
		}
		return nil
	}
	return fmt.Errorf("no new controller can authenticate the broker: %w", latest)
}

// replace closes the connection for a broker, and stores another one unless it is nil. It reports
// whether there was one.
func (r *loginRelay) replace(broker string, conn net.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	old := r.conns[broker]
	if old != nil {
		old.Close()
	}
	delete(r.conns, broker)
	if conn != nil {
		r.conns[broker] = conn
	}
	return old != nil
}
