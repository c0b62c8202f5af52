// Package configs defines the configs of Apache Kafka 4.4.0: names, types, allowed values and
// defaults. Plans check values with it, and queries describe configs with it.
//
// This file has the type of a definition, and reads those that an operator adds. The other files list
// the configs of topics, brokers, groups and client metrics. The package has no state and does not use
// the image.
package configs

import (
	"fmt"
	"iter"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The types of configs, with short names for the tables.
const (
	boolean = kmsg.ConfigTypeBoolean
	integer = kmsg.ConfigTypeInt
	long    = kmsg.ConfigTypeLong
	double  = kmsg.ConfigTypeDouble
	text    = kmsg.ConfigTypeString
	list    = kmsg.ConfigTypeList
)

// Def defines one config.
type Def struct {
	Name    string
	Type    kmsg.ConfigType
	Default string
	// Synonyms are the broker configs that provide a topic's default, highest priority first.
	Synonyms []Synonym

	rule     rule
	internal bool // responses list it only where it is set
	since44  bool // the same in clusters with older brokers
}

// Synonym is a broker config that provides the default of a topic config.
type Synonym struct {
	Name string
	unit time.Duration // the unit of the broker config, if it differs from the topic config's milliseconds
	many bool          // the broker config is a list; its first element is the default
}

// rule limits the values of a type.
type rule struct {
	allowed string // completes "it must be …"
	ok      func(value any) bool
}

// anyValue allows all values of a type.
var anyValue rule

// MaxValue is the longest value in bytes. Brokers read values as strings with a 16-bit length.
const MaxValue = math.MaxInt16

// find returns a definition from a table that is sorted by name.
func find(table []Def, name string) (*Def, bool) {
	i, ok := slices.BinarySearchFunc(table, name, byName)
	if !ok {
		return nil, false
	}
	return &table[i], true
}

func byName(d Def, name string) int { return strings.Compare(d.Name, name) }

func each(table []Def) iter.Seq[*Def] {
	return func(yield func(*Def) bool) {
		for i := range table {
			if !yield(&table[i]) {
				return
			}
		}
	}
}

// Internal reports whether Kafka does not document the config. Responses list it only where it is
// set.
func (d *Def) Internal() bool { return d.internal }

// Check returns a sentence that explains why the value is not allowed, or "" if it is.
func (d *Def) Check(value string) string {
	if len(value) > MaxValue {
		return fmt.Sprintf("The value of %s has %d bytes; at most %d are allowed.", d.Name, len(value), MaxValue)
	}
	parsed, ok := d.Parse(value)
	if ok && d.rule.ok != nil {
		ok = d.rule.ok(parsed)
	}
	if ok {
		return ""
	}
	return fmt.Sprintf("%s cannot be %s: it must be %s.", d.Name, Quote(value), d.allowed())
}

// allowed describes the allowed values in words.
func (d *Def) allowed() string {
	kind := ""
	switch d.Type {
	case boolean:
		kind = "true or false"
	case integer:
		kind = "a whole number of 32 bits"
	case long:
		kind = "a whole number of 64 bits"
	case double:
		kind = "a decimal number"
	}
	switch {
	case kind == "":
		return d.rule.allowed
	case d.rule.allowed == "":
		return kind
	}
	return kind + ", " + d.rule.allowed
}

// Parse reads a value like Kafka. It returns a bool, an int64, a float64, a string or a []string.
func (d *Def) Parse(value string) (any, bool) {
	value = trim(value)
	switch d.Type {
	case boolean:
		if value = strings.ToLower(value); value != "true" && value != "false" {
			return nil, false
		}
		return value == "true", true
	case integer:
		n, err := strconv.ParseInt(value, 10, 32)
		return n, err == nil
	case long:
		n, err := strconv.ParseInt(value, 10, 64)
		return n, err == nil
	case double:
		// Accept only the notations that both Go and Java read.
		f, err := strconv.ParseFloat(value, 64)
		return f, err == nil && strings.Trim(value, "0123456789.+-eE") == ""
	case list:
		if value == "" {
			return []string(nil), true
		}
		items := strings.Split(value, ",")
		for i := range items {
			items[i] = trim(items[i])
		}
		return items, true
	}
	return value, true
}

// Quote quotes a text from a request and shortens it. An error message can have 32767 bytes.
func Quote(s string) string {
	const most = 100
	if len(s) <= most {
		return strconv.Quote(s)
	}
	return strconv.Quote(s[:most]) + "…"
}

// ParseBool reads a boolean value like Kafka. ok is false if the value is not a boolean.
func ParseBool(value string) (on, ok bool) {
	v, ok := (&Def{Type: boolean}).Parse(value)
	return v == true, ok
}

// trim removes the same characters as Java's String.trim.
func trim(s string) string { return strings.TrimFunc(s, func(r rune) bool { return r <= ' ' }) }

func number(value any) float64 {
	if n, ok := value.(int64); ok {
		return float64(n)
	}
	return value.(float64)
}

func atLeast(least int64) rule {
	return rule{fmt.Sprintf("%d or more", least), func(v any) bool { return v.(int64) >= least }}
}

func between(least, most int64) rule {
	return rule{fmt.Sprintf("from %d to %d", least, most), func(v any) bool {
		n := number(v)
		return n >= float64(least) && n <= float64(most)
	}}
}

var gzipLevel = rule{"from 1 to 9, or -1 for gzip's own choice", func(v any) bool {
	n := v.(int64)
	return n == -1 || n >= 1 && n <= 9
}}

func oneOf(values ...string) rule {
	return rule{"one of " + strings.Join(values, ", "), func(v any) bool {
		return slices.Contains(values, v.(string))
	}}
}

var distinct = rule{"a list without empty or repeated elements", func(v any) bool {
	seen := map[string]bool{"": true}
	for _, s := range v.([]string) {
		if seen[s] {
			return false
		}
		seen[s] = true
	}
	return true
}}

func subsetOf(values ...string) rule {
	return rule{"a list of any of " + strings.Join(values, ", "), func(v any) bool {
		for _, s := range v.([]string) {
			if !slices.Contains(values, s) {
				return false
			}
		}
		return true
	}}
}

var throttledReplicas = rule{"* for all replicas, or a list of partition:broker", func(v any) bool {
	items := v.([]string)
	if strings.Join(items, "") == "*" {
		return true
	}
	return !slices.ContainsFunc(items, func(item string) bool { return item != "" && !isReplica(item) })
}}

// isReplica reports whether a text is partition:broker. A broker cannot apply a list with a number
// of more than 32 bits.
func isReplica(text string) bool {
	partition, broker, _ := strings.Cut(text, ":")
	_, partitionErr := strconv.ParseUint(partition, 10, 31)
	_, brokerErr := strconv.ParseUint(broker, 10, 31)
	return partitionErr == nil && brokerErr == nil
}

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
