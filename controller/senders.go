package controller

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/fair"
	"yakt/wire/shares"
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

// clientOf returns the client that a request counts for: a principal at an address.
//
// A forwarded request counts for the client inside the envelope. An attacker could invent such
// clients, so this holds only if a registered broker has sent heartbeats from the same address.
func (c *Controller) clientOf(from access.Caller) fair.Client {
	if from.Forwarder != "" && !c.sessions.hasHost(from.Forwarder, c.clock()) {
		return fair.Client{Host: shares.HostOf(from.Forwarder)}
	}
	return fair.Client{Principal: from.Principal, Host: shares.HostOf(from.Host)}
}

// shareOf returns the share that a request belongs to.
func (c *Controller) shareOf(req kmsg.Request) fair.Share {
	switch req.(type) {
	case *kmsg.BrokerRegistrationRequest, *kmsg.ControllerRegistrationRequest:
		return shareJoining
	}
	id, epoch, named := brokerEpochOf(req)
	if !named {
		return shareClients
	}
	if b, ok := c.Image().Broker(id); !ok || b.Epoch != epoch {
		return shareJoining
	}
	return shareBrokers
}

// brokerEpochOf returns the broker and the epoch that a request names as its sender.
func brokerEpochOf(req kmsg.Request) (id int32, epoch int64, named bool) {
	switch r := req.(type) {
	case *kmsg.BrokerHeartbeatRequest:
		return r.BrokerID, r.BrokerEpoch, true
	case *kmsg.AlterPartitionRequest:
		return r.BrokerID, r.BrokerEpoch, true
	case *kmsg.AllocateProducerIDsRequest:
		return r.BrokerID, r.BrokerEpoch, true
	case *kmsg.AssignReplicasToDirsRequest:
		return r.BrokerID, r.BrokerEpoch, true
	}
	return 0, 0, false
}

// brokerIDOf returns the client id as a number, or -1. Brokers send their id there.
func brokerIDOf(from access.Caller) int32 {
	if from.ClientID == "" || from.ClientID[0] > '9' { // most clients, for which an error would be garbage
		return -1
	}
	id, err := strconv.ParseInt(from.ClientID, 10, 32)
	if err != nil {
		return -1
	}
	return int32(id)
}
