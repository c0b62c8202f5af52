// Package query serves requests that only read metadata. Each one is a pure function from a Context
// to a response.
//
// There is one file for each domain, and a few that all of them use:
//
//	nodes.go        the brokers and controllers, with their endpoints for clients
//	endpoints.go    chooses the listener of a broker for a client
//	brokerlists.go  lets responses share their lists of brokers
//	permissions.go  checks the permissions of the caller
//	size.go         limits the size of a response
//	encoded.go      joins topics that are already encoded
//	secrets.go      removes secrets from all output
//
// A response may share lists with the image, so callers encode it and never change it. A list that
// clients must not see as null is never nil.
package query

import (
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

// Context is the input of a query, beside the request.
type Context struct {
	// Caller is the sender of the request.
	Caller access.Caller
	// Authorizer checks the permissions of the caller. Nil allows everything.
	Authorizer *access.Authorizer
	// Denied is the first permission that the caller lacked. A query sets it, for the log.
	Denied access.Denial
	// RefusedByDummy says that the request has come for a dummy broker, and needs a real one. A query sets it, for the log.
	RefusedByDummy bool
	// Image is the metadata from which the query answers.
	Image     *image.Image
	ClusterID string
	// NodeID is the id of this node.
	NodeID int32
	// LeaderID is the id of the active controller, or -1 if this node knows none.
	LeaderID int32
	// Listener is the name of the listener that received the request. Controllers have an endpoint
	// for each listener.
	Listener string
	// OnlyListener leaves out controllers without an endpoint of that name. Otherwise their first
	// endpoint counts, because the first listeners of all controllers belong together.
	OnlyListener bool
	// SecurityProtocol is the number that records use for the protocol of that listener. 0 is PLAINTEXT.
	SecurityProtocol int16
	// ClientListeners has the names of the brokers' listeners that are meant for clients of this node. It may be empty.
	ClientListeners []string
	// Voters returns the voters as raft knows them. The image has none in a cluster without a
	// KRaftVoters record. Few queries need them.
	Voters func() []records.Voter
	// OwnEndpoints are the endpoints that this process registers, or nil. They count instead of those in
	// the image, which just after a restore still has the registration of the node's original.
	OwnEndpoints []records.VoterEndpoint
	// HideController removes the active controller from the nodes for clients. They see a broker
	// as the controller instead, and it forwards their requests.
	HideController bool
	// Properties are the server properties of this node.
	Properties map[string]string
	// SecretProperties has the keys of Properties whose values no response may show.
	SecretProperties map[string]bool
	// BrokerProperties returns the id of a broker, and the properties of its file from which topics and groups inherit.
	// It returns false if they are unknown. A query calls it only for a resource that the caller may describe. If it is
	// nil, topics and groups inherit from Properties.
	BrokerProperties func() (broker int32, properties map[string]string, known bool)
	// PropertyDefaults has the keys that this node applies, each with its default or "".
	PropertyDefaults map[string]string
	// TokenKey is the key of the delegation tokens, see plan.Settings.
	TokenKey image.Secret
	// Versions are the supported APIs, in the order of the response.
	Versions []APIVersion
	// Encoded has the topics from earlier responses, or is nil. It must belong to the state of the brokers in Image.
	Encoded Encoded
	// BrokerLists has the lists of brokers from earlier responses, or is nil.
	BrokerLists BrokerLists
	// MaxResponseBytes limits one encoded response. 0 means 128 MiB.
	MaxResponseBytes int
	// OnlyComplete says that the caller has no use for a response that is cut off. A query may then return at once
	// if it expects to exceed MaxResponseBytes.
	OnlyComplete bool

	// size counts the bytes of the latest response. It is nil until a query has begun to count.
	size *responseSize
}

// APIVersion is a supported API with its versions.
type APIVersion struct{ Key, Min, Max int16 }
