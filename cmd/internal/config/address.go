package config

import (
	"cmp"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"yakt/raftlog"
)

// SplitAddr splits the HOST:PORT of a server.
func SplitAddr(addr string) (host string, port uint16, err error) { return splitHostPort(addr, false) }

// SplitListener splits the HOST:PORT to listen on. Port 0 selects a free port.
func SplitListener(addr string) (host string, port uint16, err error) {
	return splitHostPort(addr, true)
}

func splitHostPort(addr string, listener bool) (host string, port uint16, err error) {
	host, text, err := net.SplitHostPort(addr)
	if err != nil {
		return "", 0, fmt.Errorf("%q is not HOST:PORT; write it like 127.0.0.1:5010 or [::1]:5010", addr)
	}
	if strings.ContainsAny(host, " \t/") {
		return "", 0, fmt.Errorf("%q has an invalid host; use a name or an IP address", addr)
	}
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil || n == 0 && !listener {
		return "", 0, fmt.Errorf("%q has an invalid port; use 1 to 65535", addr)
	}
	return host, uint16(n), nil
}

// isWildcard reports whether a host means all interfaces.
func isWildcard(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// Reachable turns an address of all interfaces into one to connect to.
func Reachable(addr string) string {
	if host, port, _ := net.SplitHostPort(addr); isWildcard(host) {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return addr
}

// withoutScheme removes the name of a listener, which Kafka allows before any address.
func withoutScheme(addr string) string {
	if _, rest, found := strings.Cut(addr, "://"); found {
		return rest
	}
	return addr
}

// SameAddr compares two addresses as written, without asking DNS. localhost equals 127.0.0.1 and
// ::1, because a properties file may have the one where a flag has the other.
func SameAddr(a, b string) bool { return normalizeAddr(a) == normalizeAddr(b) }

func normalizeAddr(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	if ip := net.ParseIP(host); ip != nil {
		host = ip.String()
	}
	if host == "127.0.0.1" || host == "::1" {
		host = "localhost"
	}
	return strings.TrimSuffix(strings.ToLower(host), ".") + ":" + strings.TrimLeft(port, "0")
}

// ownAddr returns the address at which other nodes reach this node. With port 0, the real port is
// unknown until the port is open.
func (s *Settings) ownAddr() string { return cmp.Or(s.Advertise, s.Addr) }

// ParsePeer reads one entry such as 2/127.0.0.1:5010. The separator is / or @.
func ParsePeer(entry, separator string) (raftlog.Peer, error) {
	entry = strings.TrimSpace(entry)
	text, addr, found := strings.Cut(entry, separator)
	addr = withoutScheme(addr)
	id, err := strconv.ParseInt(text, 10, 32)
	if !found || err != nil || id < 0 {
		return raftlog.Peer{}, fmt.Errorf("%q is not ID%sHOST:PORT; write it like 2%s127.0.0.1:5010",
			entry, separator, separator)
	}
	host, _, err := SplitAddr(addr)
	if err != nil {
		return raftlog.Peer{}, err
	}
	if isWildcard(host) {
		return raftlog.Peer{}, fmt.Errorf("%q has no host; use a name or an IP address", addr)
	}
	return raftlog.Peer{NodeID: int32(id), Addr: addr}, nil
}

var hostNamePattern = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*\.?$`)

func parseHostName(entry string) (string, error) {
	if !hostNamePattern.MatchString(entry) {
		return "", fmt.Errorf("%q is not a host name; write it like kafka.example, without scheme, port or *", entry)
	}
	return entry, nil
}

// HostNames returns the names of this node: those of its listeners, and those for browsers.
func (s *Settings) HostNames() []string {
	names := slices.Clone(s.hostNames)
	for _, l := range s.AllListeners() {
		for _, addr := range []string{l.Addr, l.Advertise} {
			if host, _, err := net.SplitHostPort(addr); err == nil {
				names = append(names, host)
			}
		}
	}
	return names
}
