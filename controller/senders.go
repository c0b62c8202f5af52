package controller

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/fair"
	"yakt/controller/internal/writer"
)

// admitBroker admits a request that names the epoch of its broker.
func admitBroker(c *Controller, op writer.Operation) {
	op.Done = c.watchRequest(op.Ctx, op.Request, op.Done)
	if c.observers.FromWaitingBroker(op.Request, op.Arrived) {
		op.Done(writer.Outcome{Err: errNotController})
		return
	}
	c.submit(op, c.shareOf(op.Request))
}

// shareOf returns the share of a request that names the epoch of its broker. Listeners without
// authentication cannot tell a broker from any other client, so the right epoch is enough.
func (c *Controller) shareOf(req kmsg.Request) fair.Share {
	id, epoch := brokerEpochOf(req)
	if b, ok := c.Image().Broker(id); !ok || b.Epoch != epoch {
		return writer.ShareJoining
	}
	return writer.ShareBrokers
}

// brokerEpochOf returns the broker and the epoch that a request names as its sender.
func brokerEpochOf(req kmsg.Request) (id int32, epoch int64) {
	switch r := req.(type) {
	case *kmsg.BrokerHeartbeatRequest:
		return r.BrokerID, r.BrokerEpoch
	case *kmsg.AlterPartitionRequest:
		return r.BrokerID, r.BrokerEpoch
	case *kmsg.AllocateProducerIDsRequest:
		return r.BrokerID, r.BrokerEpoch
	case *kmsg.AssignReplicasToDirsRequest:
		return r.BrokerID, r.BrokerEpoch
	}
	panic("controller: " + kmsg.NameForKey(req.Key()) + " names no broker epoch")
}
