package httpapi

// This file has the lists and maps that the body of a request may contain. They refuse what encoding/json would accept
// silently: a null in a list, and a repeated name in an object.
//
// The errors of their UnmarshalJSON methods never reach a client. parseBody answers with the text of the type's method
// expected instead. A method schema describes a type in /openapi.json.

import (
	"encoding/json"
	"errors"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"yakt/records"
)

// idList is a list of broker ids. In a plain []int32, encoding/json would read a null as broker 0.
type idList []int32

func (*idList) expected() string { return "a list of broker ids" }

// UnmarshalJSON implements json.Unmarshaler.
func (l *idList) UnmarshalJSON(text []byte) error { return unmarshalList(text, (*[]int32)(l)) }

// uuidList is a list of directory ids.
type uuidList []records.UUID

func (*uuidList) expected() string { return "a list of directory ids of 22 characters each" }

// UnmarshalJSON implements json.Unmarshaler.
func (l *uuidList) UnmarshalJSON(text []byte) error { return unmarshalList(text, (*[]records.UUID)(l)) }

// stringList is a list of strings.
type stringList []string

func (*stringList) expected() string { return "a list of strings" }

// UnmarshalJSON implements json.Unmarshaler.
func (l *stringList) UnmarshalJSON(text []byte) error { return unmarshalList(text, (*[]string)(l)) }

// ignoredValue is a field that a body may have only because a response has it. It takes any value.
type ignoredValue []byte

func (*ignoredValue) expected() string { return "any value" }

func (*ignoredValue) schema() schema { return schema{} }

// UnmarshalJSON implements json.Unmarshaler.
func (i *ignoredValue) UnmarshalJSON(text []byte) error {
	*i = slices.Clone(text)
	return nil
}

// unmarshalList parses a JSON array in which no element may be null.
func unmarshalList[T any](text []byte, into *[]T) error {
	var elements []*T // With pointers, a null shows as nil.
	if err := json.Unmarshal(text, &elements); err != nil {
		return err
	}

	*into = []T{} // An empty list must differ from a missing one, which is nil.
	for _, element := range elements {
		if element == nil {
			return errors.New("null in a list")
		}
		*into = append(*into, *element)
	}
	return nil
}

// stringMap is an object with string values and without repeated names.
type stringMap map[string]string

func (*stringMap) expected() string {
	return `an object with string values, each name once, such as {"retention.ms": "1000"}`
}

// UnmarshalJSON implements json.Unmarshaler.
func (m *stringMap) UnmarshalJSON(text []byte) error {
	members := stringMap{}
	*m = members
	return eachMember(text, func(name string, value json.RawMessage) error {
		var parsed *string // With a pointer, a null shows as nil.
		err := json.Unmarshal(value, &parsed)
		if err != nil || parsed == nil {
			return errors.New("not a string")
		}

		if _, ok := members[name]; ok {
			return errors.New("repeated name")
		}
		members[name] = *parsed
		return nil
	})
}

// quotaValues has quotas by key, with nil for a null.
type quotaValues map[string]*float64

func (*quotaValues) expected() string {
	return `an object with numbers or null, each name once, such as {"producer_byte_rate": 1048576}`
}

// UnmarshalJSON implements json.Unmarshaler.
func (q *quotaValues) UnmarshalJSON(text []byte) error {
	members := quotaValues{}
	*q = members
	return eachMember(text, func(name string, value json.RawMessage) error {
		if _, ok := members[name]; ok {
			return errors.New("repeated name")
		}

		var parsed *float64
		err := json.Unmarshal(value, &parsed)
		members[name] = parsed
		return err
	})
}

// configValues has configs as people write them in JSON: strings, numbers, booleans, lists of strings, or null. For
// Kafka each value is a string, and the method texts converts them.
type configValues map[string]json.RawMessage

func (*configValues) expected() string {
	return `an object with each name once, such as {"retention.ms": 1000}`
}

func (*configValues) schema() schema {
	value := schema{AnyOf: []schema{
		stringSchema().orNull(),
		{Type: jsonTypes{"number", "boolean"}},
		{Type: jsonTypes{"array"}, Items: new(stringSchema())},
	}}
	return schema{Type: jsonTypes{"object"}, AdditionalProperties: &value}
}

// UnmarshalJSON implements json.Unmarshaler.
func (c *configValues) UnmarshalJSON(text []byte) error {
	members := configValues{}
	*c = members
	return eachMember(text, func(name string, value json.RawMessage) error {
		if _, ok := members[name]; ok {
			return errors.New("repeated name")
		}
		members[name] = value
		return nil
	})
}

// texts returns the values as Kafka has them, with nil for a null. The map is nil if the body has no such field.
func (c configValues) texts() (map[string]*string, *problem) {
	if c == nil {
		return nil, nil
	}

	// The names are sorted, so that the same body always gets the same problem.
	all := map[string]*string{}
	for _, name := range slices.Sorted(maps.Keys(c)) {
		text, ok := configText(c[name])
		if !ok {
			// The problem does not repeat the value, which may be a secret.
			return nil, badRequest("The config %s must be a string, a number, true, false, a list of strings or null.",
				quoted(name))
		}
		all[name] = text
	}
	return all, nil
}

// configText converts one value of valid JSON to the text of a config, or to nil if it is null. ok is false if no
// config can have such a value.
func configText(value json.RawMessage) (text *string, ok bool) {
	// The first character tells the kind of a JSON value.
	switch value[0] {
	case '{':
		return nil, false
	case '"', 'n': // This is a string, or null.
		err := json.Unmarshal(value, &text)
		return text, err == nil
	case '[':
		var items []string
		err := unmarshalList(value, &items)
		return new(strings.Join(items, ",")), err == nil
	default:
		return new(numberOrBooleanText(string(value))), true
	}
}

// exactIntegerLimit is the size from which on a floating-point number can no longer hold each integer.
const exactIntegerLimit = 1 << 53

// numberOrBooleanText returns the text of a config for a number or a boolean in JSON. Many languages write a computed
// integer as 86400000.0 or 8.64e7, which Kafka refuses. Such a number becomes plain digits. All else stays as it is.
func numberOrBooleanText(literal string) string {
	number, err := strconv.ParseFloat(literal, 64)
	if err != nil {
		return literal
	}

	isInteger := number == math.Trunc(number)
	isExact := math.Abs(number) < exactIntegerLimit // A larger number may have lost digits.
	if isInteger && isExact {
		return strconv.FormatInt(int64(number), 10)
	}
	return literal
}
