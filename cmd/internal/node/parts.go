package node

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/history"
	"yakt/cmd/internal/metrics"
	"yakt/cmd/internal/migration/handback"
	"yakt/cmd/internal/migration/takeover"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
	"yakt/controller"
	"yakt/controller/events"
	"yakt/httpapi"
	"yakt/raftlog"
	"yakt/records"
	"yakt/wire"
)

// This file hands the settings to the parts of a node.

const (
	// firstBytesTimeout is how long a new connection may take to send its first bytes.
	firstBytesTimeout = 10 * time.Second
	// maxFirstFrame limits Kafka requests to lengths whose first byte is 0. The port recognizes
	// Kafka's protocol by that byte.
	maxFirstFrame = 16<<20 - 1
)

// newMux serves the first listener. It may lower the limit of connections in s.
func newMux(port net.Listener, s *config.Settings, secure *security.Node, logger *slog.Logger) *wire.Mux {
	for _, l := range secure.All() {
		if l.TLS != nil {
			l.TLS.Logger = logger
		}
	}
	return wire.NewMux(port, wire.MuxConfig{
		Name:       s.ListenerName,
		TLS:        secure.TLS,
		SASL:       secure.SASL,
		Cleartext:  s.CleartextPasswords,
		Controller: secure.IsController,
		Deadline:   firstBytesTimeout,
		MaxWaiting: limitConnections(s, openFileLimit(), logger),
		Logger:     logger,

		AcceptPlaintext: s.AcceptPlaintext,
		CleartextPlain:  s.CleartextPlain(),
		User:            secure.User(),
	})
}

// openServers serves all listeners. Connections of Kafka's protocol wait for serveKafka.
func (n *Node) openServers() {
	s := &n.settings
	n.mux = newMux(n.ports.first, s, n.security, n.logger)
	for i, l := range n.security.Others {
		n.mux.Add(n.ports.others[i], wire.MuxConfig{
			Name: l.ListenerName, TLS: l.TLS, SASL: l.SASL, Cleartext: s.CleartextPasswords,
			CleartextPlain: s.CleartextPlain(),
		})
	}
	n.kafkaServer = newKafkaServer(*s, Handler(n), n.logger, n.panics)
	n.serveKafka = sync.OnceFunc(func() { go func() { n.failed <- n.kafkaServer.Serve(n.mux.Kafka()) }() })
	n.serveHTTP()
}

// sender recognizes the other end of a connection between controllers.
func (n *Node) sender(nc net.Conn) raftlog.Sender {
	return n.security.QuorumSender(nc, n.controller.Image())
}

func newKafkaServer(s config.Settings, h wire.Handler, logger *slog.Logger, panics *panicRecorder) *wire.Server {
	server := wire.NewServer(wire.Config{
		Handler:        h,
		Logger:         logger,
		MaxConnections: s.MaxConnections,
		MaxFrameBytes:  min(int(s.MaxFrameBytes), maxFirstFrame),
		IdleTimeout:    s.IdleTimeout,
	})
	server.CatchPanics(panics.record)
	return server
}

// leaseFor is twice the time after which the log gives up a leader without a majority. A confirmation
// counts from the leader's request, and a slow disk delays both that answer and the next.
func leaseFor(leaderTimeout time.Duration) time.Duration {
	return 2 * cmp.Or(leaderTimeout, 2*time.Second)
}

func (n *Node) controllerConfig(self *kmsg.ControllerRegistrationRequest, olderCluster func(string)) controller.Config {
	s := n.settings
	s.Self = self
	c := controller.Config{
		NodeID:         s.NodeID,
		ListenerName:   s.ListenerName,
		HideController: !s.ListController,
		Lease:          leaseFor(s.LeaderTimeout),
		AskBroker:      askBroker,
		PingRegistered: n.logDirs.Ping,
		AskLogDirs:     n.logDirs.AskLogDirs,
		AskDisks:       n.logDirs.AskDisks,
		AskOffsets:     n.logDirs.AskOffsets,
		OlderCluster:   olderCluster,
		Settings:       s.Settings,
		Logger:         n.logger,
		OnPanic:        n.panics.record,
	}
	if s.EarlyFencing {
		c.ProbeBroker = probeBroker
	}
	persistWaitingBrokers(&c, s.DataDir, n.logger)
	return c
}

func (n *Node) logConfig(ctx context.Context, fatal func(error), awaits, olderCluster func(string)) raftlog.Config {
	s := n.settings
	return raftlog.Config{
		Context:          ctx,
		NodeID:           s.NodeID,
		ClusterID:        s.ClusterID,
		Dir:              s.DataDir,
		Listener:         n.mux.Raft(),
		Dial:             n.security.Dial,
		Peers:            s.Peers,
		Voters:           s.Voters,
		Standalone:       s.Standalone,
		Wait:             s.Wait,
		Advertise:        s.Advertise,
		ListenerName:     s.ListenerName,
		LeaderTimeout:    s.LeaderTimeout,
		SnapshotBytes:    s.SnapshotBytes,
		SnapshotInterval: cmp.Or(s.SnapshotInterval, never),
		Machine:          n.controller,
		Logger:           n.logger,
		Fatal:            fatal,
		Awaits:           awaits,
		Sender:           n.sender,
		Questions: map[byte]raftlog.Answerer{
			byte(handback.Kind):     n.handBack.Answerer(),
			byte(takeover.Question): takeover.Answer(n.migrationStatus, func() {}),
		},
		HandedBack: n.handBack.Committed,
		Mistaken: func(by int32, host string) {
			if n.controller.Unused() {
				olderCluster(fmt.Sprintf("controller %d at %s", by, host))
			}
		},
		HasBrokers: n.controller.HasBrokers,
		InUse: func(id int32) bool {
			_, isBroker := n.controller.Image().Broker(id)
			return isBroker
		},
	}
}

// serveHTTP starts the server for HTTP, on the node's ports and at the address for health checks.
func (n *Node) serveHTTP() {
	s, logger := n.settings, n.logger
	n.httpServer = httpapi.New(httpapi.Config{
		NodeID:     s.NodeID,
		Controller: n.controller,
		History:    n.History(),
		Ready:      n.Ready,
		Starting:   n.whyNoLog,
		Outdated:   n.security.Users.Outdated,
		Facts:      n.facts,
		HostNames:  s.HostNames(),
		ReadOnly:   s.HTTP == config.HTTPRead,
		Authorizer: s.Authorizer,
		Dial:       n.security.Dial,
		Voters:     func() *records.KRaftVoters { return &records.KRaftVoters{Voters: n.voters()} },
		Sender:     n.security.HTTPSender,
		Metrics:    metrics.Handler(n.Metrics),
		Logger:     logger,
		OnPanic:    n.panics.record,
	})
	if n.ports.health != nil {
		go func() { n.failed <- n.httpServer.ServeHealth(n.ports.health) }()
	}
	if s.HTTP == config.HTTPOff {
		n.mux.HTTP().Close() // the mux then closes all HTTP connections
		return
	}
	web := wire.LimitConnections(n.mux.HTTP(), "HTTP", s.MaxConnections, logger)
	go func() { n.failed <- n.httpServer.Serve(web) }()
}

// newHistory prepares the history, unless the settings turn it off.
func (n *Node) newHistory() {
	if s := n.settings; s.HistoryBytes > 0 {
		n.history = history.New(history.Config{
			DataDir: s.DataDir, Fresh: n.newDir, MaxAge: s.HistoryAge, MaxBytes: s.HistoryBytes,
			Image: n.controller.Image, Logger: n.logger,
		})
	}
}

// History returns the node's events, or nil if it keeps none.
func (n *Node) History() events.History {
	if n.history == nil {
		return nil
	}
	return n.history
}

// withHistory lets the log pass its batches, and the questions of peers, to the history.
func (n *Node) withHistory(c raftlog.Config) raftlog.Config {
	if n.history != nil {
		c.Committed, c.Questions[history.Question] = n.history.Committed, n.history.Answer
	}
	return c
}

func (n *Node) startHistory() {
	if n.history != nil {
		n.history.Start(n.log, history.Peers{Addresses: n.peerAddresses, Dial: n.security.Dial})
	}
}

func (n *Node) closeHistory() {
	if n.history != nil {
		n.history.Close()
	}
}

// peerAddresses returns the addresses of the voters without this node.
func (n *Node) peerAddresses() (addresses []string) {
	for _, v := range n.log.Voters() {
		if len(v.Endpoints) > 0 && v.DirectoryID != n.log.DirectoryID() {
			addresses = append(addresses, peers.AddrOf(v))
		}
	}
	return addresses
}
