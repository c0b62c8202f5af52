package store

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// cutWrites returns a write of one row, cut after each of its bytes but the last. Its value's length takes two bytes.
func cutWrites() (writes [][]byte) {
	whole := make([]byte, batchrepr.HeaderLen)
	batchrepr.SetSeqNum(whole, 1_000_000)
	batchrepr.SetCount(whole, 1)
	whole = append(whole, byte(pebble.InternalKeyKindSet), 1, 'k')
	whole = binary.AppendUvarint(whole, 200)
	whole = append(whole, 'v', 'v')

	for end := batchrepr.HeaderLen + 1; end < len(whole); end++ {
		writes = append(writes, slices.Clone(whole[:end]))
	}
	return writes
}

func TestWriteThatEndsInARowIsDamageAndCostsNoEarlierEntry(t *testing.T) {
	for _, write := range cutWrites() {
		for _, place := range []string{"the newest log", "an older log", "a log without an acknowledged write"} {
			t.Run(fmt.Sprintf("%d bytes in %s", len(write), place), func(t *testing.T) {
				fs := vfs.NewMem()
				s := openInDataDir(t, fs, "data")
				must(s.StoreLog(batchEntry(1, 1, 0)))
				current := s.currentWAL.Load()
				intact, err := readWholeFile(fs, current.path)
				must(err)
				must(s.Close())

				damaged, next := current.path, current.number+100
				nextPath := fs.PathJoin(s.dir, next.name(walSuffix))
				switch place {
				case "the newest log":
					replaceFile(fs, damaged, append(intact, chunkOf(write, current.number)...))
				case "an older log":
					replaceFile(fs, damaged, append(intact, chunkOf(write, current.number)...))
					replaceFile(fs, nextPath, nil)
				default:
					damaged = nextPath
					replaceFile(fs, damaged, chunkOf(write, next))
				}

				_, err = Open(fs, s.dir, nil, quiet, nil)
				if !strings.Contains(fmt.Sprint(err), damaged+" is damaged") || !strings.Contains(err.Error(), AdviceOnDamage()) {
					t.Errorf("the start returns %v, want the damaged file and advice", err)
				}
				remains, err := readRemains(fs, "data")
				must(err)
				if end := remains.Furthest().EndOffset; end != 1 {
					t.Errorf("the remains end at offset %d, want 1", end)
				}
			})
		}
	}
}

// chunkOf returns a write as an intact chunk of the log with a number.
func chunkOf(write []byte, number fileNumber) []byte {
	const hasMarks = true
	chunk := encodeWAL(hasMarks, write)[:walMarkedHeaderLen+len(write)]
	binary.LittleEndian.PutUint32(chunk[chunkAtLogNumber:], uint32(number))
	binary.LittleEndian.PutUint32(chunk, chunkChecksum(chunk[chunkAtKind:]))
	return chunk
}

func replaceFile(fs vfs.FS, path string, data []byte) {
	file, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	must(err)
	_, err = file.Write(data)
	must(err)
	must(file.Close())
}
