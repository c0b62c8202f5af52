package records

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"
)

// MarshalJSON returns what AppendJSON appends.
func MarshalJSON(r Record, version int16) ([]byte, error) { return AppendJSON(nil, r, version) }

// MarshalControlJSON returns what AppendControlJSON appends.
func MarshalControlJSON(r ControlRecord) ([]byte, error) { return AppendControlJSON(nil, r) }

// AppendJSON appends the record as Apache's JSON converter prints it for the version. The members
// are in the schema's order, and tagged fields appear only if they differ from their default.
// Unknown tagged fields do not appear. Readers must not use floats, because integers can exceed
// 2^53.
func AppendJSON(dst []byte, r Record, version int16) ([]byte, error) {
	k := r.APIKey()
	f, ok := r.(fieldLister)
	if !ok {
		return dst, fmt.Errorf("records: %T is not a metadata record", r)
	}
	if version > HighestVersion(k) {
		return dst, errNoVersion(k, int32(version))
	}
	return appendJSON(dst, f, k, version)
}

// AppendControlJSON appends the control record as Apache's JSON converter prints it.
func AppendControlJSON(dst []byte, r ControlRecord) ([]byte, error) {
	f, ok := r.(fieldLister)
	if !ok {
		return dst, fmt.Errorf("records: %T is not a control record", r)
	}
	return appendJSON(dst, f, r.ControlType(), 0)
}

func appendJSON(dst []byte, f fieldLister, name fmt.Stringer, version int16) ([]byte, error) {
	c := newCodec()
	defer c.free()
	c.begin(version)
	c.output = dst
	c.print(f)
	if c.err != nil {
		return dst, fmt.Errorf("records: %v version %d to JSON: %w", name, version, c.err)
	}
	return c.output, nil
}

// shortEscapes has the letters of the control characters that JSON writes without \u.
var shortEscapes = [' ']byte{'\b': 'b', '\f': 'f', '\n': 'n', '\r': 'r', '\t': 't'}

// appendJSONString appends s as a JSON string and escapes only the characters that JSON requires.
// Each byte that is not UTF-8 becomes U+FFFD.
func appendJSONString(b []byte, s string) []byte {
	const hex = "0123456789ABCDEF"
	b = append(slices.Grow(b, len(s)+2), '"')
	for _, r := range s {
		switch {
		case r == '"', r == '\\':
			b = append(b, '\\', byte(r))
		case r >= ' ':
			b = utf8.AppendRune(b, r)
		case shortEscapes[r] != 0:
			b = append(b, '\\', shortEscapes[r])
		default:
			b = append(b, '\\', 'u', '0', '0', hex[r>>4], hex[r&15])
		}
	}
	return append(b, '"')
}

func appendJSONUUID(b []byte, u UUID) []byte {
	b = append(b, '"')
	b = u.appendText(b)
	return append(b, '"')
}

// appendDouble appends v as Java's Double.toString prints it. NaN and the infinities are in quotes.
//
// Java prints the shortest digits that identify v, but at least two. From 10^-3 up to below 10^7
// it prints them around a decimal point, otherwise with one digit before the point and an exponent.
func appendDouble(b []byte, v float64) []byte {
	switch {
	case math.IsNaN(v):
		return append(b, `"NaN"`...)
	case math.IsInf(v, 1):
		return append(b, `"Infinity"`...)
	case math.IsInf(v, -1):
		return append(b, `"-Infinity"`...)
	case math.Abs(v) < 1e7 && v == math.Trunc(v):
		return strconv.AppendFloat(b, v, 'f', 1, 64)
	case math.Abs(v) < 1e7 && math.Abs(v) >= 1e-3:
		return strconv.AppendFloat(b, v, 'f', -1, 64)
	}
	var space [32]byte
	text := strconv.AppendFloat(space[:0], v, 'E', -1, 64) // d[.ddd]E±xx
	if !bytes.ContainsRune(text, '.') {
		// Java looks for the nearest number of two digits here: 4.9E-324, not 5.0E-324.
		text = strconv.AppendFloat(space[:0], v, 'E', 1, 64)
	}
	start := bytes.IndexByte(text, 'E') + 1
	exponent, _ := strconv.Atoi(string(text[start:])) // Java has no plus sign and no leading zero
	return strconv.AppendInt(append(b, text[:start]...), int64(exponent), 10)
}
