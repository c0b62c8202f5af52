package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/migration/combined"
	"yakt/cmd/internal/migration/handback"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
	"yakt/controller"
	"yakt/raftlog"
	"yakt/raftlog/link"
	"yakt/raftlog/migrate"
)

// ErrHandedBack means that the quorum has handed back to Apache's controllers. Start and Wait
// return it. The process then continues with Report.
var ErrHandedBack = errors.New("the quorum has handed back to Apache's controllers")

// awaitHandBack ends Wait when the quorum has handed back.
func (n *Node) awaitHandBack(ctx context.Context) {
	if n.handBack.Run(ctx, n.log) {
		n.enter(handedBack{connectionCloser{}, func() error { return ErrHandedBack }})
		n.failed <- ErrHandedBack
	}
}

// checkNoHandBack keeps a node from starting on a log that Apache continues.
func checkNoHandBack(s config.Settings) error {
	if s.TakeOver { // it clears a hand-back after which Apache has run
		if err := handback.Retire(s.DataDir, s.ApacheDir); err != nil {
			return err
		}
	}
	steps, err := handback.Begun(s)
	if steps != nil {
		return ErrHandedBack
	}
	return err
}

// ReportHandBack finishes the hand-back of a node, and then only reports it, until ctx ends. It closes all
// connections of Kafka's protocol, so brokers and Apache's controllers look elsewhere. Its addresses
// belong to Apache's controller as soon as that starts on its directory.
func ReportHandBack(ctx context.Context, s config.Settings, o Options) error {
	n := newNode(s, o)
	steps, err := handback.Begun(s)
	if steps == nil {
		return errors.Join(cmp.Or(err, fmt.Errorf("%s has no note of a hand-back", s.DataDir)), n.ports.close())
	}
	stopped := handback.NewStopped(steps, n.logger)
	n.enter(handedBack{connectionCloser{}, stopped.Reason})
	if o.Live != nil {
		o.Live(func() error { return fmt.Errorf("%w: %w", ErrHandedBack, stopped.Reason()) })
	}
	if stopped.ApacheHasRun() {
		err = n.ports.close()
	} else {
		err = n.serveHandedBack(ctx, stopped, steps)
	}
	if err == nil && ctx.Err() == nil {
		n.logger.Warn("Apache's controller has started on its directory; this node listens nowhere",
			"dir", steps.ApacheDir, "advice", "stop and disable this node")
		<-ctx.Done()
	}
	return err
}

// serveHandedBack answers HTTP and the questions of peers and commands, until Apache's controller starts.
func (n *Node) serveHandedBack(ctx context.Context, stopped *handback.Stopped, steps *migrate.HandBack) (err error) {
	s := &n.settings
	s.Peers = slices.Clone(s.Peers)
	for _, v := range stopped.Voters() { // their certificates are recognized at these addresses
		s.Peers = append(s.Peers, raftlog.Peer{NodeID: v.ID, Addr: peers.AddrOf(v)})
	}
	if n.security, err = security.Load(*s); err == nil {
		err = n.openPorts()
	}
	if err != nil {
		return errors.Join(err, n.ports.close())
	}
	n.controller = controller.New(controller.Config{NodeID: s.NodeID, Settings: s.Settings, Logger: n.logger})
	var courier *combined.Courier
	if steps.Combined {
		if courier, err = combined.NewCourier(*s, n.security, steps, n.logger); err != nil {
			return errors.Join(err, n.ports.close())
		}
		n.enter(handedBack{courier, stopped.Reason})
	} else if n.security.SASL != nil {
		img, err := stopped.Image()
		if err != nil {
			n.logger.Warn("cannot read the users of the cluster", "err", err)
		}
		n.security.Users.SetFallbackImage(img)
	}
	n.security.Users.SetController(n.controller)
	n.openServers()
	if courier != nil {
		n.serveKafka()
	} else {
		n.mux.Kafka().Close() // the mux then closes all connections of this protocol
	}
	self := peers.Hello(steps.Cluster, steps.Node, steps.Directory)
	questions := raftlog.ServeQuestions(map[byte]raftlog.Answerer{byte(handback.Kind): stopped.Answerer()})
	conns := link.Listen(n.mux.Raft(), nil, self, questions, n.sender, slog.New(slog.DiscardHandler))
	n.background.Go(func() { // peers that have missed the last entry still try to speak raft
		for c, err := conns.Accept(); err == nil; c, err = conns.Accept() {
			c.Close()
		}
	})
	stopped.Run(ctx, courier)
	return errors.Join(conns.Close(), n.closeWithoutLog())
}
