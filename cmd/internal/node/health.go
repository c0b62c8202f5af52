package node

import (
	"fmt"
	"log/slog"
	"net"
	"strconv"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/security"
	"yakt/wire"
)

// Probes and Prometheus often have no certificate. If the port of a controller demands one, health
// checks and metrics also have an address of their own. Only this machine can reach it.

const (
	// healthPortOffset keeps the addresses of several nodes on one machine apart.
	healthPortOffset = 10_000
	// maxHealthConnections is small, because the file descriptors come from the reserve.
	maxHealthConnections = 32
)

// healthAddr returns the address for health checks of a node that listens at another address. It is
// empty if there is none.
func healthAddr(s config.Settings, secure *security.Node, node net.Addr) string {
	tcp, ok := node.(*net.TCPAddr)
	switch {
	case s.Health == config.HealthOff:
		return ""
	case s.Health != "":
		return s.Health
	case !ok, s.HTTP == config.HTTPOff, secure.TLS == nil, !secure.TLS.DemandsCertificates():
		return ""
	}
	return DefaultHealthAddr(tcp.Port)
}

// DefaultHealthAddr returns the address for health checks beside a port that demands certificates.
func DefaultHealthAddr(port int) string {
	port += healthPortOffset
	if port > 65535 {
		port -= 2 * healthPortOffset
	}
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
}

// listenHealth opens the address for health checks, or returns nil if there is none. A node can run
// without the default address, but not without one that the operator has chosen.
func listenHealth(s config.Settings, secure *security.Node, node net.Addr, logger *slog.Logger) (net.Listener, error) {
	addr := healthAddr(s, secure, node)
	if addr == "" {
		return nil, nil
	}
	l, err := net.Listen("tcp", addr)
	switch {
	case err == nil:
		return wire.LimitConnections(l, "health", maxHealthConnections, logger), nil
	case s.Health != "":
		return nil, fmt.Errorf("--health (%s): %w; choose another address, or off", config.HealthKey, err)
	}
	logger.Warn("no address for health checks", "err", err, "advice", "choose one with --health HOST:PORT")
	return nil, nil
}
