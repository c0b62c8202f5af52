package node

import (
	"context"
	"errors"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/migration/takeover"
	"yakt/controller/access"
	"yakt/raftlog"
	"yakt/records"
)

// takeOver runs package takeover on the open ports, and completes the configuration of the log with
// its result. Brokers keep their connections when the controller starts.
func (n *Node) takeOver(ctx context.Context, c *raftlog.Config) error {
	n.awaits("this node waits to take over from Apache's controllers; `yakt migrate status` has the next step")
	var first net.Listener
	first, c.Listener = inTurn(n.mux.Raft())
	result, err := n.takeover.Run(ctx, first)
	n.background.Go(n.takeover.Wait)
	if err == nil {
		err = n.checkDataDir()
	}
	if err != nil {
		return errors.Join(err, c.Listener.Close())
	}
	n.awaits("")
	// With peers and nothing else, an empty directory can only join.
	c.ClusterID, c.Peers, c.Voters, c.Standalone = result.Cluster, result.Peers, nil, false
	return nil
}

// standing answers takeover.Question.
func (n *Node) standing() takeover.Standing {
	s := takeover.Standing{Role: takeover.Running, NodeID: n.settings.NodeID}
	if n.takeover != nil {
		s = n.takeover.Standing()
	}
	if n.starting() != nil {
		return s
	}
	s.Cluster = n.log.ClusterID()
	_, s.Epoch = n.log.Leader()
	img := n.controller.Image()
	if s.Epoch-img.Epoch() >= records.RestoredGap { // it has not applied the latest continuation
		s.Replaying = s.Places == nil
		return s
	}
	s.Places = nil
	for c := img.ContinuationAfter(0); c != nil; c = img.ContinuationAfter(c.Epoch) {
		s.Places = append(s.Places, agreement.Place{LastEpoch: c.LastEpoch, End: c.Offset, Epoch: c.Epoch})
	}
	return s
}

// front lets a signpost answer until the controller has started.
type front struct {
	takeover   *takeover.Takeover
	controller Receiver
	started    <-chan struct{} // closed then
}

// Begin implements Receiver.
func (f *front) Begin(
	ctx context.Context, from access.Caller, req kmsg.Request,
) (finish func() (kmsg.Response, error), ready bool) {
	if f.hasStarted() {
		return f.controller.Begin(ctx, from, req)
	}
	fetch, waits := req.(*kmsg.FetchRequest)
	if !waits {
		return f.takeover.Signpost.Begin(ctx, from, req)
	}
	f.takeover.NoteFetch(from, fetch)
	return func() (kmsg.Response, error) {
		early, cancel := context.WithCancel(ctx)
		defer cancel()
		go func() {
			select {
			case <-f.started:
				cancel()
			case <-early.Done():
			}
		}()
		finish, _ := f.takeover.Signpost.Begin(early, from, req)
		if resp, err := finish(); !f.hasStarted() {
			return resp, err
		}
		finish, _ = f.controller.Begin(ctx, from, req)
		return finish()
	}, false
}

func (f *front) hasStarted() bool {
	select {
	case <-f.started:
		return true
	default:
		return false
	}
}

// inTurn returns two listeners for the connections of one. Use the second after the first is closed.
// Its goroutine ends when l or the second one is closed.
func inTurn(l net.Listener) (first, second net.Listener) {
	conns := make(chan net.Conn)
	all, endAll := context.WithCancel(context.Background())
	go func() {
		defer endAll()
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			select {
			case conns <- c:
			case <-all.Done():
				c.Close()
			}
		}
	}()
	early, endFirst := context.WithCancel(all)
	return turn{l, conns, early, endFirst}, turn{l, conns, all, func() { endAll(); l.Close() }}
}

type turn struct {
	net.Listener
	conns <-chan net.Conn
	open  context.Context
	end   func()
}

// Accept implements net.Listener.
func (t turn) Accept() (net.Conn, error) {
	select {
	case c := <-t.conns:
		return c, nil
	case <-t.open.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (t turn) Close() error {
	t.end()
	return nil
}
