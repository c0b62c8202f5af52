package shared

import (
	"bytes"
	"errors"
	"runtime"
	"slices"
	"testing"

	"yakt/records"
)

// untidyLog has batches that end before, at and after the borders of pieces, and one that spans several pieces.
func untidyLog(t *testing.T) (log memoryLog) {
	var end int64
	for _, count := range []int{1, 5000, 3191, 1, 8000, 500, 3 * pieceRecords, 7, 2, 9000, 4000, 1} {
		b := records.NewBatchBuilder(end, 1, 1000)
		for range count {
			if err := b.Add(&records.Topic{Name: "a name that makes a piece longer than one read"}, 0); err != nil {
				t.Fatal(err)
			}
		}
		log = append(log, b.Batch())
		end = log.EndOffset()
	}
	return log
}

func TestObserverThatIsBehindGetsTheWholeLog(t *testing.T) {
	log := untidyLog(t)
	for _, maxBytes := range []int{1, 100_000, manyBytes} {
		var r Reader
		var got []byte
		fromPieces := 0
		for offset := int64(0); offset < log.EndOffset(); {
			batches := r.ReadBehind(log, offset, log.EndOffset(), maxBytes)
			if len(batches) > 0 {
				fromPieces++
			} else {
				batches, _ = r.Read(log, offset, maxBytes)
			}
			if len(batches) > maxBytes && len(batches) > batchSize(batches) {
				t.Fatalf("%d bytes in several batches, although at most %d were wanted", len(batches), maxBytes)
			}

			got = append(got, batches...)
			for ; len(batches) > 0; batches = batches[batchSize(batches):] {
				offset = records.Batch(batches).EndOffset()
			}
		}

		if !bytes.Equal(got, slices.Concat(log...)) || fromPieces < 4 {
			t.Errorf("with at most %d bytes: %d bytes in all, %d responses from pieces", maxBytes, len(got), fromPieces)
		}
	}
}

func TestOffsetWithinABatchIsNeverSkipped(t *testing.T) {
	log := untidyLog(t)
	for offset := int64(0); offset < log.EndOffset(); offset += pieceRecords / 2 {
		first := records.Batch(new(Reader).ReadBehind(log, offset, log.EndOffset(), 1))
		if len(first) > 0 && (first.BaseOffset() > offset || first.EndOffset() <= offset) {
			t.Errorf("offset %d gets the batch from %d to %d", offset, first.BaseOffset(), first.EndOffset())
		}
	}
}

func TestObserversAtDifferentOffsetsShareAPiece(t *testing.T) {
	log := untidyLog(t)
	var r Reader
	fromStart := r.ReadBehind(log, 0, log.EndOffset(), manyBytes)
	fromSecond := r.ReadBehind(log, 1, log.EndOffset(), manyBytes)
	if &fromStart[len(log[0])] != &fromSecond[0] {
		t.Error("the piece was read twice")
	}
	runtime.KeepAlive(fromStart)
}

func TestPieceHasNoBatchBeyondTheAllowedEnd(t *testing.T) {
	log := untidyLog(t)
	if batches := new(Reader).ReadBehind(log, 0, log[1].EndOffset(), manyBytes); batches != nil {
		t.Errorf("%d bytes, although the piece goes on after the end", len(batches))
	}
}

func TestBrokersShareExactlyTheRecordsOfARound(t *testing.T) {
	log := untidyLog(t)
	start, end := log[1].BaseOffset(), log[3].EndOffset()
	var r Reader

	whole := r.ReadRound(log, start, end, manyBytes)
	if !bytes.Equal(whole, slices.Concat(log[1:4]...)) {
		t.Errorf("the round has %d bytes, which are not its three batches", len(whole))
	}
	first := r.ReadRound(log, start, end, 1)
	if !bytes.Equal(first, log[1]) || &first[0] != &whole[0] {
		t.Errorf("a small response has %d bytes, which are not the shared first batch", len(first))
	}
	if batches := r.ReadRound(log, start+1, end, manyBytes); batches != nil {
		t.Errorf("%d bytes after a gap", len(batches))
	}
}

// compactedLog has lost its first batch to a snapshot.
type compactedLog struct{ memoryLog }

func (l compactedLog) Read(offset int64, maxBytes int) ([]byte, error) {
	if offset < l.memoryLog[0].EndOffset() {
		return nil, errors.New("out of range")
	}
	return l.memoryLog.Read(offset, maxBytes)
}

func TestPieceThatBeginsBeforeTheLogIsLeftToOtherReads(t *testing.T) {
	log := compactedLog{untidyLog(t)}
	if batches := new(Reader).ReadBehind(log, 1, log.EndOffset(), manyBytes); batches != nil {
		t.Errorf("%d bytes of a piece that is not whole", len(batches))
	}
}
