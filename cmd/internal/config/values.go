package config

// This file has the types of settings, such as numbers, durations and lists. A row in table.go calls one of these
// functions with a pointer to its field in Settings. The result parses a text into that field, whether the text is the
// default, a property or a flag.

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"yakt/controller"
	"yakt/controller/configs"
)

// A value is the type of a setting, bound to its field in Settings.
type value struct {
	// kind describes the type on the reference page, such as "boolean". It is empty for a key that is only named there.
	kind string
	// set parses a text and stores the result in the field. After an error, the field is unchanged.
	set func(text string) error
	// optional says that a key without a value is no mistake. It then counts as unset.
	optional bool
	// lenient says that a mistake does not stop a node with data, because a release of YAKt has accepted it.
	lenient bool
}

// These kinds also decide how the code treats a value.
const (
	// booleanKind is for a flag that needs no text.
	booleanKind = "boolean"
	// repeatedKind is for a flag that can be given several times.
	repeatedKind = "text, repeatable"
	// secretKind is for a password, which is never shown.
	secretKind = "secret"
	// pemKind is for a key or certificates in the PEM format, which are never shown either.
	pemKind = "PEM text"
)

// passedThrough returns a value that has no field, and accepts any text. Other code reads it from Settings.Properties.
func passedThrough(kind string) value {
	acceptAny := func(string) error { return nil }
	return value{kind: kind, set: acceptAny, optional: true}
}

// checked returns a value that has no field, since other code reads it from Settings.Properties. check comes from package
// configs, and returns a sentence about a bad text, or "".
func checked(key string, check func(text string) (problem string)) value {
	set := func(text string) error {
		problem := check(text)
		if problem == "" {
			return nil
		}

		// An error has no full stop, and the caller puts the key before it.
		problem = strings.TrimSuffix(problem, ".")
		problem = strings.TrimPrefix(problem, key+" ")
		return errors.New(problem)
	}
	return value{set: set}
}

// extraConfigs is the value of the keys that declare the configs of newer brokers. It only checks their syntax.
var extraConfigs = value{
	kind:     "list of NAME:TYPE",
	optional: true,
	set: func(text string) error {
		_, err := configs.Extra(text)
		return err
	},
}

// parsed returns a value that stores the result of a parser in a field.
func parsed[T any](field *T, kind string, parse func(text string) (T, error)) value {
	set := func(text string) error {
		result, err := parse(text)
		if err != nil {
			return err
		}
		*field = result
		return nil
	}
	return value{kind: kind, set: set}
}

// optional lets the key of a value be empty, which then counts as unset.
func optional(v value) value {
	v.optional = true
	return v
}

// lenient makes a value optional, and turns its mistakes into warnings on a node with data.
func lenient(v value) value {
	v.optional = true
	v.lenient = true
	return v
}

// text returns a value that stores any text as it is.
func text[T ~string | ~[]byte](field *T) value {
	return parsed(field, "text", func(text string) (T, error) { return T(text), nil })
}

// choice returns a value that accepts one of two or more words.
func choice(field *string, choices ...string) value {
	last := len(choices) - 1
	listing := strings.Join(choices[:last], ", ") + " or " + choices[last]

	return parsed(field, listing, func(text string) (string, error) {
		if !slices.Contains(choices, text) {
			return "", fmt.Errorf("%q is not supported; use %s", text, listing)
		}
		return text, nil
	})
}

// boolean returns a value that accepts true and false, by the rules of Kafka's configs.
func boolean(field *bool) value {
	return parsed(field, booleanKind, func(text string) (bool, error) {
		on, ok := configs.ParseBool(text)
		if !ok {
			return false, fmt.Errorf("%q is not a boolean; use true or false", text)
		}
		return on, nil
	})
}

// listing returns a boolean value whose field also shows that it is not set.
func listing(field *controller.Listing) value {
	var on bool
	asBoolean := boolean(&on)
	return parsed(field, booleanKind, func(text string) (controller.Listing, error) {
		if err := asBoolean.set(text); err != nil || !on {
			return controller.ListNever, err
		}
		return controller.ListAlways, nil
	})
}

// number returns a value that accepts a whole number from low to high. Both bounds must fit into T.
func number[T int | int16 | int32 | int64](field *T, low, high int64) value {
	return parsed(field, numberKind(low, high), func(text string) (T, error) {
		n, err := ParseNumber(text, low, high)
		return T(n), err
	})
}

// forever is the longest duration of a setting. People write Java's largest long to mean "never", and the result must
// survive being added to a time.
const forever = 100 * 365 * 24 * time.Hour

// duration returns a value that accepts a whole number of units from low to high.
func duration(field *time.Duration, unit time.Duration, low, high int64) value {
	return parsed(field, numberKind(low, high), func(text string) (time.Duration, error) {
		units, err := ParseNumber(text, low, high)
		if err != nil {
			return 0, err
		}

		// Without these limits, the multiplication could overflow. All negative numbers mean the same.
		units = max(units, -1)
		units = min(units, int64(forever/unit))
		return time.Duration(units) * unit, nil
	})
}

// optionalDuration is like duration, but its field stays nil unless the key has a value. That tells 0 from unset.
func optionalDuration(field **time.Duration, unit time.Duration, low, high int64) value {
	given := new(time.Duration)
	asDuration := duration(given, unit, low, high)
	return optional(parsed(field, asDuration.kind, func(text string) (*time.Duration, error) {
		return given, asDuration.set(text)
	}))
}

// numberKind describes a range of numbers for the reference page. It leaves out a bound that only comes from the type.
func numberKind(low, high int64) string {
	if low == math.MinInt64 {
		return "number"
	}
	if high >= math.MaxInt32 {
		return fmt.Sprintf("%d or more", low)
	}
	return fmt.Sprintf("%d to %d", low, high)
}

// list returns a value that accepts a comma-separated list. entryKind describes one entry.
func list[T any](field *[]T, entryKind string, parseEntry func(entry string) (T, error)) value {
	return parsed(field, "list of "+entryKind, func(text string) ([]T, error) {
		var all []T
		for _, entry := range SplitList(text) {
			result, err := parseEntry(entry)
			if err != nil {
				return nil, err
			}
			all = append(all, result)
		}
		return all, nil
	})
}

// repeated returns the value of a flag that can be given several times. Each text is appended to the field.
func repeated(field *[]string) value {
	return parsed(field, repeatedKind, func(text string) ([]string, error) { return append(*field, text), nil })
}

// ParseNumber reads a whole number from low to high, both included.
func ParseNumber(text string, low, high int64) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case err != nil:
		return 0, fmt.Errorf("%q is not a whole number", text)
	case n < low:
		return 0, fmt.Errorf("%d is too small; use at least %d", n, low)
	case n > high:
		return 0, fmt.Errorf("%d is too large; use at most %d", n, high)
	}
	return n, nil
}

// SplitList splits a comma-separated list. It removes the blanks around each entry, and drops empty entries.
func SplitList(text string) []string {
	var entries []string
	for entry := range strings.SplitSeq(text, ",") {
		entry = strings.Trim(entry, " \t\n\f\r")
		if entry != "" {
			entries = append(entries, entry)
		}
	}
	return entries
}
