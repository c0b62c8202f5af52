package controller

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
)

// checkClusterPermission refuses a request if its API needs a permission on the cluster that the caller
// lacks.
func (c *Controller) checkClusterPermission(row *api, from access.Caller) *plan.Refusal {
	authorizer := c.settings.Authorizer
	if row.permission == 0 || authorizer.Trusts(from) {
		return nil
	}
	// The ACLs of a snapshot may allow too much. DescribeQuorum has to work without a leader.
	if !c.log.Replayed() && kmsg.Key(row.key) != kmsg.DescribeQuorum {
		return askTheLeaderRefusal(row)
	}
	if authorizer.Allowed(c.Image(), from, row.permission, access.Cluster) {
		return nil
	}
	if leader, _ := c.Leader(); leader != c.nodeID && row.query == nil {
		return askTheLeaderRefusal(row)
	}
	denial := access.Denial{Operation: row.permission, Resource: access.Cluster}
	writer.LogDenial(c.logger, from, kmsg.NameForKey(row.key), denial)
	return plan.Denied(denial)
}

// askTheLeaderRefusal is the refusal of a node that may lack the latest ACLs. It is not a denial, because
// a broker halts if its Fetch is denied.
func askTheLeaderRefusal(row *api) *plan.Refusal {
	if key := kmsg.Key(row.key); key == kmsg.Fetch || key == kmsg.FetchSnapshot {
		return errNotAvailable
	}
	return errNotController
}

// checkMayProduce returns an error unless the caller may use an idempotent producer. Permission to write
// to any topic is enough (KIP-679).
func (c *Controller) checkMayProduce(from access.Caller) *kerr.Error {
	authorizer, image := c.settings.Authorizer, c.Image()
	denial := access.Denial{Operation: access.IdempotentWrite, Resource: access.Cluster}
	if authorizer.Allowed(image, from, denial.Operation, denial.Resource) ||
		authorizer.AllowedOnAny(image, from, access.Write, access.TopicType) {
		return nil
	}
	writer.LogDenial(c.logger, from, "InitProducerId", denial)
	return denial.Err()
}
