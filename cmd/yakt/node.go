package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller"
	"yakt/controller/plan"
	"yakt/httpapi"
	"yakt/raftlog"
	"yakt/records"
	"yakt/wire"
)

const (
	// firstBytesTimeout is how long a new connection may take to send its first bytes.
	firstBytesTimeout = 10 * time.Second
	// maxFirstFrame limits Kafka requests to lengths whose first byte is 0. The port recognizes
	// Kafka's protocol by that byte.
	maxFirstFrame = 16<<20 - 1
	// never is the interval of work that is switched off.
	never = 100 * 365 * 24 * time.Hour
)

// node is one running controller with its servers.
type node struct {
	mux        *wire.Mux
	controller *controller.Controller
	log        *raftlog.Log
	kafka      *wire.Server

	listenerName string
	listedVoters bool // the settings have a list of voters
	namedVoters  int  // the number of controllers in the settings
	certificates certificates
	web          *httpapi.Server
	failed       chan error // receives the result of each Serve

	obstacle       atomic.Pointer[error] // see starting
	oldControllers atomic.Int64          // see watchOldControllers

	background     sync.WaitGroup // see startBackground
	stopBackground context.CancelFunc
}

// startNode starts a controller on l and the ports of openFurther. It returns when the controller
// accepts requests, with or without a known leader. Until then it answers health checks, and ctx
// can end the wait for a quorum.
func startNode(
	ctx context.Context, s Settings, l net.Listener, advertise string, logger *slog.Logger,
) (*node, error) {
	registration, err := s.registration(advertise)
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	unidentified := s.limitConnections(openFileLimit(), logger)
	n := &node{
		failed:       make(chan error, 4),
		listenerName: s.ListenerName,
		listedVoters: len(s.Voters) > 0,
		namedVoters:  s.namedVoters(),
		certificates: s.certificates(),
	}
	settings := s.controllerConfig(registration, logger)
	settings.OlderCluster = n.stopForOlderCluster(s.DataDir, logger)
	rememberWaiting(&settings, s.DataDir, logger)
	n.controller = controller.New(settings)
	s.security.users.controller = n.controller
	n.mux = wire.NewMux(l, s.muxConfig(unidentified, logger))
	for _, l := range s.Further {
		n.mux.Add(l.port, wire.MuxConfig{
			Name: l.ListenerName, TLS: l.security.tls, SASL: l.security.sasl, Cleartext: s.CleartextPasswords,
		})
	}
	n.awaits("")
	n.serveHTTP(s, logger)
	config := s.logConfig(advertise, logger)
	config.Awaits = n.awaits
	config.Context = ctx
	config.Listener = n.mux.Raft()
	config.Sender = n.quorumSender(s)
	config.Machine = n.controller
	config.Mistaken = func(by int32, host string) {
		if n.controller.Unused() {
			settings.OlderCluster(fmt.Sprintf("controller %d at %s", by, host))
		}
	}
	config.InUse = func(id int32) bool {
		_, isBroker := n.controller.Image().Broker(id)
		return isBroker
	}
	n.log, err = raftlog.Open(config)
	if err != nil {
		deadline, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		return nil, errors.Join(err, shutdownError("stop the HTTP server", n.web.Shutdown(deadline)), n.mux.Close())
	}
	n.controller.Start(n.log)
	s.security.users.log.Store(n.log)
	n.kafka = wire.NewServer(s.kafkaConfig(handler{n.controller}, logger))
	go func() { n.failed <- n.kafka.Serve(n.mux.Kafka()) }()
	n.web.SetClusterID(n.log.ClusterID())
	n.obstacle.Store(nil)
	n.startBackground(context.WithoutCancel(ctx), s, registration, logger)
	return n, nil
}

// muxConfig returns the settings of the first listener.
func (s Settings) muxConfig(maxWaiting int, logger *slog.Logger) wire.MuxConfig {
	for _, l := range s.all() {
		if l.security.tls != nil {
			l.security.tls.Logger = logger
		}
	}
	return wire.MuxConfig{
		Name:       s.ListenerName,
		TLS:        s.security.tls,
		SASL:       s.security.sasl,
		Cleartext:  s.CleartextPasswords,
		Controller: s.security.isController,
		Deadline:   firstBytesTimeout,
		MaxWaiting: maxWaiting,
		Logger:     logger,

		AcceptPlaintext: s.security.plaintext,
	}
}

// kafkaConfig returns the settings of the server for Kafka's protocol.
func (s Settings) kafkaConfig(h wire.Handler, logger *slog.Logger) wire.Config {
	return wire.Config{
		Handler:        h,
		Logger:         logger,
		MaxConnections: s.MaxConnections,
		MaxFrameBytes:  min(int(s.MaxFrameBytes), maxFirstFrame),
		IdleTimeout:    s.IdleTimeout,
	}
}

// controllerConfig returns the controller's part of the settings.
func (s Settings) controllerConfig(
	registration *kmsg.ControllerRegistrationRequest, logger *slog.Logger,
) controller.Config {
	balanceInterval := s.LeaderImbalanceInterval
	if !s.AutoLeaderRebalance {
		balanceInterval = 0
	}
	var firstUsers []*records.UserScramCredential
	for _, u := range s.firstUsers {
		firstUsers = append(firstUsers, u.credential)
	}
	return controller.Config{
		NodeID:         s.NodeID,
		ListenerName:   s.ListenerName,
		HideController: !s.ListController,
		AskBroker:      askBroker,
		Settings: plan.Settings{
			SessionTimeout:           s.BrokerSessionTimeout,
			NumPartitions:            s.NumPartitions,
			DefaultReplicationFactor: s.DefaultReplicationFactor,
			MinISR:                   s.MinInSyncReplicas,
			UncleanElection:          s.UncleanLeaderElection,
			LeaderImbalanceInterval:  balanceInterval,
			MaxIdleInterval:          s.MaxIdleInterval,
			MutationWindow:           time.Duration(s.MutationSamples) * s.MutationSample,
			TokenKey:                 s.TokenKey,
			TokenMaxLifetime:         s.TokenMaxLifetime,
			TokenExpiry:              s.TokenExpiry,
			TokenCheckInterval:       s.TokenCheckInterval,
			MetadataVersion:          s.MetadataVersion,
			FirstUsers:               firstUsers,
			Self:                     registration,
			Authorizer:               s.Authorizer,
			Properties:               s.Properties,
		},
		Logger: logger,
	}
}

// logConfig returns the metadata log's part of the settings.
func (s Settings) logConfig(advertise string, logger *slog.Logger) raftlog.Config {
	snapshotInterval := s.SnapshotInterval
	if snapshotInterval == 0 {
		snapshotInterval = never
	}
	return raftlog.Config{
		NodeID:           s.NodeID,
		ClusterID:        s.ClusterID,
		Dir:              s.DataDir,
		Dial:             s.security.dial,
		Peers:            raftPeers(s.Peers),
		Voters:           raftPeers(s.Voters),
		Wait:             s.Wait,
		Advertise:        advertise,
		ListenerName:     s.ListenerName,
		LeaderTimeout:    s.LeaderTimeout,
		Logger:           logger,
		SnapshotBytes:    s.SnapshotBytes,
		SnapshotInterval: snapshotInterval,
		Fatal: func(err error) {
			// No cleanup is needed. Each acknowledged change is on disk.
			logger.Error("metadata log failed; exiting", "err", err)
			os.Exit(1)
		},
	}
}

func raftPeers(all []peer) []raftlog.Peer {
	var peers []raftlog.Peer
	for _, p := range all {
		peers = append(peers, raftlog.Peer{NodeID: p.id, Addr: p.addr})
	}
	return peers
}

// serveHTTP starts the server for HTTP, on the node's ports and at the address for health checks.
func (n *node) serveHTTP(s Settings, logger *slog.Logger) {
	n.web = httpapi.New(httpapi.Config{
		NodeID:     s.NodeID,
		Controller: n.controller,
		Ready:      n.ready,
		Starting:   n.starting,
		Outdated:   s.security.users.outdated,
		ReadOnly:   s.HTTP == httpRead,
		Authorizer: s.Authorizer,
		Dial:       s.security.dial,
		Sender:     s.httpSender,
		Metrics:    promhttp.HandlerFor(newExporter(n), promhttp.HandlerOpts{CoalesceGather: true}),
		Logger:     logger,
	})
	if s.healthPort != nil {
		go func() { n.failed <- n.web.ServeHealth(s.healthPort) }()
	}
	if s.HTTP == httpOff {
		n.mux.HTTP().Close() // the mux then closes all HTTP connections
		return
	}
	web := wire.LimitConnections(n.mux.HTTP(), "HTTP", s.MaxConnections, logger)
	go func() { n.failed <- n.web.Serve(web) }()
}

// startBackground keeps this controller registered, and starts the checks that warn the operator.
func (n *node) startBackground(
	ctx context.Context, s Settings, registration *kmsg.ControllerRegistrationRequest, logger *slog.Logger,
) {
	ctx, n.stopBackground = context.WithCancel(ctx)
	r := registrar{controller: n.controller, log: n.log, request: registration, dial: s.security.dial, logger: logger}
	n.background.Go(func() { r.run(ctx) })
	n.background.Go(func() { n.watchOldControllers(ctx, s, logger) })
	n.background.Go(func() { n.certificates.watch(ctx, logger) })
	for _, l := range s.all() {
		if server := l.security.sasl; server != nil {
			n.background.Go(func() { server.KeepKeys(ctx, s.DataDir, logger) })
		}
	}
	if s.Authorizer == nil {
		n.background.Go(func() { n.logUnenforcedACLs(ctx, logger) })
	}
	n.background.Go(func() { n.followConfigs(ctx, s, logger) })
	if s.MetadataVersionSet || len(s.firstUsers) > 0 {
		n.background.Go(func() { n.logIgnoredFlags(ctx, s, logger) })
	}
}

// logIgnoredFlags logs a warning if --metadata-version or --add-scram differ from the cluster's
// state. Both flags only count when a cluster starts for the first time.
func (n *node) logIgnoredFlags(ctx context.Context, s Settings, logger *slog.Logger) {
	img := n.controller.Image()
	for img.MetadataVersion() == 0 {
		if n.controller.WaitFor(ctx, img.EndOffset()+1) != nil {
			return
		}
		img = n.controller.Image()
	}
	if s.MetadataVersionSet && img.MetadataVersion() != s.MetadataVersion {
		logger.Warn("--metadata-version ignored; the cluster already has one",
			"requested", s.MetadataVersion.String(), "metadata.version", img.MetadataVersion().String())
	}
	if users := s.ignoredUsers(img); len(users) > 0 {
		logger.Warn("--add-scram ignored; the cluster already exists",
			"users", strings.Join(users, ","), "advice", "change passwords with kafka-configs.sh")
	}
}

// ready returns nil if this node can serve requests, or the reason for /readyz.
func (n *node) ready() error {
	if err := cmp.Or(n.certificates.check(), n.starting()); err != nil {
		return err
	}
	leader, _ := n.controller.Leader()
	switch {
	case n.log.Full():
		return errors.New("the disk of the data directory is nearly full; free some space")
	case !n.log.Member():
		return errors.New("this node is not in the quorum; add it with `yakt quorum add`")
	case leader < 0:
		return errors.New("no leader is known; an election is running or a majority of the voters is missing" +
			n.otherVoters())
	case leader == n.controller.NodeID() && !n.controller.Active():
		return errors.New("this node has won the election and is taking over")
	case !n.log.Replayed():
		return errors.New("this node is replaying its log")
	}
	if ids := n.controller.WaitingBrokers(); len(ids) > 0 {
		return fmt.Errorf("the brokers %v know records that are lost, and learn of no change; "+
			"see \"Brokers that know lost records\" in docs/operations.md", ids)
	}
	return nil
}

// wait returns when ctx ends, or with the error of a server that has failed.
func (n *node) wait(ctx context.Context) error {
	select {
	case err := <-n.failed:
		return err
	case <-ctx.Done():
		return nil
	}
}

// stop shuts the node down. Requests in progress may finish until ctx ends. The servers for Kafka
// and HTTP stop at the same time. The log closes last, because requests read it.
func (n *node) stop(ctx context.Context) error {
	n.stopBackground()
	n.background.Wait()
	// Clients that ask during the shutdown already learn the new leader.
	n.log.Resign()
	var serving sync.WaitGroup
	var kafkaErr, webErr error
	serving.Go(func() { kafkaErr = n.kafka.Shutdown(ctx) })
	serving.Go(func() { webErr = n.web.Shutdown(ctx) })
	serving.Wait()
	n.controller.Close()
	return errors.Join(
		shutdownError("stop the Kafka server", kafkaErr),
		shutdownError("stop the HTTP server", webErr),
		shutdownError("close the metadata log", n.log.Close()),
		shutdownError("close the port", n.mux.Close()),
	)
}

// shutdownError adds the failed step to an error. A connection that was still busy at the deadline
// is no failure.
func shutdownError(step string, err error) error {
	if err == nil || errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return fmt.Errorf("%s: %w", step, err)
}
