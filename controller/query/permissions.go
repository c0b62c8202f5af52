package query

// This file checks the permissions of the caller inside a query, where they depend on the items of the request.
// Permissions that a whole API needs are checked by the controller before it runs the query
// (docs/design/clients.md#where-permissions-are-checked).

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
)

// allowed reports whether the caller has a permission. Use it for items that a response leaves out.
func (q *Context) allowed(op access.Operation, on access.Resource) bool {
	return q.Authorizer.Allowed(q.Image, q.Caller, op, on)
}

// authorize returns Kafka's error if the caller lacks a permission, and nil otherwise. It records the first denial of a
// response in Denied, which the controller logs. Use it for items that the caller has asked for.
func (q *Context) authorize(op access.Operation, on access.Resource) *kerr.Error {
	if q.allowed(op, on) {
		return nil
	}

	denial := access.Denial{Operation: op, Resource: on}
	if q.Denied == (access.Denial{}) {
		q.Denied = denial
	}
	return denial.Err()
}

// noOperations is the value of authorized operations that the client did not ask for.
const noOperations int32 = math.MinInt32

// authorizedOperations returns the operations that the caller may do on a resource (KIP-430), with one bit for the number
// of each. If the client did not ask for them, it returns noOperations. If the caller may not even describe the resource,
// it returns 0.
func (q *Context) authorizedOperations(asked bool, on access.Resource) int32 {
	if !asked {
		return noOperations
	}
	if !q.allowed(access.Describe, on) {
		return 0
	}

	var bits int32
	for _, op := range on.Type.Operations() {
		if q.allowed(op, on) {
			bits |= 1 << op
		}
	}
	return bits
}
