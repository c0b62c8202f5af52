package plan

// This file hands out producer ids in blocks (KIP-730), as Kafka's ProducerIdControlManager does. Each idempotent or
// transactional producer needs an id that no other one has. So the log records where the next block begins, and a node
// learns of its block only once that record is committed.

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

// producerIDBlock is the number of producer ids in a block.
const producerIDBlock = 1000

// noBrokerEpoch is the epoch in a record for a node that is not a broker.
const noBrokerEpoch = -1

// AllocateProducerIDs (v0) assigns the next block of producer ids to a broker (KIP-730). The broker must be registered
// with the epoch in the request.
func AllocateProducerIDs(v *View, req *kmsg.AllocateProducerIDsRequest) Result {
	resp := req.ResponseKind().(*kmsg.AllocateProducerIDsResponse)
	broker, refused := v.currentBroker(req.BrokerID, req.BrokerEpoch)
	if refused != nil {
		resp.ErrorCode = refused.Err.Code
		return Result{Response: resp, Refusal: refused}
	}
	return v.assignProducerIDBlock(resp, broker.ID, broker.Epoch)
}

// OwnProducerIDs assigns the next block of producer ids to the active controller itself. The
// controller serves them to producers that ask it for an id. The response is that of
// [AllocateProducerIDs].
func OwnProducerIDs(v *View, controller int32) Result {
	return v.assignProducerIDBlock(kmsg.NewPtrAllocateProducerIDsResponse(), controller, noBrokerEpoch)
}

// assignProducerIDBlock assigns the next block of producer ids to a node, and fills in the response.
func (v *View) assignProducerIDBlock(resp *kmsg.AllocateProducerIDsResponse, node int32, epoch int64) Result {
	first := v.Image.NextProducerID()
	wouldOverflow := first > math.MaxInt64-producerIDBlock
	if wouldOverflow {
		refused := refuse(kerr.UnknownServerError,
			"All producer ids up to %d are assigned; move new producers to another cluster.", first)
		resp.ErrorCode = refused.Err.Code
		return Result{Response: resp, Refusal: refused}
	}

	resp.ProducerIDStart = first
	resp.ProducerIDLen = producerIDBlock
	rec := &records.ProducerIDs{BrokerID: node, BrokerEpoch: epoch, NextProducerID: first + producerIDBlock}
	return Result{Response: resp, Records: []records.Record{rec}}
}
