package configs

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

var extraEntry = regexp.MustCompile(`^([\w.-]+) *: *(boolean|int|long|double|string|list)$`)

// Extra returns the definitions in such a property, a list of NAME:TYPE. The type is required,
// because a broker cannot apply the configs of a topic if one value has the wrong type.
func Extra(property string) (all []Def, err error) {
	for entry := range strings.FieldsFuncSeq(property, func(c rune) bool { return c == ',' }) {
		if parts := extraEntry.FindStringSubmatch(trim(entry)); parts != nil {
			t, _ := kmsg.ParseConfigType(parts[2])
			all = append(all, Def{Name: parts[1], Type: t, internal: true}) // only brokers know the default
		} else if trim(entry) != "" {
			err = fmt.Errorf("%s is not NAME:TYPE; write it like new.limit.ms:long, "+
				"with boolean, int, long, double, string or list", Quote(trim(entry)))
		}
	}
	return all, err
}

// withExtra returns a table with the definitions of a property. Those of the table win, so a
// property can stay after an upgrade.
func withExtra(table []Def, property string) []Def {
	extra, _ := Extra(property) // the start of the node has checked it
	for _, d := range extra {
		if i, known := slices.BinarySearchFunc(table, d.Name, byName); !known {
			table = slices.Insert(slices.Clone(table), i, d)
		}
	}
	return table
}

// TopicWith is Topic for a node with these properties.
func TopicWith(properties map[string]string, name string) (*Def, bool) {
	return find(withExtra(topicConfigs, properties[PropertyExtraTopicConfigs]), name)
}

// GroupsWith is Groups for a node with these properties.
func GroupsWith(properties map[string]string) iter.Seq[*Def] {
	return each(withExtra(groupConfigs, properties[PropertyExtraGroupConfigs]))
}

// GroupWith is Group for a node with these properties.
func GroupWith(properties map[string]string, name string) (*Def, bool) {
	return find(withExtra(groupConfigs, properties[PropertyExtraGroupConfigs]), name)
}
