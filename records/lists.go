package records

// This file has the codec's methods for fields that hold a list or a struct; values.go has the others. A record lists
// its fields by calling these methods, each with the field's name in Kafka's schema and a pointer to the field.
//
// To "code" a field means to do what the codec's mode says: write it as bytes, read it from bytes, print it as JSON
// or parse it from JSON. In the modes for the tagged section, an untagged field does nothing. A method whose name
// begins with "tag" codes a tagged field (KIP-482), which is left out if it equals its default.
//
// A nullable list distinguishes null (nil) from empty. Any other list is read as nil if it is empty. No writer here
// handles null, since each nullable list is a tagged field with null as its default.

import (
	"encoding/binary"
	"fmt"
	"strconv"
)

// int32s codes an untagged list that cannot be null.
func (c *codec) int32s(name string, field *[]int32) { c.int32List(name, field, nullForbidden) }

// tagInt32sOrNull codes a tagged list whose default is null.
func (c *codec) tagInt32sOrNull(tag tagNumber, since sinceVersion, name string, field *[]int32) {
	hasValue := *field != nil
	if c.skipsTagged(tag, hasValue) {
		return
	}

	size := listSize(len(*field), int32Size)
	if c.beginTagged(tag, since, name, hasValue, size) {
		c.int32List(name, field, nullAllowed)
		c.endTagged()
	}
}

// int32List codes the length and the elements of a list of int32.
func (c *codec) int32List(name string, field *[]int32, nullable bool) {
	switch c.mode {
	case writing:
		output := appendLength(c.output, len(*field))
		for _, v := range *field {
			output = binary.BigEndian.AppendUint32(output, uint32(v))
		}
		c.output = output
	case reading:
		length := c.takeLength(name, nullable)
		*field = emptyOrNil[int32](length, nullable)
		if length <= 0 {
			return
		}

		// The bytes are taken before the list is allocated, because damaged input can declare any length.
		data := c.take(name, int32Size*length)
		if data == nil {
			return
		}
		list := make([]int32, length)
		for i := range list {
			list[i] = int32(binary.BigEndian.Uint32(data[int32Size*i:]))
		}
		*field = list
	case printing:
		printList(c, name, *field, nullable, func(v *int32) {
			c.output = strconv.AppendInt(c.output, int64(*v), 10)
		})
	}
}

// uuidsSince codes an untagged list that earlier versions of the record lack. There it must be empty.
func (c *codec) uuidsSince(since sinceVersion, name string, field *[]UUID) {
	if c.checkFieldVersion(since, name, len(*field) > 0) {
		c.uuidList(name, field, nullForbidden)
	}
}

// tagUUIDs codes a tagged list whose default is empty.
func (c *codec) tagUUIDs(tag tagNumber, since sinceVersion, name string, field *[]UUID) {
	hasValue := len(*field) > 0
	if c.skipsTagged(tag, hasValue) {
		return
	}

	size := listSize(len(*field), uuidSize)
	if c.beginTagged(tag, since, name, hasValue, size) {
		c.uuidList(name, field, nullForbidden)
		c.endTagged()
	}
}

// tagUUIDsOrNull codes a tagged list whose default is null.
func (c *codec) tagUUIDsOrNull(tag tagNumber, since sinceVersion, name string, field *[]UUID) {
	hasValue := *field != nil
	if c.skipsTagged(tag, hasValue) {
		return
	}

	size := listSize(len(*field), uuidSize)
	if c.beginTagged(tag, since, name, hasValue, size) {
		c.uuidList(name, field, nullAllowed)
		c.endTagged()
	}
}

// uuidList codes the length and the elements of a list of ids.
func (c *codec) uuidList(name string, field *[]UUID, nullable bool) {
	switch c.mode {
	case writing:
		output := appendLength(c.output, len(*field))
		for i := range *field {
			output = append(output, (*field)[i][:]...)
		}
		c.output = output
	case reading:
		length := c.takeLength(name, nullable)
		*field = emptyOrNil[UUID](length, nullable)
		if length <= 0 {
			return
		}

		// The bytes are taken before the list is allocated, because damaged input can declare any length.
		data := c.take(name, uuidSize*length)
		if data == nil {
			return
		}
		list := make([]UUID, length)
		for i := range list {
			copy(list[i][:], data[uuidSize*i:])
		}
		*field = list
	case printing:
		printList(c, name, *field, nullable, func(id *UUID) {
			c.output = appendJSONUUID(c.output, *id)
		})
	}
}

// strings codes a list of strings. Neither the list nor its elements can be null.
func (c *codec) strings(name string, field *[]string) {
	switch c.mode {
	case writing:
		c.output = appendLength(c.output, len(*field))
		for _, s := range *field {
			c.writeString(name, s)
		}
	case reading:
		*field = readList(c, name, minStringSize, (*codec).readString)
	case printing:
		printList(c, name, *field, nullForbidden, func(s *string) {
			c.output = appendJSONString(c.output, *s)
		})
	}
}

// structPointer is a pointer to a struct T that lists its fields. It lets generic code call fields on the elements
// of a []T.
type structPointer[T any] interface {
	*T
	fieldLister
}

// structs codes a list of structs, each with its own tagged section. It is not a method of the codec, because Go's
// methods cannot have type parameters.
func structs[T any, Pointer structPointer[T]](c *codec, name string, field *[]T) {
	switch c.mode {
	case writing:
		c.output = appendLength(c.output, len(*field))
		for i := range *field {
			element := &(*field)[i]
			c.write(Pointer(element))
		}
	case reading:
		*field = readList(c, name, minStructSize, func(c *codec, _ string, element *T) {
			c.read(Pointer(element))
		})
	case printing:
		printList(c, name, *field, nullForbidden, func(element *T) {
			c.print(Pointer(element))
		})
	}
}

// nestedStruct codes one struct inside another.
func (c *codec) nestedStruct(name string, s fieldLister) {
	switch c.mode {
	case writing:
		c.write(s)
	case reading:
		c.read(s)
	case printing:
		c.printName(name)
		c.print(s)
	}
}

const (
	// minStringSize is the size in bytes of the smallest string in a list: the length of an empty one.
	minStringSize = 1
	// minStructSize is the size in bytes of the smallest struct in a list: the lengths of two fields, and an empty
	// tagged section.
	minStructSize = 3
)

// readList reads a list that cannot be null, and whose elements take at least minElementSize bytes each. It returns
// nil for an empty list, and after an error.
func readList[T any](c *codec, name string, minElementSize int, readElement func(*codec, string, *T)) []T {
	length := c.takeLength(name, nullForbidden)

	// Damaged input can declare any length. Without this check, a few bytes could allocate gigabytes.
	bytesLeft := len(c.input) - c.pos
	if length > bytesLeft/minElementSize {
		c.fail(name, "has %d elements in %d bytes", length, bytesLeft)
	}
	if length <= 0 || c.err != nil {
		return nil
	}

	list := make([]T, length)
	for i := range list {
		readElement(c, name, &list[i])
		if c.err != nil {
			c.err = fmt.Errorf("%s %d: %w", name, i, c.err)
			return nil
		}
	}
	return list
}

// listSize returns the number of bytes that a list takes, with its length, if its elements have a fixed size.
func listSize(length, elementSize int) int { return lengthSize(length) + elementSize*length }

// emptyOrNil returns the value of a list without elements. That is nil, unless the list is nullable and has the
// length 0: there nil would mean null.
func emptyOrNil[T any](length int, nullable bool) []T {
	if length == 0 && nullable {
		return []T{}
	}
	return nil
}
