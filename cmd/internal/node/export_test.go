package node

import (
	"context"
	"errors"
	"log/slog"
	"net"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/datadir"
	"yakt/httpapi/health"
)

// For the tests that run nodes with cmdtest, which imports this package.
var (
	HealthAddr     = healthAddr
	ListenHealth   = listenHealth
	RegistrationOf = registrationOf
)

const HealthPortOffset = healthPortOffset

func (n *Node) Logger() *slog.Logger { return n.logger }

func (n *Node) OwnFacts() health.Node { return n.ownFacts() }

func (n *Node) PeerAddresses() []string { return n.peerAddresses() }

// MustRegister reports whether a new process of this node would register.
func (n *Node) MustRegister() (bool, error) {
	request, err := registrationOf(&n.settings)
	return err == nil && (&registrar{controller: n.controller, log: n.log, request: request}).due(), err
}

func Missing(s config.Settings, secure *security.Node, expected datadir.Protection) []string {
	return (&Node{settings: s, security: secure}).missingProtection(expected)
}

// Configs takes the steps of Start before the log opens, and returns by name what the node hands to other packages. port
// replaces the socket of the first listener. Without a log, the node connects to nobody.
func Configs(ctx context.Context, settings config.Settings, port net.Listener) (map[string]any, error) {
	n := newNode(settings, Options{Port: port})
	registration, onOlderCluster, err := n.assemble()
	if err != nil {
		return nil, errors.Join(err, n.ports.close())
	}
	wait := new(waiting)
	n.enter(wait)
	n.openServers()

	controllerConfig := n.controllerConfig(registration, onOlderCluster)
	configs := map[string]any{
		"controller.Config": controllerConfig,
		"plan.Settings":     controllerConfig.Settings,
		"raftlog.Config":    n.withHistory(n.logConfig(ctx, func(error) {}, wait.setReason, onOlderCluster)),
		"history.Config":    n.historyConfig(),
		"httpapi.Config":    n.httpConfig(),
		"wire.Config":       n.kafkaConfig(),
		"wire.MuxConfig":    muxConfig(&n.settings, n.security, maxUnidentified, n.logger, n.refusals.LoginFailed),
		"wire.Limits":       dynamicLimits(ctx, config.Dynamic{}, n.settings.Properties, n.logger),

		// These parts read the settings themselves.
		"security.Node":       n.security,
		"brokerclient.Client": n.brokerClient,
		"ports.health":        n.ports.health != nil,
	}
	return configs, n.closeWithoutLog()
}
