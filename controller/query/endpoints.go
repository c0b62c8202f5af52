package query

// This file decides which address of a broker a client gets, and whether the client can use that address.
//
// A broker may have several listeners, such as INTERNAL://broker-1:9092 for the other brokers and EXTERNAL://kafka.example.com:9094
// for clients. A broker that is asked for the cluster's addresses answers with the listener on which the request arrived. A
// controller cannot do the same: its listeners are its own, and a broker's registration does not say which listener is for clients.
// So it takes the one that the operator has named, or else guesses the one that this client most likely reaches.
//
// brokerlists.go caches the result by Viewpoint. A rule here may read nothing about the caller that Viewpoint lacks.

import (
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/rules/dummies"
	"yakt/records"
)

// brokerEndpoint returns the endpoint of a broker for the caller, or false if the broker has none.
func (q *Context) brokerEndpoint(b *image.Broker) (records.Endpoint, bool) {
	// Among equally suitable endpoints, the one that the broker has registered first wins. That is its listener for the other
	// brokers, which works inside the cluster's network, where the controllers are too.
	endpoints := b.EndPointsByPreference()
	if len(endpoints) == 0 {
		return records.Endpoint{}, false
	}

	best := endpoints[0]
	for _, e := range endpoints[1:] {
		if q.suitsBetter(e, best) {
			best = e
		}
	}
	return best, true
}

// suitsBetter reports whether endpoint a suits the caller better than b. The first criterion in which they differ decides.
func (q *Context) suitsBetter(a, b records.Endpoint) bool {
	switch {
	case q.isForClients(a) != q.isForClients(b):
		return q.isForClients(a)
	case q.hasCallersProtocol(a) != q.hasCallersProtocol(b):
		return q.hasCallersProtocol(a)
	case q.hasCallersListenerName(a) != q.hasCallersListenerName(b):
		return q.hasCallersListenerName(a)
	}
	return q.leadsToBroker(a) && !q.leadsToBroker(b)
}

// isForClients reports whether the operator has named a listener in yakt.client.listener.names.
func (q *Context) isForClients(e records.Endpoint) bool {
	return slices.ContainsFunc(q.ClientListeners, func(name string) bool { return strings.EqualFold(name, e.Name) })
}

// hasCallersProtocol reports whether a listener has the caller's security protocol. A client uses one protocol for all nodes.
func (q *Context) hasCallersProtocol(e records.Endpoint) bool {
	return e.SecurityProtocol == q.SecurityProtocol
}

// hasCallersListenerName reports whether a listener has the name of the controller's listener on which the request arrived.
func (q *Context) hasCallersListenerName(e records.Endpoint) bool { return e.Name == q.Listener }

// leadsToBroker is false for a loopback address if the caller is on another machine. That client would connect to itself.
func (q *Context) leadsToBroker(e records.Endpoint) bool {
	return !dummies.IsLoopback(e.Host) || dummies.IsLoopback(q.Caller.Host)
}

// The rest is about dummy brokers. A dummy is a registration without a process, for tests. With --dummy-brokers it has a
// controller's address, and that controller answers in its place.

// canServe reports whether anything would answer the caller at a broker's endpoint.
func (q *Context) canServe(b *image.Broker, e records.Endpoint) bool {
	isDummy := b.Manual()
	switch {
	case b.Fenced:
		return false
	case !isDummy:
		return true
	case !dummies.IsHosted(b) || !q.hasCallersProtocol(e):
		return false
	}

	// If Docker publishes a controller's port, a client on the host seems to be on another machine, and yet reaches the loopback
	// address. The signs of that are that the operator has chosen the listener, or that this node advertises such an address itself.
	return q.leadsToBroker(e) || q.isForClients(e) || q.advertisesLoopback()
}

// advertisesLoopback reports whether this node gives the caller a loopback address as its own.
func (q *Context) advertisesLoopback() bool {
	self := records.Voter{Endpoints: q.OwnEndpoints}
	own, found := self.Endpoint(q.Listener, q.OnlyListener)
	return found && dummies.IsLoopback(own.Host)
}

// isOwnAddress reports whether an endpoint has a host and port that this node advertises, as that of a dummy may.
func (q *Context) isOwnAddress(e records.Endpoint) bool {
	return slices.ContainsFunc(q.OwnEndpoints, func(own records.VoterEndpoint) bool { return own.Port == e.Port && own.Host == e.Host })
}

// place returns the addresses of this node and of the caller, from which package dummies tells which dummies this node stands in for.
func (q *Context) place() dummies.Place {
	return dummies.Place{Endpoints: q.OwnEndpoints, Client: q.Caller.Host}
}

// answersFor reports whether this node answers a request that is addressed to a node id: its own, or that of such a dummy.
func (q *Context) answersFor(id int32) bool { return id == q.NodeID || q.place().HasID(q.Image, id) }
