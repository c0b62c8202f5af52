package image

// This file replays metadata transactions (KIP-868), which make the records of several batches count together or not
// at all. Their records are replayed as they come. The image from before the transaction is kept, so that readers can
// use that one meanwhile, and an abort can go back to it.

import "yakt/records"

// InTransaction reports whether a metadata transaction is open (KIP-868). The image then includes
// its changes, although they do not count yet.
func (i *Image) InTransaction() bool { return i.stable != nil }

// Stable returns the image before the open metadata transaction, or the image itself if none is
// open. Its end offset is the last stable offset.
func (i *Image) Stable() *Image {
	if i.stable != nil {
		return i.stable
	}
	return i
}

func (e *Edit) replayBeginTransaction(r *records.BeginTransaction, offset int64) {
	if e.head.stable != nil {
		fail(r, offset, "a metadata transaction is open since offset %d", e.head.stable.endOffset)
	}

	e.head.stable = e.Image()
	// Image has frozen the head, which has changed since: it now has a stable image.
	e.beginWrite()
}

func (e *Edit) replayEndTransaction(r *records.EndTransaction, offset int64) {
	if e.head.stable == nil {
		fail(r, offset, "no transaction is open")
	}
	e.head.stable = nil
}

// replayAbortTransaction goes back to the state before the transaction. Only the position in the log goes on.
func (e *Edit) replayAbortTransaction(r *records.AbortTransaction, offset int64) {
	if e.head.stable == nil {
		fail(r, offset, "no transaction is open")
	}

	aborted := e.head
	e.head = *aborted.stable
	e.head.endOffset = aborted.endOffset
	e.head.epoch = aborted.epoch
	e.head.timestamp = aborted.timestamp
	e.head.quorum = aborted.quorum // Control records are not part of the transaction.

	// This topic has the aborted changes, and is no longer in the head. A later change of it would be lost.
	e.lastTopic = nil
}
