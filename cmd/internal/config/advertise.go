package config

// A node advertises an address for each listener, at which brokers and other controllers connect to it. A file for
// Apache's controller often leaves its host open, as in listeners=CONTROLLER://:9093. This file then derives the
// address. For the first listener, it takes the first of these that exists:
//
//  1. the node's address in advertised.listeners;
//  2. its entry in controller.quorum.voters, which in some cases also wins over 1 (see voterAddrToAdvertise);
//  3. the entry in controller.quorum.bootstrap.servers that leads to this machine;
//  4. the name of the machine.
//
// The other listeners have only 1 and 4. Some steps ask DNS, so lastaddress.go keeps the result stable across restarts.

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"yakt/controller/query"
	"yakt/raftlog"
)

// LookupTimeout limits the queries to DNS. In Kubernetes, the names of pods may not exist yet.
const LookupTimeout = 2 * time.Second

// statedAddr is a listener's address as the settings state it: the advertised one, or else the one to listen on.
type statedAddr struct {
	host string
	port string
	// needsHost says that the settings leave open which host to advertise.
	needsHost bool
}

// statedAddrOf returns what the settings say about the address of a listener. It returns false if nothing can be
// derived from that, because the address is malformed or has port 0.
func statedAddrOf(listener *Listener) (statedAddr, bool) {
	host, port, err := net.SplitHostPort(cmp.Or(listener.Advertise, listener.Addr))
	if err != nil || port == "0" {
		return statedAddr{}, false
	}

	// In the address to listen on, any wildcard leaves the host open. In an advertised address, only an empty host does.
	// Kafka refuses to advertise 0.0.0.0, so that stays as it is, and checkAdvertise reports it.
	listensOnWildcard := listener.Advertise == "" && isWildcard(host)
	needsHost := host == "" || listensOnWildcard
	return statedAddr{host: host, port: port, needsHost: needsHost}, true
}

// deriveAdvertised sets Advertise for each listener whose address for other nodes has to be derived.
func (s *Settings) deriveAdvertised() {
	s.deriveAdvertisedOfFirstListener()

	for i := range s.OtherListeners {
		listener := &s.OtherListeners[i]
		if stated, ok := statedAddrOf(listener); ok {
			listener.fallBackToMachineName(stated)
		}
	}
}

// deriveAdvertisedOfFirstListener sets Advertise for the listener by which controllers reach each other.
func (s *Settings) deriveAdvertisedOfFirstListener() {
	stated, ok := statedAddrOf(&s.Listener)
	if !ok || s.flagsDecideAdvertised() {
		return
	}
	s.inputs.addressInputs = s.describeAddressInputs()

	switch {
	case len(s.inputs.listedVoters) > 0:
		if entry := s.voterAddrToAdvertise(stated); entry != "" {
			s.Advertise = entry
		}

	// A new node looks for itself even if it knows its host, or it would take its own entry for a peer to join.
	case stated.needsHost || s.hasNewDataDir():
		server := s.findOwnBootstrapServer()
		s.inputs.ownBootstrapServer = server
		if stated.needsHost && hasPort(server, stated.port) {
			s.Advertise = server
		}
	}

	s.Listener.fallBackToMachineName(stated)
	s.keepLastAddress()
}

// flagsDecideAdvertised reports whether the first listener's address is taken from the flags as it is, so that nothing
// is derived. That is so with --advertise, and with -a unless there is a list of voters.
//
// A wildcard in -a therefore gets no host name, and the operator has to add --advertise. To listen on all interfaces
// is more often a mistake in a flag than in a file.
func (s *Settings) flagsDecideAdvertised() bool {
	if s.inputs.givenFlags["advertise"] {
		return true
	}
	return s.inputs.givenFlags["addr"] && len(s.inputs.listedVoters) == 0
}

// fallBackToMachineName advertises the name of this machine if the listener needs a host, and still has none.
func (l *Listener) fallBackToMachineName(stated statedAddr) {
	if stated.needsHost && hostOf(l.Advertise) == "" {
		l.Advertise = net.JoinHostPort(machineName(), stated.port)
	}
}

// voterAddrToAdvertise returns this node's entry in controller.quorum.voters if that should replace the stated
// address, and otherwise "". The entry is preferred because brokers and controllers connect to it, whatever Apache's
// controller advertises.
func (s *Settings) voterAddrToAdvertise(stated statedAddr) string {
	voters := s.inputs.listedVoters
	entry, isListed := addrOfNode(voters, s.NodeID)
	if !isListed {
		return ""
	}
	if stated.needsHost {
		return entry
	}

	addr := net.JoinHostPort(stated.host, stated.port)
	if SameAddr(entry, addr) {
		return "" // There is nothing to replace.
	}

	// Another voter's address, or another port than the entry's, suggests the file of another node. Taking the entry
	// would hide that mistake. So the address stays, and a first start is refused because it differs from the entry.
	// For an existing member, the quorum decides on it as on any move
	// (docs/design/raft-quorum.md#a-member-is-its-id-its-directory-and-its-address).
	isOfOtherVoter := slices.ContainsFunc(voters, func(voter raftlog.Peer) bool { return SameAddr(voter.Addr, addr) })
	if isOfOtherVoter || !hasPort(entry, stated.port) {
		return ""
	}

	if s.hasMovedFrom(entry, stated) {
		return ""
	}
	return entry
}

// hasMovedFrom reports whether this node is a member that has moved to the stated address since its entry among the
// voters was written. It must then not advertise the entry, which no longer leads to it.
func (s *Settings) hasMovedFrom(entry string, stated statedAddr) bool {
	// A new node has had no earlier address, and useListedVoters refuses a single voter that is not at its entry.
	if s.hasNewDataDir() || len(s.inputs.listedVoters) == 1 {
		return false
	}

	// Kafka's sample file advertises localhost to other machines. If that counted as a move, a node would use its
	// entry at the first start, and localhost at the second.
	entryHost := hostOf(entry)
	if query.IsLoopback(stated.host) && !query.IsLoopback(entryHost) {
		return false
	}

	// A failed lookup looks like a move. keepLastAddress undoes that for a node that has served with these settings.
	return !resolvesToListener(entryHost, hostOf(s.Addr))
}

// findOwnBootstrapServer returns the entry of controller.quorum.bootstrap.servers that is this node, or "". The
// entries have no node ids, so it goes by their addresses.
func (s *Settings) findOwnBootstrapServer() string {
	for _, server := range s.inputs.bootstrapServers {
		if SameAddr(server, s.ownAddr()) {
			return server
		}
	}

	// No entry is spelled like the node's address. One with the same port may still be another name for it.
	listenerHost, port, _ := net.SplitHostPort(s.Addr)
	machine, _ := os.Hostname()
	for _, server := range s.inputs.bootstrapServers {
		if !hasPort(server, port) {
			continue
		}

		serverHost := hostOf(server)
		firstLabel, _, _ := strings.Cut(serverHost, ".")
		namesThisMachine := isWildcard(listenerHost) && strings.EqualFold(firstLabel, machine)
		if namesThisMachine || resolvesToListener(serverHost, listenerHost) {
			return server
		}
	}
	return ""
}

// IsThisMachine asks DNS whether a host leads to this machine, and to no other.
func IsThisMachine(host string) bool {
	// Debian gives the machine's own name a loopback address that no interface lists.
	machine, _ := os.Hostname()
	firstLabel, _, _ := strings.Cut(host, ".")
	if strings.EqualFold(host, machine) || strings.EqualFold(firstLabel, machine) {
		return true
	}

	const allInterfaces = ""
	return resolvesToListener(host, allInterfaces)
}

// resolvesToListener asks DNS whether a host name leads to a listener of this machine, and to no other machine.
// A failed lookup counts as no.
func resolvesToListener(name, listenerHost string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), LookupTimeout)
	defer cancel()
	ownIPs := listenerIPs(ctx, listenerHost)
	resolvedIPs, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", name)

	leadsHere := false
	for _, ip := range resolvedIPs {
		isOwn := slices.ContainsFunc(ownIPs, func(own netip.Addr) bool { return own.Unmap() == ip.Unmap() })
		switch {
		case isOwn:
			leadsHere = true
		case !ip.IsLoopback():
			// The name of a service leads to other controllers too, and is not the address of this one.
			return false
		}
	}
	return leadsHere
}

// listenerIPs returns the IP addresses at which a listener with this host accepts connections.
func listenerIPs(ctx context.Context, host string) []netip.Addr {
	if !isWildcard(host) {
		ips, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		return ips
	}

	var ips []netip.Addr
	interfaceAddrs, _ := net.InterfaceAddrs()
	for _, addr := range interfaceAddrs {
		if prefix, err := netip.ParsePrefix(addr.String()); err == nil {
			ips = append(ips, prefix.Addr())
		}
	}
	return ips
}

// machineName returns the fully qualified name of this machine, like Java's getCanonicalHostName. If DNS knows
// none, it returns the plain host name.
func machineName() string {
	name, err := os.Hostname()
	if err != nil {
		return "localhost"
	}

	ctx, cancel := context.WithTimeout(context.Background(), LookupTimeout)
	defer cancel()
	ips, _ := net.DefaultResolver.LookupHost(ctx, name)
	if len(ips) == 0 {
		return name
	}

	// The reverse lookup may return several names. Only one that extends the host name counts.
	fullNames, _ := net.DefaultResolver.LookupAddr(ctx, ips[0])
	for _, fullName := range fullNames {
		if strings.HasPrefix(fullName, name+".") {
			return strings.TrimSuffix(fullName, ".")
		}
	}
	return name
}
