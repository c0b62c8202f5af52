package access

// This file compares the address of a client with the host of an ACL. Apache's brokers apply the same ACLs. Up to 4.4.0 they compare
// a single address as text, so addresses are written here as Java does that. Later ones compare it as an address.
//
// A grant counts here only if it does on all brokers, and a denial if it does on any. Otherwise a client that its broker
// refuses could still make changes, because the broker leaves the check of those to the controller.

import (
	"encoding/binary"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"yakt/records"
)

// Host is the address of a client, in the form that the hosts of ACLs are compared with. Prepare it
// once for all ACLs.
type Host struct {
	// text is the address as Java writes it.
	text string
	// addr is the same address for a comparison with ranges. If the text is no IP address, addr is invalid, and no
	// range contains it.
	addr netip.Addr
}

// NewHost returns the host for the text of an IP address. It drops the zone of a link-local
// address, because forwarded requests have none.
func NewHost(address string) Host {
	addr, err := netip.ParseAddr(address)
	if err != nil {
		return Host{text: address}
	}

	// Unmap turns an IPv4 address in IPv6 form, such as ::ffff:10.0.0.1, into plain IPv4.
	addr = addr.Unmap().WithZone("")
	return Host{text: javaText(addr), addr: addr}
}

// String returns the address as Java writes it. ACLs contain this form: 0:0:0:0:0:0:0:1, not ::1.
func (h Host) String() string { return h.text }

// IsCoveredBy reports whether an ACL applies to this address.
func (h Host) IsCoveredBy(acl *records.AccessControlEntry) bool {
	if h.Matches(acl.Host) {
		return true
	}
	if acl.PermissionType != deny {
		return false
	}
	addresses, ok := DeniedAddresses(acl.Host)
	return ok && addresses.Contains(h.addr)
}

// leadingZeros matches the zeros before a number in an address. Its groups are what precedes them, and the number.
var leadingZeros = regexp.MustCompile(`(^|[.:])0+([[:xdigit:]]+)`)

// DeniedAddresses returns the addresses that the host of a denial stands for, in any spelling that Java reads. A zone does
// not count, and a number with leading zeros is not octal. It returns false for "*", and for what is no address or range.
func DeniedAddresses(aclHost string) (_ netip.Prefix, ok bool) {
	address, length, isRange := strings.Cut(aclHost, "/")
	address, _, _ = strings.Cut(address, "%")
	if isRange {
		address = strings.Trim(address, "[]")
	}

	addr, err := netip.ParseAddr(address)
	if err != nil {
		addr, err = netip.ParseAddr(leadingZeros.ReplaceAllString(address, "$1$2"))
	}
	if err != nil {
		return netip.Prefix{}, false
	}

	if !isRange {
		addr = addr.Unmap()
		return netip.PrefixFrom(addr, addr.BitLen()), true
	}
	bits, lengthErr := strconv.Atoi(length)
	addresses, err := addr.Prefix(bits)
	return addresses, lengthErr == nil && err == nil
}

// Matches reports whether the host of an ACL covers this address on all brokers. It does if it is "*", the same text,
// or a range that contains the address (KIP-1276).
func (h Host) Matches(aclHost string) bool {
	if aclHost == wildcard || aclHost == h.text {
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

// parseIPv6 reads the IPv6 address of a range, with or without brackets. It refuses a zone, and an IPv4 address in
// IPv6 form.
func parseIPv6(text string) (netip.Addr, bool) {
	if afterBracket, ok := strings.CutPrefix(text, "["); ok {
		inner, closed := strings.CutSuffix(afterBracket, "]")
		if !closed {
			return netip.Addr{}, false
		}
		text = inner
	}

	addr, err := netip.ParseAddr(text)
	if err != nil {
		return addr, false
	}
	return addr, addr.Is6() && !addr.Is4In6() && addr.Zone() == ""
}

// parseIPv4 reads four decimal numbers with dots between them. Unlike netip, it accepts leading zeros, as in 010.0.0.1.
func parseIPv4(text string) (netip.Addr, bool) {
	const maxDigits = 3

	var octets [4]byte
	for i := range octets {
		// A dot follows each number but the last.
		digits, rest, hasDot := strings.Cut(text, ".")
		needsDot := i < len(octets)-1
		if hasDot != needsDot || len(digits) > maxDigits {
			return netip.Addr{}, false
		}

		octet, err := strconv.ParseUint(digits, 10, 8)
		if err != nil {
			return netip.Addr{}, false
		}
		octets[i] = byte(octet)
		text = rest
	}
	return netip.AddrFrom4(octets), true
}

// javaText returns an address as Java's InetAddress.getHostAddress does. That writes all eight groups of an IPv6
// address, where Go would shorten a run of zeros to "::".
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
		group := binary.BigEndian.Uint16(bytes[i:])
		text = strconv.AppendUint(text, uint64(group), 16)
	}
	return string(text)
}
