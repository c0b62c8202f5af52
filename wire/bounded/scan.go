package bounded

// This file reads an encoded body by its layout, without decoding it. It must accept every body that kmsg accepts, so it
// takes any negative length for null.

import (
	"github.com/twmb/franz-go/pkg/kbin"
)

// count returns the entries of a body, as MaxEntries counts them. complete is false if the body ends early.
func (l layout) count(body []byte) (entries int, complete bool) {
	s := scanner{Reader: kbin.Reader{Src: body}, flexible: l.flexible}
	s.skip(&l.body)
	return s.entries, s.Ok()
}

// firstEntries returns a complete body without its tagged fields, and with only the first entry of each list.
func (l layout) firstEntries(body []byte) []byte {
	s := scanner{Reader: kbin.Reader{Src: body}, flexible: l.flexible}
	return s.appendFirstEntries(nil, &l.body)
}

// A scanner moves through a body.
type scanner struct {
	kbin.Reader
	flexible bool
	// entries counts what the scanner has skipped.
	entries int
}

// absent is the first byte of an optionalField without a value.
const absent = -1

// skip moves past a value, and counts its entries.
func (s *scanner) skip(f *field) {
	switch f.kind {
	case fixedField:
		s.Span(f.size)
	case stringField, bytesField:
		s.Span(s.length(f))
	case optionalField:
		if s.Int8() != absent {
			s.skip(&f.parts[0])
		}
	case structField:
		for i := range f.parts {
			s.skip(&f.parts[i])
		}
		s.skipTags()
	case entryList, replicaList:
		length := s.length(f)
		if f.kind == entryList {
			s.entries += length
		}
		s.skipEach(&f.parts[0], length)
	}
}

// skipEach moves past a number of entries of a list.
func (s *scanner) skipEach(entry *field, count int) {
	for ; count > 0 && s.Ok(); count-- {
		s.skip(entry)
	}
}

// skipTags moves past the tagged fields at the end of a struct, and counts them.
func (s *scanner) skipTags() {
	if !s.flexible {
		return
	}
	for count := s.Uvarint(); count > 0 && s.Ok(); count-- {
		s.entries += entriesPerTag
		s.Uvarint() // the tag
		s.Span(int(s.Uvarint()))
	}
}

// length reads the length of a string, of bytes or of a list. That of null is 0.
func (s *scanner) length(f *field) int {
	switch {
	case s.flexible:
		return max(int(int32(s.Uvarint()))-1, 0)
	case f.kind == stringField:
		return max(int(s.Int16()), 0)
	default:
		return max(int(s.Int32()), 0)
	}
}

// appendFirstEntries moves past a value, and appends what firstEntries keeps of it.
func (s *scanner) appendFirstEntries(dst []byte, f *field) []byte {
	switch f.kind {
	case structField:
		for i := range f.parts {
			dst = s.appendFirstEntries(dst, &f.parts[i])
		}
		s.skipTags()
		if s.flexible {
			dst = append(dst, 0) // the number of tagged fields
		}
		return dst

	case entryList:
		length := s.length(f)
		if s.flexible {
			dst = kbin.AppendCompactArrayLen(dst, min(length, 1))
		} else {
			dst = kbin.AppendArrayLen(dst, min(length, 1))
		}
		if length > 0 {
			dst = s.appendFirstEntries(dst, &f.parts[0])
			s.skipEach(&f.parts[0], length-1)
		}
		return dst

	case optionalField:
		marker := s.Int8()
		dst = kbin.AppendInt8(dst, marker)
		if marker == absent {
			return dst
		}
		return s.appendFirstEntries(dst, &f.parts[0])

	default:
		start := s.Src
		s.skip(f)
		return append(dst, start[:len(start)-len(s.Src)]...)
	}
}
