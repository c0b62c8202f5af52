package shares

import (
	"net/netip"
	"strings"
)

// HostOf returns the host that an IP address counts for. An IPv6 host may use every address of its
// /64 network, so it counts as that network. Anything else is returned unchanged.
func HostOf(address string) string {
	if !strings.Contains(address, ":") { // parsing would cost time for each request
		return address
	}
	ip, err := netip.ParseAddr(address)
	if err != nil || ip.Is4In6() {
		return address
	}
	network, _ := ip.Prefix(64)
	return network.String()
}
