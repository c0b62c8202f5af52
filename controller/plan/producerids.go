package plan

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

// producerIDBlock is the number of producer ids in a block.
const producerIDBlock = 1000

// AllocateProducerIDs (v0) assigns the next block of producer ids to a broker (KIP-730).
func AllocateProducerIDs(v *View, req *kmsg.AllocateProducerIDsRequest) Result {
	resp := req.ResponseKind().(*kmsg.AllocateProducerIDsResponse)
	b, err := v.currentBroker(req.BrokerID, req.BrokerEpoch)
	if err != nil {
		resp.ErrorCode = err.Err.Code
		return Result{Response: resp, Refusal: err}
	}
	return v.assignProducerIDBlock(resp, b.ID, b.Epoch)
}

// noBrokerEpoch is the epoch in a record for a node that is not a broker.
const noBrokerEpoch = -1

// OwnProducerIDs assigns the next block of producer ids to the active controller itself. The
// controller serves them to producers that ask it for an id. The response is that of
// [AllocateProducerIDs].
func OwnProducerIDs(v *View, controller int32) Result {
	return v.assignProducerIDBlock(kmsg.NewPtrAllocateProducerIDsResponse(), controller, noBrokerEpoch)
}

// assignProducerIDBlock assigns the next block of producer ids to a node.
func (v *View) assignProducerIDBlock(resp *kmsg.AllocateProducerIDsResponse, node int32, epoch int64) Result {
	first := v.Image.NextProducerID()
	if first > math.MaxInt64-producerIDBlock {
		err := refuse(kerr.UnknownServerError,
			"All producer ids up to %d are assigned; move new producers to another cluster.", first)
		resp.ErrorCode = err.Err.Code
		return Result{Response: resp, Refusal: err}
	}
	resp.ProducerIDStart, resp.ProducerIDLen = first, producerIDBlock
	return Result{Response: resp, Records: []records.Record{
		&records.ProducerIDs{BrokerID: node, BrokerEpoch: epoch, NextProducerID: first + producerIDBlock},
	}}
}
