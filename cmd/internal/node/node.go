// Package node assembles a controller from its settings: the ports, the metadata log, the
// controller, the servers for Kafka's protocol and HTTP, and the work in the background. Start and
// Close are one call each. The package has no global state and never ends the process, so several
// nodes can run in one. phases.go has what a node answers at each time.
package node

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

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/history"
	"yakt/cmd/internal/migration/handback"
	"yakt/cmd/internal/migration/oldcontrollers"
	"yakt/cmd/internal/migration/takeover"
	"yakt/cmd/internal/security"
	"yakt/controller"
	"yakt/httpapi"
	"yakt/raftlog"
	"yakt/wire"
)

// ShutdownTimeout is how long requests in progress may take when a node stops.
const ShutdownTimeout = 5 * time.Second

// never is the interval of work that is switched off.
const never = 100 * 365 * 24 * time.Hour

// Options has what a node needs beside its settings. The zero value works.
type Options struct {
	Logger *slog.Logger // nil: no log
	// DroppedLines returns the number of lines that the log has lost. Nil: it loses none.
	DroppedLines func() uint64
	// Fatal is called if the metadata log cannot go on, and must not return. Nil: it panics.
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
	settings config.Settings
	security *security.Node
	logDirs  *client.BrokerClient
	logger   *slog.Logger
	ports    ports
	newDir   bool // the data directory was empty

	phase       atomic.Pointer[phase]
	mux         *wire.Mux
	kafkaServer *wire.Server
	serveKafka  func() // only the first call counts
	httpServer  *httpapi.Server
	failed      chan error // receives the result of each Serve

	controller     *controller.Controller
	log            *raftlog.Log     // once it serves
	history        *history.History // nil: turned off
	handBack       *handback.Member
	takeOverStatus takeover.Status // at the end of its take-over

	oldControllers oldcontrollers.Watcher
	surveys        surveyCache // see facts
	isolated       atomic.Bool // see watchOtherClusters
	loggedErrors   atomic.Uint64
	panics         *panicRecorder
	droppedLines   func() uint64 // may be nil

	background     sync.WaitGroup // see startBackground
	stopBackground context.CancelFunc
	closeOnce      func() error
}

func newNode(s config.Settings, o Options) *Node {
	s.Others = slices.Clone(s.Others)
	n := &Node{settings: s, ports: ports{first: o.Port}, failed: make(chan error, 4), droppedLines: o.DroppedLines}
	n.logger = countErrors(cmp.Or(o.Logger, slog.New(slog.DiscardHandler)), &n.loggedErrors)
	n.panics = newPanicRecorder(n.logger, o.SurvivePanics)
	n.closeOnce = sync.OnceValue(n.close)
	return n
}

// Start returns when the node accepts requests, with or without a known leader. Until then it
// answers health checks, and ctx can end the wait for a quorum. It refuses a data directory that
// the start would harm, or leave less secure.
func Start(ctx context.Context, s config.Settings, o Options) (*Node, error) {
	n := newNode(s, o)
	if err := n.prepare(); err != nil {
		return nil, errors.Join(err, n.ports.close())
	}
	registration, err := registrationOf(&n.settings)
	if err != nil {
		return nil, errors.Join(err, n.ports.close())
	}
	olderCluster := n.stopForOlderCluster()
	n.controller = controller.New(n.controllerConfig(registration, olderCluster))
	n.security.Users.SetController(n.controller)
	n.logDirs.Cluster = n.controller
	n.newHistory()
	n.handBack = handback.NewMember(n.settings, n.security, n.controller, n.logger)

	wait, openLog := new(waiting), raftlog.Open
	waited, endWait := context.WithCancel(context.Background())
	defer endWait()
	n.enter(wait)
	if s.TakeOver {
		t := takingOver{wait, n, n.newSuccessor(), waited}
		n.enter(t)
		openLog = t.openLog
	}
	n.openServers()
	if o.Live != nil {
		o.Live(n.Ready)
	}
	if n.log, err = openLog(n.withHistory(n.logConfig(ctx, o.Fatal, wait.setReason, olderCluster))); err != nil {
		return nil, errors.Join(err, n.closeWithoutLog())
	}

	n.controller.Start(n.log)
	n.startHistory()
	n.security.Users.SetLog(n.log)
	n.httpServer.SetClusterID(n.log.ClusterID())
	n.enter(serving{n})
	endWait()
	n.serveKafka()
	n.startBackground(context.WithoutCancel(ctx), registration)
	n.rememberProtection()
	return n, nil
}

// closeWithoutLog closes the ports of a node that does not serve.
func (n *Node) closeWithoutLog() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	err := errors.Join(n.stopServers(ctx), n.mux.Close())
	n.background.Wait()
	return err
}

// prepare loads the security, checks the data directory and opens the ports.
func (n *Node) prepare() (err error) {
	s := &n.settings
	if err := checkNoHandBack(*s); err != nil {
		return err
	}
	if n.security, err = security.Load(*s); err != nil {
		return err
	}
	if n.logDirs, err = client.NewBrokerClient(*s); err != nil {
		return err
	}
	if !s.TakeOver { // which decides first what the data directory is
		err = n.checkDataDir()
	}
	if err != nil {
		return err
	}
	if s.MissingUsers != nil {
		n.logger.Warn("--add-scram ignored; the file is missing", "err", s.MissingUsers)
	}
	if err := n.openPorts(); err != nil {
		return err
	}
	datadir.WarnOfOtherOwner(s.DataDir, n.logger)
	for _, r := range n.security.Risks(n.isLocal) {
		n.logger.Warn(r.Warning, "advice", r.Advice)
	}
	if err := n.security.CheckOwnCredential(); err != nil && len(s.Peers)+len(s.Voters) > 0 {
		n.logger.Warn("other controllers may refuse the calls of this node", "err", err)
	}
	for _, warning := range n.logDirs.Warnings {
		n.logger.Warn(warning)
	}
	return nil
}

// checkDataDir refuses a data directory that the settings do not fit.
func (n *Node) checkDataDir() (err error) {
	s := &n.settings
	if n.newDir, err = datadir.Inspect(s.DataDir); err != nil {
		return err
	}
	if n.newDir {
		return s.CheckFirstStart()
	}
	return cmp.Or(checkNoOlderCluster(s.DataDir), n.checkProtection())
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

// Wait returns when ctx ends, or with the error of a server that has failed.
func (n *Node) Wait(ctx context.Context) error {
	select {
	case err := <-n.failed:
		return err
	case <-ctx.Done():
		return nil
	}
}

// Close stops the node. Requests in progress have ShutdownTimeout to finish. The log closes last,
// because requests read it. Further calls return the first result.
func (n *Node) Close() error { return n.closeOnce() }

func (n *Node) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), ShutdownTimeout)
	defer cancel()
	n.stopBackground()
	n.background.Wait()
	// Clients that ask during the shutdown already learn the new leader.
	n.log.Resign()
	err := n.stopServers(ctx)
	n.controller.Close()
	n.closeHistory()
	return errors.Join(
		err,
		shutdownError("close the metadata log", n.log.Close()),
		shutdownError("close the port", n.mux.Close()),
	)
}

// stopServers stops those for Kafka and HTTP at the same time.
func (n *Node) stopServers(ctx context.Context) error {
	web := make(chan error)
	go func() { web <- shutdownError("stop the HTTP server", n.httpServer.Shutdown(ctx)) }()
	return errors.Join(shutdownError("stop the Kafka server", n.kafkaServer.Shutdown(ctx)), <-web)
}

// shutdownError adds the failed step to an error. A connection that was still busy at the deadline
// is no failure.
func shutdownError(step string, err error) error {
	if err == nil || errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return fmt.Errorf("%s: %w", step, err)
}
