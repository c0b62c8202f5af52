package config

// This file has the parsers for settings with a syntax of their own. The rows in table.go name them. The common types,
// such as numbers and lists, are in values.go.

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/text/encoding/charmap"

	"yakt/controller/access"
	"yakt/raftlog"
	"yakt/records"
	"yakt/records/text/printed"
	"yakt/wire"
)

// pointer keeps a text for later parsing. The field stays nil if the flag is not given, which tells that case from an
// empty text.
func pointer(text string) (*string, error) { return &text, nil }

// verbatim accepts any text as it is.
func verbatim(text string) (string, error) { return text, nil }

// checkRoles accepts a value of process.roles only if it has the role controller and no other.
func checkRoles(text string) error {
	roles := SplitList(text)
	if len(roles) != 1 || roles[0] != "controller" {
		return fmt.Errorf("%q is not supported; use controller, and run the broker as a separate process. "+
			"To take over from combined nodes, see docs/migrate/combined-nodes.md", text)
	}
	return nil
}

// parseHealth checks the address for health checks. It may also be HealthOff, or empty to let the node choose.
func parseHealth(text string) (string, error) {
	if text == "" || text == HealthOff {
		return text, nil
	}
	_, _, err := SplitListener(text)
	return text, err
}

// parseListenerName reads the name of a listener. It refuses an address, which people take from advertised.listeners.
func parseListenerName(entry string) (string, error) {
	if strings.ContainsAny(entry, ":/ ") {
		return "", fmt.Errorf("%q is not the name of a listener; use only the name, such as EXTERNAL", entry)
	}
	return entry, nil
}

// parseNetwork reads a network in CIDR notation, or a single IP address.
func parseNetwork(entry string) (netip.Prefix, error) {
	network, err := netip.ParsePrefix(entry)
	if ip, ipErr := netip.ParseAddr(entry); ipErr == nil {
		network, err = ip.Unmap().Prefix(ip.Unmap().BitLen())
	}

	// Clients are matched by their IPv4 address, so a network such as ::ffff:10.0.0.0/104 would never apply.
	if err != nil || network.Addr().Is4In6() {
		return netip.Prefix{}, fmt.Errorf("%q is not a network; use CIDR notation such as 10.1.0.0/16, or an IP address", entry)
	}
	return network.Masked(), nil
}

// parseCatchUp reads the value of --dummy-catch-up. The result is a pointer, because 0s differs from a missing flag.
func parseCatchUp(text string) (*time.Duration, error) {
	d, err := printed.ParseDuration(text)
	if err != nil || d < 0 {
		return nil, fmt.Errorf("%q is not a duration of 0 or more; use a number with a unit, such as 500ms or 2s", text)
	}
	return &d, nil
}

// parseVoter reads an entry of controller.quorum.voters, which is ID@HOST:PORT.
func parseVoter(entry string) (raftlog.Peer, error) { return ParsePeer(entry, "@") }

// parseServer returns the HOST:PORT in an entry of controller.quorum.bootstrap.servers.
func parseServer(entry string) (string, error) {
	addr := withoutScheme(entry)
	_, _, err := SplitAddr(addr)
	return addr, err
}

// parseConnectionOverride checks an entry of max.connections.per.ip.overrides, and returns it unchanged.
func parseConnectionOverride(entry string) (string, error) {
	colon := strings.LastIndexByte(entry, ':') // An IPv6 address has colons of its own.
	hasHost := colon > 0
	count := strings.TrimSpace(entry[colon+1:])

	_, err := ParseNumber(count, 0, maxInt)
	if !hasHost || err != nil {
		return "", fmt.Errorf("%q is not HOST:COUNT; write it like 10.0.0.1:200", entry)
	}
	return entry, nil
}

// MaxClusterIDBytes is the longest cluster id that controllers can tell each other.
const MaxClusterIDBytes = 255

// parseClusterID accepts any text, like Kafka's format tool, and returns the id that a broker has after that tool.
// The tool writes UTF-8, and the broker reads it as ISO 8859-1, where each byte is a character. Without the same
// conversion here, an id with characters outside ASCII would differ from that of the brokers.
func parseClusterID(text string) (string, error) {
	id := decodeLatin1(text)
	if len(id) > MaxClusterIDBytes {
		return "", fmt.Errorf("the id takes %d bytes, and the limit is %d; choose a shorter one", len(id), MaxClusterIDBytes)
	}
	return id, nil
}

// ClusterIDArgument returns the text for Kafka's format tool that gives a broker this cluster id. It undoes parseClusterID.
func ClusterIDArgument(id string) string { return encodeLatin1(id) }

// decodeLatin1 reads the bytes of a text as ISO 8859-1. It turns ä into Ã¤.
func decodeLatin1(text string) string {
	decoded, _ := charmap.ISO8859_1.NewDecoder().String(text) // Each byte is a character.
	return decoded
}

// encodeLatin1 undoes decodeLatin1. A text that cannot have come from there is returned as it is.
func encodeLatin1(text string) string {
	encoded, err := charmap.ISO8859_1.NewEncoder().String(text)
	if err != nil {
		return text
	}
	return encoded
}

// parseMetadataVersion reads a metadata.version such as 4.0-IV3. It refuses one that Kafka has not released yet.
func parseMetadataVersion(text string) (records.MetadataVersion, error) {
	version, err := records.ParseMetadataVersion(text)
	if err != nil || version > records.LatestMetadataVersion {
		return 0, fmt.Errorf("%q is not supported; use %v to %v",
			text, records.MinMetadataVersion, records.LatestMetadataVersion)
	}
	return version, nil
}

// parseControllerPrincipals reads the principals that count as controllers. It refuses the anonymous one, which any
// client without credentials has, and with which that client could vote.
func parseControllerPrincipals(text string) ([]string, error) {
	principals, err := access.Principals(text)
	if err != nil {
		return nil, err
	}
	if slices.Contains(principals, wire.Anonymous) {
		return nil, fmt.Errorf("%s would let any client vote; list the principals of the controllers' certificates", wire.Anonymous)
	}
	return principals, nil
}
