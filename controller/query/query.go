// Package query serves requests that only read metadata. Each one is a pure function from a Context
// to a response.
//
// There is one file for each domain. This file has the nodes of the cluster and their endpoints,
// and checks the permissions of the caller. size.go limits the size of a response, and
// encoded.go joins topics that are already encoded. secrets.go removes secrets from all output.
//
// A response may share lists with the image, so callers encode it and never change it. A list that
// clients must not see as null is never nil.
package query

import (
	"cmp"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

// Context is the input of a query, beside the request.
type Context struct {
	Caller access.Caller // the sender of the request
	// Authorizer checks the permissions of the caller. Nil allows everything.
	Authorizer *access.Authorizer
	// Denied is the first permission that the caller lacked. A query sets it, for the log.
	Denied    access.Denial
	Image     *image.Image
	ClusterID string
	NodeID    int32 // of this node
	LeaderID  int32 // the active controller, or -1
	// Listener is the name of the listener that received the request. Controllers have an endpoint
	// for each listener.
	Listener string
	// OnlyListener leaves out controllers without an endpoint of that name. Otherwise their first
	// endpoint counts, because the first listeners of all controllers belong together.
	OnlyListener bool
	// SecurityProtocol is the number of that listener's protocol in records; 0: PLAINTEXT.
	SecurityProtocol int16
	// Voters returns the voters as raft knows them. The image has none in a cluster without a
	// KRaftVoters record. Few queries need them.
	Voters func() []records.Voter
	// OwnEndpoints are those that this process registers, or nil. Just after a restore, the image still
	// has the registration of its original.
	OwnEndpoints []records.VoterEndpoint
	// HideController removes the active controller from the nodes for clients. They see a broker
	// as the controller instead, and it forwards their requests.
	HideController bool
	// Properties are the server properties of this node.
	Properties map[string]string
	// SecretProperties has the keys of Properties whose values no response may show.
	SecretProperties map[string]bool
	// TokenKey is the key of the delegation tokens, see plan.Settings.
	TokenKey image.Secret
	// Versions are the supported APIs, in the order of the response.
	Versions []APIVersion
	// Encoded has topics from earlier responses; nil: none. It belongs to the brokers of the image.
	Encoded Encoded
	// MaxResponseBytes limits one encoded response; 0: 128 MiB.
	MaxResponseBytes int
	// OnlyComplete allows a query to return at once if it expects to exceed MaxResponseBytes.
	OnlyComplete bool

	size *responseSize // of the latest response; nil: not counted
}

// APIVersion is a supported API with its versions.
type APIVersion struct{ Key, Min, Max int16 }

// node is a broker or controller with its endpoint for clients.
type node struct {
	id     int32
	host   string
	port   int32
	rack   *string
	fenced bool
}

// bytes returns the encoded size of a node.
func (n *node) bytes() int { return 9 + stringBytes(n.host) + nullableBytes(n.rack) }

// unknownNode is the id in a response that names no node.
const unknownNode int32 = -1

// noOperations is the value of authorized operations that the client did not ask for.
const noOperations int32 = math.MinInt32

// brokerEndpoint returns the endpoint of a broker for clients of this node. That is the first one
// with the same security protocol, which these clients can use, and otherwise the first one. A
// registration does not tell which listener is meant for clients.
func (q *Context) brokerEndpoint(b *image.Broker) (records.Endpoint, bool) {
	for _, e := range b.EndPoints {
		if e.SecurityProtocol == q.SecurityProtocol {
			return e, true
		}
	}
	if len(b.EndPoints) > 0 {
		return b.EndPoints[0], true
	}
	return records.Endpoint{}, false
}

// brokers returns the registered brokers that have an endpoint, in the order of their ids.
func (q *Context) brokers(withFenced bool) []node {
	out := make([]node, 0, q.Image.NumBrokers()+1) // clientNodes adds the active controller
	for b := range q.Image.Brokers() {
		if e, ok := q.brokerEndpoint(b); ok && (withFenced || !b.Fenced) {
			out = append(out, node{id: b.ID, host: e.Host, port: int32(e.Port), rack: b.Rack, fenced: b.Fenced})
		}
	}
	return out
}

// clientNodes returns the nodes for clients of brokers, in the order of their ids, and the id of
// the controller. Clients accept only a controller that is one of the nodes, so the active
// controller is among them. Without one the id is -1, and clients retry.
func (q *Context) clientNodes(withFenced bool) (nodes []node, controller int32) {
	nodes = q.brokers(withFenced)
	if q.HideController {
		for _, n := range nodes {
			if !n.fenced {
				return nodes, n.id
			}
		}
		return nodes, unknownNode
	}
	leader, ok := q.controller(q.LeaderID)
	if !ok {
		return nodes, unknownNode
	}
	at, found := slices.BinarySearchFunc(nodes, leader.id, func(n node, id int32) int { return cmp.Compare(n.id, id) })
	if found { // a process in both roles, in a cluster that Apache's controllers began
		return nodes, leader.id
	}
	return slices.Insert(nodes, at, leader), leader.id
}

// controllers returns the voters, in the order of their ids.
//
// They come from the KRaftVoters record. A removed node receives no further records, though, so
// its record may still name it. If raft knows of its removal, raft's voters count. In a quorum
// that only configuration files describe, there may be neither. Then the registered controllers
// count.
func (q *Context) controllers() []node {
	voters := q.Voters()
	self := func(v records.Voter) bool { return v.ID == q.NodeID }
	if recorded := q.Image.Voters(); recorded != nil && len(recorded.Voters) > 0 {
		removed := slices.ContainsFunc(recorded.Voters, self) && !slices.ContainsFunc(voters, self)
		if len(voters) == 0 || !removed {
			voters = recorded.Voters
		}
	}
	if len(voters) == 0 {
		return q.registrations()
	}
	var out []node
	for _, v := range voters {
		if e, ok := v.Endpoint(q.Listener, q.OnlyListener); ok {
			out = append(out, node{id: v.ID, host: e.Host, port: int32(e.Port)})
		}
	}
	slices.SortFunc(out, func(a, b node) int { return cmp.Compare(a.id, b.id) })
	return out
}

// registrations returns all controllers that have ever registered, in the order of their ids.
func (q *Context) registrations() []node {
	var out []node
	for c := range q.Image.Controllers() {
		as := records.Voter{Endpoints: c.VoterEndpoints()}
		if c.ControllerID == q.NodeID && q.OwnEndpoints != nil {
			as.Endpoints = q.OwnEndpoints
		}
		if e, ok := as.Endpoint(q.Listener, q.OnlyListener); ok {
			out = append(out, node{id: c.ControllerID, host: e.Host, port: int32(e.Port)})
		}
	}
	return out
}

// registeredControllers returns the voters that have registered (KIP-919), in the order of their
// ids. A registration stays after a removal, so others are left out. Before Kafka 3.7 there are no
// registrations, and all voters count.
func (q *Context) registeredControllers() []node {
	members := q.controllers()
	if !q.Image.MetadataVersion().HasControllerRegistration() {
		return members
	}
	return slices.DeleteFunc(q.registrations(), func(n node) bool {
		return !slices.ContainsFunc(members, func(m node) bool { return m.id == n.id })
	})
}

// controller returns the voter with this id.
func (q *Context) controller(id int32) (node, bool) {
	if id == unknownNode {
		return node{}, false
	}
	all := q.controllers()
	i := slices.IndexFunc(all, func(n node) bool { return n.id == id })
	if i < 0 {
		return node{}, false
	}
	return all[i], true
}

// allowed reports whether the caller has a permission. Use it for items that a response leaves out.
func (q *Context) allowed(op access.Operation, on access.Resource) bool {
	return q.Authorizer.Allowed(q.Image, q.Caller, op, on)
}

// authorize returns Kafka's error if the caller lacks a permission, and nil otherwise. The controller
// logs the first denial of each response.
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

// authorizedOperations returns the operations that the caller may do (KIP-430), one bit for each number. If
// the client did not ask for them, it returns noOperations. If the caller may not even describe the
// resource, it returns 0.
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
