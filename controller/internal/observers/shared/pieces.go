package shared

// This file serves observers that are far behind, as hundreds are after a rack has failed. Each is at another offset,
// so each response would be another read from the disk. Instead the log is cut into pieces at fixed offsets. A piece is
// read once, and all responses within it are parts of the same bytes. The records that many brokers get in one round are
// a piece too.

import (
	"slices"

	"yakt/records"
)

const (
	// pieceRecords is the number of offsets in a piece. That many changes of partitions take about 400 KiB.
	pieceRecords = 8192
	// pieceReadBytes limits one read of a piece from the log.
	pieceReadBytes = 256 << 10
	// maxPieceBytes is the size at which a piece of large records ends early. All observers wait while one is read.
	maxPieceBytes = 2 << 20
)

// ReadBehind is ReadTo for a response that may be longer than ShortRead. It returns no batches unless a piece has
// the offset, and that whole piece is below end and still in the log. Nothing may change the batches.
func (r *Reader) ReadBehind(log Log, offset, end int64, maxBytes int) []byte {
	start := offset - offset%pieceRecords
	if start+pieceRecords > end {
		return nil
	}

	// After an error, ReadTo may still find the offset itself, and otherwise reports the error.
	piece, _ := r.pieces.Get(start, func() ([]byte, error) { return readPiece(log, start, start+pieceRecords) })
	return batchesFrom(offset, maxBytes, piece)
}

// ReadRound is ReadBehind for the records that a round has released, so that a broker needs only one Fetch for them.
// Rounds must not overlap, or responses could keep many copies of the same records in memory.
func (r *Reader) ReadRound(log Log, start, end int64, maxBytes int) []byte {
	piece, _ := r.rounds.Get(start, func() ([]byte, error) { return readPiece(log, start, end) })
	return batchesFrom(start, maxBytes, piece)
}

// batchesFrom returns the batches of a piece from the one that has an offset, or none if the piece lacks that one.
func batchesFrom(offset int64, maxBytes int, piece []byte) []byte {
	for len(piece) > 0 && records.Batch(piece).EndOffset() <= offset {
		piece = piece[batchSize(piece):]
	}
	if len(piece) == 0 || records.Batch(piece).BaseOffset() > offset {
		return nil
	}
	return batchesWithin(maxBytes, piece)
}

// readPiece returns the batches that begin between two offsets. So no batch is in two adjacent pieces.
func readPiece(log Log, start, end int64) ([]byte, error) {
	var parts [][]byte
	for next, size := start, 0; next < end && size < maxPieceBytes; {
		batches, err := log.Read(next, pieceReadBytes)
		if err != nil || len(batches) == 0 {
			return nil, err
		}

		for batches = batchesBefore(end, batches); len(batches) > 0; batches = batches[batchSize(batches):] {
			batch := records.Batch(batches[:batchSize(batches)])
			if batch.BaseOffset() >= start {
				parts = append(parts, batch)
				size += len(batch)
			}
			next = batch.EndOffset()
		}
	}
	return slices.Concat(parts...), nil
}

// batchesWithin returns the first batch, and more while they fit into maxBytes.
func batchesWithin(maxBytes int, batches []byte) []byte {
	size := 0
	for size < len(batches) {
		withNext := size + batchSize(batches[size:])
		if size > 0 && withNext > maxBytes {
			break
		}
		size = withNext
	}
	return batches[:size:size]
}
