package node

import (
	"context"
	"errors"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/migration/combined"
	"yakt/cmd/internal/migration/takeover"
	"yakt/controller/access"
	"yakt/raftlog"
	"yakt/records"
)

// takingOver is waiting with --take-over. A signpost answers the brokers meanwhile.
type takingOver struct {
	*waiting
	node      *Node
	successor successor
	waitEnded context.Context // ends when the node serves
}

// A successor gets a log from Apache's controllers: it replaces one of them, or runs beside combined nodes.
type successor interface {
	Receiver
	Run(context.Context, net.Listener) (takeover.Result, error)
	Wait()
	Ready() (waits bool, err error)
	Status() takeover.Status
}

func (n *Node) newSuccessor() successor {
	if n.settings.Beside != nil {
		return combined.New(n.settings, n.security, n.logger)
	}
	t := takeover.New(n.settings, n.security, n.logger)
	n.security.AddAddresses(t.Addresses)
	return t
}

// ready lets an automatic rolling update go on, although this node has no log yet.
func (t takingOver) ready() error {
	if waits, err := t.successor.Ready(); waits {
		return err
	}
	return t.waiting.ready()
}

// Begin implements Receiver. A Fetch that waits at the signpost goes on to the controller as soon as
// that serves.
func (t takingOver) Begin(
	ctx context.Context, from access.Caller, req kmsg.Request,
) (finish func() (kmsg.Response, error), ready bool) {
	if _, waits := req.(*kmsg.FetchRequest); !waits {
		return t.successor.Begin(ctx, from, req)
	}
	return func() (kmsg.Response, error) {
		early, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(t.waitEnded, cancel)()
		finish, _ := t.successor.Begin(early, from, req)
		if resp, err := finish(); t.node.whyNoLog() != nil {
			return resp, err
		}
		finish, _ = t.node.Begin(ctx, from, req)
		return finish()
	}, false
}

// openLog runs the take-over on the open ports, and then opens the log as its result says.
func (t takingOver) openLog(c raftlog.Config) (*raftlog.Log, error) {
	n := t.node
	t.setReason("this node waits to take over from Apache's controllers; `yakt migrate status` has the next step")
	n.serveKafka()
	var first net.Listener
	first, c.Listener = splitListener(c.Listener)
	result, err := t.successor.Run(c.Context, first)
	n.background.Go(t.successor.Wait)
	if err == nil {
		err = n.checkDataDir()
	}
	if err != nil {
		return nil, errors.Join(err, c.Listener.Close())
	}
	t.setReason("")
	n.takeOverStatus = t.successor.Status()
	// With peers and nothing else, an empty directory can only join.
	c.ClusterID, c.Peers, c.Voters, c.Standalone = result.Cluster, result.Peers, nil, false
	return raftlog.Open(c)
}

// migrationStatus answers takeover.Question.
func (n *Node) migrationStatus() takeover.Status {
	s := n.takeOverStatus
	s.Role, s.NodeID = takeover.Running, n.settings.NodeID
	if n.whyNoLog() != nil {
		return s
	}
	s.Cluster = n.log.ClusterID()
	_, s.Epoch = n.log.Leader()
	img := n.controller.Image()
	if n.settings.Beside != nil {
		s.Combined = combined.Describe(n.settings, combined.Former(img))
	}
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

// splitListener returns two listeners for the connections of one. Use the second after the first is closed.
// Its goroutine ends when l or the second one is closed.
func splitListener(l net.Listener) (first, second net.Listener) {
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
	return sharedListener{l, conns, early, endFirst}, sharedListener{l, conns, all, func() { endAll(); l.Close() }}
}

type sharedListener struct {
	net.Listener
	conns <-chan net.Conn
	open  context.Context
	end   func()
}

// Accept implements net.Listener.
func (t sharedListener) Accept() (net.Conn, error) {
	select {
	case c := <-t.conns:
		return c, nil
	case <-t.open.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (t sharedListener) Close() error {
	t.end()
	return nil
}
