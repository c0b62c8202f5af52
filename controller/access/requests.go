package access

// This file says whether a caller's requests succeed. That can differ from the decision about one permission, because some
// requests accept another one in its place. The code that enforces those rules, and all that explains them, asks here.

import (
	"slices"

	"yakt/controller/image"
	"yakt/records"
)

// A Permission is an operation on a resource.
type Permission struct {
	Operation Operation
	Resource  Resource
}

// A Verdict says whether the requests that need a permission succeed, and why.
type Verdict struct {
	// Decision settles those requests.
	Decision
	// Own is the decision about the permission itself.
	Own Decision
	// Substitute is the permission that Decision is about, if that is another one. A name of "*" stands for some resource.
	Substitute Permission
}

// Permits reports whether a caller may send the requests that need an operation on a resource. Unlike [Authorizer.Decide], it
// counts all that these requests accept instead. A substitute wins even over a denial.
func (a *Authorizer) Permits(i *image.Image, from Caller, op Operation, on Resource) Verdict {
	own := a.Decide(i, from, op, on)
	if !own.Allowed {
		if decision, substitute := a.decideSubstitute(i, from, op, on); decision.Allowed {
			return Verdict{Decision: decision, Own: own, Substitute: substitute}
		}
	}
	return Verdict{Decision: own, Own: own}
}

// decideSubstitute decides about what requests accept instead of a permission. If there is nothing, the decision is zero.
func (a *Authorizer) decideSubstitute(i *image.Image, from Caller, op Operation, on Resource) (Decision, Permission) {
	switch {
	case on.Type == TopicType:
		return a.DecideForAllTopics(i, from, op), Permission{op, Cluster}
	case on == Cluster && op == IdempotentWrite: // KIP-679
		return a.decideOnAny(i, from, Write, TopicType), Permission{Write, Topic(wildcard)}
	case on == User(from.Principal) && (op == CreateTokens || op == DescribeTokens):
		return Decision{Allowed: true, Basis: ByOwnership}, Permission{}
	case on.Type == DelegationTokenType && op == Describe:
		if token, exists := i.DelegationToken(on.Name); exists {
			return a.decideByOwner(i, from, token)
		}
	}
	return Decision{}, Permission{}
}

// decideByOwner decides whether a caller sees a token without a permission on the token itself.
func (a *Authorizer) decideByOwner(i *image.Image, from Caller, token *records.DelegationToken) (Decision, Permission) {
	if from.Principal == token.Owner || from.Principal == token.Requester || slices.Contains(token.Renewers, from.Principal) {
		return Decision{Allowed: true, Basis: ByOwnership}, Permission{}
	}
	owner := User(token.Owner)
	return a.Decide(i, from, DescribeTokens, owner), Permission{DescribeTokens, owner}
}

// CoversAllTopics reports whether the permission for an operation on the cluster replaces that on each topic.
func (o Operation) CoversAllTopics() bool { return o == Create || o == Delete }

// DecideForAllTopics decides whether a caller may do an operation on every topic, whatever the ACLs of that topic say.
func (a *Authorizer) DecideForAllTopics(i *image.Image, from Caller, op Operation) Decision {
	if !op.CoversAllTopics() {
		return Decision{}
	}
	return a.Decide(i, from, op, Cluster)
}

// NeedsDescribe reports whether clients look a resource up before an operation, and so fail without DESCRIBE on it.
func NeedsDescribe(op Operation, t ResourceType) bool {
	isLookedUp := t == TopicType || t == GroupType || t == TransactionalIDType
	return isLookedUp && op != Describe && op != Create
}
