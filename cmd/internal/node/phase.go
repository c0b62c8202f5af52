package node

// This file has the phases of a node. The node passes each request and each health check to its present phase:
//
//	waiting, or takingOver ─► serving ─► handedBack
//
// The ports stay open from one phase to the next, so brokers keep their connections. The two simple phases are
// here. phase_takeover.go has takingOver, and phase_serving.go has serving.

import (
	"context"
	"errors"
	"net"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
)

// A phase is what a node does with the requests at its ports.
type phase interface {
	// Receiver takes the requests of Kafka's protocol.
	Receiver
	// whyNoLog returns the answer to HTTP requests that need the metadata log, or nil if they may read it. Only
	// serving returns nil.
	whyNoLog() error
	// ready returns nil, or the reason for which /readyz fails.
	ready() error
}

// enter makes a phase the present one.
func (n *Node) enter(next phase) { n.phase.Store(&next) }

func (n *Node) currentPhase() phase { return *n.phase.Load() }

// Begin implements Receiver. It passes the request to the present phase.
func (n *Node) Begin(
	ctx context.Context, from access.Caller, req kmsg.Request,
) (finish func() (kmsg.Response, error), ready bool) {
	if !n.settings.Authorizer.Trusts(from) {
		from.Rights = n.security.Users.ProvisionalRights()
	}
	return n.currentPhase().Begin(ctx, from, req)
}

// whyNoLog returns nil if requests may use the metadata log now, or the reason why they may not.
func (n *Node) whyNoLog() error { return n.currentPhase().whyNoLog() }

// Ready returns nil if this node can serve requests, or the reason for /readyz. With an expired certificate it
// is not ready in any phase.
func (n *Node) Ready() error {
	if err := n.security.CheckCertificates(); err != nil {
		return err
	}
	return n.currentPhase().ready()
}

// connectionCloser is a Receiver that answers nothing, and closes the connection of each request.
type connectionCloser struct{}

// Begin implements Receiver. The server closes a connection when a request ends with an error.
func (connectionCloser) Begin(
	context.Context, access.Caller, kmsg.Request,
) (finish func() (kmsg.Response, error), ready bool) {
	return func() (kmsg.Response, error) { return nil, net.ErrClosed }, true
}

// waiting is the phase until the log is open, which has no time limit: a large snapshot takes a while, and a
// new node waits for its quorum. The node does not accept Kafka's connections yet.
type waiting struct {
	connectionCloser
	// reason holds a string that says what the node waits for. While it is unset or empty, that is its own disk.
	reason atomic.Value
}

// setReason records what the node waits for.
func (w *waiting) setReason(reason string) { w.reason.Store(reason) }

func (w *waiting) whyNoLog() error {
	reason, _ := w.reason.Load().(string)
	if reason == "" {
		reason = "this node is opening its data directory and loading its snapshot"
	}
	return errors.New(reason)
}

func (w *waiting) ready() error { return w.whyNoLog() }

// handedBack is the phase after the quorum has committed its last entry, with which it hands the log back to
// Apache's controllers. The node only reports that.
type handedBack struct {
	// Receiver is a connectionCloser, unless the node has to bring the last entry to combined nodes.
	Receiver
	// reason returns the answer to HTTP requests and health checks. It never returns nil.
	reason func() error
}

func (h handedBack) whyNoLog() error { return h.reason() }

func (h handedBack) ready() error { return h.reason() }
