package httpapi

// This file converts the configs in the body of a request to the strings that Kafka has.

import (
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
)

// configTexts returns the values as Kafka has them, with nil for a null. The map is nil if the body has no such field.
func configTexts(values api.ConfigValues) (map[string]*string, *rest.Problem) {
	if values == nil {
		return nil, nil
	}

	// The names are sorted, so that the same body always gets the same problem.
	all := map[string]*string{}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		text, ok := configText(values[name])
		if !ok {
			// The problem does not repeat the value, which may be a secret.
			return nil, rest.BadRequest("The config %s must be a string, a number, true, false, a list of strings or null.",
				rest.Quoted(name))
		}
		all[name] = text
	}
	return all, nil
}

// configText converts one value to the text of a config, or to nil if it is null. ok is false if no config can have such
// a value.
func configText(value any) (text *string, ok bool) {
	switch value := value.(type) {
	case nil:
		return nil, true
	case string:
		return &value, true
	case bool:
		return new(strconv.FormatBool(value)), true
	case json.Number:
		return new(numberText(value)), true
	case []any:
		var items []string
		for _, item := range value {
			text, isString := item.(string)
			if !isString {
				return nil, false
			}
			items = append(items, text)
		}
		return new(strings.Join(items, ",")), true
	default:
		return nil, false
	}
}

// exactIntegerLimit is the size from which on a floating-point number can no longer hold each integer.
const exactIntegerLimit = 1 << 53

// numberText returns the text of a config for a number. Many languages write a computed integer as 86400000.0 or 8.64e7,
// which Kafka refuses. Such a number becomes plain digits. All others stay as they are.
func numberText(literal json.Number) string {
	number, err := literal.Float64()
	isInteger := err == nil && number == math.Trunc(number)
	isExact := math.Abs(number) < exactIntegerLimit // A larger number may have lost digits.
	if isInteger && isExact {
		return strconv.FormatInt(int64(number), 10)
	}
	return literal.String()
}
