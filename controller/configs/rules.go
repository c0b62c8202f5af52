package configs

// This file has the rules that the tables of configs share. A rule narrows the values of a type, as a Validator does
// in Kafka's ConfigDef. It gets the result of [Def.Parse], and panics if that has another Go type than it expects. So
// a table must pair each rule with the type that it is made for.

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// rule limits the values of a type.
type rule struct {
	// description completes the sentence "it must be …" in an error message.
	description string
	// test reports whether a parsed value is allowed. Nil allows all values.
	test func(value any) bool
}

// allows reports whether a parsed value obeys the rule.
func (r rule) allows(value any) bool { return r.test == nil || r.test(value) }

// anyValue allows all values of a type.
var anyValue rule

// atLeast allows the whole numbers from a minimum on.
func atLeast(least int64) rule {
	return rule{
		description: fmt.Sprintf("%d or more", least),
		test:        func(value any) bool { return value.(int64) >= least },
	}
}

// between allows the whole or decimal numbers in a range, which includes both ends.
func between(least, most int64) rule {
	return rule{
		description: fmt.Sprintf("from %d to %d", least, most),
		test: func(value any) bool {
			n := asFloat(value)
			return n >= float64(least) && n <= float64(most)
		},
	}
}

// asFloat converts a parsed number, which is an int64 or a float64.
func asFloat(value any) float64 {
	if n, ok := value.(int64); ok {
		return float64(n)
	}
	return value.(float64)
}

// gzipLevel allows the compression levels of gzip.
var gzipLevel = rule{
	description: "from 1 to 9, or -1 for gzip's default level",
	test: func(value any) bool {
		level := value.(int64)
		return level == -1 || (level >= 1 && level <= 9)
	},
}

// oneOf allows each of some strings. Upper and lower case differ.
func oneOf(choices ...string) rule {
	return rule{
		description: "one of " + strings.Join(choices, ", "),
		test:        func(value any) bool { return slices.Contains(choices, value.(string)) },
	}
}

// distinct allows a list whose elements differ from each other and are not empty.
var distinct = rule{
	description: "a list without empty or repeated elements",
	test: func(value any) bool {
		seen := map[string]bool{}
		for _, element := range value.([]string) {
			if element == "" || seen[element] {
				return false
			}
			seen[element] = true
		}
		return true
	},
}

// subsetOf allows a list whose elements are all among some strings. It may be empty, or repeat an element.
func subsetOf(choices ...string) rule {
	return rule{
		description: "a list of any of " + strings.Join(choices, ", "),
		test: func(value any) bool {
			for _, element := range value.([]string) {
				if !slices.Contains(choices, element) {
					return false
				}
			}
			return true
		},
	}
}

// throttledReplicas allows the lists of replicas to which a replication throttle applies (KIP-73). It ignores empty
// elements.
var throttledReplicas = rule{
	description: "* for all replicas, or a list of partition:broker",
	test: func(value any) bool {
		elements := value.([]string)
		allReplicas := strings.Join(elements, "") == "*"
		if allReplicas {
			return true
		}

		for _, element := range elements {
			if element != "" && !isReplica(element) {
				return false
			}
		}
		return true
	},
}

// isReplica reports whether an element of a list has the form partition:broker. A broker cannot apply a list with a
// number that does not fit Java's int, which has 31 bits beside its sign.
func isReplica(element string) bool {
	partition, broker, _ := strings.Cut(element, ":")
	_, partitionErr := strconv.ParseUint(partition, 10, 31)
	_, brokerErr := strconv.ParseUint(broker, 10, 31)
	return partitionErr == nil && brokerErr == nil
}
