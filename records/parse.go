package records

// This file reads records from the JSON that json.go and Apache's JSON converters print. The codec splits a JSON
// object into its members, and walks the record's list of fields. Each field takes its own member, so a member that
// is left at the end belongs to no field.
//
// The parse methods get the name of a field, for errors, and the JSON text of its value. They report an error through
// c.fail, which keeps only the first one. The value that they return then has no meaning.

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

// UnmarshalJSON reads what AppendJSON appends. It fails for a member that the version does not
// have, and for a missing member unless that is a tagged field.
func UnmarshalJSON(k Key, version int16, data []byte) (Record, error) {
	r, ok := newRecord(k)
	if !ok || version > HighestVersion(k) {
		return nil, fmt.Errorf("records: %v has no version %d", k, version)
	}
	if err := unmarshalJSON(r, k, version, data); err != nil {
		return nil, err
	}
	return r, nil
}

// unmarshalJSON fills a new record of either kind from JSON. An error names recordType.
func unmarshalJSON(body fieldLister, recordType fmt.Stringer, version int16, data []byte) error {
	c := newCodec()
	defer c.free()

	c.begin(version)
	c.parse("the text", bytes.TrimSpace(data), body)
	if c.err != nil {
		return fmt.Errorf("records: %v version %d from JSON: %w", recordType, version, c.err)
	}
	return nil
}

// parse fills a struct, which must be new, from a JSON object.
func (c *codec) parse(name string, text []byte, s fieldLister) {
	// The object may be inside another one, whose walk continues afterwards.
	outerMembers := c.members
	defer func() { c.members = outerMembers }()

	c.mode = parsing
	c.members = nil
	err := json.Unmarshal(text, &c.members)
	if err != nil || c.members == nil { // The text null causes no error, but leaves the map nil.
		c.fail(name, "is %.40q, not a JSON object", text)
		return
	}

	s.fields(c)

	if len(c.members) > 0 {
		// The error names the first one in the alphabet, so that it does not depend on the order of the map.
		leftOver := slices.Collect(maps.Keys(c.members))
		c.fail(slices.Min(leftOver), "is not a field of version %d", c.version)
	}
}

// takeMember removes a member from the current object and returns its value. It fails if there is none.
func (c *codec) takeMember(name string) []byte {
	text, ok := c.members[name]
	if !ok {
		c.fail(name, "is missing")
	}
	delete(c.members, name)
	return text
}

// isNull reports whether a JSON value is null. json.Unmarshal accepts null for each type, so a field that cannot be
// null has to ask.
func isNull(text []byte) bool { return string(text) == "null" }

func (c *codec) parseBool(name string, text []byte) bool {
	if string(text) != "true" && string(text) != "false" {
		c.fail(name, "is %.40q, neither true nor false", text)
	}
	return string(text) == "true"
}

// parseInt reads a whole number, and fails if T cannot hold it.
func parseInt[T int8 | int16 | uint16 | int32 | int64](c *codec, name string, text []byte) T {
	v, err := strconv.ParseInt(string(text), 10, 64)
	fits := int64(T(v)) == v
	if err != nil || !fits {
		c.fail(name, "is %.40q, not a whole number of type %T", text, T(0))
	}
	return T(v)
}

// javaNaNBits are the bits of Java's NaN, which differ from those of Go's.
const javaNaNBits = 0x7ff8 << 48

// parseDouble reads what appendDouble writes, and any other JSON number.
func (c *codec) parseDouble(name string, text []byte) float64 {
	switch string(text) {
	case `"NaN"`:
		return math.Float64frombits(javaNaNBits)
	case `"Infinity"`:
		return math.Inf(1)
	case `"-Infinity"`:
		return math.Inf(-1)
	}

	v, err := strconv.ParseFloat(string(text), 64)
	if err != nil {
		c.fail(name, "is %.40q, not a 64-bit floating-point number", text)
	}
	return v
}

// parseString reads a string that cannot be null.
func (c *codec) parseString(name string, text []byte) string {
	var s string
	err := json.Unmarshal(text, &s)
	if err != nil || isNull(text) {
		c.fail(name, "is %.40q, not a JSON string", text)
	}
	return s
}

// parseUUID reads a string with Kafka's text form of an id.
func (c *codec) parseUUID(name string, text []byte) UUID {
	id, err := ParseUUID(c.parseString(name, text))
	if err != nil {
		c.fail(name, "is invalid: %w", err)
	}
	return id
}

// parseBytes reads a string in base64. An empty one becomes nil, as it does when a record is read from bytes.
func (c *codec) parseBytes(name string, text []byte) []byte {
	encoded := c.parseString(name, text)
	data, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		c.fail(name, "is invalid: %w", err)
	}
	if len(data) == 0 {
		return nil
	}
	return data
}

// parseList takes a member that is a JSON array, or null if the list is nullable, and parses each element.
func parseList[T any](c *codec, name string, nullable bool, parseElement func(*codec, string, []byte) T) []T {
	text := c.takeMember(name)
	if nullable && isNull(text) {
		return nil
	}

	var elements []json.RawMessage
	err := json.Unmarshal(text, &elements)
	if err != nil || isNull(text) {
		c.fail(name, "is %.40q, not a JSON array", text)
	}

	list := emptyOrNil[T](0, nullable)
	for _, element := range elements {
		if c.err != nil {
			break
		}
		list = append(list, parseElement(c, name, element))
	}
	return list
}
