package records

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"
)

// seedRecords calls fn with a few short vectors of each type and version.
func seedRecords(t testing.TB, fn func(v recordVector)) {
	count := map[string]int{}
	for _, v := range recordVectors(t) {
		id := fmt.Sprintf("%s %d %v", v.Type, v.Version, len(v.UnknownTaggedFields) > 0)
		if len(v.Hex) <= 300 && count[id] < 3 {
			count[id]++
			fn(v)
		}
	}
}

func FuzzReadRecord(f *testing.F) {
	seedRecords(f, func(v recordVector) { f.Add([]byte(v.Hex)) })
	readVectors(f, "invalid.jsonl", func(_ int, v invalidVector) {
		if v.Kind == "record" {
			f.Add([]byte(v.Hex))
		}
	})
	f.Fuzz(func(t *testing.T, value []byte) {
		r, version, err := ReadRecord(value)
		if err != nil {
			if _, _, err := ReadRecordStrict(value); err == nil {
				t.Error("only the strict reader accepts the value")
			}
			return
		}
		checkIdentity(t, r, version)
		if again, _, err := ReadRecordStrict(value); err == nil {
			if written, err := AppendRecord(nil, again, version); err != nil || !bytes.Equal(written, value) {
				t.Errorf("%v version %d: accepted by the strict reader, but written as %x: %v",
					r.APIKey(), version, written, err)
			}
		}
	})
}

// checkIdentity writes a record, reads it back and prints it.
func checkIdentity(t *testing.T, r Record, version int16) {
	t.Helper()
	written, err := AppendRecord(nil, r, version)
	if err != nil {
		return // the input had an invalid part, such as unsorted unknown tags
	}
	again, v, err := ReadRecord(written)
	if err != nil || v != version || !same(again, r) {
		t.Fatalf("%v version %d read back as %+v version %d: %v", r.APIKey(), version, again, v, err)
	}
	if text, err := AppendJSON(nil, r, version); err != nil || !json.Valid(text) {
		t.Errorf("%v version %d printed as %s: %v", r.APIKey(), version, text, err)
	}
}

// same compares records. Quotas of NaN count as equal, although NaN differs from itself.
func same(a, b Record) bool {
	if q, ok := a.(*ClientQuota); ok && q.Value != q.Value {
		return true
	}
	return reflect.DeepEqual(a, b)
}

func FuzzParseBatch(f *testing.F) {
	readVectors(f, "batches.jsonl.gz", func(_ int, v batchVector) {
		if len(v.Hex) < 600 {
			f.Add([]byte(v.Hex))
		}
	})
	readVectors(f, "invalid.jsonl", func(_ int, v invalidVector) {
		if v.Kind == "batch" {
			f.Add([]byte(v.Hex))
		}
	})
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) >= atRecords && b[0]&1 == 0 {
			b = fixHeader(b) // otherwise the checksum refuses nearly all inputs
		}
		first, rest, err := ParseBatch(b)
		if err != nil {
			return
		}
		if len(first)+len(rest) != len(b) {
			t.Fatalf("%d + %d bytes of %d", len(first), len(rest), len(b))
		}
		checkErr := first.Check()
		n := 0
		for _, err := range first.Records() {
			if err != nil {
				if checkErr == nil {
					t.Errorf("Check accepts a batch that cannot be read: %v", err)
				}
				return
			}
			n++
		}
		if n != first.Count() {
			t.Errorf("%d records, %d counted", n, first.Count())
		}
		if first.Control() {
			controls, err := first.DecodeControl()
			if err == nil && checkErr == nil {
				builder := NewBatchBuilder(first.BaseOffset(), first.LeaderEpoch(), first.Timestamp())
				for _, c := range controls {
					if err := builder.AddControl(c); err != nil {
						t.Fatal(err)
					}
				}
				if !bytes.Equal(builder.Batch(), first) {
					t.Errorf("Check accepts a batch that is written as %x", builder.Batch())
				}
			}
			return
		}
		rs, err := first.Decode()
		if err == nil && len(rs) != n {
			t.Errorf("%d records decoded", len(rs))
		}
	})
}

// fixHeader returns the bytes with the length, magic and checksum of a batch.
func fixHeader(b []byte) []byte {
	builder := &BatchBuilder{buf: bytes.Clone(b), count: int32(Batch(b).Count()), control: Batch(b).Control()}
	builder.buf[atMagic] = batchMagic
	return builder.Batch()
}

func FuzzReadCheckpoint(f *testing.F) {
	readVectors(f, "batches.jsonl.gz", func(_ int, v batchVector) {
		if len(v.Kind) > 9 && v.Kind[:9] == "snapshot-" {
			f.Add([]byte(v.Hex))
		}
	})
	f.Fuzz(func(t *testing.T, file []byte) {
		if len(file) > 0 && file[0] == 0 {
			file = fixChecksums(file)
		}
		cr, err := ReadCheckpoint(bytes.NewReader(file))
		for err == nil {
			_, err = cr.Next()
		}
		if err == io.EOF && len(file) < 2*atRecords {
			t.Errorf("accepted a checkpoint of %d bytes", len(file))
		}
	})
}

// fixChecksums returns the file with a valid checksum in each batch.
func fixChecksums(file []byte) []byte {
	file = bytes.Clone(file)
	for rest := file; ; {
		size, err := batchSize(rest)
		if err != nil || size < atRecords || size > len(rest) {
			return file
		}
		binary.BigEndian.PutUint32(rest[atCRC:], crc32.Checksum(rest[atAttributes:size], crcTable))
		rest = rest[size:]
	}
}

func FuzzPrintedValues(f *testing.F) {
	f.Add("a\x00\"\\\n<é😀", 1.5)
	f.Add("\xff", math.SmallestNonzeroFloat64)
	f.Fuzz(func(t *testing.T, text string, number float64) {
		var parsed string
		printed := appendJSONString(nil, text)
		if err := json.Unmarshal(printed, &parsed); err != nil || utf8.ValidString(text) && parsed != text {
			t.Errorf("%q printed as %s: %v", text, printed, err)
		}
		printed = appendDouble(nil, number)
		parsedNumber, err := strconv.ParseFloat(strings.Trim(string(printed), `"`), 64)
		if err != nil || number == number && math.Float64bits(parsedNumber) != math.Float64bits(number) {
			t.Errorf("%g printed as %s: %v", number, printed, err)
		}
	})
}

// allocated returns how many bytes fn allocates. The counter includes the runtime's own allocations,
// such as a new thread, so the least of three calls counts.
func allocated(fn func()) uint64 {
	least := ^uint64(0)
	for range 3 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		fn()
		runtime.ReadMemStats(&after)
		least = min(least, after.TotalAlloc-before.TotalAlloc)
	}
	return least
}

// hostile returns damaged inputs, including some that declare more than they hold.
func hostile(rng *rand.Rand, value []byte) [][]byte {
	var all [][]byte
	for range 20 {
		b := bytes.Clone(value)
		at := min(3+rng.IntN(max(1, len(b)-3)), len(b))
		switch rng.IntN(3) {
		case 0: // a huge length or count
			b = slices.Insert(b, at, 0xff, 0xff, 0xff, 0xff, byte(rng.IntN(16)))
		case 1: // a large length or count
			b = slices.Insert(b, at, 0xff, byte(rng.IntN(128)))
		default:
			if at < len(b) {
				b[at] = byte(rng.Uint32())
			}
		}
		all = append(all, b)
	}
	return all
}

func TestReadersAllocateASmallMultipleOfTheInput(t *testing.T) {
	const times, fixed = 24, 4 << 10
	check := func(name string, size int, fn func()) {
		t.Helper()
		if got, most := allocated(fn), uint64(times*size+fixed); got > most {
			t.Errorf("%s of %d bytes: %d bytes allocated, more than %d", name, size, got, most)
		}
	}
	rng := rand.New(rand.NewPCG(1, 2))
	seedRecords(t, func(v recordVector) {
		for _, b := range hostile(rng, v.Hex) {
			check(v.Type, len(b), func() { _, _, _ = ReadRecord(b) })
		}
	})

	// The densest inputs: thousands of elements of very few bytes.
	dense := func(head []byte, count int, element []byte) []byte {
		b := appendUvarint(bytes.Clone(head), uint32(count+1))
		for range count {
			b = append(b, element...)
		}
		return b
	}
	noOp := []byte{1, 20, 0}
	tags := appendUvarint(bytes.Clone(noOp), 30000)
	for i := range uint32(30000) {
		tags = append(appendUvarint(tags, i), 0)
	}
	for name, b := range map[string][]byte{
		"renewers":            dense([]byte{1, 10, 0, 1, 1}, 60000, []byte{1}),
		"quota entities":      dense([]byte{1, 14, 0}, 30000, []byte{1, 0, 0}),
		"unknown tags":        tags,
		"declared tags":       {1, 20, 0, 0xff, 0xff, 0xff, 0xff, 7, 5, 0},
		"declared replicas":   append(append([]byte{1, 3, 0}, make([]byte, 20)...), 0xff, 0xff, 0xff, 0xff, 7),
		"declared end points": append(append([]byte{1, 0, 0}, make([]byte, 28)...), 0xff, 0xff, 0xff, 0xff, 7),
		"declared salt":       {1, 11, 0, 2, 'u', 1, 0xff, 0xff, 0xff, 0xff, 7},
	} {
		check(name, len(b), func() { _, _, _ = ReadRecord(b) })
	}

	// A batch that declares 2^31-1 records, and a stream that declares 60 MB.
	full := NewBatchBuilder(0, 1, 0)
	for range 1000 {
		if err := full.Add(&NoOp{}, 0); err != nil {
			t.Fatal(err)
		}
	}
	full.count = 1<<31 - 1
	b := full.Batch()
	check("batch", len(b), func() { _, _ = b.Decode() })
	long := bytes.Clone(b[:100])
	long[atLength], long[atLength+1] = 3, 0
	check("stream", 64<<10, func() {
		if _, err := NewBatchReader(bytes.NewReader(long)).Next(); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("%v", err)
		}
	})
}
