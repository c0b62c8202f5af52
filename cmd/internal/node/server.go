package node

// This file puts the servers behind the ports of a node. One port carries Kafka's protocol, HTTP and raft. A
// wire.Mux tells them apart by the first bytes of a connection, and has a net.Listener for each protocol. If one of
// those is closed, the mux closes all connections of that protocol.

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/observe/metrics"
	"yakt/cmd/internal/observe/refusals"
	"yakt/controller"
	"yakt/httpapi"
	"yakt/records"
	"yakt/wire"
)

// firstBytesTimeout is how long a new connection may take to send its first bytes.
const firstBytesTimeout = 10 * time.Second

// openServers serves all listeners. HTTP is answered at once. Connections of Kafka's protocol wait until
// n.serveKafka is called.
func (n *Node) openServers() {
	settings := &n.settings
	n.refusals = refusals.New(n.controller.Image, n.logger)
	n.mux = newMux(n.ports.first, settings, n.security, n.logger, n.refusals.LoginFailed)
	for i, listener := range n.security.Others {
		n.mux.Add(n.ports.others[i], listenerConfig(settings, listener))
	}

	n.kafkaServer = wire.NewServer(n.kafkaConfig())
	n.serveKafka = sync.OnceFunc(func() {
		go func() { n.failed <- n.kafkaServer.Serve(n.mux.Kafka()) }()
	})

	n.serveHTTP()
}

// newMux serves the first listener. It also gives the TLS of each listener its logger, and lowers
// settings.MaxConnections if the process may not open enough files. onFailedLogin may be nil.
func newMux(
	port net.Listener, settings *config.Settings, secure *security.Node, logger *slog.Logger,
	onFailedLogin func(wire.FailedLogin),
) *wire.Mux {
	for _, listener := range secure.All() {
		if listener.TLS != nil {
			listener.TLS.Logger = logger
		}
	}
	unidentifiedLimit := limitConnections(settings, openFileLimit(), logger)
	return wire.NewMux(port, muxConfig(settings, secure, unidentifiedLimit, logger, onFailedLogin))
}

// listenerConfig returns what each listener has of its own. It gets the rest from the mux of the first one.
func listenerConfig(settings *config.Settings, listener *security.Listener) wire.MuxConfig {
	return wire.MuxConfig{
		Name:           listener.ListenerName,
		TLS:            listener.TLS,
		SASL:           listener.SASL,
		Cleartext:      settings.CleartextPasswords,
		CleartextPlain: settings.CleartextPlain(),
	}
}

// muxConfig returns the config of the first listener, at which controllers reach each other.
func muxConfig(
	settings *config.Settings, secure *security.Node, unidentifiedLimit int, logger *slog.Logger,
	onFailedLogin func(wire.FailedLogin),
) wire.MuxConfig {
	cfg := listenerConfig(settings, secure.Listener)
	cfg.Controller = secure.IsController
	cfg.User = secure.User()
	cfg.AcceptPlaintext = settings.AcceptPlaintext
	cfg.Deadline = firstBytesTimeout
	cfg.MaxWaiting = unidentifiedLimit
	cfg.Logger = logger
	cfg.OnFailedLogin = onFailedLogin
	return cfg
}

// kafkaConfig returns the config of this node's server for Kafka's protocol.
func (n *Node) kafkaConfig() wire.Config {
	cfg := baseKafkaConfig(n.settings, n.refusals.Watch(Handler(n)), n.logger, n.panics)
	cfg.BeforeLogin = n.catchUpForLogin
	return cfg
}

// baseKafkaConfig returns the config of any server for Kafka's protocol.
func baseKafkaConfig(settings config.Settings, handler wire.Handler, logger *slog.Logger, panics *panicRecorder) wire.Config {
	return wire.Config{
		OnPanic:        panics.record,
		Handler:        handler,
		RefuseEntries:  controller.RefuseEntries,
		Logger:         logger,
		MaxConnections: settings.MaxConnections,
		MaxFrameBytes:  min(int(settings.MaxFrameBytes), config.MaxRequestBytes),
		IdleTimeout:    settings.IdleTimeout,
	}
}

// httpConfig returns the config of the server for HTTP.
func (n *Node) httpConfig() httpapi.Config {
	settings := n.settings
	return httpapi.Config{
		NodeID:     settings.NodeID,
		Controller: n.controller,
		Admin:      n.controller,
		History:    n.History(),
		Ready:      n.Ready,
		Starting:   n.whyNoLog,
		Outdated:   n.security.Users.Outdated,
		Facts:      n.facts,
		TopicFacts: n.leaderFacts,
		HostNames:  settings.HostNames(),
		ReadOnly:   settings.HTTP == config.HTTPRead,
		Authorizer: settings.Authorizer,
		Dial:       n.security.Dial,
		Voters:     func() *records.KRaftVoters { return &records.KRaftVoters{Voters: n.voters()} },
		Sender:     n.security.HTTPSender,
		Metrics:    metrics.Handler(n.Metrics),
		Logger:     n.logger,
		OnPanic:    n.panics.record,

		PublicMetrics: settings.PublicMetrics(),
		BeforeLogin:   n.catchUpForLogin,
		KnownLogins:   n.knownLogins,
	}
}

// serveHTTP starts the server for HTTP, on the node's ports and at the address for health checks.
func (n *Node) serveHTTP() {
	settings := n.settings
	n.httpServer = httpapi.New(n.httpConfig())

	if n.ports.health != nil {
		go func() { n.failed <- n.httpServer.ServeHealth(n.ports.health) }()
	}

	if settings.HTTP == config.HTTPOff {
		n.mux.HTTP().Close()
		return
	}
	listener := wire.LimitConnections(n.mux.HTTP(), "HTTP", settings.MaxConnections, n.logger)
	go func() { n.failed <- n.httpServer.Serve(listener) }()
}

// StandIn answers Kafka's protocol at the first listener of the settings, without a log, HTTP or a quorum. A
// signpost uses it at the address of an old controller. It has that listener's TLS. It leaves SASL to the handler,
// and therefore removes it from secure.
//
// It serves until run returns. run gets the address of the port, and a context that also ends if the server fails.
func StandIn(
	ctx context.Context, settings config.Settings, secure *security.Node, handler wire.Handler, logger *slog.Logger,
	run func(ctx context.Context, addr string),
) error {
	port, err := listen(settings.Addr)
	if err != nil {
		return err
	}
	secure.SASL = nil
	mux := newMux(port, &settings, secure, logger, nil)
	defer mux.Close()
	mux.HTTP().Close()
	mux.Raft().Close()

	const survivePanics = true
	server := wire.NewServer(baseKafkaConfig(settings, handler, logger, newPanicRecorder(logger, survivePanics)))
	whileServing, fail := context.WithCancelCause(ctx)
	go func() { fail(server.Serve(mux.Kafka())) }()

	run(whileServing, port.Addr().String())

	// The end of ctx is a regular stop. Any other cause is the error of the server.
	var serveErr error
	if ctx.Err() == nil {
		serveErr = context.Cause(whileServing)
	}

	shutdownCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ShutdownTimeout)
	defer cancel()
	shutdownErr := shutdownError("stop the Kafka server", server.Shutdown(shutdownCtx))
	return errors.Join(serveErr, shutdownErr)
}
