package records

// This file has the codec, which turns the structs of this package into bytes or JSON, and back. The bytes are in
// Kafka's flexible encoding (KIP-482):
//
//	struct   = untagged fields in schema order, tagged section
//	section  = uvarint(count), then count × ( uvarint(tag) uvarint(size) value ), tags ascending
//
// Each struct has a method fields, which calls one method of the codec for each of its fields:
//
//	c.int32("brokerId", &r.BrokerID)
//	c.tagUUIDs(tagNumber(0), sinceVersion(3), "logDirs", &r.LogDirs)
//	c.unknownTags(&r.Unknown)
//
// One call of fields is a "walk", and the codec's mode says what the walk does with each field. Reading, writing
// and printing all use the same list of fields, so they cannot disagree.
//
// A tagged field can be declared between untagged ones. Therefore the tagged section takes a walk of its own, in
// which untagged fields do nothing, and a tagged field acts only if the codec is at its tag. Tags may be declared
// in any order. So that walk repeats until no tag is left, which is once if they ascend.

import (
	"fmt"
	"math/bits"
	"sync"
)

// A codec reads, writes or prints a struct by walking its list of fields. It serves one goroutine at a time.
type codec struct {
	// mode says what the current walk does with each field.
	mode mode
	// version is the schema version of the record. Apache's reader accepts negative ones. Such a record has the
	// untagged fields of version 0, and the codec refuses each tagged field of its schema.
	version int16
	// err is the first error. After it, all reads return zero values, so a walk need not check for errors.
	err error

	// output receives the bytes while writing, and the JSON while printing.
	output []byte

	// input is the whole value that is being read. No decoded record refers to it.
	input []byte
	// pos is the position of the next byte in input.
	pos int

	// hasMember says that the JSON object being printed has a member already, so the next one needs a comma.
	hasMember bool

	// pendingTags has bit n set if the field with tag n still has to be written. A tagged field that equals its
	// default is not written. In the mode listingTags, it collects all tags of the schema instead.
	pendingTags uint32
	// tag is the tag that is to be written next, or the one that has just been read. It is noTag after the last.
	tag tagNumber
	// tagSize is the size in bytes that the input declares for the value of tag.
	tagSize uint32
	// tagsLeft is the number of tagged fields that remain to be read, including the current one.
	tagsLeft int32
	// unknown points to where the current struct keeps the tagged fields that its schema lacks. It is nil if the
	// struct does not keep them.
	unknown *[]UnknownTag

	// spare is the caller's memory for the next PartitionChange records that are read. See Batch.DecodeUsing.
	spare []PartitionChange
}

// mode is the operation that a codec applies to each field.
type mode uint8

const (
	// writing appends the untagged fields, and records which tagged ones differ from their default.
	writing mode = iota
	// reading reads the untagged fields, and gives the tagged ones their default.
	reading
	// writingTags appends the tagged section. The mode changes to writing for the value of each field.
	writingTags
	// readingTags reads the tagged section. The mode changes to reading for the value of each field.
	readingTags
	// listingTags only collects the tags that the schema has.
	listingTags
	// printing appends all fields as JSON.
	printing
)

// A tagNumber identifies a tagged field within its struct.
type tagNumber uint32

// A sinceVersion is the first schema version of a record that has a field.
type sinceVersion int16

const (
	// schemaTagLimit is above each tag in a schema, so that a set of these tags fits into the bits of a uint32.
	schemaTagLimit = 32
	// noTag is a tag number that no schema uses. Kafka's tags are signed, so it is also the first invalid one.
	noTag = 1 << 31
	// minTaggedFieldSize is the size of the smallest tagged field: one byte each for its tag and its size.
	minTaggedFieldSize = 2
)

// A fieldLister is a struct that a codec can walk.
type fieldLister interface {
	// fields calls one method of the codec for each field, in the order of Kafka's schema.
	fields(c *codec)
}

// codecPool holds codecs for reuse. Without it each call of fields through the interface would allocate a codec.
var codecPool = sync.Pool{New: func() any { return new(codec) }}

// newCodec takes a codec from the pool. The caller returns it with free.
func newCodec() *codec { return codecPool.Get().(*codec) }

// free returns the codec to the pool, without references to its caller's memory.
func (c *codec) free() {
	*c = codec{}
	codecPool.Put(c)
}

// begin prepares the codec for one record of a schema version.
func (c *codec) begin(version int16) {
	c.version = version
	c.err = nil
	c.pos = 0
}

// fail records an error about the named field, unless there is one already. While reading, it also skips the rest
// of the input, so that all later reads return zero values.
func (c *codec) fail(name, format string, args ...any) {
	if c.err != nil {
		return
	}

	nameAndArgs := append([]any{name}, args...)
	c.err = fmt.Errorf("%s "+format, nameAndArgs...)
	if c.mode == reading || c.mode == readingTags {
		c.err = fmt.Errorf("byte %d: %w", c.pos, c.err)
		c.pos = len(c.input)
	}
}

// checkFieldVersion reports whether the record's version has a field. If it does not, and the field has a value that
// is to be written or printed, the codec fails as Apache's writer does. The value would otherwise be lost silently.
func (c *codec) checkFieldVersion(since sinceVersion, name string, hasValue bool) bool {
	if c.version >= int16(since) {
		return true
	}
	if hasValue && (c.mode == writing || c.mode == printing) {
		c.fail(name, "has a value, but version %d has no such field; use version %d or later", c.version, since)
	}
	return false
}

// skipsTagged reports whether a tagged field has nothing to do in this walk: it equals its default and is not
// written, or it is another tag's turn. It is a shortcut for speed, which saves the call of beginTagged.
func (c *codec) skipsTagged(tag tagNumber, hasValue bool) bool {
	return (c.mode == writing && !hasValue) || (c.mode == writingTags && tag != c.tag)
}

// beginTagged does what the mode needs for the tag of a tagged field. If it returns true, the caller codes the value
// like an untagged one, and then calls endTagged. hasValue says that the value differs from its default, and size is
// the number of bytes that it takes.
func (c *codec) beginTagged(tag tagNumber, since sinceVersion, name string, hasValue bool, size int) bool {
	switch c.mode {
	case writing:
		// The tagged section follows all untagged fields, so this walk only records the tag.
		if hasValue && c.checkFieldVersion(since, name, true) {
			c.pendingTags |= 1 << tag
		}
	case writingTags:
		if tag == c.tag {
			c.output = appendUvarint(c.output, uint32(tag))
			c.output = appendUvarint(c.output, uint32(size))
			c.mode = writing
			return true
		}
	case readingTags:
		if tag == c.tag {
			if c.version < int16(since) {
				c.fail(name, "has tag %d, which is not valid in version %d", tag, c.version)
				return false
			}
			c.mode = reading
			return true
		}
	case listingTags:
		c.pendingTags |= 1 << tag
	case printing:
		return hasValue && c.checkFieldVersion(since, name, true)
	}
	return false
}

// endTagged ends the value of a tagged field. It returns to the tagged section, and selects the next tag.
func (c *codec) endTagged() {
	switch c.mode {
	case writing:
		c.mode = writingTags
		c.pendingTags &^= 1 << c.tag
		c.selectPendingTag()
	case reading:
		c.mode = readingTags
		c.advanceToNextTag()
	}
}

// unknownTags ends a list of fields. It names the place for the tagged fields that the schema does not have.
func (c *codec) unknownTags(place *[]UnknownTag) { c.unknown = place }

// write appends a struct: its untagged fields, then its tagged section.
func (c *codec) write(s fieldLister) {
	// The struct may be inside another one, whose walk continues afterwards.
	outerPendingTags := c.pendingTags
	outerUnknown := c.unknown

	c.mode = writing
	c.pendingTags = 0
	c.unknown = nil
	s.fields(c)

	hasUnknownTags := c.unknown != nil && len(*c.unknown) > 0
	if c.pendingTags != 0 || hasUnknownTags {
		c.writeTags(s)
	} else {
		c.output = append(c.output, 0) // An empty tagged section is just its count.
	}

	c.mode = writing
	c.pendingTags = outerPendingTags
	c.unknown = outerUnknown
}

// writeTags writes the tagged section: known and unknown fields, merged in ascending order.
func (c *codec) writeTags(s fieldLister) {
	var unknown []UnknownTag
	if c.unknown != nil {
		unknown = *c.unknown
	}

	count := bits.OnesCount32(c.pendingTags) + len(unknown)
	c.output = appendUvarint(c.output, uint32(count))
	if len(unknown) > 0 {
		c.checkUnknownTags(s, unknown)
	}

	for _, field := range unknown {
		c.writePendingTagsBelow(s, field.Tag)
		c.output = appendUvarint(c.output, field.Tag)
		c.output = appendUvarint(c.output, uint32(len(field.Data)))
		c.output = append(c.output, field.Data...)
	}
	c.writePendingTags(s)
}

// checkUnknownTags fails unless a reader would return these fields as unknown ones again. For that, their tags must
// be valid, ascend, and be absent from the struct's schema.
func (c *codec) checkUnknownTags(s fieldLister, unknown []UnknownTag) {
	schemaTags := c.listSchemaTags(s)
	previous := -1
	for _, field := range unknown {
		inOrder := field.Tag < noTag && int(field.Tag) > previous
		inSchema := field.Tag < schemaTagLimit && schemaTags&(1<<field.Tag) != 0
		switch {
		case !inOrder:
			c.fail("unknown tag", "%d comes after tag %d", int32(field.Tag), previous)
		case inSchema:
			c.fail("unknown tag", "%d belongs to a field of the schema; set that field by its name instead", field.Tag)
		}
		previous = int(field.Tag)
	}
}

// listSchemaTags walks a struct, and returns a set with one bit for each tag of its schema. It leaves the codec in
// the mode listingTags.
func (c *codec) listSchemaTags(s fieldLister) uint32 {
	pending := c.pendingTags

	c.mode = listingTags
	c.pendingTags = 0
	s.fields(c)
	schemaTags := c.pendingTags

	c.pendingTags = pending
	return schemaTags
}

// writePendingTagsBelow writes the pending fields whose tag is less than limit. The others stay pending.
func (c *codec) writePendingTagsBelow(s fieldLister, limit uint32) {
	var postponed uint32
	if limit < schemaTagLimit {
		tagsBelow := uint32(1)<<limit - 1
		postponed = c.pendingTags &^ tagsBelow
	}

	c.pendingTags &^= postponed
	c.writePendingTags(s)
	c.pendingTags = postponed
}

// writePendingTags writes the pending tagged fields in ascending order.
func (c *codec) writePendingTags(s fieldLister) {
	c.mode = writingTags
	c.selectPendingTag()
	for c.pendingTags != 0 && c.err == nil {
		s.fields(c)
	}
}

// selectPendingTag makes the lowest pending tag the one that is written next.
func (c *codec) selectPendingTag() {
	c.tag = noTag
	if c.pendingTags != 0 {
		c.tag = tagNumber(bits.TrailingZeros32(c.pendingTags))
	}
}

// read fills a struct, which must be new: its untagged fields, then its tagged section.
func (c *codec) read(s fieldLister) {
	// The struct may be inside another one, whose walk continues afterwards.
	outerUnknown := c.unknown

	c.mode = reading
	c.unknown = nil
	s.fields(c)

	// Like Apache's reader, this takes a count of more than 31 bits as negative, and so reads no tagged field.
	count := int32(c.takeUvarint("count of tagged fields"))
	if count > 0 {
		c.readTags(s, count)
	}

	c.mode = reading
	c.unknown = outerUnknown
}

// readTags reads the fields of a tagged section, whose count has been read already.
func (c *codec) readTags(s fieldLister, count int32) {
	c.mode = readingTags
	c.tagsLeft = count
	c.readTagHeader()

	for c.tagsLeft > 0 && c.err == nil {
		leftBefore := c.tagsLeft
		s.fields(c)

		noFieldHasTag := c.tagsLeft == leftBefore
		if noFieldHasTag && c.err == nil {
			c.readUnknownTag()
		}
	}
}

// readUnknownTag reads the value of a tag that the schema does not have, and keeps a copy if the struct has a place
// for it.
func (c *codec) readUnknownTag() {
	data := c.take("unknown tagged field", int(c.tagSize))
	if c.err == nil && c.unknown != nil {
		if *c.unknown == nil {
			// Damaged input can declare any count, so the bytes that are left limit the allocation.
			mostThatFit := (len(c.input)-c.pos)/minTaggedFieldSize + 1
			*c.unknown = make([]UnknownTag, 0, min(int(c.tagsLeft), mostThatFit))
		}
		field := UnknownTag{Tag: uint32(c.tag), Data: append([]byte{}, data...)}
		*c.unknown = append(*c.unknown, field)
	}
	c.advanceToNextTag()
}

// advanceToNextTag counts the current tagged field as read, and reads the header of the next one if there is any.
func (c *codec) advanceToNextTag() {
	c.tagsLeft--
	c.tag = noTag
	if c.tagsLeft > 0 {
		c.readTagHeader()
	}
}

// readTagHeader reads the tag and the size of a tagged field. Like Apache's reader, the codec uses the size only for
// unknown fields.
func (c *codec) readTagHeader() {
	c.tag = tagNumber(c.takeUvarint("tag"))
	c.tagSize = c.takeUvarint("size of a tagged field")
}
