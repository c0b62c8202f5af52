package node

// This file starts the goroutines that run beside a serving node, until Close stops them and waits for them.

import (
	"context"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/migration/combined"
	"yakt/controller/image"
	"yakt/httpapi/health"
	"yakt/records/sleep"
	"yakt/records/text/shell"
)

// startBackground starts all work in the background, and sets n.stopBackground.
func (n *Node) startBackground(ctx context.Context, registration *kmsg.ControllerRegistrationRequest) {
	settings := n.settings
	ctx, n.stopBackground = context.WithCancel(ctx)

	// These look after the node's place in its cluster, and in a migration.
	selfRegistrar := registrar{
		controller: n.controller,
		log:        n.log,
		request:    registration,
		dial:       n.security.Dial,
		logger:     n.logger,
		onTask:     n.tasks.Report,
	}
	n.background.Go(func() { selfRegistrar.run(ctx) })
	n.background.Go(func() { n.awaitRollback(ctx) })
	n.background.Go(func() { n.oldControllers.Run(ctx, settings.DataDir, n.security.TLS, n.logger) })
	n.background.Go(func() { n.watchOtherClusters(ctx) })
	n.background.Go(func() { n.monitorHealth(ctx) })
	n.background.Go(func() { n.checkLogAccess(ctx) })
	n.background.Go(func() { n.rememberAddress(ctx) })
	if settings.Beside != nil { // The node runs beside combined nodes, which must learn where the controllers are.
		caller := combined.Caller{Cluster: n.log.ClusterID(), Security: n.security}
		n.background.Go(func() { caller.Announce(ctx, settings.Beside.Servers, n.controller, n.voters, n.logger) })
	}

	// These keep the certificates, the keys for OAUTHBEARER and the stored rights up to date, and notice ACLs without an authorizer.
	n.background.Go(func() { n.security.WatchCertificates(ctx, n.logger) })
	n.background.Go(func() { n.watchBrokerCertificates(ctx) })
	for _, listener := range n.security.All() {
		sasl := listener.SASL
		if sasl != nil {
			n.background.Go(func() { sasl.KeepKeys(ctx, settings.DataDir, n.logger, n.taskReporterOf(listener)) })
		}
	}
	n.background.Go(func() { n.security.Users.SyncRights(ctx, n.log.SyncCommitted) })
	if settings.Authorizer == nil {
		n.background.Go(func() { n.logUnenforcedACLs(ctx) })
	}

	// These compare the settings with the metadata.
	n.background.Go(func() { n.followConfigs(ctx) })
	hasFirstStartFlags := settings.MetadataVersionSet || len(settings.FirstFeatures) > 0 || len(settings.FirstUsers) > 0
	if hasFirstStartFlags {
		n.background.Go(func() { n.logIgnoredFlags(ctx) })
	}
}

// taskReporterOf reports the tasks of a listener under its name, so that the success of one listener hides no failure of another.
func (n *Node) taskReporterOf(listener *security.Listener) func(task string, err error) {
	return func(task string, err error) { n.tasks.Report(task+" for the listener "+listener.ListenerName, err) }
}

// watchBrokerCertificates reloads the certificates with which this node calls brokers. It also polls those of the brokers
// whenever this node is the active controller.
func (n *Node) watchBrokerCertificates(ctx context.Context) {
	for sleep.For(ctx, time.Second) {
		n.tasks.Report("reload the certificates of its broker client", n.brokerClient.ReloadCertificates())
		if n.controller.Active() && n.settings.BrokerMonitoring {
			n.brokerCertificates.Poll(ctx, n.brokerClient, time.Now())
		}
	}
}

// logIgnoredFlags logs a warning if --metadata-version, --feature or --add-scram differ from the
// cluster's state. These flags only count when a cluster starts for the first time.
func (n *Node) logIgnoredFlags(ctx context.Context) {
	settings := n.settings
	img, err := n.awaitMetadataVersion(ctx)
	if err != nil {
		return // The node is stopping.
	}

	if settings.MetadataVersionSet && img.MetadataVersion() != settings.MetadataVersion {
		n.logger.Warn("--metadata-version ignored; the cluster already has one",
			"requested", settings.MetadataVersion.String(), "metadata.version", img.MetadataVersion().String())
	}

	for name, requested := range settings.FirstFeatures {
		finalized := img.FeatureLevel(name)
		if finalized != requested {
			n.logger.Warn("--feature ignored; the cluster already exists",
				"feature", name, "requested", requested, "finalized", finalized)
		}
	}

	ignoredUsers := settings.IgnoredUsers(img)
	if len(ignoredUsers) > 0 {
		n.logger.Warn("--add-scram ignored; the cluster already exists",
			"users", strings.Join(ignoredUsers, ","),
			"advice", "change each password, as in `"+shell.Command("users update", ignoredUsers[:1])+"`")
	}
}

// awaitMetadataVersion waits until this node has applied the first records of the cluster, which set
// metadata.version, and returns the image.
func (n *Node) awaitMetadataVersion(ctx context.Context) (*image.Image, error) {
	img := n.controller.Image()
	for img.MetadataVersion() == 0 {
		if err := n.controller.WaitFor(ctx, img.EndOffset()+1); err != nil {
			return nil, err
		}
		img = n.controller.Image()
	}
	return img, nil
}

// The next part lets a node run the health checks by itself, for its metrics and its log. Each node does so, and not only
// the active controller, because the worst failures leave none.

const (
	// firstReportTimeout is how long the first report waits for the node to be ready.
	firstReportTimeout = 10 * time.Second
	// readyPollInterval is how often the node checks during that wait.
	readyPollInterval = 20 * time.Millisecond
)

// monitorHealth runs the checks until ctx ends. It first gives the node time to find a leader. Otherwise each ordinary
// start would log a lost quorum.
func (n *Node) monitorHealth(ctx context.Context) {
	began := time.Now()
	for n.Ready() != nil && time.Since(began) < firstReportTimeout {
		if !sleep.For(ctx, readyPollInterval) {
			return
		}
	}
	n.monitor.Run(ctx)
}

// healthReport returns what /v1/health would answer. It has a survey of its own: while a voter is silent, a shared one
// would make an operator's request wait twice as long.
func (n *Node) healthReport(ctx context.Context) (health.Report, error) {
	facts := n.survey(ctx)
	if err := ctx.Err(); err != nil {
		return health.Report{}, err
	}
	return n.httpServer.Health(ctx, facts), nil
}

// The next part lets a node test its own access to the brokers' logs, whether it is active or not.

// logAccessPollInterval is how soon a check follows a change of the brokers or the ACLs.
const logAccessPollInterval = 500 * time.Millisecond

// checkLogAccess runs the checks until ctx ends.
func (n *Node) checkLogAccess(ctx context.Context) {
	defer n.logAccess.Wait()
	for sleep.For(ctx, logAccessPollInterval) {
		// An old image may have brokers and addresses that are long gone.
		if n.settings.UncleanRecovery && n.log.Replayed() {
			n.logAccess.Poll(ctx, n.controller.Image(), time.Now())
		}
	}
}
