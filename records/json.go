package records

import (
	"fmt"
	"math"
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
	f, ok := r.(fielder)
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
	f, ok := r.(fielder)
	if !ok {
		return dst, fmt.Errorf("records: %T is not a control record", r)
	}
	return appendJSON(dst, f, r.ControlType(), 0)
}

func appendJSON(dst []byte, f fielder, name fmt.Stringer, version int16) ([]byte, error) {
	c := newCodec()
	defer c.free()
	c.begin(version)
	c.buf = dst
	c.print(f)
	if c.err != nil {
		return dst, fmt.Errorf("records: %v version %d to JSON: %w", name, version, c.err)
	}
	return c.buf, nil
}

// appendJSONString appends s as a JSON string and escapes only the characters that JSON requires.
func appendJSONString(b []byte, s string) []byte {
	const hex = "0123456789ABCDEF"
	b = append(b, '"')
	done := 0
	for i := 0; i < len(s); {
		ch := s[i]
		if ch >= ' ' && ch != '"' && ch != '\\' && ch < utf8.RuneSelf {
			i++
			continue
		}
		if ch >= utf8.RuneSelf {
			r, n := utf8.DecodeRuneInString(s[i:])
			if r == utf8.RuneError && n == 1 {
				b = append(b, s[done:i]...)
				b = append(b, "\uFFFD"...)
				done = i + 1
			}
			i += n
			continue
		}
		b = append(b, s[done:i]...)
		switch ch {
		case '"', '\\':
			b = append(b, '\\', ch)
		case '\b':
			b = append(b, '\\', 'b')
		case '\f':
			b = append(b, '\\', 'f')
		case '\n':
			b = append(b, '\\', 'n')
		case '\r':
			b = append(b, '\\', 'r')
		case '\t':
			b = append(b, '\\', 't')
		default:
			b = append(b, '\\', 'u', '0', '0', hex[ch>>4], hex[ch&15])
		}
		i++
		done = i
	}
	b = append(b, s[done:]...)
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
	case v == 0 && math.Signbit(v):
		return append(b, "-0.0"...)
	case v == 0:
		return append(b, "0.0"...)
	}
	if v < 0 {
		b = append(b, '-')
		v = -v
	}
	var space [32]byte
	text := strconv.AppendFloat(space[:0], v, 'e', -1, 64) // d[.ddd]e±xx
	if text[1] != '.' {
		// Java looks for the nearest number of two digits here: 4.9E-324, not 5.0E-324.
		text = strconv.AppendFloat(space[:0], v, 'e', 1, 64)
	}
	e := len(text) - 1
	for text[e] != 'e' {
		e--
	}
	exp, _ := strconv.Atoi(string(text[e+1:]))
	digits := append([]byte{text[0]}, text[2:e]...)
	if exp < -3 || exp >= 7 {
		b = append(b, digits[0], '.')
		b = append(b, digits[1:]...)
		b = append(b, 'E')
		return strconv.AppendInt(b, int64(exp), 10)
	}
	if exp < 0 {
		b = append(b, "0."...)
		for range -exp - 1 {
			b = append(b, '0')
		}
		if len(digits) == 2 && digits[1] == '0' {
			digits = digits[:1]
		}
		return append(b, digits...)
	}
	for len(digits) < exp+2 {
		digits = append(digits, '0')
	}
	b = append(b, digits[:exp+1]...)
	b = append(b, '.')
	return append(b, digits[exp+1:]...)
}
