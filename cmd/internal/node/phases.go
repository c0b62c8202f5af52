package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
	"yakt/controller/access"
	"yakt/controller/query"
	"yakt/wire"
)

// A phase is what a node does with the requests at its ports. The ports stay open from one phase to
// the next, so brokers keep their connections:
//
//	waiting, or takingOver ─► serving ─► handedBack
type phase interface {
	Receiver
	// whyNoLog returns the answer to HTTP requests that need the log. Only serving returns nil.
	whyNoLog() error
	// ready returns nil, or the reason for /readyz.
	ready() error
}

func (n *Node) enter(p phase) { n.phase.Store(&p) }

// Begin implements Receiver.
func (n *Node) Begin(ctx context.Context, from access.Caller, req kmsg.Request) (func() (kmsg.Response, error), bool) {
	return (*n.phase.Load()).Begin(ctx, from, req)
}

func (n *Node) whyNoLog() error { return (*n.phase.Load()).whyNoLog() }

// Ready returns nil if this node can serve requests, or the reason for /readyz.
func (n *Node) Ready() error {
	if err := n.security.CheckCertificates(); err != nil {
		return err
	}
	return (*n.phase.Load()).ready()
}

// connectionCloser closes the connection of each request.
type connectionCloser struct{}

func (connectionCloser) Begin(context.Context, access.Caller, kmsg.Request) (func() (kmsg.Response, error), bool) {
	return func() (kmsg.Response, error) { return nil, net.ErrClosed }, true
}

// waiting lasts until the log is open, which has no time limit: a large snapshot takes a while, and a
// new node waits for its quorum. The node does not accept Kafka's connections yet.
type waiting struct {
	connectionCloser
	reason atomic.Value // a string; empty: its own disk
}

func (w *waiting) setReason(reason string) { w.reason.Store(reason) }

func (w *waiting) whyNoLog() error {
	reason, _ := w.reason.Load().(string)
	return errors.New(cmp.Or(reason, "this node is opening its data directory and loading its snapshot"))
}

func (w *waiting) ready() error { return w.whyNoLog() }

// serving is the phase with a log and a controller. serving.go has its Begin.
type serving struct{ *Node }

func (n serving) whyNoLog() error {
	why := n.log.Verdict()
	if why == "" {
		return nil
	}

	text := "this node takes no part in its quorum, because " + why +
		"; see CONTROLLER_SET_ASIDE in docs/health.md, and never delete its data directory"
	if n.log.TakenForCopy() {
		command := query.Command("quorum readmit", []string{fmt.Sprint(n.settings.NodeID, "/", n.settings.Advertise)})
		text += ". If that directory is the member's own and no copy, run `" + command + "`"
	}
	return setAsideError(text)
}

// setAsideError is a verdict as an error. Like the end of a hand-back, it does not pass by itself.
type setAsideError string

func (text setAsideError) Error() string { return string(text) }

func (setAsideError) Is(target error) bool { return target == net.ErrClosed }

func (n serving) ready() error {
	leader, _ := n.controller.Leader()
	standing := n.log.Standing()
	switch {
	case n.whyNoLog() != nil:
		return n.whyNoLog()
	case n.whyStuck() != "":
		return errors.New("this node is stuck: " + n.whyStuck())
	case n.log.Full():
		return errors.New("the disk of the data directory is nearly full; free some space")
	case !n.log.Member():
		return errors.New("this node is not in the quorum; add it with `yakt quorum add`")
	case n.isolated.Load():
		return errors.New("controllers that this node's settings name belong to another cluster; see `yakt status`")
	case leader < 0 && standing.Moving && n.otherVotersClause() != "":
		return errors.New("this node has another address than before, and no leader has admitted that yet; " +
			"`yakt status` says what is missing" + n.otherVotersClause())
	case !standing.Connected && len(standing.Unheard) > 0:
		return fmt.Errorf("the controllers %v cannot reach this node at %s; check DNS, firewalls and credentials",
			slices.Sorted(maps.Keys(standing.Unheard)), n.settings.Advertise)
	case leader < 0 || !n.log.HasLeader():
		return errors.New("no leader is known; an election is running or a majority of the voters is missing" +
			n.otherVotersClause())
	case leader == n.controller.NodeID() && !n.controller.Active():
		return errors.New("this node has won the election and is taking over")
	case standing.Differing[leader] != "":
		return fmt.Errorf("this node has another log than the active controller %d: %s; "+
			"see LOGS_DIFFER in docs/health.md", leader, standing.Differing[leader])
	case !n.log.Replayed():
		return errors.New("this node is replaying its log")
	case !standing.Connected:
		return errors.New("this node has not reached a majority of the voters; `yakt status` says why")
	}
	if ids := n.controller.WaitingBrokers(); len(ids) > 0 {
		return fmt.Errorf("the brokers %v know records that are lost, and learn of no change; "+
			"see \"Brokers that know lost metadata\" in docs/recovery.md", ids)
	}
	return nil
}

// otherVotersClause names the voters besides this node, as the end of a sentence.
func (n *Node) otherVotersClause() string {
	var names []string
	for _, v := range n.voters() {
		if v.ID != n.controller.NodeID() {
			names = append(names, fmt.Sprintf("%d/%s", v.ID, peers.AddrOf(v)))
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "; the other voters are " + strings.Join(names, ", ")
}

// handedBack is the phase after the last entry of the quorum. The node only reports that.
type handedBack struct {
	Receiver // withoutKafka, unless the node brings the entry to combined nodes
	reason   func() error
}

func (h handedBack) whyNoLog() error { return h.reason() }

func (h handedBack) ready() error { return h.reason() }

// StandIn answers Kafka's protocol at the first listener of the settings while run runs, without a
// log, HTTP or a quorum. It has that listener's TLS, and leaves SASL to the handler.
func StandIn(
	ctx context.Context, s config.Settings, secure *security.Node, h wire.Handler, logger *slog.Logger,
	run func(ctx context.Context, addr string),
) error {
	port, err := listen(s.Addr)
	if err != nil {
		return err
	}
	secure.SASL = nil
	mux := newMux(port, &s, secure, logger)
	defer mux.Close()
	mux.HTTP().Close() // the mux then closes all connections of these protocols
	mux.Raft().Close()
	kafka := newKafkaServer(s, h, logger, newPanicRecorder(logger, true))
	serving, fail := context.WithCancelCause(ctx)
	go func() { fail(kafka.Serve(mux.Kafka())) }()
	run(serving, port.Addr().String())
	if ctx.Err() == nil {
		err = context.Cause(serving)
	}
	deadline, cancel := context.WithTimeout(context.WithoutCancel(ctx), ShutdownTimeout)
	defer cancel()
	return errors.Join(err, shutdownError("stop the Kafka server", kafka.Shutdown(deadline)))
}
