package records

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
)

// UnmarshalJSON reads what MarshalJSON returns. It fails for a member that the version does not
// have, and for a missing member unless that is a tagged field.
func UnmarshalJSON(k Key, version int16, data []byte) (Record, error) {
	r, ok := NewRecord(k)
	if !ok || version > HighestVersion(k) {
		return nil, fmt.Errorf("records: %v has no version %d", k, version)
	}
	if err := unmarshalJSON(r.(fieldLister), k, version, data); err != nil {
		return nil, err
	}
	return r, nil
}

// UnmarshalControlJSON reads what MarshalControlJSON returns.
func UnmarshalControlJSON(t ControlType, data []byte) (ControlRecord, error) {
	r, err := newControlRecord(t)
	if err != nil {
		return nil, err
	}
	if err := unmarshalJSON(r.(fieldLister), t, 0, data); err != nil {
		return nil, err
	}
	return r, nil
}

func unmarshalJSON(f fieldLister, name fmt.Stringer, version int16, data []byte) error {
	c := newCodec()
	defer c.free()
	c.begin(version)
	c.parse("the text", bytes.TrimSpace(data), f)
	if c.err != nil {
		return fmt.Errorf("records: %v version %d from JSON: %w", name, version, c.err)
	}
	return nil
}

// parse fills the struct, which must be new, from a JSON object.
func (c *codec) parse(name string, text []byte, r fieldLister) {
	outer := c.members
	defer func() { c.members = outer }()
	c.mode, c.members = parsing, nil
	if err := json.Unmarshal(text, &c.members); err != nil || c.members == nil {
		c.fail(name, "is %.40q, not a JSON object", text)
		return
	}
	r.fields(c)
	if len(c.members) > 0 {
		c.fail(slices.Min(slices.Collect(maps.Keys(c.members))), "is not a field of version %d", c.version)
	}
}

// takeMember removes a member from the current object and returns its value.
func (c *codec) takeMember(name string) []byte {
	text, ok := c.members[name]
	if !ok {
		c.fail(name, "is missing")
	}
	delete(c.members, name)
	return text
}

func isNull(text []byte) bool { return string(text) == "null" }

func (c *codec) parseBool(name string, text []byte) bool {
	if string(text) != "true" && string(text) != "false" {
		c.fail(name, "is %.40q, neither true nor false", text)
	}
	return string(text) == "true"
}

func parseInt[T int8 | int16 | uint16 | int32 | int64](c *codec, name string, text []byte) T {
	v, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil || int64(T(v)) != v {
		c.fail(name, "is %.40q, not a whole number of type %T", text, T(0))
	}
	return T(v)
}

// parseDouble reads what appendDouble writes, and any other JSON number.
func (c *codec) parseDouble(name string, text []byte) float64 {
	switch string(text) {
	case `"NaN"`:
		return math.Float64frombits(0x7ff8 << 48) // Java's NaN, which differs from Go's
	case `"Infinity"`:
		return math.Inf(1)
	case `"-Infinity"`:
		return math.Inf(-1)
	}
	v, err := strconv.ParseFloat(string(text), 64)
	if err != nil {
		c.fail(name, "is %.40q, not a number of 64 bits", text)
	}
	return v
}

func (c *codec) parseString(name string, text []byte) (s string) {
	if isNull(text) || json.Unmarshal(text, &s) != nil {
		c.fail(name, "is %.40q, not a JSON string", text)
	}
	return s
}

func (c *codec) parseUUID(name string, text []byte) UUID {
	u, err := ParseUUID(c.parseString(name, text))
	if err != nil {
		c.fail(name, "is invalid: %w", err)
	}
	return u
}

func (c *codec) parseBytes(name string, text []byte) []byte {
	b, err := base64.StdEncoding.DecodeString(c.parseString(name, text))
	if err != nil {
		c.fail(name, "is invalid: %w", err)
	}
	if len(b) == 0 {
		return nil
	}
	return b
}

// parseList reads a member that is a JSON array, or null if the list is nullable.
func parseList[T any](c *codec, name string, nullable bool, value func(*codec, string, []byte) T) []T {
	text := c.takeMember(name)
	if nullable && isNull(text) {
		return nil
	}
	var elements []json.RawMessage
	if isNull(text) || json.Unmarshal(text, &elements) != nil {
		c.fail(name, "is %.40q, not a JSON array", text)
	}
	list := emptyOrNil[T](0, nullable)
	for i := 0; i < len(elements) && c.err == nil; i++ {
		list = append(list, value(c, name, elements[i]))
	}
	return list
}
