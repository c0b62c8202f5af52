package writer

// This file turns the batches that the log has committed into the images of the metadata that readers get. It runs on
// every node, whether it is the active controller or a standby.

import (
	"sync"
	"sync/atomic"
	"time"

	"yakt/controller/image"
	"yakt/records"
)

// Image returns the image of everything that is applied. Any goroutine may call it.
func (w *Writer) Image() *image.Image { return w.publisher.Image() }

// Applied is Image for callers that must not miss batches in the middle of Apply.
func (w *Writer) Applied() *image.Image { return w.publisher.Applied() }

// Apply adds committed batches to the image. The log's apply goroutine calls it.
func (w *Writer) Apply(batches []records.Batch) { w.publisher.Apply(batches) }

// Restore replaces the image with that of a checkpoint. The log's apply goroutine calls it.
func (w *Writer) Restore(img *image.Image) { w.publisher.Restore(img) }

// proposal is a batch that the writer has appended, and the image that it leads to. It is open until
// the log applies the batch.
type proposal struct {
	// The base offset, the leader epoch, the length and the CRC identify the batch when the log returns it.
	base   int64
	epoch  int32
	length int
	crc    uint32

	// parent is the image on which the batch was planned.
	parent *image.Image
	// result is the image that includes the batch.
	result *image.Image
}

// describes reports whether a batch is the proposed one.
func (p *proposal) describes(batch records.Batch) bool {
	samePosition := p.base == batch.BaseOffset() && p.epoch == batch.LeaderEpoch()
	return samePosition && p.length == len(batch) && p.crc == batch.CRC()
}

// largeApplyBytes is the size of the batches in one Apply from which readers do not wait for their replay.
const largeApplyBytes = 64 << 10

// publisher turns batches into published images. For this node's own batch it adopts the image that
// the writer has built while planning. It replays any other batch.
//
// The log delivers all batches of a metadata transaction together. Therefore no published image
// holds a part of one.
//
// A standby replays every change and rarely has readers. So it builds an image only when a reader
// asks for one. Between two readers the edit changes the nodes of its trees in place, without copies
// and garbage. A reader may have to wait while a small batch is replayed. During the replay of a large
// one it gets the image before the batch.
//
// The log's apply goroutine calls Apply and Restore. The writer calls propose and abandon.
type publisher struct {
	// published is the image that readers load without a lock. It is nil if no reader has asked since the
	// last replay. The next one then takes mu and builds it.
	published atomic.Pointer[image.Image]
	counters  *Counters
	// start is when the process started.
	start time.Time
	// onProposalsLost is called, with mu held, when the log has gone another way than the open proposals.
	onProposalsLost func()

	// mu guards the fields below. At least one of applied and edit is set.
	mu sync.Mutex
	// applied is the image of everything that is applied. It is nil while only the edit has the latest batches.
	applied *image.Image
	// edit takes the replayed batches. It is nil after an adopted image or a checkpoint.
	edit *image.Edit
	// proposals has the open proposals, the oldest first.
	proposals []proposal
}

// newPublisher returns a publisher with the image of an empty log.
func newPublisher(counters *Counters, start time.Time, onProposalsLost func()) *publisher {
	c := &publisher{
		applied:         new(image.Image),
		counters:        counters,
		start:           start,
		onProposalsLost: onProposalsLost,
	}
	c.published.Store(c.applied)
	return c
}

// Image returns the published image, and builds it first if there is none.
func (c *publisher) Image() *image.Image {
	img := c.published.Load()
	if img != nil {
		return img
	}
	return c.Applied()
}

// Applied waits for the end of a running Apply, and returns the image of everything that is applied.
func (c *publisher) Applied() *image.Image {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.publish()
}

// publish makes the image of everything that is applied available to readers. The caller holds mu.
func (c *publisher) publish() *image.Image {
	img := c.buildApplied()
	c.published.Store(img)
	return img
}

// buildApplied returns the image of everything that is applied, without publishing it. It takes the
// image from the edit if necessary. The caller holds mu.
func (c *publisher) buildApplied() *image.Image {
	if c.applied == nil {
		c.applied = c.edit.Image()
	}
	return c.applied
}

// propose records a batch that the writer is about to append.
func (c *publisher) propose(p proposal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.proposals = append(c.proposals, p)
}

// abandon removes all open proposals. If their batches are committed after all, they are replayed.
func (c *publisher) abandon() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.proposals = nil
}

// Apply adds committed batches to the image.
func (c *publisher) Apply(batches []records.Batch) {
	size := 0
	for _, batch := range batches {
		size += len(batch)
	}
	large := size >= largeApplyBytes

	c.mu.Lock()
	defer c.mu.Unlock()

	if large {
		c.publish() // Readers get this image meanwhile, and do not wait at mu.
	}

	electionsBefore := c.elections()
	for _, batch := range batches {
		c.applyBatch(batch)
	}
	c.counters.countElections(electionsBefore, c.elections(), batches, c.start)

	// An adopted image is complete, and costs nothing to publish. After a small replay, the next reader builds one.
	adopted := c.edit == nil
	if adopted || large {
		c.publish()
	} else {
		c.published.Store(nil)
	}
}

// elections returns the counts of elections in everything that is applied, without building an image.
// The caller holds mu.
func (c *publisher) elections() image.Elections {
	if c.applied == nil {
		return c.edit.View().Elections()
	}
	return c.applied.Elections()
}

// applyBatch adopts the image of this node's own batch, or replays any other. The caller holds mu.
func (c *publisher) applyBatch(batch records.Batch) {
	if planned, ok := c.takeProposal(batch); ok {
		c.applied = planned
		c.edit = nil
		return
	}

	if c.edit == nil {
		c.edit = c.applied.Edit()
	}
	c.edit.ReplayBatch(batch)
	c.applied = nil // It would keep old nodes in memory.
	c.loseProposals()
}

// takeProposal closes the oldest proposal and returns its image, if the batch is that proposal's. The
// caller holds mu.
//
// The applied image must also be the one on which the proposal was planned. Otherwise the planned image
// could differ from what the other nodes get by replaying the log. So after one replay, no open proposal
// matches any more, and all later batches are replayed too.
func (c *publisher) takeProposal(batch records.Batch) (*image.Image, bool) {
	if len(c.proposals) == 0 {
		return nil, false
	}

	oldest := c.proposals[0]
	applied := c.buildApplied()
	ours := oldest.parent == applied && oldest.describes(batch)
	if !ours {
		return nil, false
	}

	c.proposals[0] = proposal{} // The array would keep its images in memory.
	c.proposals = c.proposals[1:]
	return oldest.result, true
}

// loseProposals drops the open proposals, if there are any, and tells the writer that its head is wrong.
// The caller holds mu.
func (c *publisher) loseProposals() {
	if len(c.proposals) > 0 {
		c.proposals = nil
		c.onProposalsLost()
	}
}

// Restore publishes the image of a checkpoint.
func (c *publisher) Restore(img *image.Image) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.applied = img
	c.edit = nil
	c.counters.Restored.Add(1)
	c.publish()
	c.loseProposals()
}

// replay returns the image that results from adding a batch to parent.
func replay(parent *image.Image, batch records.Batch) *image.Image {
	edit := parent.Edit()
	edit.ReplayBatch(batch)
	return edit.Image()
}
