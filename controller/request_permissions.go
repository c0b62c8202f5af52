package controller

// This file checks the permissions that a request needs as a whole, before it runs. Permissions for single items, such
// as topics, are checked by the request's plan or query (docs/design/clients.md#where-permissions-are-checked).
//
// ACLs are part of the metadata, so a node that lags behind the log may have old ones
// (docs/design/clients.md#without-a-leader-a-nodes-own-log-decides-on-access).

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
)

// checkClusterPermission returns a refusal if an API needs a permission on the cluster that the caller
// lacks, or if this node cannot tell. It returns nil if the request may go on.
func (c *Controller) checkClusterPermission(row *api, from access.Caller) *plan.Refusal {
	authorizer := c.settings.Authorizer
	if row.permission == 0 || authorizer.Trusts(from) {
		return nil
	}

	// Until this node has replayed the log after its start, it lacks all that was revoked while it was
	// down. DescribeQuorum is exempt, because it has to work without a leader.
	if !c.log.Replayed() && kmsg.Key(row.key) != kmsg.DescribeQuorum {
		return askTheLeaderRefusal(row)
	}

	if authorizer.Allowed(c.Image(), from, row.permission, access.Cluster) {
		return nil
	}

	// A standby may not have the ACL yet that allows the request, and neither may the rights from a moment before this node
	// became active. They deny only queries, which this node would answer itself.
	leader, _ := c.Leader()
	mayLackACL := leader != c.nodeID || from.Rights != nil
	if mayLackACL && row.query == nil {
		return askTheLeaderRefusal(row)
	}

	denial := access.Denial{Operation: row.permission, Resource: access.Cluster}
	writer.LogDenial(c.logger, from, kmsg.NameForKey(row.key), denial)
	return plan.Denied(denial)
}

// askTheLeaderRefusal returns the refusal of a node that may lack the latest ACLs. It is not a denial,
// because a broker halts if its Fetch is denied.
func askTheLeaderRefusal(row *api) *plan.Refusal {
	switch kmsg.Key(row.key) {
	case kmsg.Fetch, kmsg.FetchSnapshot:
		return errNotAvailable
	default:
		return errNotController
	}
}

// checkMayProduce logs a denial and returns its error, unless the caller may use an idempotent producer.
// Permission to write to any topic is enough for that (KIP-679).
func (c *Controller) checkMayProduce(from access.Caller) *kerr.Error {
	if c.settings.Authorizer.Permits(c.Image(), from, access.IdempotentWrite, access.Cluster).Allowed {
		return nil
	}

	denial := access.Denial{Operation: access.IdempotentWrite, Resource: access.Cluster}
	writer.LogDenial(c.logger, from, "InitProducerId", denial)
	return denial.Err()
}
