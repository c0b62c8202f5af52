package records

import (
	"encoding/binary"
	"fmt"
	"strconv"
)

// This file has the fields that hold a list or a struct; values.go has the others. A nullable list
// distinguishes null (nil) from empty.

func (c *codec) int32s(name string, p *[]int32) { c.int32List(name, p, false) }

// tagInt32sOrNull codes a tagged list whose default is null.
func (c *codec) tagInt32sOrNull(tag uint32, since int16, name string, p *[]int32) {
	if c.skipsTagged(tag, *p != nil) {
		return
	}
	if c.beginTagged(tag, since, name, *p != nil, uvarintSize(uint32(len(*p))+1)+4*len(*p)) {
		c.int32List(name, p, true)
		c.endTagged()
	}
}

func (c *codec) int32List(name string, p *[]int32, nullable bool) {
	switch c.mode {
	case writing:
		buf := appendUvarint(c.output, uint32(len(*p))+1)
		for _, v := range *p {
			buf = binary.BigEndian.AppendUint32(buf, uint32(v))
		}
		c.output = buf
	case reading:
		n := c.takeLength(name, nullable)
		*p = emptyOrNil[int32](n, nullable)
		if n <= 0 {
			return
		}
		b := c.take(name, 4*n)
		if b == nil {
			return
		}
		s := make([]int32, n)
		for i := range s {
			s[i] = int32(binary.BigEndian.Uint32(b[4*i:]))
		}
		*p = s
	case printing:
		printList(c, name, *p, nullable, func(v *int32) { c.output = strconv.AppendInt(c.output, int64(*v), 10) })
	case parsing:
		*p = parseList(c, name, nullable, parseInt[int32])
	}
}

func (c *codec) uuidsSince(version int16, name string, p *[]UUID) {
	if c.checkFieldVersion(version, name, len(*p) > 0) {
		c.uuidList(name, p, false)
	}
}

// tagUUIDs codes a tagged list whose default is empty.
func (c *codec) tagUUIDs(tag uint32, since int16, name string, p *[]UUID) {
	if c.skipsTagged(tag, len(*p) > 0) {
		return
	}
	if c.beginTagged(tag, since, name, len(*p) > 0, uvarintSize(uint32(len(*p))+1)+16*len(*p)) {
		c.uuidList(name, p, false)
		c.endTagged()
	}
}

// tagUUIDsOrNull codes a tagged list whose default is null.
func (c *codec) tagUUIDsOrNull(tag uint32, since int16, name string, p *[]UUID) {
	if c.skipsTagged(tag, *p != nil) {
		return
	}
	if c.beginTagged(tag, since, name, *p != nil, uvarintSize(uint32(len(*p))+1)+16*len(*p)) {
		c.uuidList(name, p, true)
		c.endTagged()
	}
}

func (c *codec) uuidList(name string, p *[]UUID, nullable bool) {
	switch c.mode {
	case writing:
		buf := appendUvarint(c.output, uint32(len(*p))+1)
		for i := range *p {
			buf = append(buf, (*p)[i][:]...)
		}
		c.output = buf
	case reading:
		n := c.takeLength(name, nullable)
		*p = emptyOrNil[UUID](n, nullable)
		if n <= 0 {
			return
		}
		b := c.take(name, 16*n)
		if b == nil {
			return
		}
		s := make([]UUID, n)
		for i := range s {
			copy(s[i][:], b[16*i:])
		}
		*p = s
	case printing:
		printList(c, name, *p, nullable, func(v *UUID) { c.output = appendJSONUUID(c.output, *v) })
	case parsing:
		*p = parseList(c, name, nullable, (*codec).parseUUID)
	}
}

func (c *codec) strings(name string, p *[]string) {
	switch c.mode {
	case writing:
		c.output = appendUvarint(c.output, uint32(len(*p))+1)
		for _, s := range *p {
			c.writeString(name, s)
		}
	case reading:
		*p = readList(c, name, minStringSize, (*codec).readString)
	case printing:
		printList(c, name, *p, false, func(v *string) { c.output = appendJSONString(c.output, *v) })
	case parsing:
		*p = parseList(c, name, false, (*codec).parseString)
	}
}

// structs codes a list of structs, each with its own tagged section.
func structs[T any, P interface {
	*T
	fieldLister
}](c *codec, name string, p *[]T) {
	switch c.mode {
	case writing:
		c.output = appendUvarint(c.output, uint32(len(*p))+1)
		for i := range *p {
			c.write(P(&(*p)[i]))
		}
	case reading:
		*p = readList(c, name, minStructSize, func(c *codec, _ string, v *T) { c.read(P(v)) })
	case printing:
		printList(c, name, *p, false, func(v *T) { c.print(P(v)) })
	case parsing:
		*p = parseList(c, name, false, func(c *codec, name string, text []byte) (v T) {
			c.parse(name, text, P(&v))
			return v
		})
	}
}

// nestedStruct codes one struct inside another.
func (c *codec) nestedStruct(name string, r fieldLister) {
	switch c.mode {
	case writing:
		c.write(r)
	case reading:
		c.read(r)
	case printing:
		c.printName(name)
		c.print(r)
	case parsing:
		c.parse(name, c.takeMember(name), r)
	}
}

// The smallest elements of lists, in bytes. readList compares the declared length of a list with
// the rest of the input before it allocates.
const (
	minStringSize = 1 // the length of an empty string
	minStructSize = 3 // the lengths of two fields and an empty tagged section
)

// readList reads a list that cannot be null. Each element takes at least the given number of bytes.
func readList[T any](c *codec, name string, least int, value func(*codec, string, *T)) []T {
	n, left := c.takeLength(name, false), len(c.input)-c.pos
	if n > left/least {
		c.fail(name, "has %d elements in %d bytes", n, left)
	}
	if n <= 0 || c.err != nil {
		return nil
	}
	s := make([]T, n)
	for i := range s {
		if value(c, name, &s[i]); c.err != nil {
			c.err = fmt.Errorf("%s %d: %w", name, i, c.err)
			return nil
		}
	}
	return s
}

// printList prints a list as a JSON array, or as null if it is nullable and nil.
func printList[T any](c *codec, name string, list []T, nullable bool, value func(*T)) {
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
		value(&list[i])
	}
	c.output = append(c.output, ']')
}

// emptyOrNil returns the list for a length of 0 or -1. Only nullable lists distinguish the two.
func emptyOrNil[T any](n int, nullable bool) []T {
	if n == 0 && nullable {
		return []T{}
	}
	return nil
}
