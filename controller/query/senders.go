package query

// This file tells who has sent a request, and from where. The controller, the health checks and the node all ask here.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/rules/dummies"
)

// BrokerEpochOf returns the broker and the epoch that a request names as its sender. It returns false for a request
// without such fields.
func BrokerEpochOf(req kmsg.Request) (id int32, epoch int64, named bool) {
	switch req := req.(type) {
	case *kmsg.BrokerHeartbeatRequest:
		return req.BrokerID, req.BrokerEpoch, true
	case *kmsg.AlterPartitionRequest:
		return req.BrokerID, req.BrokerEpoch, true
	case *kmsg.AllocateProducerIDsRequest:
		return req.BrokerID, req.BrokerEpoch, true
	case *kmsg.AssignReplicasToDirsRequest:
		return req.BrokerID, req.BrokerEpoch, true
	}
	return -1, -1, false
}

// IsLoopback reports whether a host name or an IP address stands for the machine of whoever uses it. It asks no DNS.
func IsLoopback(host string) bool { return dummies.IsLoopback(host) }
