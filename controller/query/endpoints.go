package query

// This file chooses the listener of a broker that a client is sent to. A broker answers with the listener at which the
// client has asked. A controller has other listeners, and a registration does not tell which one is meant for clients.
// So the operator can name it, and otherwise this node takes the one that a client of the controllers most likely reaches.

import (
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/dummies"
	"yakt/records"
)

// brokerEndpoint returns the endpoint of a broker for the client that asks, or false if the broker has none.
//
// Each step narrows the choice, unless that would leave nothing. Of the rest, the broker's first listener wins. That is
// the one for other brokers, which works inside the cluster's network, where the controllers are too.
func (q *Context) brokerEndpoint(b *image.Broker) (records.Endpoint, bool) {
	candidates := b.EndPointsByPreference()
	if len(candidates) == 0 {
		return records.Endpoint{}, false
	}

	candidates = narrow(candidates, q.isForClients)
	candidates = narrow(candidates, q.hasClientsProtocol)
	candidates = narrow(candidates, func(e records.Endpoint) bool { return e.Name == q.Listener })
	candidates = narrow(candidates, q.leadsToBroker)

	return candidates[0], true
}

// narrow returns the endpoints that are wanted, or all of them if none is. It does not change its argument.
func narrow(endpoints []records.Endpoint, wanted func(records.Endpoint) bool) []records.Endpoint {
	if len(endpoints) == 1 || !slices.ContainsFunc(endpoints, wanted) {
		return endpoints
	}
	return slices.DeleteFunc(slices.Clone(endpoints), func(e records.Endpoint) bool { return !wanted(e) })
}

// isForClients reports whether the operator has named a listener as one for the clients of this node.
func (q *Context) isForClients(e records.Endpoint) bool {
	return slices.ContainsFunc(q.ClientListeners, func(name string) bool { return strings.EqualFold(name, e.Name) })
}

// hasClientsProtocol reports whether a listener has the caller's security protocol. A client uses one for all nodes.
func (q *Context) hasClientsProtocol(e records.Endpoint) bool {
	return e.SecurityProtocol == q.SecurityProtocol
}

// leadsToBroker is false for a loopback address if the caller is on another machine. It would lead that client to itself.
func (q *Context) leadsToBroker(e records.Endpoint) bool {
	return !dummies.IsLoopback(e.Host) || dummies.IsLoopback(q.Caller.Host)
}

// canServe reports whether the caller can use a broker at an endpoint, as far as the registration shows. The operator's choice
// of a listener counts more than its address, because a client outside of Docker seems to be on another machine.
func (q *Context) canServe(b *image.Broker, e records.Endpoint) bool {
	if b.Fenced || (b.Manual() && !dummies.IsHosted(b)) {
		return false
	}
	return q.hasClientsProtocol(e) && (q.leadsToBroker(e) || q.isForClients(e))
}

// place returns this node as the caller sees it.
func (q *Context) place() dummies.Place {
	return dummies.Place{Endpoints: q.OwnEndpoints, Client: q.Caller.Host}
}

// answersFor reports whether an id is that of this node, or of a dummy broker at its address.
func (q *Context) answersFor(id int32) bool { return id == q.NodeID || q.place().HasID(q.Image, id) }
