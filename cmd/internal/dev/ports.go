package dev

// This file chooses the ports of the nodes.

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"strconv"
)

const (
	// Free ports are drawn from below those that the kernel gives to outgoing connections. Otherwise a client could take the
	// port of a broker that is down.
	firstFreePort = 10000
	numFreePorts  = 10000
	freePortDraws = 1000
)

// loopback is the address of all listeners but the external one.
var loopback = netip.MustParseAddr("127.0.0.1")

// ports has the reservations of a cluster's ports. A reservation is a UDP socket with the same number. It keeps other
// clusters from choosing a port while its node is down, lets TCP refuse connections meanwhile, and ends with this process.
type ports struct{ reservations []io.Closer }

// reserveAll returns the addresses of some nodes, whose ports count from the first one. If that is 0, any free ports do.
func (p *ports) reserveAll(ip netip.Addr, first, count int) (addrs []string, err error) {
	for i := range count {
		var addr string
		if first == 0 {
			addr, err = p.reserveFree(ip)
		} else {
			addr, err = p.reserve(ip, first+i)
		}
		if err != nil {
			return nil, err
		}
		addrs = append(addrs, addr)
	}
	return addrs, nil
}

func (p *ports) reserveFree(ip netip.Addr) (addr string, err error) {
	for range freePortDraws {
		if addr, err = p.reserve(ip, firstFreePort+rand.IntN(numFreePorts)); err == nil {
			break
		}
	}
	return addr, err
}

func (p *ports) reserve(ip netip.Addr, port int) (addr string, err error) {
	addr = net.JoinHostPort(ip.String(), strconv.Itoa(port))
	reservation, err := net.ListenPacket("udp", net.JoinHostPort(loopback.String(), strconv.Itoa(port)))
	if err != nil {
		return "", fmt.Errorf("port %d is in use or not allowed: %w", port, err)
	}
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		reservation.Close()
		return "", fmt.Errorf("port %d is in use or not allowed: %w", port, err)
	}
	p.reservations = append(p.reservations, reservation)
	return addr, listener.Close()
}

func (p *ports) release() {
	for _, reservation := range p.reservations {
		reservation.Close()
	}
}
