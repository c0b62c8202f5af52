package config

import (
	"fmt"
	"slices"
	"strings"

	"yakt/controller/access"
	"yakt/raftlog"
	"yakt/records"
	"yakt/wire"
)

// This file has the parsers of values that only one row has.

func pointer(text string) (*string, error) { return &text, nil }

func verbatim(text string) (string, error) { return text, nil }

func checkRoles(text string) error {
	if roles := SplitList(text); len(roles) != 1 || roles[0] != "controller" {
		return fmt.Errorf("%q is not supported; use controller, and run the broker as a separate process. "+
			"To take over from combined nodes, see docs/migration-combined.md", text)
	}
	return nil
}

func parseHealth(text string) (string, error) {
	if text == "" || text == HealthOff {
		return text, nil
	}
	_, _, err := SplitListener(text)
	return text, err
}

func parseVoter(entry string) (raftlog.Peer, error) { return ParsePeer(entry, "@") }

func parseServer(entry string) (string, error) {
	entry = withoutScheme(entry)
	_, _, err := SplitAddr(entry)
	return entry, err
}

func parseConnectionOverride(entry string) (string, error) {
	colon := strings.LastIndexByte(entry, ':')
	if _, err := ParseNumber(strings.TrimSpace(entry[colon+1:]), 0, maxInt); colon < 1 || err != nil {
		return "", fmt.Errorf("%q is not HOST:COUNT; write it like 10.0.0.1:200", entry)
	}
	return entry, nil
}

// MaxClusterIDBytes is the longest cluster id that controllers can tell each other.
const MaxClusterIDBytes = 255

// parseClusterID accepts any text, like Kafka's format tool, and returns the id that a broker has
// after that tool. The tool writes UTF-8, and the broker takes each byte for a character.
func parseClusterID(text string) (string, error) {
	var id strings.Builder
	for _, b := range []byte(text) {
		id.WriteRune(rune(b))
	}
	if id.Len() > MaxClusterIDBytes {
		return "", fmt.Errorf("the id takes %d bytes, and the limit is %d; choose a shorter one",
			id.Len(), MaxClusterIDBytes)
	}
	return id.String(), nil
}

// ClusterIDArgument returns the text for Kafka's format tool that gives a broker this cluster id.
func ClusterIDArgument(id string) string {
	var text []byte
	for _, c := range id {
		if c > 0xff {
			return id
		}
		text = append(text, byte(c))
	}
	return string(text)
}

func parseMetadataVersion(text string) (records.MetadataVersion, error) {
	version, err := records.ParseMetadataVersion(text)
	if err != nil || version > records.LatestMetadataVersion { // a later one is not released yet
		return 0, fmt.Errorf("%q is not supported; use %v to %v",
			text, records.MinMetadataVersion, records.LatestMetadataVersion)
	}
	return version, nil
}

func parseControllerPrincipals(text string) ([]string, error) {
	principals, err := access.Principals(text)
	if err == nil && slices.Contains(principals, wire.Anonymous) {
		err = fmt.Errorf("%s would let any client vote; name the certificates of the controllers", wire.Anonymous)
	}
	return principals, err
}
