package controller

import (
	"context"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/fair"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
)

// producerIDs is a block of producer ids that this node assigns to its own clients. The ids were
// committed as this node's, so they stay valid after a loss of leadership. When the process ends,
// the unused ones are lost, as with a broker.
//
// Any goroutine may take an id. The writer fills the block.
type producerIDs struct {
	mu      sync.Mutex
	next    int64
	left    int32
	filling bool
	filled  chan struct{} // closed when filling ends, also after a failure
}

// take returns an id. If there is none, it returns a channel to wait for, and whether the caller
// must fill the block.
func (p *producerIDs) take() (id int64, filled <-chan struct{}, fill bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.left > 0 {
		p.left--
		p.next++
		return p.next - 1, nil, false
	}
	if fill = !p.filling; fill {
		p.filling, p.filled = true, make(chan struct{})
	}
	return 0, p.filled, fill
}

// fill adds the ids of a block, or none after a failure, and ends the wait.
func (p *producerIDs) fill(first int64, count int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.next, p.left, p.filling = first, count, false
	close(p.filled)
}

// initProducerID serves InitProducerId v0–5 for idempotent producers, which may ask any node. Since
// KIP-360 they may send their old id, but a new one is always correct. Transactional producers must
// ask the coordinator of their id, which is a broker.
func initProducerID(
	c *Controller, ctx context.Context, from access.Caller, req *kmsg.InitProducerIDRequest,
) finishFunc {
	resp := req.ResponseKind().(*kmsg.InitProducerIDResponse)
	resp.ProducerID, resp.ProducerEpoch = -1, -1
	refused := func() (answer, error) { return answer{response: resp}, nil }
	switch {
	case req.TransactionalID == nil:
	case *req.TransactionalID == "":
		resp.ErrorCode = kerr.InvalidRequest.Code
		return refused
	default:
		resp.ErrorCode = kerr.NotCoordinator.Code
		return refused
	}
	if denied := c.checkMayProduce(from); denied != nil {
		resp.ErrorCode = denied.Code
		return refused
	}
	const attempts = 3 // a thousand other requests may use up the new block first
	return func() (answer, error) {
		for range attempts {
			id, filled, fill := c.producerIDs.take()
			if filled == nil {
				resp.ProducerID, resp.ProducerEpoch = id, 0
				return answer{response: resp}, nil
			}
			if fill {
				c.fillProducerIDs(from)
			}
			select {
			case <-filled:
			case <-ctx.Done():
				return answer{}, fmt.Errorf("controller: InitProducerId: %w", ctx.Err())
			}
		}
		resp.ErrorCode = kerr.CoordinatorLoadInProgress.Code // clients retry
		return answer{response: resp}, nil
	}
}

// fillProducerIDs allocates the next block. On a node that is not the active controller, the wait
// ends without ids.
func (c *Controller) fillProducerIDs(from access.Caller) {
	if c.activeTerm.Load() == 0 {
		c.producerIDs.fill(0, 0)
		return
	}
	c.writer.Submit(&writer.Operation{
		Ctx:    context.Background(), // other clients wait for the same block, even if this one leaves
		Caller: from,
		Source: fair.Source{Share: writer.ShareBrokers}, // as a broker, this node asks for all its clients
		Name:   "InitProducerId",
		Plan:   func(v *plan.View) plan.Result { return plan.OwnProducerIDs(v, c.nodeID) },
		Done: func(o writer.Outcome) {
			block, _ := o.Response.(*kmsg.AllocateProducerIDsResponse)
			if o.Err != nil || block.ErrorCode != 0 {
				c.producerIDs.fill(0, 0)
				return
			}
			c.producerIDs.fill(block.ProducerIDStart, block.ProducerIDLen)
		},
	})
}
