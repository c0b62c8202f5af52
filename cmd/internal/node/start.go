package node

// This file starts a node, in these steps:
//
//  1. It checks the settings against the data directory, and opens the ports.
//  2. It creates the controller, and answers health checks.
//  3. It opens the metadata log. That has no time limit, since a new node waits for its quorum. With --take-over,
//     the node first gets the log from Apache's controllers.
//  4. It serves, and begins its work in the background.

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/brokerclient"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/rollback"
	"yakt/cmd/internal/observe/logaccess"
	"yakt/controller"
	"yakt/raftlog"
)

// Start returns when the node accepts requests, with or without a known leader. Until then it
// answers health checks, and ctx can end the wait for a quorum. It refuses a data directory that
// the start would harm, or leave less secure.
func Start(ctx context.Context, settings config.Settings, options Options) (*Node, error) {
	n := newNode(settings, options)
	registration, onOlderCluster, err := n.assemble()
	if err != nil {
		return nil, errors.Join(err, n.ports.close())
	}

	// The node's phase decides how the servers answer, so one must be set before their first request. Until the log
	// is open, that is waiting. A take-over replaces it at once by takingOver, which builds on it, and can hold a
	// Fetch until endWait is called.
	waitEnded, endWait := context.WithCancel(context.Background())
	defer endWait()
	wait := new(waiting)
	n.enter(wait)
	openLog := raftlog.Open
	if settings.TakeOver {
		takeOver := takingOver{waiting: wait, node: n, successor: n.newSuccessor(), waitEnded: waitEnded}
		n.enter(takeOver)
		openLog = takeOver.openLog
	}
	n.openServers()
	if options.Live != nil {
		options.Live(n.Ready)
	}

	awaitQuorum := func(reason string) {
		if reason != "" {
			reason += n.loopbackClause()
		}
		wait.setReason(reason)
	}
	logConfig := n.logConfig(ctx, options.Fatal, awaitQuorum, onOlderCluster)
	n.log, err = openLog(n.withHistory(logConfig))
	if errors.Is(err, raftlog.ErrInUse) && !settings.TakeOver {
		err = fmt.Errorf("%w; stop that process first, or give a second node its own id (-i) and directory (-d)", err)
	}
	if err != nil {
		return nil, errors.Join(err, n.closeWithoutLog())
	}
	n.attachLog()
	if err := n.admitOwnKind(); err != nil {
		n.stopBackground = func() {} // Nothing runs in the background yet.
		return nil, errors.Join(err, n.Close())
	}

	// A test must find its brokers with the first request.
	if flag := settings.DummyFlag(); flag != "" {
		wait.setReason("it needs an active controller to register the dummy brokers")
		if err := n.controller.AwaitDummyBrokers(ctx); err != nil {
			n.stopBackground = func() {} // Nothing runs in the background yet.
			return nil, errors.Join(fmt.Errorf("%s: %w; remove the flag, or choose another directory with -d", flag, err), n.Close())
		}
	}

	// The phase changes first, so that the fetches which endWait wakes go on to the controller.
	n.enter(serving{node: n})
	endWait()
	n.serveKafka()

	// ctx only limits the start. The work in the background lasts until Close.
	n.startBackground(context.WithoutCancel(ctx), registration)
	n.rememberProtection()
	return n, nil
}

// assemble takes the first steps of the start, up to the creation of the controller. It returns the registration of this
// process, and the callback of start_oldercluster.go. After an error, the caller closes the ports.
func (n *Node) assemble() (registration *kmsg.ControllerRegistrationRequest, onOlderCluster func(string), err error) {
	if err := n.prepare(); err != nil {
		return nil, nil, err
	}
	registration, err = registrationOf(&n.settings)
	if err != nil {
		return nil, nil, err
	}
	onOlderCluster = n.olderClusterCallback()
	n.createController(registration, onOlderCluster)
	return registration, onOlderCluster, nil
}

// prepare loads the security, checks the data directory and opens the ports.
func (n *Node) prepare() error {
	settings := &n.settings
	if err := clearOrRefuseRollback(*settings); err != nil {
		return err
	}

	var err error
	n.security, err = security.Load(*settings)
	if err != nil {
		return err
	}
	if err := n.security.CheckControllers(); err != nil {
		return err
	}
	n.standbyClient = peers.NewStandbyClient(n.security.Dial)
	n.brokerClient, err = brokerclient.New(*settings)
	if err != nil {
		return err
	}
	n.brokerClient.UseOwnTLS(n.security)
	n.logAccess = &logaccess.Checker{Client: n.brokerClient, Authorizer: settings.Authorizer, Periodic: settings.BrokerMonitoring}

	// A take-over decides first what the data directory holds, and checks it afterwards.
	if !settings.TakeOver {
		if err := n.inspectDataDir(); err != nil {
			return err
		}
	}
	otherLogs, err := settings.CheckOtherDirs()
	if err != nil {
		return err
	}
	for _, other := range otherLogs {
		n.logger.Warn("another directory also contains a log of this node", "reason", other)
	}
	if settings.UsersFileErr != nil {
		n.logger.Warn("--add-scram ignored; the file is missing", "err", settings.UsersFileErr)
	}

	if err := n.openPorts(); err != nil {
		return err
	}
	n.logger.Info("listening", "address", n.Addr(), "advertised", n.settings.Advertise)
	n.warnOfRisks()
	return nil
}

// inspectDataDir records whether the data directory is new. It refuses one that the settings do not fit.
func (n *Node) inspectDataDir() error {
	dir := datadir.InspectLayout(n.settings.DataDir)
	if err := dir.CheckStart(); err != nil {
		return err
	}
	n.newDir = dir.Kind == datadir.New
	if n.newDir {
		return n.settings.CheckFirstStart()
	}

	// checkProtection changes nothing. It runs even after the first check has failed, but may then only log a warning.
	olderClusterErr := checkNoOlderCluster(n.settings.DataDir)
	protectionErr := n.checkProtection()
	return cmp.Or(olderClusterErr, protectionErr)
}

// warnOfRisks logs what the operator should correct, although the node can run with it. The ports must be open.
func (n *Node) warnOfRisks() {
	datadir.WarnOfOtherOwner(n.settings.DataDir, n.logger)

	for _, risk := range n.security.Risks(n.isLocal) {
		n.logger.Warn(risk.Warning, "advice", risk.Advice)
	}

	if reason := n.settings.LoopbackWarning(n.ports.first.Addr()); reason != "" {
		n.logger.Warn("controllers on other machines cannot reach this node", "reason", reason)
	}

	credentialErr := n.security.CheckOwnCredential()
	if credentialErr != nil && n.settings.ListsOtherControllers() {
		n.logger.Warn("other controllers may refuse this node's connections", "err", credentialErr)
	}

	for _, warning := range n.brokerClient.Warnings {
		n.logger.Warn(warning)
	}
}

// createController creates the controller, and connects the parts that need it. None of them has a log yet.
func (n *Node) createController(registration *kmsg.ControllerRegistrationRequest, onOlderCluster func(string)) {
	n.controller = controller.New(n.controllerConfig(registration, onOlderCluster))
	n.security.Users.SetController(n.controller)
	n.brokerClient.Cluster = n.controller
	n.createHistory()
	n.rollback = rollback.NewMember(n.settings, n.security, n.controller, n.logger)
}

// admitOwnKind lets in those who have this node's own settings: the other voters, or the commands of a single node. The
// settings need not name other voters, so only the open log tells which it is.
func (n *Node) admitOwnKind() error {
	if len(n.log.LatestVoters()) > 1 {
		return n.security.CheckAsVoter()
	}
	return n.security.AdmitOwner()
}

// attachLog passes the open metadata log to the parts that were waiting for it, and starts them.
func (n *Node) attachLog() {
	n.controller.Start(n.log)
	n.startHistory()
	n.security.Users.SetLog(n.log)
	n.security.SetQuorum(n.log)
	n.httpServer.SetClusterID(n.log.ClusterID())
}
