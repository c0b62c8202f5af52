package history

import (
	"encoding/binary"
	"hash/crc32"
	"hash/fnv"
	"math"
	"slices"

	"yakt/controller/events"
)

// span is a range of offsets whose events are all known.
type span struct {
	from, to         int64
	epoch            int32 // of the record before to, or a later one
	minTime, maxTime int64 // the lowest and highest timestamp, in milliseconds
	thinned          bool  // routine rows have been dropped
}

// extendedBy returns the span that also includes the next one.
func (s span) extendedBy(next span) span {
	if s.from == s.to {
		return next
	}
	return span{s.from, next.to, next.epoch, min(s.minTime, next.minTime), max(s.maxTime, next.maxTime), s.thinned || next.thinned}
}

// position returns the place of the span's last record.
func (s span) position() events.Position { return events.Position{Epoch: s.epoch, Offset: s.to - 1} }

// frame is the unit of files and of transfers between nodes:
//
//	0         4        8      9       17      25      29      37      45
//	├ CRC-32C ┼ length ┼ kind ┼ from  ┼ to    ┼ epoch ┼ first ┼ last  ┼ payload… ┤
//
// The checksum covers the cluster id and the rest of the frame.
type frame struct {
	kind byte
	span
	payload []byte
}

const (
	rowsFrame    = 'R'
	fullFrame    = 'E'       // rows that repeat what has not changed, as earlier releases write and read them
	filterFrame  = 'F'       // follows the rows of a finished segment
	summaryFrame = 'S'       // may follow the filter, with a copy of the listed rows
	endFrame     = 'Z'       // comes last; its payload is the size of the frames of filter and summary
	thinnedBit   = 'a' - 'A' // added to the kind of a frame whose span is thin

	frameHeader = 45
	endSize     = frameHeader + 4
	// targetFramePayload closes a frame. A query decodes whole frames.
	targetFramePayload = 8 << 10
)

// checksum is the CRC of a cluster id. With it, the files of another cluster count as damaged.
type checksum uint32

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksumOf(cluster string) checksum {
	return checksum(crc32.Checksum([]byte(cluster), castagnoli))
}

func (c checksum) appendFrame(b []byte, f frame) []byte {
	be, start := binary.BigEndian, len(b)
	if f.thinned {
		f.kind |= thinnedBit
	}
	b = append(be.AppendUint32(be.AppendUint32(b, 0), uint32(len(f.payload))), f.kind)
	b = be.AppendUint32(be.AppendUint64(be.AppendUint64(b, uint64(f.from)), uint64(f.to)), uint32(f.epoch))
	b = append(be.AppendUint64(be.AppendUint64(b, uint64(f.minTime)), uint64(f.maxTime)), f.payload...)
	be.PutUint32(b[start:], crc32.Update(uint32(c), castagnoli, b[start+4:]))
	return b
}

// cutFrame returns the first frame of some bytes, or false if they do not begin with a valid one.
func (c checksum) cutFrame(b []byte) (f frame, rest []byte, ok bool) {
	be := binary.BigEndian
	if len(b) < frameHeader || int64(be.Uint32(b[4:])) > int64(len(b)-frameHeader) {
		return f, b, false
	}
	end := frameHeader + int(be.Uint32(b[4:]))
	number := func(at int) int64 { return int64(be.Uint64(b[at:])) }
	covers := span{number(9), number(17), int32(be.Uint32(b[25:])), number(29), number(37), b[8]&thinnedBit != 0}
	f = frame{b[8] &^ thinnedBit, covers, b[frameHeader:end]}
	if be.Uint32(b) != crc32.Update(uint32(c), castagnoli, b[4:end]) || f.from < 0 || f.from > f.to {
		return frame{}, b, false
	}
	return f, b[end:], true
}

// rowFrames returns the frames with rows at the beginning of some bytes, as long as each continues the
// one before it.
func (c checksum) rowFrames(b []byte) (all []frame) {
	for {
		f, rest, ok := c.cutFrame(b)
		if !ok || f.kind != rowsFrame && f.kind != fullFrame || len(all) > 0 && f.from != all[len(all)-1].to {
			return all
		}
		all, b = append(all, f), rest
	}
}

// encode returns a frame with the first rows of a span, and the other rows. Without other rows, the
// frame reaches the end of the span.
func encode(s span, rows []row) (frame, []row) {
	c := codec{data: make([]byte, 0, min(64*len(rows), targetFramePayload+512))}
	for i := range rows {
		if len(c.data) >= targetFramePayload && rows[i].Offset > c.previous.Offset {
			s.to = rows[i].Offset
			return frame{rowsFrame, s, c.data}, rows[i:]
		}
		c.row(&rows[i])
	}
	return frame{rowsFrame, s, c.data}, nil
}

func encodeSome(rows []row, which func(*row) bool) []byte {
	var c codec
	for i := range rows {
		if which(&rows[i]) {
			c.row(&rows[i])
		}
	}
	return c.data
}

// inFull returns a frame that earlier releases can read.
func (f frame) inFull() frame {
	rows, _ := decodeRows(f) // a segment has decoded each frame once
	c := codec{full: true}
	for i := range rows {
		c.row(&rows[i])
	}
	f.kind, f.payload, f.thinned = fullFrame, c.data, false
	return f
}

func sizeOf(frames []frame) (bytes int) {
	for _, f := range frames {
		bytes += frameHeader + len(f.payload)
	}
	return bytes
}

// clip returns the part of some frames that lies between two offsets.
func clip(frames []frame, from, to int64) (clipped []frame) {
	for _, f := range frames {
		if f.to <= from || f.from >= to {
			continue
		}
		if f.from < from || f.to > to {
			rows, _ := decodeRows(f) // a segment has decoded each frame once
			f.kind, f.payload = rowsFrame, encodeSome(rows, func(r *row) bool { return r.Offset >= from && r.Offset < to })
			f.from, f.to = max(f.from, from), min(f.to, to)
		}
		clipped = append(clipped, f)
	}
	return clipped
}

// key is the hash of a topic, a broker, a principal or a type that a segment mentions.
type key uint64

func keyOf[T ~string](field byte, value T) key {
	h := fnv.New64a()
	h.Write([]byte{field})
	h.Write([]byte(value))
	sum := h.Sum64()
	sum = (sum ^ sum>>32) * 0x9e3779b97f4a7c15 // FNV alone mixes similar names badly
	return key(sum ^ sum>>29)
}

func topicKey(name string) key     { return keyOf('t', name) }
func principalKey(name string) key { return keyOf('p', name) }
func brokerKey(id int32) key       { return keyOf('b', decimal(id)) }
func typeKey(kind events.Type) key { return keyOf('y', kind) }

func appendKeys(keys []key, rows []row) []key {
	var last *row
	for i := range rows {
		r := &rows[i]
		keys = append(keys, topicKey(r.Topic))
		if last == nil || r.Type != last.Type || r.Principal != last.Principal {
			keys = append(keys, typeKey(r.Type), principalKey(r.Principal))
		}
		if r.Broker != nil && (last == nil || !same(r.Broker, last.Broker)) {
			keys = append(keys, brokerKey(*r.Broker))
		}
		for _, id := range r.Brokers {
			if last == nil || !slices.Contains(last.Brokers, id) {
				keys = append(keys, brokerKey(id))
			}
		}
		last = r
	}
	return keys
}

// filter is a Bloom filter of keys. With 10 bits for each, it errs for about one key in a hundred.
type filter []byte

const filterProbes = 6

func newFilter(keys []key) filter {
	keys = slices.Compact(slices.Sorted(slices.Values(keys)))
	f := make(filter, 8+len(keys)*10/8)
	for _, k := range keys {
		for i := range filterProbes {
			at, bit := f.probe(k, i)
			f[at] |= bit
		}
	}
	return f
}

func (f filter) probe(k key, i int) (at uint64, bit byte) {
	n := (uint64(k&math.MaxUint32) + uint64(i)*uint64(k>>32)) % uint64(8*len(f))
	return n / 8, 1 << (n % 8)
}

func (f filter) mayHave(k key) bool {
	for i := range filterProbes {
		if at, bit := f.probe(k, i); f[at]&bit == 0 {
			return false
		}
	}
	return true
}
