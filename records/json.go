package records

// This file prints records as JSON. The text is the one that the JSON converters
// generated from Kafka's schemas print, such as TopicRecordJsonConverter, down to the spelling of escapes and
// numbers. The codec prints a record by walking its list of fields in the mode printing.

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"
)

// AppendJSON appends the record as Apache's JSON converter prints it for the version. The members
// are in the schema's order, and tagged fields appear only if they differ from their default.
// Unknown tagged fields do not appear. Readers must not use floats, because integers can exceed
// 2^53.
func AppendJSON(dst []byte, r Record, version int16) ([]byte, error) {
	key := r.APIKey()
	if version > HighestVersion(key) {
		return dst, errNoVersion(key, int32(version))
	}
	return appendJSON(dst, r, key, version)
}

// AppendControlJSON appends the control record as Apache's JSON converter prints it.
func AppendControlJSON(dst []byte, r ControlRecord) ([]byte, error) {
	return appendJSON(dst, r, r.ControlType(), controlVersion)
}

// appendJSON appends a record of either kind. After an error, which names recordType, it returns dst as it was.
func appendJSON(dst []byte, body fieldLister, recordType fmt.Stringer, version int16) ([]byte, error) {
	c := newCodec()
	defer c.free()

	c.begin(version)
	c.output = dst
	c.print(body)
	if c.err != nil {
		return dst, fmt.Errorf("records: %v version %d to JSON: %w", recordType, version, c.err)
	}
	return c.output, nil
}

// print appends a struct as a JSON object.
func (c *codec) print(s fieldLister) {
	// The object may be inside another one, which is continued afterwards.
	outerHasMember := c.hasMember

	c.mode = printing
	c.hasMember = false
	c.output = append(c.output, '{')
	s.fields(c)
	c.output = append(c.output, '}')

	c.hasMember = outerHasMember
}

// printName begins a member of the current JSON object. The caller appends its value.
func (c *codec) printName(name string) {
	if c.hasMember {
		c.output = append(c.output, ',')
	}
	c.hasMember = true

	c.output = append(c.output, '"')
	c.output = append(c.output, name...)
	c.output = append(c.output, '"', ':')
}

// printInt appends a member whose value is an integer.
func (c *codec) printInt(name string, v int64) {
	c.printName(name)
	c.output = strconv.AppendInt(c.output, v, 10)
}

// printList appends a member whose value is a JSON array, or null if the list is nullable and nil.
func printList[T any](c *codec, name string, list []T, nullable bool, printElement func(*T)) {
	c.printName(name)
	if list == nil && nullable {
		c.output = append(c.output, "null"...)
		return
	}

	c.output = append(c.output, '[')
	for i := range list {
		if i > 0 {
			c.output = append(c.output, ',')
		}
		printElement(&list[i])
	}
	c.output = append(c.output, ']')
}

// firstPrintable is the first character after the control characters, which JSON has to escape.
const firstPrintable = ' '

// shortEscapes has, for each control character, the letter of its escape, or 0 if JSON writes it with \u.
var shortEscapes = [firstPrintable]byte{'\b': 'b', '\f': 'f', '\n': 'n', '\r': 'r', '\t': 't'}

// appendJSONString appends s as a JSON string and escapes only the characters that JSON requires.
// Each byte that is not UTF-8 becomes U+FFFD.
func appendJSONString(dst []byte, s string) []byte {
	const hexDigits = "0123456789ABCDEF"

	dst = slices.Grow(dst, len(s)+2) // That is enough for the quotes and a string without escapes.
	dst = append(dst, '"')
	for _, r := range s {
		switch {
		case r == '"', r == '\\':
			dst = append(dst, '\\', byte(r))
		case r >= firstPrintable:
			dst = utf8.AppendRune(dst, r)
		case shortEscapes[r] != 0:
			dst = append(dst, '\\', shortEscapes[r])
		default:
			dst = append(dst, '\\', 'u', '0', '0', hexDigits[r>>4], hexDigits[r&0xf])
		}
	}
	return append(dst, '"')
}

// appendJSONUUID appends Kafka's text form of an id, in quotes.
func appendJSONUUID(dst []byte, id UUID) []byte {
	dst = append(dst, '"')
	dst = id.appendText(dst)
	return append(dst, '"')
}

// Java prints a double without an exponent if its magnitude is at least minPlainDouble and below plainDoubleLimit.
const (
	minPlainDouble   = 1e-3
	plainDoubleLimit = 1e7
)

// shortestDigits is the precision with which strconv prints the fewest digits that identify a number.
const shortestDigits = -1

// appendDouble appends v as Java's Double.toString prints it: the shortest digits that identify v, but at least two.
// NaN and the infinities are in quotes, because JSON has no such numbers.
func appendDouble(dst []byte, v float64) []byte {
	magnitude := math.Abs(v)
	switch {
	case math.IsNaN(v):
		return append(dst, `"NaN"`...)
	case math.IsInf(v, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(v, -1):
		return append(dst, `"-Infinity"`...)
	case magnitude < plainDoubleLimit && v == math.Trunc(v):
		return strconv.AppendFloat(dst, v, 'f', 1, 64) // A whole number, including zero, ends in ".0".
	case magnitude < plainDoubleLimit && magnitude >= minPlainDouble:
		return strconv.AppendFloat(dst, v, 'f', shortestDigits, 64)
	}
	return appendDoubleWithExponent(dst, v)
}

// appendDoubleWithExponent appends v as Java prints a very large or small number: with one digit before the point,
// at least one after it, and an exponent.
func appendDoubleWithExponent(dst []byte, v float64) []byte {
	var scratch [32]byte
	text := strconv.AppendFloat(scratch[:0], v, 'E', shortestDigits, 64) // The form is d[.ddd]E±xx.
	if !bytes.ContainsRune(text, '.') {
		// Java looks for the nearest number of two digits here: 4.9E-324, not 5.0E-324.
		text = strconv.AppendFloat(scratch[:0], v, 'E', 1, 64)
	}

	// The exponent is printed again, because Java's has no plus sign and no leading zero.
	exponentStart := bytes.IndexByte(text, 'E') + 1
	exponent, _ := strconv.Atoi(string(text[exponentStart:]))
	dst = append(dst, text[:exponentStart]...)
	return strconv.AppendInt(dst, int64(exponent), 10)
}
