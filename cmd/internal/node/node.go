// Package node assembles a controller from its settings: the ports, the metadata log, the
// controller, the servers for Kafka's protocol and HTTP, and the work in the background. Start and
// Close are one call each. The package has no global state and never ends the process, so several
// nodes can run in one.
//
// The first word of a file's name is its family:
//
//	start   the checks before a start, the configs of the parts, and the banner
//	phase   what a node answers at each time, and whether it is ready
//	server  the ports, and the servers on them
//	client  requests to brokers and to other controllers
//	task    the work in the background
//	facts   the input of the health checks
package node

// This file has the Node with its parts, and how it stops. start.go has how it starts.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/brokerclient"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/migration/oldcontrollers"
	"yakt/cmd/internal/migration/rollback"
	"yakt/cmd/internal/migration/takeover"
	"yakt/cmd/internal/observe/history"
	"yakt/cmd/internal/observe/logaccess"
	"yakt/cmd/internal/observe/monitor"
	"yakt/cmd/internal/observe/refusals"
	"yakt/cmd/internal/observe/survey"
	"yakt/cmd/internal/observe/tasks"
	"yakt/controller"
	"yakt/httpapi"
	"yakt/httpapi/health"
	"yakt/raftlog"
	"yakt/wire"
)

const (
	// ShutdownTimeout is how long requests in progress may take when a node stops.
	ShutdownTimeout = 5 * time.Second
	// shutdownTimeoutWithoutLog replaces ShutdownTimeout on a node that has no open metadata log.
	shutdownTimeoutWithoutLog = time.Second

	// failedCapacity has room for each sender that would block on Node.failed: the servers for Kafka, HTTP and
	// health checks, and the rollback.
	failedCapacity = 4
)

// Options has what a node needs beside its settings. The zero value works.
type Options struct {
	// Logger gets the node's log lines. With nil, they are discarded.
	Logger *slog.Logger
	// DroppedLines returns the number of lines that Logger has lost. It is nil if Logger loses none.
	DroppedLines func() uint64
	// Fatal is called if the metadata log cannot go on, and must not return. With nil, the log ends the
	// process itself.
	Fatal func(error)
	// SurvivePanics lets a panic in a request fail only that request, as the program needs it. Without
	// it the panic ends the process, so that no test that runs a node in its own process can miss one.
	SurvivePanics bool
	// Port replaces the socket of the first listener. The node closes it.
	Port net.Listener
	// Live is called once the node answers health checks, which can be long before Start returns.
	// It gets the node's Ready, and must not block.
	Live func(ready func() error)
}

// Node is one running controller with its servers.
type Node struct {
	// settings is the node's own copy. The start completes it, for example with the advertised addresses.
	settings config.Settings
	// security has the TLS and SASL of each listener, and recognizes other controllers.
	security *security.Node
	// brokerClient is the client with which the controller pings brokers, and asks them for sizes and offsets.
	brokerClient *brokerclient.Client
	// logAccess tests whether that client could read the brokers' logs.
	logAccess *logaccess.Checker
	// standbyClient is the client with which a standby calls the active controller for dummy brokers.
	standbyClient *peers.StandbyClient
	// brokerCertificates has the times at which the brokers' certificates expire. Only the active controller updates it.
	brokerCertificates brokerclient.Certificates
	logger             *slog.Logger
	ports              ports
	// newDir says that the data directory was empty at the start.
	newDir bool

	// phase decides what the node answers at present.
	phase atomic.Pointer[phase]
	// mux divides the connections at the ports between Kafka's protocol, HTTP and raft.
	mux         *wire.Mux
	kafkaServer *wire.Server
	httpServer  *httpapi.Server
	// serveKafka lets kafkaServer accept connections. Only the first call has an effect.
	serveKafka func()
	// failed receives the reasons for which Wait returns: the result of each server's Serve, a rollback, or
	// the discovery of an older cluster.
	failed chan error

	controller *controller.Controller
	// log is the metadata log. It is nil until the node serves.
	log *raftlog.Log
	// history stores the events of the cluster. It is nil if the settings turn that off.
	history *history.History
	// rollback is this node's part in a rollback of the quorum to Apache's controllers.
	rollback *rollback.Member
	// takeOverStatus is the status with which this node's take-over has ended. It is zero without --take-over.
	takeOverStatus takeover.Status

	// oldControllers notices Apache's controllers that run again after a migration.
	oldControllers oldcontrollers.Watcher
	// surveys has what the voters have last said about their health.
	surveys survey.Shared[health.Facts]
	// leaderSurveys and heardSurveys are like surveys, for leaderFacts and heardFacts.
	leaderSurveys, heardSurveys survey.Shared[health.Facts]
	// monitor has the latest report of the health checks, for the metrics.
	monitor *monitor.Monitor
	// isolated is set while this node seems to be a cluster of its own by mistake; see watchOtherClusters.
	isolated atomic.Bool
	// loggedErrors counts the log lines of level ERROR, for a metric.
	loggedErrors atomic.Uint64
	// tasks has the periodic tasks of all parts that keep failing.
	tasks tasks.Tracker
	// panics reports the panics that requests have caused.
	panics *panicRecorder
	// refusals has the logins and the requests of brokers that this node keeps refusing.
	refusals *refusals.Recorder
	// droppedLines is Options.DroppedLines, and may be nil.
	droppedLines func() uint64

	// background counts the goroutines that have to end before the node is closed; see startBackground.
	background sync.WaitGroup
	// stopBackground cancels the goroutines of startBackground.
	stopBackground context.CancelFunc
	// closeOnce runs close at its first call, and returns that result at each later one.
	closeOnce func() error
}

// newNode returns a node that has opened nothing yet.
func newNode(settings config.Settings, options Options) *Node {
	// openPorts writes the advertised addresses into this slice, which must not change the caller's settings.
	settings.OtherListeners = slices.Clone(settings.OtherListeners)

	n := &Node{
		settings:     settings,
		ports:        ports{first: options.Port},
		failed:       make(chan error, failedCapacity),
		droppedLines: options.DroppedLines,
	}
	logger := cmp.Or(options.Logger, slog.New(slog.DiscardHandler))
	n.logger = countErrors(logger, &n.loggedErrors)
	n.panics = newPanicRecorder(n.logger, options.SurvivePanics)
	n.monitor = monitor.New(monitor.Config{Report: n.healthReport, Logger: n.logger, OnPanic: n.panics.record})
	n.closeOnce = sync.OnceValue(n.close)
	return n
}

// Addr returns the address at which the first listener listens.
func (n *Node) Addr() string { return n.ports.first.Addr().String() }

// HealthAddr returns the separate address for health checks, or an empty string.
func (n *Node) HealthAddr() string {
	if n.ports.health == nil {
		return ""
	}
	return n.ports.health.Addr().String()
}

// Controller returns the node's controller.
func (n *Node) Controller() *controller.Controller { return n.controller }

// Log returns the node's metadata log.
func (n *Node) Log() *raftlog.Log { return n.log }

// Wait returns nil when ctx ends. It returns an error as soon as the node cannot go on: a server has failed,
// the node has met an older cluster, or the quorum has handed back (ErrHandedBack).
func (n *Node) Wait(ctx context.Context) error {
	select {
	case err := <-n.failed:
		return err
	case <-ctx.Done():
		return nil
	}
}

// Close stops the node. Requests in progress have ShutdownTimeout to finish. Further calls return the
// first result.
func (n *Node) Close() error { return n.closeOnce() }

// close stops the parts of a node that has started, each after those that use it.
func (n *Node) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), ShutdownTimeout)
	defer cancel()

	n.stopBackground()
	n.background.Wait()

	// The node resigns while its servers still run, so clients that ask during the shutdown learn the new leader.
	n.log.Resign()
	serversErr := n.stopServers(ctx)

	// The log closes after the servers and the controller, because requests read it.
	n.controller.Close()
	n.brokerClient.Close()
	n.standbyClient.CloseIdle()
	n.closeHistory()
	logErr := shutdownError("close the metadata log", n.log.Close())

	portErr := shutdownError("close the port", n.mux.Close())
	return errors.Join(serversErr, logErr, portErr)
}

// closeWithoutLog closes the servers and ports of a node whose log has failed to open, or that has handed back.
func (n *Node) closeWithoutLog() error {
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeoutWithoutLog)
	defer cancel()

	serversErr := n.stopServers(ctx)
	portErr := n.mux.Close()
	n.background.Wait()
	return errors.Join(serversErr, portErr)
}

// stopServers stops the servers for Kafka and HTTP at the same time, so that each has until ctx ends.
func (n *Node) stopServers(ctx context.Context) error {
	httpResult := make(chan error)
	go func() {
		httpResult <- shutdownError("stop the HTTP server", n.httpServer.Shutdown(ctx))
	}()

	kafkaErr := shutdownError("stop the Kafka server", n.kafkaServer.Shutdown(ctx))
	httpErr := <-httpResult
	return errors.Join(kafkaErr, httpErr)
}

// shutdownError adds the failed step to an error. A connection that was still busy at the deadline
// is no failure.
func shutdownError(step string, err error) error {
	if err == nil || errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return fmt.Errorf("%s: %w", step, err)
}
