package node

// This file has what a node does when its quorum hands the metadata log back to Apache's controllers. The quorum
// commits a last entry, and each node records that in its data directory. The node then closes, and its process goes on
// with ReportRollback, also after each restart. That opens the ports once more, without a log, to finish the
// rollback and to tell operators and peers the result.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/migration/combined"
	"yakt/cmd/internal/migration/rollback"
	"yakt/controller"
	"yakt/raftlog"
	"yakt/raftlog/link"
	"yakt/raftlog/migrate"
)

// ErrHandedBack means that the quorum has handed back to Apache's controllers. Start and Wait
// return it. The process then continues with ReportRollback.
var ErrHandedBack = errors.New("the quorum has rolled back to Apache's controllers")

// awaitRollback waits until the quorum has handed back, or ctx ends. After a rollback it stops the node from
// serving, and makes Wait return.
func (n *Node) awaitRollback(ctx context.Context) {
	if !n.rollback.Run(ctx, n.log) {
		return
	}
	n.enter(handedBack{Receiver: connectionCloser{}, reason: func() error { return ErrHandedBack }})
	n.failed <- ErrHandedBack
}

// clearOrRefuseRollback returns ErrHandedBack if a rollback has begun in the data directory. That keeps the node
// from starting on a log that Apache continues. With --take-over it first clears the directory of a rollback
// after which Apache has run, so that the node can take over again.
func clearOrRefuseRollback(settings config.Settings) error {
	if settings.TakeOver {
		if err := rollback.Retire(settings.DataDir, settings.ApacheDir); err != nil {
			return err
		}
	}

	stored, err := rollback.Begun(settings)
	if stored != nil {
		return ErrHandedBack
	}
	return err
}

// ReportRollback finishes the rollback of a node, and then only reports it, until ctx ends. It closes all
// connections of Kafka's protocol, so brokers and Apache's controllers look elsewhere. Its addresses
// belong to Apache's controller as soon as that starts on its directory.
func ReportRollback(ctx context.Context, settings config.Settings, options Options) error {
	n := newNode(settings, options)
	stored, err := rollback.Begun(settings)
	if stored == nil {
		if err == nil {
			err = fmt.Errorf("%s has no record of a rollback", settings.DataDir)
		}
		return errors.Join(err, n.ports.close())
	}

	stopped := rollback.NewStopped(stored, n.logger)
	n.enter(handedBack{Receiver: connectionCloser{}, reason: stopped.Reason})
	if options.Live != nil {
		options.Live(func() error { return fmt.Errorf("%w: %w", ErrHandedBack, stopped.Reason()) })
	}

	if stopped.ApacheHasRun() {
		err = n.ports.close()
	} else {
		err = n.serveHandedBack(ctx, stopped, stored)
	}
	if err != nil || ctx.Err() != nil {
		return err
	}

	n.logger.Warn("Apache's controller has started after the rollback; this node no longer opens any port",
		"dir", stored.ApacheDir, "advice", "stop and disable this node")
	<-ctx.Done()
	return nil
}

// serveHandedBack opens the ports, and answers HTTP and the RPCs of peers and commands. It closes the ports again
// when Apache's controller starts, or ctx ends.
func (n *Node) serveHandedBack(ctx context.Context, stopped *rollback.Stopped, stored *migrate.Rollback) error {
	if err := n.reopenPorts(stopped); err != nil {
		return errors.Join(err, n.ports.close())
	}

	// The servers need a controller. This one never gets a log.
	n.controller = controller.New(controller.Config{
		NodeID:   n.settings.NodeID,
		Settings: n.settings.Settings,
		Logger:   n.logger,
		Brokers:  brokerTransport{n.brokerClient, n.logAccess},
	})

	// Combined nodes get the last entry over Kafka's protocol, from a courier. No other rollback has one.
	var courier *combined.Courier
	if stored.Combined {
		var err error
		courier, err = combined.NewCourier(n.settings, n.security, stored, n.logger)
		if err != nil {
			return errors.Join(err, n.ports.close())
		}
		n.enter(handedBack{Receiver: courier, reason: stopped.Reason})
	} else if n.security.SASL != nil || n.settings.Authorizer != nil {
		n.loadUsers(stopped)
	}
	n.security.Users.SetController(n.controller)

	n.openServers()
	if courier != nil {
		n.serveKafka()
	} else {
		n.mux.Kafka().Close() // The mux then closes all connections of this protocol.
	}
	peerListener := n.answerPeers(stopped, stored)

	stopped.Run(ctx, courier)
	return errors.Join(peerListener.Close(), n.closeWithoutLog())
}

// reopenPorts loads the security and opens the ports of a node that has handed back.
func (n *Node) reopenPorts(stopped *rollback.Stopped) error {
	// The certificate of a controller is recognized at its address. Without a log, only the settings can name
	// those. The slice is copied, because the caller's settings share it.
	settings := &n.settings
	settings.Peers = slices.Clone(settings.Peers)
	for _, voter := range stopped.Voters() {
		settings.Peers = append(settings.Peers, raftlog.Peer{NodeID: voter.ID, Addr: peers.AddrOf(voter)})
	}

	var err error
	n.security, err = security.Load(*settings)
	if err != nil {
		return err
	}
	n.security.AdmitFormerOwner() // The command that has begun the rollback asks for its result.
	return n.openPorts()
}

// loadUsers reads the users and ACLs from the stopped log, so that they still count.
func (n *Node) loadUsers(stopped *rollback.Stopped) {
	img, err := stopped.Image()
	if err != nil {
		n.logger.Warn("cannot read the users of the cluster", "err", err,
			"advice", "SCRAM users may be unable to log in to this node, which is rolling back; check its data directory")
	}
	n.security.Users.SetFallbackImage(img)
}

// answerPeers answers the RPCs about the rollback, until the returned listener is closed.
func (n *Node) answerPeers(stopped *rollback.Stopped, stored *migrate.Rollback) net.Listener {
	self := peers.Hello(stored.Cluster, stored.Node, stored.Directory)
	handlers := raftlog.ServeRPCs(map[byte]raftlog.Answerer{byte(rollback.Kind): stopped.Answerer()})
	listener := link.Listen(n.mux.Raft(), nil, self, handlers, n.identifySender, slog.New(slog.DiscardHandler))

	// The listener handles RPCs itself, and passes on only raft's connections. Peers that have missed the last
	// entry still open those.
	n.background.Go(func() { closeEachConnection(listener) })
	return listener
}

// closeEachConnection accepts connections and closes them at once, until the listener is closed.
func closeEachConnection(listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		conn.Close()
	}
}
