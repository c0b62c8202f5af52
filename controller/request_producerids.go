package controller

// This file serves InitProducerId, which in Apache Kafka only brokers do. An idempotent producer may ask any node
// that it knows for its id, and a controller may be one of these. Like a broker, this node takes a
// block of ids from the metadata log (KIP-730), and hands them out one by one.

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/writer"
	"yakt/controller/internal/writer/fair"
	"yakt/controller/plan"
)

// producerIDAttempts is how often a request tries to take an id. One new block may not be enough, because
// a thousand other requests may use it up first.
const producerIDAttempts = 3

// producerIDs is a block of producer ids that this node assigns to its own clients. The ids were
// committed as this node's, so they stay valid after a loss of leadership. When the process ends,
// the unused ones are lost, as with a broker.
//
// Any goroutine may take an id. The writer fills the block.
type producerIDs struct {
	nodeID int32
	writer *writer.Writer
	// activeTerm is Controller.activeTerm.
	activeTerm *atomic.Int32

	// mu guards the fields below.
	mu sync.Mutex
	// next is the id that the next request gets.
	next int64
	// left is the number of ids that remain in the block.
	left int32
	// filling says that a request has asked for a new block, so that no other one needs to.
	filling bool
	// filled is closed when that attempt ends, also after a failure.
	filled chan struct{}
}

// take returns an id and a nil channel. If the block is empty, it returns a channel instead, after whose
// close the caller can try again. The first such caller is told that it must fill the block.
func (p *producerIDs) take() (id int64, filled <-chan struct{}, mustFill bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.left > 0 {
		id = p.next
		p.next++
		p.left--
		return id, nil, false
	}
	if p.filling {
		return 0, p.filled, false
	}

	p.filling = true
	p.filled = make(chan struct{})
	return 0, p.filled, true
}

// fill sets the ids of a new block, and wakes the requests that wait for it.
func (p *producerIDs) fill(first int64, count int32) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.next = first
	p.left = count
	p.filling = false
	close(p.filled)
}

// fillFailed wakes the requests that wait for a new block, and leaves the block empty.
func (p *producerIDs) fillFailed() { p.fill(0, 0) }

// initProducerID serves InitProducerId v0–5 for idempotent producers. Since KIP-360 they may send their
// old id, but a new one is always correct.
func initProducerID(
	c *Controller, ctx context.Context, from access.Caller, req *kmsg.InitProducerIDRequest,
) finishFunc {
	// A response with an error has -1 in both fields.
	resp := req.ResponseKind().(*kmsg.InitProducerIDResponse)
	resp.ProducerID = -1
	resp.ProducerEpoch = -1

	if err := c.checkInitProducerID(from, req); err != nil {
		resp.ErrorCode = err.Code
		return func() (answer, error) { return answer{response: resp}, nil }
	}

	return func() (answer, error) {
		id, ok, err := c.producerIDs.takeOrWait(ctx, from)
		if err != nil {
			return answer{}, err
		}

		if ok {
			resp.ProducerID = id
			resp.ProducerEpoch = 0
		} else {
			resp.ErrorCode = kerr.CoordinatorLoadInProgress.Code // Clients retry after this error.
		}
		return answer{response: resp}, nil
	}
}

// checkInitProducerID returns the error for a request that gets no id from this node, or nil.
func (c *Controller) checkInitProducerID(from access.Caller, req *kmsg.InitProducerIDRequest) *kerr.Error {
	switch {
	case req.TransactionalID == nil:
		return c.checkMayProduce(from)
	case *req.TransactionalID == "":
		return kerr.InvalidRequest
	}

	// A transactional producer must ask the coordinator of its id, which is a broker. For a dummy, it would only come back.
	if _, onlyDummies := c.placeFor(from).Coordinator(c.Image()); onlyDummies {
		c.explainRefusalByDummy(from, req.Key())
		return kerr.PolicyViolation
	}
	return kerr.NotCoordinator
}

// takeOrWait takes an unused id, and waits for a new block if necessary. ok is false if no attempt got
// one. An error means that ctx has ended.
func (p *producerIDs) takeOrWait(ctx context.Context, from access.Caller) (id int64, ok bool, err error) {
	for range producerIDAttempts {
		taken, filled, mustFill := p.take()
		if filled == nil {
			return taken, true, nil
		}

		if mustFill {
			p.requestBlock(from)
		}
		select {
		case <-filled:
		case <-ctx.Done():
			return 0, false, fmt.Errorf("controller: InitProducerId: %w", ctx.Err())
		}
	}
	return 0, false, nil
}

// requestBlock asks the writer for the next block. On a node that is not the active controller, the
// wait for it ends at once without ids.
func (p *producerIDs) requestBlock(from access.Caller) {
	if p.activeTerm.Load() == 0 {
		p.fillFailed()
		return
	}

	p.writer.Submit(&writer.Operation{
		// Other clients wait for the same block, so the operation goes on even if this one leaves.
		Ctx:    context.Background(),
		Caller: from,
		// Like a broker, this node asks for all its clients.
		Source: fair.Source{Share: writer.ShareBrokers},
		Name:   "InitProducerId",
		Plan:   func(v *plan.View) plan.Result { return plan.OwnProducerIDs(v, p.nodeID) },
		Done:   p.fillFrom,
	})
}

// fillFrom takes the outcome of the operation that allocates a block. Only a committed block is used, since
// the ids of any other could be allocated again.
func (p *producerIDs) fillFrom(outcome writer.Outcome) {
	block, _ := outcome.Response.(*kmsg.AllocateProducerIDsResponse)
	if outcome.Err != nil || block.ErrorCode != 0 {
		p.fillFailed()
		return
	}
	p.fill(block.ProducerIDStart, block.ProducerIDLen)
}
