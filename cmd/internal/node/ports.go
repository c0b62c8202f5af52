package node

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/security"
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
