package node

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/migration/combined"
)

// startBackground keeps this controller registered, and starts the checks that warn the operator.
func (n *Node) startBackground(ctx context.Context, registration *kmsg.ControllerRegistrationRequest) {
	s, logger := n.settings, n.logger
	ctx, n.stopBackground = context.WithCancel(ctx)
	r := registrar{controller: n.controller, log: n.log, request: registration, dial: n.security.Dial, logger: logger}
	n.background.Go(func() { r.run(ctx) })
	n.background.Go(func() { n.awaitHandBack(ctx) })
	n.background.Go(func() { n.oldControllers.Run(ctx, s.DataDir, n.security.TLS, logger) })
	n.background.Go(func() { n.watchOtherClusters(ctx) })
	n.background.Go(func() { n.rememberAddress(ctx) })
	if s.Beside != nil {
		caller := combined.Caller{Cluster: n.log.ClusterID(), Security: n.security}
		n.background.Go(func() { caller.Announce(ctx, s.Beside.Servers, n.controller, n.voters) })
	}
	n.background.Go(func() { n.security.WatchCertificates(ctx, logger) })
	for _, l := range n.security.All() {
		if server := l.SASL; server != nil {
			n.background.Go(func() { server.KeepKeys(ctx, s.DataDir, logger) })
		}
	}
	if s.Authorizer == nil {
		n.background.Go(func() { n.logUnenforcedACLs(ctx) })
	}
	n.background.Go(func() { n.followConfigs(ctx) })
	if s.MetadataVersionSet || len(s.FirstFeatures) > 0 || len(s.FirstUsers) > 0 {
		n.background.Go(func() { n.logIgnoredFlags(ctx) })
	}
}

// logIgnoredFlags logs a warning if --metadata-version, --feature or --add-scram differ from the
// cluster's state. These flags only count when a cluster starts for the first time.
func (n *Node) logIgnoredFlags(ctx context.Context) {
	s, logger := n.settings, n.logger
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
	for name, level := range s.FirstFeatures {
		if has := img.FeatureLevel(name); has != level {
			logger.Warn("--feature ignored; the cluster already exists", "feature", name, "requested", level, "finalized", has)
		}
	}
	if users := s.IgnoredUsers(img); len(users) > 0 {
		logger.Warn("--add-scram ignored; the cluster already exists",
			"users", strings.Join(users, ","), "advice", "change passwords with kafka-configs.sh")
	}
}
