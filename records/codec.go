package records

import (
	"encoding/json"
	"fmt"
	"math/bits"
	"sync"
)

// A codec reads, writes, prints or parses a struct by walking its list of fields. All four use the
// same list, so they cannot disagree. The mode selects the operation.
//
//	struct   = untagged fields in schema order, tagged section
//	section  = uvarint(count), then count × ( uvarint(tag) uvarint(size) value ), tags ascending
//
// A tagged field can be declared between untagged ones. Therefore the tagged section is a separate
// walk over the same list. A tagged field that equals its default is not written. Tags may be
// declared in any order. The walk repeats until no tag is left, which is once if they ascend.
//
// The first error stays in err. After it, all reads return zero values. A codec serves one
// goroutine at a time.
type codec struct {
	mode    mode
	version int16 // of the message; negative versions, which Apache's reader accepts, count as 0
	err     error

	output []byte // writing and printing: the output

	input []byte // reading: the whole input, never retained
	pos   int    // reading: the position of the next byte

	hasMember bool // printing: the current object already has a member

	members map[string]json.RawMessage // parsing: the members of the current object that are left

	pendingTags uint32 // writing: set of the tags whose value differs from the default
	tag         uint32 // writingTags: the tag to write; readingTags: the tag that was read
	tagSize     uint32 // readingTags: its declared size
	tagsLeft    int32  // readingTags: number of tagged fields left, including the current one
	unknown     *[]UnknownTag

	spare []PartitionChange // see Batch.DecodeUsing
}

// mode is the operation that a codec applies to each field.
type mode uint8

const (
	writing     mode = iota // untagged fields to bytes
	reading                 // untagged fields from bytes; tagged ones get their default
	writingTags             // the tagged section to bytes
	readingTags             // the tagged section from bytes
	listingTags             // collect the tags of the schema
	printing                // all fields to JSON
	parsing                 // all fields from JSON
)

// noTag is a tag number that no schema uses.
const noTag = 1 << 31

// fieldLister is a struct that lists its fields.
type fieldLister interface {
	fields(c *codec)
}

// codecPool holds codecs for reuse. Without it each call of fields through the interface would
// allocate a codec.
var codecPool = sync.Pool{New: func() any { return new(codec) }}

func newCodec() *codec { return codecPool.Get().(*codec) }

// free returns the codec to the pool, without references to its caller's memory.
func (c *codec) free() {
	c.output, c.input, c.unknown, c.err, c.spare = nil, nil, nil, nil, nil
	codecPool.Put(c)
}

// begin prepares the codec for one message.
func (c *codec) begin(version int16) {
	c.version, c.err, c.pos = version, nil, 0
}

// fail records the first error and ends reading.
func (c *codec) fail(name, format string, args ...any) {
	if c.err != nil {
		return
	}
	c.err = fmt.Errorf("%s "+format, append([]any{name}, args...)...)
	if c.mode == reading || c.mode == readingTags {
		c.err = fmt.Errorf("byte %d: %w", c.pos, c.err)
		c.pos = len(c.input)
	}
}

// checkFieldVersion reports whether the message's version has a field that was added in the given version.
// Like Apache's writer, it fails if the field has a value (set) and the version does not have the
// field.
func (c *codec) checkFieldVersion(version int16, name string, set bool) bool {
	if c.version >= version {
		return true
	}
	if set && (c.mode == writing || c.mode == printing) {
		c.fail(name, "has a value, but version %d has no such field; use version %d or later", c.version, version)
	}
	return false
}

// skipsTagged reports whether a tagged field has nothing to do in this walk. It is a cheap test for the
// modes that need speed.
func (c *codec) skipsTagged(tag uint32, set bool) bool {
	return c.mode == writing && !set || c.mode == writingTags && tag != c.tag
}

// beginTagged handles the tag of a tagged field. If it returns true, the caller codes the value like an
// untagged one and then calls endTagged. The value differs from its default if set is true, and takes
// size bytes.
func (c *codec) beginTagged(tag uint32, since int16, name string, set bool, size int) bool {
	switch c.mode {
	case writing:
		if set && c.checkFieldVersion(since, name, true) {
			c.pendingTags |= 1 << tag
		}
	case writingTags:
		if tag == c.tag {
			c.output = appendUvarint(c.output, tag)
			c.output = appendUvarint(c.output, uint32(size))
			c.mode = writing
			return true
		}
	case readingTags:
		if tag == c.tag {
			if c.version < since {
				c.fail(name, "has tag %d, which is not valid in version %d", tag, c.version)
				return false
			}
			c.mode = reading
			return true
		}
	case listingTags:
		c.pendingTags |= 1 << tag
	case printing:
		return set && c.checkFieldVersion(since, name, true)
	case parsing:
		_, ok := c.members[name]
		return ok && c.version >= since // otherwise parse fails on the member that is left
	}
	return false
}

// endTagged ends a tagged field and selects the next tag.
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

// unknownTags ends each list of fields. It names the place of the tagged fields that the schema
// does not have.
func (c *codec) unknownTags(p *[]UnknownTag) { c.unknown = p }

// write appends the struct: its untagged fields, then its tagged section.
func (c *codec) write(r fieldLister) {
	pending, unknown := c.pendingTags, c.unknown
	c.mode, c.pendingTags, c.unknown = writing, 0, nil
	r.fields(c)
	if c.pendingTags == 0 && (c.unknown == nil || len(*c.unknown) == 0) {
		c.output = append(c.output, 0)
	} else {
		c.writeTags(r)
	}
	c.mode, c.pendingTags, c.unknown = writing, pending, unknown
}

// writeTags writes the tagged section: known and unknown fields, merged in ascending order.
func (c *codec) writeTags(r fieldLister) {
	var unknown []UnknownTag
	if c.unknown != nil {
		unknown = *c.unknown
	}
	c.output = appendUvarint(c.output, uint32(bits.OnesCount32(c.pendingTags)+len(unknown)))
	if len(unknown) > 0 {
		c.checkUnknownTags(r, unknown)
	}
	for _, u := range unknown {
		var after uint32 // the pending tags with a larger number
		if u.Tag < 32 {
			after = c.pendingTags &^ (1<<u.Tag - 1)
		}
		c.pendingTags &^= after
		c.writePendingTags(r)
		c.pendingTags = after
		c.output = appendUvarint(c.output, u.Tag)
		c.output = appendUvarint(c.output, uint32(len(u.Data)))
		c.output = append(c.output, u.Data...)
	}
	c.writePendingTags(r)
}

// checkUnknownTags fails on unknown tags that a reader would not return as unknown tags.
func (c *codec) checkUnknownTags(r fieldLister, unknown []UnknownTag) {
	pending := c.pendingTags
	c.mode, c.pendingTags = listingTags, 0
	r.fields(c)
	known := c.pendingTags
	c.pendingTags = pending
	last := -1
	for _, u := range unknown {
		switch {
		case u.Tag >= noTag || int(u.Tag) <= last:
			c.fail("unknown tag", "%d comes after tag %d", int32(u.Tag), last)
		case u.Tag < 32 && known&(1<<u.Tag) != 0:
			c.fail("unknown tag", "%d is a known one", u.Tag)
		}
		last = int(u.Tag)
	}
}

// writePendingTags writes the pending tagged fields in ascending order.
func (c *codec) writePendingTags(r fieldLister) {
	c.mode = writingTags
	c.selectPendingTag()
	for c.pendingTags != 0 && c.err == nil {
		r.fields(c)
	}
}

func (c *codec) selectPendingTag() {
	c.tag = noTag
	if c.pendingTags != 0 {
		c.tag = uint32(bits.TrailingZeros32(c.pendingTags))
	}
}

// read fills the struct, which must be new.
func (c *codec) read(r fieldLister) {
	unknown := c.unknown
	c.mode, c.unknown = reading, nil
	r.fields(c)
	// Apache's reader treats a count of more than 31 bits as 0.
	if count := int32(c.takeUvarint("count of tagged fields")); count > 0 {
		c.readTags(r, count)
	}
	c.mode, c.unknown = reading, unknown
}

func (c *codec) readTags(r fieldLister, count int32) {
	c.mode = readingTags
	c.tagsLeft = count
	c.readTagHeader()
	for c.tagsLeft > 0 && c.err == nil {
		left := c.tagsLeft
		r.fields(c)
		if c.tagsLeft == left && c.err == nil { // no field in the list has this tag
			data := c.take("unknown tagged field", int(c.tagSize))
			if c.err == nil && c.unknown != nil {
				if *c.unknown == nil {
					const least = 2 // bytes of the smallest tagged field
					*c.unknown = make([]UnknownTag, 0, min(int(c.tagsLeft), (len(c.input)-c.pos)/least+1))
				}
				*c.unknown = append(*c.unknown, UnknownTag{Tag: c.tag, Data: append([]byte{}, data...)})
			}
			c.advanceToNextTag()
		}
	}
}

// advanceToNextTag reads the head of the next tagged field, if one is left.
func (c *codec) advanceToNextTag() {
	c.tagsLeft--
	c.tag = noTag
	if c.tagsLeft > 0 {
		c.readTagHeader()
	}
}

// readTagHeader reads the head of a tagged field. Like Apache's reader, the codec uses the size only for
// unknown fields.
func (c *codec) readTagHeader() {
	c.tag = c.takeUvarint("tag")
	c.tagSize = c.takeUvarint("size of a tagged field")
}

// print appends the struct as a JSON object.
func (c *codec) print(r fieldLister) {
	has := c.hasMember
	c.mode, c.hasMember = printing, false
	c.output = append(c.output, '{')
	r.fields(c)
	c.output = append(c.output, '}')
	c.hasMember = has
}

// printName begins a member of the current JSON object.
func (c *codec) printName(name string) {
	if c.hasMember {
		c.output = append(c.output, ',')
	}
	c.hasMember = true
	c.output = append(c.output, '"')
	c.output = append(c.output, name...)
	c.output = append(c.output, '"', ':')
}
