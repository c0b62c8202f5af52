package controller

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/fair"
)

// This file decides which turns a request takes. Listeners without authentication cannot tell a
// broker from any other client, so a request belongs to a broker if it names the broker's epoch.

// The shares of the writer's time. No kind of work can take the share of another.
const (
	shareClients fair.Share = iota // everything else
	shareBrokers                   // requests of registered brokers
	shareJoining                   // registrations, and requests of brokers that are not registered
	shareSteps                     // later steps of the controller's own operations
	numShares    = iota
)

// admitBroker admits a request that names the epoch of its broker.
func admitBroker(c *Controller, op operation) {
	op.Done = c.watchRequest(op.Ctx, op.Request, op.Done)
	if c.observers.FromWaitingBroker(op.Request, op.Arrived) {
		op.Done(outcome{Err: errNotController})
		return
	}
	c.submit(op, c.shareOf(op.Request))
}

// shareOf returns the share of a request that names the epoch of its broker.
func (c *Controller) shareOf(req kmsg.Request) fair.Share {
	id, epoch := brokerEpochOf(req)
	if b, ok := c.Image().Broker(id); !ok || b.Epoch != epoch {
		return shareJoining
	}
	return shareBrokers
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
