package configs

// The controller refuses a config of a topic or group that it does not know. Brokers of a later Kafka release can
// have more configs than this package's tables. So an operator can declare those in the controller's properties, and
// this file adds them to the tables.

import (
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The properties that name the configs of brokers which are newer than this package.
const (
	PropertyExtraTopicConfigs = "yakt.extra.topic.configs"
	PropertyExtraGroupConfigs = "yakt.extra.group.configs"
)

// extraEntry matches one entry NAME:TYPE of such a property. It captures the name and the type.
var extraEntry = regexp.MustCompile(`^([\w.-]+) *: *(boolean|int|long|double|string|list)$`)

// Extra returns the definitions in such a property, a list of NAME:TYPE. The type is required,
// because a broker cannot apply the configs of a topic if one value has the wrong type.
//
// If some entries are malformed, it returns the definitions of the others, and an error about the last bad one.
func Extra(property string) (all []Def, err error) {
	isComma := func(c rune) bool { return c == ',' }
	for field := range strings.FieldsFuncSeq(property, isComma) {
		entry := Trim(field)
		if entry == "" {
			continue
		}

		match := extraEntry.FindStringSubmatch(entry)
		if match == nil {
			err = fmt.Errorf("%s is not NAME:TYPE; "+
				"write it like new.limit.ms:long, where TYPE is boolean, int, long, double, string or list", Quote(entry))
			continue
		}

		// Only brokers know the default. So the config is internal: responses list it only where it is set.
		name := match[1]
		configType, _ := kmsg.ParseConfigType(match[2]) // extraEntry matches only valid types.
		all = append(all, Def{Name: name, Type: configType, internal: true})
	}
	return all, err
}

// withExtra returns a table with the definitions of a property added, and leaves the original table as it is.
// Those of the table win, so a property can stay after an upgrade.
func withExtra(table []Def, property string) []Def {
	extra, _ := Extra(property) // The node has checked the property when it started.
	for _, def := range extra {
		at, known := slices.BinarySearchFunc(table, def.Name, byName)
		if !known {
			table = slices.Insert(slices.Clone(table), at, def)
		}
	}
	return table
}

// TopicWith returns the definition of a topic config. Unlike [Topic], it also knows the extra configs that a node's
// properties declare.
func TopicWith(properties map[string]string, name string) (*Def, bool) {
	table := withExtra(topicConfigs, properties[PropertyExtraTopicConfigs])
	return find(table, name)
}

// GroupsWith iterates over the definitions of all group configs, by name. Unlike [Groups], it includes the extra
// configs that a node's properties declare.
func GroupsWith(properties map[string]string) iter.Seq[*Def] {
	table := withExtra(groupConfigs, properties[PropertyExtraGroupConfigs])
	return each(table)
}

// GroupWith returns the definition of a group config. Unlike [Group], it also knows the extra configs that a node's
// properties declare.
func GroupWith(properties map[string]string, name string) (*Def, bool) {
	table := withExtra(groupConfigs, properties[PropertyExtraGroupConfigs])
	return find(table, name)
}
