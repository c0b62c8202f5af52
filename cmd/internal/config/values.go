package config

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"yakt/controller/configs"
)

// A value is the type of a setting, bound to its place in Settings.
type value struct {
	kind     string // for the reference page, such as "boolean"
	set      func(text string) error
	optional bool // a key without a value is no mistake; it counts as unset
	lenient  bool // a mistake does not stop a node with data, because a release has accepted it
}

// passedThrough is a value that the code reads from Settings.Properties itself.
func passedThrough(kind string) value {
	return value{kind: kind, set: func(string) error { return nil }, optional: true}
}

// checked is a value that the code reads from Settings.Properties, and that package configs checks.
func checked(key string, check func(text string) (problem string)) value {
	return value{set: func(text string) error {
		if problem := check(text); problem != "" {
			return errors.New(strings.TrimPrefix(strings.TrimSuffix(problem, "."), key+" "))
		}
		return nil
	}}
}

var extraConfigs = value{kind: "list of NAME:TYPE", optional: true, set: func(text string) error {
	_, err := configs.Extra(text)
	return err
}}

// parsed is a value with a syntax of its own.
func parsed[T any](to *T, kind string, parse func(string) (T, error)) value {
	return value{kind: kind, set: func(text string) error {
		v, err := parse(text)
		if err == nil {
			*to = v
		}
		return err
	}}
}

func optional(v value) value {
	v.optional = true
	return v
}

func lenient(v value) value {
	v.optional, v.lenient = true, true
	return v
}

func text[T ~string | ~[]byte](to *T) value {
	return parsed(to, "text", func(text string) (T, error) { return T(text), nil })
}

func choice(to *string, choices ...string) value {
	last := len(choices) - 1
	all := strings.Join(choices[:last], ", ") + " or " + choices[last]
	return parsed(to, all, func(text string) (string, error) {
		if !slices.Contains(choices, text) {
			return "", fmt.Errorf("%q is not supported; use %s", text, all)
		}
		return text, nil
	})
}

const booleanKind = "boolean"

func boolean(to *bool) value {
	return parsed(to, booleanKind, func(text string) (bool, error) {
		on, ok := configs.ParseBool(text)
		if !ok {
			return false, fmt.Errorf("%q is not a boolean; use true or false", text)
		}
		return on, nil
	})
}

func number[T int | int16 | int32 | int64](to *T, low, high int64) value {
	return parsed(to, numberKind(low, high), func(text string) (T, error) {
		n, err := ParseNumber(text, low, high)
		return T(n), err
	})
}

// forever is the longest duration. People write the largest long for it, and it must survive being
// added to a time.
const forever = 100 * 365 * 24 * time.Hour

// duration is a number of units.
func duration(to *time.Duration, unit time.Duration, low, high int64) value {
	return parsed(to, numberKind(low, high), func(text string) (time.Duration, error) {
		n, err := ParseNumber(text, low, high)
		return time.Duration(min(max(n, -1), int64(forever/unit))) * unit, err
	})
}

func numberKind(low, high int64) string {
	if low == math.MinInt64 {
		return "number"
	}
	if high >= math.MaxInt32 {
		return fmt.Sprintf("%d or more", low)
	}
	return fmt.Sprintf("%d to %d", low, high)
}

// list is a comma-separated list.
func list[T any](to *[]T, kind string, parse func(entry string) (T, error)) value {
	return parsed(to, "list of "+kind, func(text string) (all []T, err error) {
		for _, entry := range SplitList(text) {
			v, err := parse(entry)
			if err != nil {
				return nil, err
			}
			all = append(all, v)
		}
		return all, nil
	})
}

const repeatedKind = "text, repeatable"

// repeated is a flag that can be given several times.
func repeated(to *[]string) value {
	return parsed(to, repeatedKind, func(text string) ([]string, error) { return append(*to, text), nil })
}

// ParseNumber reads a whole number within bounds.
func ParseNumber(value string, low, high int64) (int64, error) {
	n, err := strconv.ParseInt(value, 10, 64)
	switch {
	case err != nil:
		return 0, fmt.Errorf("%q is not a whole number", value)
	case n < low:
		return 0, fmt.Errorf("%d is too small; use at least %d", n, low)
	case n > high:
		return 0, fmt.Errorf("%d is too large; use at most %d", n, high)
	}
	return n, nil
}

// SplitList splits a comma-separated list and drops blanks and empty entries.
func SplitList(text string) []string {
	var list []string
	for entry := range strings.SplitSeq(text, ",") {
		if entry = strings.Trim(entry, " \t\n\f\r"); entry != "" {
			list = append(list, entry)
		}
	}
	return list
}
