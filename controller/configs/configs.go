// Package configs defines the configs of Apache Kafka 4.4.0: names, types, allowed values and
// defaults. Plans check values with it, and queries describe configs with it.
//
// This file has the type of a definition, and parses values as Kafka's ConfigDef does. rules.go has the rules
// that limit values, and extra.go reads the definitions that an operator adds. The other files list
// the configs of topics, brokers, groups and client metrics. The package has no state and does not use
// the image.
package configs

import (
	"fmt"
	"iter"
	"math"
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

	// rule says which values of the type are allowed. The zero value allows all of them.
	rule rule
	// internal says that responses list the config only where it is set.
	internal bool
	// since44 says that brokers before Kafka 4.4 do not have the config. In clusters with such brokers, responses
	// list it only where it is set.
	since44 bool
}

// Synonym is a broker config that provides the default of a topic config.
type Synonym struct {
	Name string

	// unit is the unit of the broker config, if it differs from the topic config's milliseconds. Otherwise it is 0.
	unit time.Duration
	// isList says that the broker config is a list, whose first element is the default.
	isList bool
}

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

// byName is the comparison for a binary search in a table of definitions.
func byName(d Def, name string) int { return strings.Compare(d.Name, name) }

// each iterates over the definitions of a table, without copying them.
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

	parsed, hasType := d.Parse(value)
	if hasType && d.rule.allows(parsed) {
		return ""
	}
	return fmt.Sprintf("%s cannot be %s: it must be %s.", d.Name, Quote(value), d.describeAllowedValues())
}

// describeAllowedValues puts the type and the rule into words that complete "it must be …".
func (d *Def) describeAllowedValues() string {
	typeInWords := describeType(d.Type)
	switch {
	case typeInWords == "":
		return d.rule.description
	case d.rule.description == "":
		return typeInWords
	}
	return typeInWords + ", " + d.rule.description
}

// describeType puts a type into words. It returns "" for the types that accept any text, such as a list.
func describeType(t kmsg.ConfigType) string {
	switch t {
	case boolean:
		return "true or false"
	case integer:
		return "a whole number of 32 bits"
	case long:
		return "a whole number of 64 bits"
	case double:
		return "a decimal number"
	}
	return ""
}

// Parse reads a value like Kafka. It returns a bool, an int64, a float64, a string or a []string.
// The second result is false if the value does not have the config's type.
func (d *Def) Parse(value string) (any, bool) {
	value = Trim(value)
	switch d.Type {
	case boolean:
		switch strings.ToLower(value) {
		case "true":
			return true, true
		case "false":
			return false, true
		}
		return nil, false
	case integer:
		n, err := strconv.ParseInt(value, 10, 32)
		return n, err == nil
	case long:
		n, err := strconv.ParseInt(value, 10, 64)
		return n, err == nil
	case double:
		f, err := strconv.ParseFloat(value, 64)
		return f, err == nil && isDecimalNotation(value)
	case list:
		return splitList(value), true
	}
	return value, true
}

// isDecimalNotation reports whether a number has only digits, a point, signs and an exponent. Both Go and Java read
// that notation. Go also reads others, such as "inf", which a broker could not parse.
func isDecimalNotation(number string) bool { return strings.Trim(number, "0123456789.+-eE") == "" }

// splitList returns the trimmed elements of a list with commas. An empty text has none.
func splitList(value string) []string {
	if value == "" {
		return nil
	}

	elements := strings.Split(value, ",")
	for i := range elements {
		elements[i] = Trim(elements[i])
	}
	return elements
}

// Quote quotes a text from a request and shortens it. An error message can have 32767 bytes.
func Quote(s string) string {
	const maxQuotedBytes = 100
	if len(s) <= maxQuotedBytes {
		return strconv.Quote(s)
	}
	return strconv.Quote(s[:maxQuotedBytes]) + "…"
}

// ParseBool reads a boolean value like Kafka. ok is false if the value is not a boolean.
func ParseBool(value string) (on, ok bool) {
	def := Def{Type: boolean}
	parsed, ok := def.Parse(value)
	if !ok {
		return false, false
	}
	return parsed.(bool), true
}

// Trim removes what Kafka removes around a config value, with Java's String.trim. Unlike strings.TrimSpace, it removes
// control characters and keeps a no-break space. Otherwise the controller and a broker would read different values.
func Trim(s string) string { return strings.TrimFunc(s, func(r rune) bool { return r <= ' ' }) }
