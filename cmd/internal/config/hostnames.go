package config

import (
	"fmt"
	"net"
	"regexp"
	"slices"
)

var hostName = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*\.?$`)

func parseHostName(entry string) (string, error) {
	if !hostName.MatchString(entry) {
		return "", fmt.Errorf("%q is not a host name; write it like kafka.example, without scheme, port or *", entry)
	}
	return entry, nil
}

// HostNames returns the names of this node: those of its listeners, and those for browsers.
func (s *Settings) HostNames() []string {
	names := slices.Clone(s.hostNames)
	for _, l := range s.All() {
		for _, addr := range []string{l.Addr, l.Advertise} {
			if host, _, err := net.SplitHostPort(addr); err == nil {
				names = append(names, host)
			}
		}
	}
	return names
}
