package history

// This file has the frames that files and transfers between nodes consist of. One file may have both rowsFrames and fullFrames.
// Their bytes are a stored format, which earlier and later releases read.

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
	"sync"

	"yakt/controller/events"
)

// span is a range of offsets of the metadata log. All events of a frame's or a segment's span are known.
type span struct {
	// from is the first offset, and to is the one after the last.
	from, to int64
	// epoch is the leader epoch of the last record, or a later one.
	epoch int32
	// minTime and maxTime are the lowest and the highest timestamp of the records, in milliseconds.
	minTime, maxTime int64
	// thinned says that changes of ISRs and leaders have been dropped from the span, to make room.
	thinned bool
}

// empty reports whether the span has no offset.
func (s span) empty() bool { return s.from == s.to }

// extendedBy returns the span that also includes the next one.
func (s span) extendedBy(next span) span {
	if s.empty() {
		return next
	}
	return span{
		from:    s.from,
		to:      next.to,
		epoch:   next.epoch,
		minTime: min(s.minTime, next.minTime),
		maxTime: max(s.maxTime, next.maxTime),
		thinned: s.thinned || next.thinned,
	}
}

// position returns the place of the span's last record.
func (s span) position() events.Position { return events.Position{Epoch: s.epoch, Offset: s.to - 1} }

// frame is the unit of files and of transfers between nodes:
//
//	0         4        8      9      17     25      29        37        45
//	├ CRC-32C ┼ length ┼ kind ┼ from ┼ to   ┼ epoch ┼ minTime ┼ maxTime ┼ payload… ┤
//
// The length is that of the payload. The checksum covers the cluster id and the rest of the frame.
type frame struct {
	kind frameKind
	span
	payload []byte
}

// These are the positions of the fields in an encoded frame.
const (
	lengthAt    = 4
	kindAt      = 8
	fromAt      = 9
	toAt        = 17
	epochAt     = 25
	minTimeAt   = 29
	maxTimeAt   = 37
	frameHeader = 45
)

// frameKind says what the payload of a frame is.
type frameKind byte

const (
	// rowsFrame has rows, each of which stores only how it differs from the one before it.
	rowsFrame frameKind = 'R'
	// fullFrame has rows that repeat what has not changed. The first releases have stored only these.
	fullFrame frameKind = 'E'
	// filterFrame follows the rows of a finished segment, and has a Bloom filter of what they mention.
	filterFrame frameKind = 'F'
	// summaryFrame may follow the filter, and has a copy of the rows that a query without a topic sees.
	// It exists only if these rows take at most an eighth of the file.
	summaryFrame frameKind = 'S'
	// endFrame comes last in a finished segment. Its payload is the size of the frames of filter and summary.
	endFrame frameKind = 'Z'

	// thinnedBit is set in the stored kind of a frame whose span is thinned. It turns the letter into lower case.
	// A file with such frames is written as .thinned, and then renamed.
	thinnedBit = 'a' - 'A'
)

const (
	// endPayload is the size of the payload of an endFrame, which is a uint32.
	endPayload = 4
	// endSize is the size of a whole endFrame.
	endSize = frameHeader + endPayload

	// targetFramePayload is the size at which a frame takes no more rows. A query decodes whole frames.
	targetFramePayload = 8 << 10
)

// checksum is the CRC of a cluster id, from which the CRC of each frame continues. So the files of another cluster
// count as damaged, and their events are never shown as this cluster's.
type checksum uint32

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksumOf(cluster string) checksum {
	return checksum(crc32.Checksum([]byte(cluster), castagnoli))
}

// of returns the CRC of an encoded frame, which covers all bytes after the CRC itself.
func (c checksum) of(encoded []byte) uint32 {
	return crc32.Update(uint32(c), castagnoli, encoded[lengthAt:])
}

// appendFrame appends an encoded frame to some bytes.
func (c checksum) appendFrame(b []byte, f frame) []byte {
	kind := byte(f.kind)
	if f.thinned {
		kind |= thinnedBit
	}

	// The buffer at least doubles when it grows. append would grow a whole segment in smaller steps, with more copies.
	if needed := frameHeader + len(f.payload); needed > cap(b)-len(b) {
		b = slices.Grow(b, max(needed, len(b)))
	}

	start := len(b)
	b = binary.BigEndian.AppendUint32(b, 0) // The CRC is filled in below.
	b = binary.BigEndian.AppendUint32(b, uint32(len(f.payload)))
	b = append(b, kind)
	b = binary.BigEndian.AppendUint64(b, uint64(f.from))
	b = binary.BigEndian.AppendUint64(b, uint64(f.to))
	b = binary.BigEndian.AppendUint32(b, uint32(f.epoch))
	b = binary.BigEndian.AppendUint64(b, uint64(f.minTime))
	b = binary.BigEndian.AppendUint64(b, uint64(f.maxTime))
	b = append(b, f.payload...)

	binary.BigEndian.PutUint32(b[start:], c.of(b[start:]))
	return b
}

// appendFrames appends encoded frames to some bytes.
func (c checksum) appendFrames(b []byte, frames []frame) []byte {
	for _, f := range frames {
		b = c.appendFrame(b, f)
	}
	return b
}

// cutFrame returns the first frame of some bytes and the bytes after it, or false if they do not begin with a
// valid frame. The payload is no copy.
func (c checksum) cutFrame(b []byte) (f frame, rest []byte, ok bool) {
	if len(b) < frameHeader {
		return frame{}, b, false
	}
	end := frameHeader + int64(binary.BigEndian.Uint32(b[lengthAt:]))
	if end > int64(len(b)) || binary.BigEndian.Uint32(b) != c.of(b[:end]) {
		return frame{}, b, false
	}

	covers := span{
		from:    int64(binary.BigEndian.Uint64(b[fromAt:])),
		to:      int64(binary.BigEndian.Uint64(b[toAt:])),
		epoch:   int32(binary.BigEndian.Uint32(b[epochAt:])),
		minTime: int64(binary.BigEndian.Uint64(b[minTimeAt:])),
		maxTime: int64(binary.BigEndian.Uint64(b[maxTimeAt:])),
		thinned: b[kindAt]&thinnedBit != 0,
	}
	if covers.from < 0 || covers.from > covers.to {
		return frame{}, b, false
	}
	kind := frameKind(b[kindAt] &^ thinnedBit)
	return frame{kind: kind, span: covers, payload: b[frameHeader:end]}, b[end:], true
}

// rowFrames returns the frames with rows at the beginning of some bytes, as long as each continues the
// one before it.
func (c checksum) rowFrames(b []byte) []frame {
	var frames []frame
	for {
		f, rest, ok := c.cutFrame(b)
		hasRows := f.kind == rowsFrame || f.kind == fullFrame
		continues := len(frames) == 0 || f.from == frames[len(frames)-1].to
		if !ok || !hasRows || !continues {
			return frames
		}
		frames = append(frames, f)
		b = rest
	}
}

// encode returns a frame with the first rows of a span, and the rows that did not fit. If all fit, the
// frame reaches the end of the span.
func encode(covers span, rows []row) (f frame, rest []row) {
	buffer := payloadBuffers.Get().(*payloadBuffer)
	defer payloadBuffers.Put(buffer)
	c := codec{data: buffer[:0]}

	for i := range rows {
		// Rows with the same offset stay together, because a frame has all events of the offsets that it covers.
		if len(c.data) >= targetFramePayload && rows[i].Offset > c.previous.Offset {
			covers.to = rows[i].Offset
			rest = rows[i:]
			break
		}
		c.row(&rows[i])
	}
	return frame{kind: rowsFrame, span: covers, payload: slices.Clone(c.data)}, rest
}

// payloadBuffer is the memory in which encode works. The last row of a frame goes beyond the target, so it has room for more.
type payloadBuffer [2 * targetFramePayload]byte

// payloadBuffers spares each payload the growth of a buffer. The size of a row is not known before it is encoded.
var payloadBuffers = sync.Pool{New: func() any { return new(payloadBuffer) }}

// encodeSome returns the payload of a rowsFrame that has the wanted ones of some rows.
func encodeSome(rows []row, wanted func(*row) bool) []byte {
	var c codec
	for i := range rows {
		if wanted(&rows[i]) {
			c.row(&rows[i])
		}
	}
	return c.data
}

// validRows returns the rows of a frame of a segment. That cannot fail: a segment takes only frames that this node has
// encoded or decoded, and the checksum shows that they are still the same.
func (f frame) validRows() []row {
	rows, _ := decodeRows(f)
	return rows
}

// sizeOf returns the size of some frames when they are encoded.
func sizeOf(frames []frame) (bytes int) {
	for _, f := range frames {
		bytes += frameHeader + len(f.payload)
	}
	return bytes
}

// clip returns the part of a segment's frames that lies between two offsets.
func clip(frames []frame, from, to int64) []frame {
	inRange := func(r *row) bool { return from <= r.Offset && r.Offset < to }

	var clipped []frame
	for _, f := range frames {
		if f.to <= from || f.from >= to {
			continue
		}
		if f.from < from || f.to > to {
			f.payload = encodeSome(f.validRows(), inRange)
			f.kind = rowsFrame
			f.from = max(f.from, from)
			f.to = min(f.to, to)
		}
		clipped = append(clipped, f)
	}
	return clipped
}
