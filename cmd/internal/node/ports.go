package node

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"syscall"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/security"
	"yakt/wire"
)

// ports are the open sockets of a node.
type ports struct {
	first  net.Listener
	others []net.Listener // in the order of Settings.Others
	health net.Listener   // nil: none
}

// openPorts opens all ports. Afterwards each listener of the settings has its advertised address.
func (n *Node) openPorts() (err error) {
	s := &n.settings
	if n.ports.first == nil {
		n.ports.first, err = listen(s.Addr)
		if s.TakeOver && s.Beside == nil && errors.Is(err, errPortInUse) {
			return fmt.Errorf("the address %s is in use; stop Apache's controller on this host first", s.Addr)
		}
		if err != nil {
			return err
		}
	}
	s.Advertise = advertised(s.Listener, n.ports.first)
	for i, l := range s.Others {
		port, err := listen(l.Addr)
		if err != nil {
			return fmt.Errorf("listener %s: %w", l.ListenerName, err)
		}
		n.ports.others = append(n.ports.others, port)
		s.Others[i].Advertise = advertised(l, port)
	}
	n.ports.health, err = listenHealth(*s, n.security, n.ports.first.Addr(), n.logger)
	return err
}

// close is for a start that fails before the servers own the ports.
func (p ports) close() (err error) {
	for _, port := range append(p.others, p.first, p.health) {
		if port != nil {
			err = errors.Join(err, port.Close())
		}
	}
	return err
}

// isLocal reports whether only this machine reaches a listener.
func (n *Node) isLocal(l *security.Listener) bool {
	port := n.ports.first
	if i := slices.Index(n.security.Others, l); i >= 0 {
		port = n.ports.others[i]
	}
	tcp, ok := port.Addr().(*net.TCPAddr)
	return ok && tcp.IP.IsLoopback()
}

// advertised returns the address for other nodes. If port 0 was requested, it has the actual port.
func advertised(l config.Listener, port net.Listener) string {
	if l.Advertise != "" {
		return l.Advertise
	}
	if _, number, err := net.SplitHostPort(l.Addr); err != nil || number == "0" {
		return port.Addr().String()
	}
	return l.Addr // keeps a host name, unlike port.Addr
}

var errPortInUse = errors.New("is in use; stop the other process, or choose another address with -a")

// listen opens the port of this node.
func listen(addr string) (net.Listener, error) {
	l, err := net.Listen("tcp", addr)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("the address %s %w", addr, errPortInUse)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; choose another address with -a", err)
	}
	return l, nil
}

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
