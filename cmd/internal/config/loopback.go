package config

// This file explains a listener whose host name resolves to a loopback address. Debian maps a machine's own name to
// 127.0.1.1. No quorum then forms, and each node seems to be refused by the others.

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"yakt/raftlog"
)

// ResolveListener returns the address at which the first listener would listen on this machine, or nil if that is unknown.
func (s *Settings) ResolveListener() net.Addr {
	host, port, err := SplitListener(s.Addr)
	if err != nil || isWildcard(host) {
		return nil
	}

	ctx, cancel := context.WithTimeout(context.Background(), LookupTimeout)
	defer cancel()
	ips := listenerIPs(ctx, host)
	if len(ips) == 0 {
		return nil
	}

	// Like net.Listen, take the first IPv4 address if there is one.
	chosen := max(slices.IndexFunc(ips, func(ip netip.Addr) bool { return ip.Unmap().Is4() }), 0)
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(ips[chosen].Unmap(), port))
}

// ExplainLoopback returns a message if the first listener listens at a loopback address, although its host does not say
// so. Otherwise it returns "". listensOn may be nil.
func (s *Settings) ExplainLoopback(listensOn net.Addr) string {
	tcp, isTCP := listensOn.(*net.TCPAddr)
	if !isTCP || !tcp.IP.IsLoopback() || OnLoopback(s.Addr) {
		return ""
	}
	return fmt.Sprintf("this node listens only on %s, because %s resolves to that loopback address here; "+
		"if other machines must reach it, correct /etc/hosts, or use an IP address in listeners", tcp, s.Addr)
}

// LoopbackWarning is ExplainLoopback if the settings list a controller on another machine. A quorum on one machine works,
// so it gets "".
func (s *Settings) LoopbackWarning(listensOn net.Addr) string {
	message := s.ExplainLoopback(listensOn)
	if message == "" {
		return ""
	}

	ctx, cancel := context.WithTimeout(context.Background(), LookupTimeout)
	defer cancel()
	mayBeRemote := func(peer raftlog.Peer) bool {
		host := hostOf(peer.Addr)
		isLocal := host == hostOf(s.Addr) || slices.ContainsFunc(listenerIPs(ctx, host), netip.Addr.IsLoopback)
		return peer.NodeID != s.NodeID && !isLocal
	}
	if !slices.ContainsFunc(slices.Concat(s.Peers, s.Voters), mayBeRemote) {
		return ""
	}
	return message
}
