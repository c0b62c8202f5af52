package image

// This file has the producer ids that the controller has given to brokers in blocks (KIP-730). A ProducerIDs record
// names only the end of its block, which begins where the previous one has ended.

import (
	"iter"

	"yakt/controller/image/internal/cow"
	"yakt/records"
)

// ProducerIDBlock is a range of assigned producer ids.
type ProducerIDBlock struct {
	First int64
	Count int64
}

// producerIDs holds the assigned producer ids of an image.
type producerIDs struct {
	// next is the first id that is not assigned.
	next int64
	// blocks has the latest block of each broker, by broker id.
	blocks cow.Map[int32, ProducerIDBlock]
}

// NextProducerID returns the first producer id that is not assigned.
func (i *Image) NextProducerID() int64 { return i.producerIDs.next }

// ProducerIDBlocks iterates over the brokers with producer ids and the latest block of each. Use it
// only for display. Checkpoints do not contain the blocks, so nodes can have different ones.
func (i *Image) ProducerIDBlocks() iter.Seq2[int32, ProducerIDBlock] {
	return cow.All(&i.producerIDs.blocks)
}

func (e *Edit) replayProducerIDs(o *cow.Owner, r *records.ProducerIDs, offset int64) {
	ids := &e.head.producerIDs

	// The next id must grow with each block. If it went back, two producers could get the same id.
	if r.NextProducerID <= ids.next {
		fail(r, offset, "next producer id %d is not above the previous one, %d", r.NextProducerID, ids.next)
	}

	// The record of a checkpoint has the broker id -1, and is no block of any broker.
	if r.BrokerID >= 0 {
		block := ProducerIDBlock{First: ids.next, Count: r.NextProducerID - ids.next}
		cow.Set(&ids.blocks, o, r.BrokerID, block)
	}
	ids.next = r.NextProducerID
}
