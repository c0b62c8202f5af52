package node

// This file opens the sockets of a node: one for each listener in the settings, and perhaps one for health checks.
//
// Probes often have no certificate. So if the port of a controller demands one, health checks also have an address of
// their own. Unless the operator has chosen that address, only this machine can reach it, and it has no metrics.

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"slices"
	"strconv"
	"syscall"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/security"
	"yakt/wire"
)

const (
	// healthPortOffset is the distance from a node's port to its default port for health checks. Several nodes on
	// one machine thus get different ones.
	healthPortOffset = 10_000
	// maxHealthConnections limits the connections for health checks. It is small, because their file descriptors
	// come from reservedDescriptors.
	maxHealthConnections = 32
)

// errPortInUse is the end of the message for an address at which another process listens.
var errPortInUse = errors.New("is in use; stop the other process, or choose another address with -a")

// ports are the open sockets of a node.
type ports struct {
	// first belongs to the first listener, at which controllers reach each other.
	first net.Listener
	// others belong to the further listeners, in the order of Settings.OtherListeners.
	others []net.Listener
	// health is the separate socket for health checks and metrics. It is nil if there is none.
	health net.Listener
}

// close closes all sockets. It is for a start that fails before the servers own them.
func (p ports) close() error {
	var err error
	for _, port := range append(p.others, p.first, p.health) {
		if port != nil {
			err = errors.Join(err, port.Close())
		}
	}
	return err
}

// openPorts opens all ports. Afterwards each listener of the settings has its advertised address. After an error,
// the caller closes those that are open.
func (n *Node) openPorts() error {
	settings := &n.settings

	if n.ports.first == nil { // Options.Port may have supplied it.
		port, err := listenFirst(settings)
		if err != nil {
			return err
		}
		n.ports.first = port
	}
	settings.Advertise = advertised(settings.Listener, n.ports.first)

	for i, listener := range settings.OtherListeners {
		port, err := listen(listener.Addr)
		if err != nil {
			return fmt.Errorf("listener %s: %w", listener.ListenerName, err)
		}
		n.ports.others = append(n.ports.others, port)
		settings.OtherListeners[i].Advertise = advertised(listener, port)
	}

	var err error
	n.ports.health, err = listenHealth(*settings, n.security, n.ports.first.Addr(), n.logger)
	return err
}

// listenFirst opens the port of the first listener. A node that replaces one of Apache's controllers needs that
// controller's address, so it must not get the usual advice to choose another.
func listenFirst(settings *config.Settings) (net.Listener, error) {
	port, err := listen(settings.Addr)
	replacesApache := settings.TakeOver && settings.Beside == nil
	if replacesApache && errors.Is(err, errPortInUse) {
		return nil, fmt.Errorf("the address %s is in use; stop Apache's controller on this host first", settings.Addr)
	}
	return port, err
}

// listen opens a TCP port. Its errors tell the operator what to do.
func listen(addr string) (net.Listener, error) {
	port, err := net.Listen("tcp", addr)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("the address %s %w", addr, errPortInUse)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; choose an address of this machine, with -a or in listeners", err)
	}
	return port, nil
}

// advertised returns the address at which other nodes reach a listener, given its open port.
func advertised(listener config.Listener, port net.Listener) string {
	if listener.Advertise != "" {
		return listener.Advertise
	}

	// With port 0 the system has chosen a port, which only the socket knows.
	_, portNumber, err := net.SplitHostPort(listener.Addr)
	if err != nil || portNumber == "0" {
		return port.Addr().String()
	}

	// The configured address keeps a host name, which the socket has replaced with an IP address.
	return listener.Addr
}

// isLocal reports whether only this machine reaches a listener.
func (n *Node) isLocal(listener *security.Listener) bool {
	port := n.ports.first
	index := slices.Index(n.security.Others, listener)
	if index >= 0 {
		port = n.ports.others[index]
	}

	tcp, ok := port.Addr().(*net.TCPAddr)
	return ok && tcp.IP.IsLoopback()
}

// loopbackClause returns the end of a sentence if the first listener's host name has led to a loopback address, or "".
func (n *Node) loopbackClause() string {
	message := n.settings.ExplainLoopback(n.ports.first.Addr())
	if message == "" {
		return ""
	}
	return "; " + message
}

// healthAddr returns the separate address for health checks of a node whose first listener is at nodeAddr. It
// returns "" if the node is to have none.
func healthAddr(settings config.Settings, secure *security.Node, nodeAddr net.Addr) string {
	if settings.Health == config.HealthOff {
		return ""
	}
	if settings.Health != "" {
		return settings.Health
	}

	tcp, isTCP := nodeAddr.(*net.TCPAddr)
	if !isTCP || settings.HTTP == config.HTTPOff {
		return ""
	}
	demandsCertificates := secure.TLS != nil && secure.TLS.DemandsCertificates()
	if !demandsCertificates {
		return "" // A probe can use the node's own port.
	}
	return DefaultHealthAddr(tcp.Port)
}

// DefaultHealthAddr returns the address for health checks beside a port that demands certificates.
func DefaultHealthAddr(port int) string {
	healthPort := port + healthPortOffset
	if healthPort > math.MaxUint16 {
		healthPort = port - healthPortOffset
	}
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(healthPort))
}

// listenHealth opens the address for health checks, or returns nil if there is none.
func listenHealth(
	settings config.Settings, secure *security.Node, nodeAddr net.Addr, logger *slog.Logger,
) (net.Listener, error) {
	addr := healthAddr(settings, secure, nodeAddr)
	if addr == "" {
		return nil, nil
	}

	port, err := net.Listen("tcp", addr)
	if err == nil {
		return wire.LimitConnections(port, "health", maxHealthConnections, logger), nil
	}

	// A node can run without the default address, but not without one that the operator has chosen.
	if settings.Health != "" {
		return nil, fmt.Errorf("--health (%s): %w; choose another address, or off", config.HealthKey, err)
	}
	logger.Warn("no address for health checks", "err", err, "advice", "choose one with --health HOST:PORT")
	return nil, nil
}
