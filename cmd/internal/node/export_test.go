package node

import (
	"log/slog"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/security"
	"yakt/httpapi"
)

// For the tests that run nodes with cmdtest, which imports this package.
var (
	HealthAddr     = healthAddr
	ListenHealth   = listenHealth
	RegistrationOf = registrationOf
)

const HealthPortOffset = healthPortOffset

func (n *Node) Logger() *slog.Logger { return n.logger }

func (n *Node) OwnFacts() httpapi.NodeFacts { return n.ownFacts() }

// MustRegister reports whether a new process of this node would register.
func (n *Node) MustRegister() (bool, error) {
	request, err := registrationOf(&n.settings)
	return err == nil && (&registrar{controller: n.controller, log: n.log, request: request}).due(), err
}

func Missing(s config.Settings, secure *security.Node, expected datadir.Protection) []string {
	return (&Node{settings: s, security: secure}).missingProtection(expected)
}
