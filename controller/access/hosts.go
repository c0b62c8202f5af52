package access

import (
	"encoding/binary"
	"net/netip"
	"strconv"
	"strings"
)

// Host is the address of a client, in the form that the hosts of ACLs are compared with. Prepare it
// once for all ACLs.
type Host struct {
	text string
	addr netip.Addr // invalid: the text is not an IP address, so no range contains it
}

// NewHost returns the host for the text of an IP address. It drops the zone of a link-local
// address, because forwarded requests have none.
func NewHost(address string) Host {
	addr, err := netip.ParseAddr(address)
	if err != nil {
		return Host{text: address}
	}
	addr = addr.Unmap().WithZone("")
	return Host{text: javaText(addr), addr: addr}
}

// String returns the address as Java writes it. ACLs contain this form: 0:0:0:0:0:0:0:1, not ::1.
func (h Host) String() string { return h.text }

// Matches reports whether the host of an ACL covers this address. It is "*", an equal text or a
// range (KIP-1276).
func (h Host) Matches(aclHost string) bool {
	if aclHost == "*" || aclHost == h.text {
		return true
	}
	if !IsRange(aclHost) {
		return false
	}
	addresses, ok := ParseRange(aclHost)
	return ok && addresses.Contains(h.addr)
}

// IsRange reports whether the host of an ACL means a range of addresses, valid or not.
func IsRange(aclHost string) bool { return strings.Contains(aclHost, "/") }

// ParseRange returns the addresses of a range such as 10.0.0.0/8 or 2001:db8::/32. Bits after the
// prefix do not count. An IPv6 range contains no IPv4 address.
//
// Apache's brokers read the same ranges, apart from IPv6 addresses with a zone. They accept
// brackets around an IPv6 address and zeros before a decimal number, which netip refuses.
func ParseRange(aclHost string) (addresses netip.Prefix, ok bool) {
	address, length, _ := strings.Cut(aclHost, "/")
	bits, err := strconv.ParseUint(length, 10, 8)
	if err != nil {
		return netip.Prefix{}, false
	}
	var addr netip.Addr
	if strings.Contains(address, ":") {
		addr, ok = parseIPv6(address)
	} else {
		addr, ok = parseIPv4(address)
	}
	if !ok {
		return netip.Prefix{}, false
	}
	addresses, err = addr.Prefix(int(bits))
	return addresses, err == nil
}

func parseIPv6(text string) (netip.Addr, bool) {
	if inner, found := strings.CutPrefix(text, "["); found {
		text, found = strings.CutSuffix(inner, "]")
		if !found {
			return netip.Addr{}, false
		}
	}
	addr, err := netip.ParseAddr(text)
	return addr, err == nil && addr.Is6() && !addr.Is4In6() && addr.Zone() == ""
}

func parseIPv4(text string) (netip.Addr, bool) {
	var octets [4]byte
	for i := range octets {
		field, rest, more := strings.Cut(text, ".")
		n, err := strconv.ParseUint(field, 10, 8)
		if err != nil || len(field) > 3 || more != (i < len(octets)-1) {
			return netip.Addr{}, false
		}
		octets[i], text = byte(n), rest
	}
	return netip.AddrFrom4(octets), true
}

// javaText returns an address as InetAddress.getHostAddress does. It shortens no zeros.
func javaText(addr netip.Addr) string {
	if addr.Is4() {
		return addr.String()
	}
	bytes := addr.As16()
	text := make([]byte, 0, len("ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff"))
	for i := 0; i < len(bytes); i += 2 {
		if i > 0 {
			text = append(text, ':')
		}
		text = strconv.AppendUint(text, uint64(binary.BigEndian.Uint16(bytes[i:])), 16)
	}
	return string(text)
}
