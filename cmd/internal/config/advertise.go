package config

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"yakt/raftlog"
)

// lookupTimeout limits the questions to DNS. In Kubernetes, the names of pods may not exist yet.
const lookupTimeout = 2 * time.Second

// findAdvertised gives each listener of a file the address for other nodes, where the file leaves
// that to Kafka: the node's entry in the list of controllers, or else the name of the machine. -a
// needs --advertise instead, because there all interfaces are more often a mistake.
func (s *Settings) findAdvertised() {
	for _, l := range s.AllListeners() {
		first := l == &s.Listener
		host, port, err := net.SplitHostPort(cmp.Or(l.Advertise, l.Addr))
		if err != nil || port == "0" || first && (s.givenFlags["advertise"] || s.givenFlags["addr"] && len(s.listedVoters) == 0) {
			continue
		}
		if first {
			s.addressInputs = s.describeAddressInputs()
		}
		open := isWildcard(host) && (l.Advertise == "" || host == "") // Kafka does not advertise 0.0.0.0
		switch {
		case first && len(s.listedVoters) > 0:
			l.Advertise = cmp.Or(s.voterAddr(host, port, open), l.Advertise)
		case first && (open || s.hasNewDataDir()):
			if s.ownBootstrapServer = s.findOwnServer(); open && hasPort(s.ownBootstrapServer, port) {
				l.Advertise = s.ownBootstrapServer
			}
		}
		if advertised, _, _ := net.SplitHostPort(l.Advertise); open && advertised == "" {
			l.Advertise = net.JoinHostPort(machineName(), port)
		}
		if first {
			s.keepLastAddress()
		}
	}
}

// hasNewDataDir reports whether no node has run on the data directory.
func (s *Settings) hasNewDataDir() bool {
	_, err := os.Stat(filepath.Join(s.DataDir, metaFile))
	return errors.Is(err, os.ErrNotExist)
}

// voterAddr returns this node's entry among the voters, if that should replace its own address.
// Brokers and controllers connect to the entry, whatever Apache's controller advertises.
func (s *Settings) voterAddr(host, port string, open bool) string {
	own := net.JoinHostPort(host, port)
	i := slices.IndexFunc(s.listedVoters, func(v raftlog.Peer) bool { return v.NodeID == s.NodeID })
	if i < 0 {
		return ""
	}
	entry := s.listedVoters[i].Addr
	if open {
		return entry
	}
	// Another port, or the address of another voter, points to the file of another node.
	listed := slices.ContainsFunc(s.listedVoters, func(v raftlog.Peer) bool { return SameAddr(v.Addr, own) })
	if listed || !hasPort(entry, port) {
		return ""
	}
	// A member may have moved since the list was written. It has not if the entry still leads to its
	// listener, or if it advertises localhost to other machines, as Kafka's sample file does.
	name, _, _ := net.SplitHostPort(entry)
	listener, _, _ := net.SplitHostPort(s.Addr)
	if s.hasNewDataDir() || len(s.listedVoters) == 1 || isLoopback(host) && !isLoopback(name) || resolvesToListener(name, listener) {
		return entry
	}
	return ""
}

// findOwnServer returns the bootstrap server that is this node, or "".
func (s *Settings) findOwnServer() string {
	if i := slices.IndexFunc(s.bootstrapServers, func(addr string) bool { return SameAddr(addr, s.ownAddr()) }); i >= 0 {
		return s.bootstrapServers[i]
	}
	host, port, _ := net.SplitHostPort(s.Addr)
	machine, _ := os.Hostname()
	for _, addr := range s.bootstrapServers {
		name, _, _ := net.SplitHostPort(addr)
		short, _, _ := strings.Cut(name, ".")
		if hasPort(addr, port) && (isWildcard(host) && strings.EqualFold(short, machine) || resolvesToListener(name, host)) {
			return addr
		}
	}
	return ""
}

// OnLoopback reports whether only this machine can reach a HOST:PORT.
func OnLoopback(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return isLoopback(host)
}

func isLoopback(host string) bool {
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

func hasPort(addr, port string) bool { return strings.HasSuffix(addr, ":"+port) }

// resolvesToListener reports whether a host name leads to a listener of this machine.
func resolvesToListener(name, listener string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	var own []netip.Addr
	if isWildcard(listener) {
		interfaces, _ := net.InterfaceAddrs()
		for _, a := range interfaces {
			if prefix, err := netip.ParsePrefix(a.String()); err == nil {
				own = append(own, prefix.Addr())
			}
		}
	} else {
		own, _ = net.DefaultResolver.LookupNetIP(ctx, "ip", listener)
	}
	addrs, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
	isOwn := func(a netip.Addr) bool {
		return slices.ContainsFunc(own, func(o netip.Addr) bool { return o.Unmap() == a.Unmap() })
	}
	// The name of a service leads to other controllers too, and is not the address of this one.
	return slices.ContainsFunc(addrs, isOwn) &&
		!slices.ContainsFunc(addrs, func(a netip.Addr) bool { return !isOwn(a) && !a.IsLoopback() })
}

// machineName returns the full name of this machine, like Java's getCanonicalHostName.
func machineName() string {
	name, err := os.Hostname()
	if err != nil {
		return "localhost"
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	addrs, _ := net.DefaultResolver.LookupHost(ctx, name)
	if len(addrs) > 0 {
		names, _ := net.DefaultResolver.LookupAddr(ctx, addrs[0])
		for _, full := range names {
			if strings.HasPrefix(full, name+".") {
				return strings.TrimSuffix(full, ".")
			}
		}
	}
	return name
}
