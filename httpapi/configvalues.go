package httpapi

import (
	"encoding/json"
	"errors"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// configValues has configs as people write them in JSON. For Kafka, each value is a string.
type configValues map[string]json.RawMessage

func (*configValues) expected() string {
	return `an object with each name once, such as {"retention.ms": 1000}`
}

func (*configValues) schema() schema {
	return schema{Type: types{"object"}, Others: &schema{AnyOf: []schema{
		stringSchema().orNull(), {Type: types{"number", "boolean"}}, {Type: types{"array"}, Items: new(stringSchema())},
	}}}
}

// UnmarshalJSON implements json.Unmarshaler.
func (c *configValues) UnmarshalJSON(text []byte) error {
	*c = configValues{}
	return eachMember(text, func(name string, value json.RawMessage) error {
		if _, ok := (*c)[name]; ok {
			return errors.New("repeated name")
		}
		(*c)[name] = value
		return nil
	})
}

// texts returns the values as Kafka has them, and nil for null.
func (c configValues) texts() (map[string]*string, *problem) {
	if c == nil {
		return nil, nil
	}
	all := map[string]*string{}
	for _, name := range slices.Sorted(maps.Keys(c)) {
		text, ok := configText(c[name])
		if !ok {
			return nil, badRequest("The config %s must be a string, a number, true, false, a list of strings "+
				"or null, not %s.", quoted(name), excerpt(c[name]))
		}
		all[name] = text
	}
	return all, nil
}

// configText converts one value of valid JSON.
func configText(value json.RawMessage) (text *string, ok bool) {
	switch value[0] {
	case '{':
		return nil, false
	case '"', 'n':
		err := json.Unmarshal(value, &text)
		return text, err == nil
	case '[':
		var items []string
		err := unmarshalList(value, &items)
		return new(strings.Join(items, ",")), err == nil
	}
	// Many languages write a computed integer as 86400000.0 or 8.64e7, which Kafka refuses. Above
	// 2^53 such a number has lost digits, and stays as it is.
	if f, err := strconv.ParseFloat(string(value), 64); err == nil && f == math.Trunc(f) && math.Abs(f) < 1<<53 {
		return new(strconv.FormatInt(int64(f), 10)), true
	}
	return new(string(value)), true
}
