package config

// The syntax of properties accepts any text, so a damaged file is still a valid one. A template leaves a value empty, an
// editor wraps a list without backslashes, or YAML joins several lines into one. A new node must not found a cluster from
// what is left. This file finds such damage. It stops a node without data; a node with data only warns, so that an upgrade
// cannot stop a quorum.

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config/source"
	"yakt/controller/configs"
)

// These keys list the controllers.
const (
	votersKey           = "controller.quorum.voters"
	bootstrapServersKey = "controller.quorum.bootstrap.servers"
)

// standaloneAdvice ends each error about a list of controllers.
const standaloneAdvice = "or add --standalone if this node is to start a cluster alone"

// checkControllerLists returns an error if the properties were meant to name more controllers than this node has read.
// Each node with such a file would start a cluster of its own, and all of them would look healthy.
func (s *Settings) checkControllerLists() error {
	listsDecideFirstStart := !s.Standalone && !s.TakeOver && s.Beside == nil && s.inputs.peersFlag == nil && len(s.Peers) == 0
	if !listsDecideFirstStart {
		return nil
	}

	if len(s.Voters) == 0 { // The node would start a cluster alone.
		for _, key := range []string{votersKey, bootstrapServersKey} {
			if err := s.checkListIsWhole(key); err != nil {
				return err
			}
		}
	}
	return s.checkNoVoterIsStranded()
}

// checkListIsWhole checks the key of a list of controllers that names no other node.
func (s *Settings) checkListIsWhole(key string) error {
	text, isSet := s.Properties[key]
	isBlank := func(entry string) bool { return configs.Trim(entry) == "" }
	otherListIsSet := len(s.inputs.listedVoters)+len(s.inputs.bootstrapServers) > 0

	var problem string
	switch {
	case !isSet:
		return s.checkListIsNotMisspelt(key)
	case key == bootstrapServersKey && s.nextLineIsBootstrapServer():
		problem = "the next line is not read as part of the list; name all controllers on this line"
	case text == "" && otherListIsSet:
		return nil // Kafka's default of both keys is the empty list.
	case text == "":
		problem = "the list is empty; name all controllers on this line"
	case slices.ContainsFunc(strings.Split(text, ","), isBlank):
		problem = "the list has an empty entry, and no other controller; name all controllers on this line " +
			"or continue it with a backslash as its very last character"
	default:
		return nil
	}
	return fmt.Errorf("%s: %s, %s", key, problem, standaloneAdvice)
}

// checkListIsNotMisspelt returns an error if an ignored key seems to be meant as the key of a list of controllers.
func (s *Settings) checkListIsNotMisspelt(listKey string) error {
	for _, key := range s.Ignored {
		if isCloseTo(withoutPastedPrefix(key), listKey) {
			return fmt.Errorf("%s: no such key; write %s, %s", key, listKey, standaloneAdvice)
		}
	}
	return nil
}

// nextLineIsBootstrapServer reports whether the line after the bootstrap servers, in their file or variable, is a further one.
func (s *Settings) nextLineIsBootstrapServer() bool {
	origin, _ := s.Values.Origin(bootstrapServersKey)
	var next *source.Value
	for i, property := range s.Values.All {
		follows := property.Key != bootstrapServersKey && property.Origin.Name == origin.Name && property.Origin.Line >= origin.Line
		if follows && (next == nil || property.Origin.Line < next.Origin.Line) {
			next = &s.Values.All[i]
		}
	}
	if next == nil || !s.isUnknownKey(next.Key) {
		return false
	}

	// The line host:9093 is read as the key host with the value 9093, just as plugin.port=8080 is. But the controllers of a
	// quorum have the same port, or else the same host.
	host := strings.TrimPrefix(next.Key, ",")
	port, _, _ := strings.Cut(next.Text, ",")
	ownHost, ownPort, _ := net.SplitHostPort(s.ownAddr())
	return host == ownHost || port == ownPort
}

// isUnknownKey reports whether the properties have a key that neither this node nor a broker would read.
func (s *Settings) isUnknownKey(key string) bool {
	_, generalKey := s.listenersOf(key)
	return slices.Contains(s.Ignored, key) && !isKafkaKey(generalKey)
}

// voterEntry matches ID@HOST:PORT as an entry of a list, but not as the credentials in a URL. Its group is the id.
var voterEntry = regexp.MustCompile(`(?:^|[\s,"'\[=])(\d+)@[^\s,@]+:\d+`)

// checkNoVoterIsStranded returns an error if an unknown key or its value has a voter that the list of voters lacks.
func (s *Settings) checkNoVoterIsStranded() error {
	for _, key := range s.Ignored {
		if !s.isUnknownKey(key) {
			continue
		}

		// The line 2@host:9093 is read as the key 2@host with the value 9093.
		value := s.Properties[key]
		for _, groups := range voterEntry.FindAllStringSubmatch(key+":"+value+" "+value, -1) {
			id, err := strconv.ParseInt(groups[1], 10, 32)
			_, isListed := addrOfNode(s.Voters, int32(id))
			if err == nil && !isListed && int32(id) != s.NodeID {
				return fmt.Errorf("%s: this line names the voter %d, but is not read as part of %s; put all voters on one line "+
					"after that key, and remove this line", key, id, votersKey)
			}
		}
	}
	return nil
}

// checkEmptySecurity returns an error if a key that turns security on has lost its value. The new cluster would be open.
func (s *Settings) checkEmptySecurity() error {
	if text, isSet := s.Properties[protocolMapKey]; isSet && text == "" && s.Protocol == Plaintext {
		return fmt.Errorf("%s: the key has no value; write the map on this line, or remove the key to use no security", protocolMapKey)
	}

	// An empty authorizer is Kafka's default. But a class on a line of its own is read as a key.
	if _, isKey := s.Properties[standardAuthorizer]; isKey && s.Authorizer == nil {
		return fmt.Errorf("%s: this line is not read as the value of %s; put both on one line", standardAuthorizer, authorizerKey)
	}
	return nil
}

// checkTyping returns an error if a character such as a full-width equals sign has cost a setting its effect on this node.
func (s *Settings) checkTyping(v source.Value) error {
	meant, err := v.MistypedKey()
	if err == nil {
		return nil
	}
	if status, _ := s.statusOfKey(meant); status != keyApplied {
		return nil
	}
	return err
}

// checkEmptyDataDir returns an error if the node would use its default directory only because a setting has no value. Its
// data, and the mounted volume, are elsewhere.
func (s *Settings) checkEmptyDataDir(flags Flags) error {
	for row, text := range flags.given(new(Settings)) {
		if row.flagName() != "data-dir" {
			continue
		}
		if text == "" {
			return errors.New("--data-dir is empty; name a directory, or omit the flag")
		}
		return nil
	}

	if s.listedDataDir() != "" {
		return nil
	}
	for _, key := range source.DirKeys {
		if _, isSet := s.Properties[key]; isSet {
			return fmt.Errorf("%s: the key has no value; name the data directory, or remove the key", key)
		}
	}
	return nil
}

// checkValue returns an error if the value of a key contains another setting, or does not have the type that Kafka demands.
// It quotes no value, which may have swallowed a password.
func (s *Settings) checkValue(key string, status keyStatus) error {
	if swallowed := s.swallowedKeys(key); len(swallowed) > 0 {
		return fmt.Errorf("%s: its value contains the setting of %s, which therefore has no effect; put each setting on its own line, "+
			"without a backslash at the end of the line before", key, strings.Join(swallowed, " and "))
	}

	// The code that applies a key checks its value. A key without an effect only shows that the file is damaged.
	value := s.Properties[key]
	listeners, generalKey := s.listenersOf(key)
	if status == keyApplied || len(listeners) == 0 || reference.MatchString(value) {
		return nil
	}
	if wanted := missedType(configs.BrokerType(generalKey), value); wanted != "" {
		return fmt.Errorf("%s: the value is not %s, so Kafka would refuse it too; correct it, or remove the key", key, wanted)
	}
	return nil
}

// missedType describes a type if Kafka cannot parse a value as that type. Otherwise it returns "".
func missedType(kind kmsg.ConfigType, value string) string {
	var wanted string
	var err error
	switch kind {
	case kmsg.ConfigTypeBoolean:
		if _, ok := configs.ParseBool(value); !ok {
			return "true or false"
		}
	case kmsg.ConfigTypeShort:
		wanted = "a whole number of 16 bits"
		_, err = strconv.ParseInt(value, 10, 16)
	case kmsg.ConfigTypeInt:
		wanted = "a whole number of 32 bits"
		_, err = strconv.ParseInt(value, 10, 32)
	case kmsg.ConfigTypeLong:
		wanted = "a whole number of 64 bits"
		_, err = strconv.ParseInt(value, 10, 64)
	case kmsg.ConfigTypeDouble:
		wanted = "a decimal number"
		_, err = strconv.ParseFloat(strings.TrimRight(value, "dDfF"), 64) // Java accepts the suffix of a literal.
	}

	if err == nil {
		return ""
	}
	return wanted
}

var (
	// reference matches a placeholder such as ${env:NAME}, whose value only a broker may be able to resolve.
	reference = regexp.MustCompile(`\$\{[^}]*\}`)
	// assignment matches the start of a setting in a properties file, in YAML or in a shell. Its groups are a blank before the
	// name, if there is one, and the name.
	assignment = regexp.MustCompile(`(\s?)([\w.-]+)(?:\s*=|:\s)`)
)

// swallowedKeys returns the keys whose settings have become a part of the value of another key.
func (s *Settings) swallowedKeys(key string) (swallowed []string) {
	if strings.HasSuffix(key, "jaas.config") { // The options of a login module may have the names of Kafka's keys.
		return nil
	}

	value := reference.ReplaceAllString(s.Properties[key], "")
	isPluginKey := !isSettingKey(key)
	for _, groups := range assignment.FindAllStringSubmatch(value, -1) {
		followsBlank, name := groups[1] != "", groups[2]
		if strings.HasPrefix(name, "-D") { // This is an option for Java.
			continue
		}
		found := settingKeyAtEnd(strings.ReplaceAll(strings.ToLower(name), "_", "."))

		// A plug-in may take a list of labels, such as k8s.node.id=1. Nothing is lost if the real key is set.
		_, isSet := s.Properties[found]
		mayBeLabel := isPluginKey && !followsBlank && isSet
		if found != "" && !mayBeLabel && !slices.Contains(swallowed, found) {
			swallowed = append(swallowed, found)
		}
	}
	return swallowed
}

// maxKeyLength is above the length of each key of Kafka and YAKt.
const maxKeyLength = 100

// settingKeyAtEnd returns the longest key with which a text ends, or "". A stray backslash leaves no blank before the key.
func settingKeyAtEnd(text string) string {
	for start := max(0, len(text)-maxKeyLength); start < len(text); start++ {
		if isSettingKey(text[start:]) {
			return text[start:]
		}
	}
	return ""
}

// isSettingKey reports whether Kafka or YAKt has a setting with this key.
func isSettingKey(key string) bool { return isKafkaKey(key) || tableKeys()[key] }
