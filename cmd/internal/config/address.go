package config

// This file parses and compares the addresses in flags and properties. It works on their text alone, and asks no DNS.

import (
	"cmp"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/query"
	"yakt/raftlog"
)

// SplitAddr splits the HOST:PORT of a server to connect to. It refuses port 0.
func SplitAddr(addr string) (host string, port uint16, err error) {
	const allowPortZero = false
	return splitHostPort(addr, allowPortZero)
}

// SplitListener splits the HOST:PORT to listen on. It accepts port 0, which selects a free port.
func SplitListener(addr string) (host string, port uint16, err error) {
	const allowPortZero = true
	return splitHostPort(addr, allowPortZero)
}

// splitHostPort is net.SplitHostPort with checks of both parts, and with errors that say how to correct the address.
func splitHostPort(addr string, allowPortZero bool) (string, uint16, error) {
	host, portText, err := net.SplitHostPort(addr)
	if err != nil {
		return "", 0, fmt.Errorf("%q is not HOST:PORT; write it like 127.0.0.1:5010 or [::1]:5010", addr)
	}
	if strings.ContainsAny(host, " \t/") {
		return "", 0, fmt.Errorf("%q has an invalid host; use a name or an IP address", addr)
	}

	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil || (port == 0 && !allowPortZero) {
		return "", 0, fmt.Errorf("%q has an invalid port; use 1 to 65535", addr)
	}
	return host, uint16(port), nil
}

// hostOf returns the host of a HOST:PORT, or "" if the address has another form.
func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}

// hasPort reports whether a HOST:PORT has this port.
func hasPort(addr, port string) bool { return strings.HasSuffix(addr, ":"+port) }

// isWildcard reports whether a host means all interfaces, as the empty host, 0.0.0.0 and :: do.
func isWildcard(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// OnLoopback reports whether only this machine can reach a HOST:PORT.
func OnLoopback(addr string) bool { return query.IsLoopback(hostOf(addr)) }

// Reachable returns an address at which this machine can connect to its own listener. That is the listener's
// address, with 127.0.0.1 in place of a wildcard.
func Reachable(addr string) string {
	host, port, _ := net.SplitHostPort(addr)
	if isWildcard(host) {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return addr
}

// withoutScheme removes a prefix such as CONTROLLER://. Kafka allows the name of a listener before any address.
func withoutScheme(addr string) string {
	if _, rest, found := strings.Cut(addr, "://"); found {
		return rest
	}
	return addr
}

// SameAddr compares two addresses as written, without asking DNS. localhost equals 127.0.0.1 and
// ::1, because a properties file may have the one where a flag has the other.
func SameAddr(a, b string) bool { return normalizeAddr(a) == normalizeAddr(b) }

// normalizeAddr returns one spelling for all ways to write an address. The result is only good for comparisons.
func normalizeAddr(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}

	if ip := net.ParseIP(host); ip != nil {
		host = ip.String() // An IPv6 address has several spellings.
	}
	if host == "127.0.0.1" || host == "::1" {
		host = "localhost"
	}
	host = strings.ToLower(host)
	host = strings.TrimSuffix(host, ".") // A fully qualified name may end with a dot.

	return host + ":" + strings.TrimLeft(port, "0")
}

// ownAddr returns the address at which other nodes reach this node: the advertised one, or else that of the first
// listener. With port 0, the real port is unknown until the port is open.
func (s *Settings) ownAddr() string { return cmp.Or(s.Advertise, s.Addr) }

// ParsePeer reads the node id and the address of a controller from an entry such as 2/127.0.0.1:5010. The separator
// is / in the flag -e, and @ in controller.quorum.voters.
func ParsePeer(entry, separator string) (raftlog.Peer, error) {
	entry = strings.TrimSpace(entry)
	idText, addr, found := strings.Cut(entry, separator)
	id, err := strconv.ParseInt(idText, 10, 32)
	if !found || err != nil || id < 0 {
		// The advice has no example id, because any number could be that of another node, such as this one.
		if _, _, err := SplitAddr(entry); err == nil && !strings.Contains(entry, "@") {
			return raftlog.Peer{}, fmt.Errorf("%q is not ID%[2]sHOST:PORT; write ID%[2]s%[1]s, with the node id of the controller "+
				"at that address", entry, separator)
		}
		return raftlog.Peer{}, fmt.Errorf("%q is not ID%[2]sHOST:PORT; write the controller's node id, then %[2]s and its address",
			entry, separator)
	}

	addr = withoutScheme(addr)
	host, _, err := SplitAddr(addr)
	if err != nil {
		return raftlog.Peer{}, err
	}
	if isWildcard(host) {
		return raftlog.Peer{}, fmt.Errorf("%q has no host; use a name or an IP address", addr)
	}
	return raftlog.Peer{NodeID: int32(id), Addr: addr}, nil
}

// hostNamePattern matches labels with dots between them, and an optional dot at the end.
var hostNamePattern = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*\.?$`)

// parseHostName checks an entry of yakt.http.host.names, and returns it unchanged.
func parseHostName(entry string) (string, error) {
	if !hostNamePattern.MatchString(entry) {
		return "", fmt.Errorf("%q is not a host name; write it like kafka.example, without scheme, port or *", entry)
	}
	return entry, nil
}

// HostNames returns the names by which a browser may reach this node: those in yakt.http.host.names, and the hosts
// of its listeners.
func (s *Settings) HostNames() []string {
	names := slices.Clone(s.inputs.hostNames)
	for _, listener := range s.AllListeners() {
		for _, addr := range []string{listener.Addr, listener.Advertise} {
			if host, _, err := net.SplitHostPort(addr); err == nil {
				names = append(names, host)
			}
		}
	}
	return names
}
