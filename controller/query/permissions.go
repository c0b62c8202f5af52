package query

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
)

// allowed reports whether the caller has a permission. Use it for items that a response leaves out.
func (q *Context) allowed(op access.Operation, on access.Resource) bool {
	return q.Authorizer.Allowed(q.Image, q.Caller, op, on)
}

// needs returns Kafka's error if the caller lacks a permission, and nil otherwise. The controller
// logs the first denial of each response.
func (q *Context) needs(op access.Operation, on access.Resource) *kerr.Error {
	if q.allowed(op, on) {
		return nil
	}
	denial := access.Denial{Operation: op, Resource: on}
	if q.Denied == (access.Denial{}) {
		q.Denied = denial
	}
	return denial.Err()
}

// operations returns the operations that the caller may do (KIP-430), one bit for each number. If
// the client did not ask for them, it returns noOperations. If the caller may not even describe the
// resource, it returns 0.
func (q *Context) operations(asked bool, on access.Resource) int32 {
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
