package writer

import (
	"sync"
	"sync/atomic"
	"time"

	"yakt/controller/image"
	"yakt/records"
)

// proposal is a batch that the writer has appended, and the image that it leads to. The first
// fields identify the batch when the log returns it.
type proposal struct {
	base   int64
	epoch  int32
	length int
	crc    uint32
	parent *image.Image // the batch was planned on it
	result *image.Image
}

// largeApplyBytes is the size of batches that readers do not wait for, see committed.
const largeApplyBytes = 64 << 10

// publisher turns batches into published images. It adopts the image of this node's own batch and
// replays any other batch.
//
// A batch is this node's own if it matches the oldest open proposal in offset, epoch, length and
// CRC. In addition, the applied image must be the one on which the proposal was planned. So after
// one replay, no open proposal matches any more, and all later batches are replayed too.
//
// The log delivers all batches of a metadata transaction together. Therefore no published image
// holds a part of one.
//
// A standby replays every change and rarely has readers. So it builds an image only when a reader
// asks for one. Between two readers the edit changes its nodes in place, without copies and
// garbage. A reader may have to wait while a small batch is replayed. During the replay of a large
// one it gets the image before the batch.
//
// The log's apply goroutine calls Apply and Restore. The writer calls propose and abandon.
type publisher struct {
	published atomic.Pointer[image.Image] // nil: no reader has asked since the last replay
	counters  *Counters
	start     time.Time // of the process

	mu              sync.Mutex
	applied         *image.Image // nil: the edit is further
	edit            *image.Edit  // of the replayed batches; nil after an own batch
	proposals       []proposal
	onProposalsLost func() // called after the loss of open proposals
}

func newPublisher(counters *Counters, start time.Time, foreign func()) *publisher {
	c := &publisher{applied: new(image.Image), counters: counters, start: start, onProposalsLost: foreign}
	c.published.Store(c.applied)
	return c
}

// Image returns the image of everything that is applied. Any goroutine may call it.
func (c *publisher) Image() *image.Image {
	if img := c.published.Load(); img != nil {
		return img
	}
	return c.Applied()
}

// Applied is Image for callers that must not miss batches in the middle of Apply.
func (c *publisher) Applied() *image.Image {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.publish()
}

// publish makes the image of everything that is applied available to readers.
func (c *publisher) publish() *image.Image {
	img := c.current()
	c.published.Store(img)
	return img
}

// current returns the image of everything that is applied, without publishing it.
func (c *publisher) current() *image.Image {
	if c.applied == nil {
		c.applied = c.edit.Image()
	}
	return c.applied
}

// propose adds a batch that the writer is about to append.
func (c *publisher) propose(p proposal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.proposals = append(c.proposals, p)
}

// abandon removes all open proposals.
func (c *publisher) abandon() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.proposals = nil
}

// Apply adds batches to the image.
func (c *publisher) Apply(batches []records.Batch) {
	size := 0
	for _, b := range batches {
		size += len(b)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if size >= largeApplyBytes {
		c.publish()
	}
	before := c.elections()
	for _, b := range batches {
		c.advance(b)
	}
	c.counters.countElections(before, c.elections(), batches, c.start)
	if c.edit == nil || size >= largeApplyBytes {
		c.publish()
	} else {
		c.published.Store(nil)
	}
}

func (c *publisher) elections() image.Elections {
	if c.applied == nil {
		return c.edit.View().Elections()
	}
	return c.applied.Elections()
}

func (c *publisher) advance(b records.Batch) {
	next, ok := c.adopt(b)
	if ok {
		c.applied, c.edit = next, nil
		return
	}
	if c.edit == nil {
		c.edit = c.applied.Edit()
	}
	c.edit.ReplayBatch(b)
	c.applied = nil // else it would keep old nodes in memory
	if len(c.proposals) > 0 {
		c.proposals = nil
		c.onProposalsLost()
	}
}

// Restore publishes the image of a checkpoint.
func (c *publisher) Restore(img *image.Image) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.applied, c.edit = img, nil
	c.counters.Restored.Add(1)
	c.publish()
	if len(c.proposals) > 0 {
		c.proposals = nil
		c.onProposalsLost()
	}
}

// adopt returns the image of the oldest proposal if b is its batch.
func (c *publisher) adopt(b records.Batch) (*image.Image, bool) {
	if len(c.proposals) == 0 {
		return nil, false
	}
	p := c.proposals[0]
	ours := p.parent == c.current() && p.base == b.BaseOffset() && p.epoch == b.LeaderEpoch() &&
		p.length == len(b) && p.crc == b.CRC()
	if !ours {
		return nil, false
	}
	c.proposals[0] = proposal{}
	c.proposals = c.proposals[1:]
	return p.result, true
}

// replay returns the image on with the records of a batch.
func replay(on *image.Image, b records.Batch) *image.Image {
	edit := on.Edit()
	edit.ReplayBatch(b)
	return edit.Image()
}
