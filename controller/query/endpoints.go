package query

// This file chooses the listener of a broker that a client is sent to. A broker answers with the listener at which the
// client has asked. A controller has other listeners, and a registration does not tell which one is meant for clients.
// So the operator can name it, and otherwise this node takes the one that a client of the controllers most likely reaches.
// The choice is cached, so all that it takes from the caller must be in Viewpoint.

import (
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/rules/dummies"
	"yakt/records"
)

// brokerEndpoint returns the endpoint of a broker for the client that asks, or false if the broker has none.
//
// The endpoint with the highest rank wins, and among equals the broker's first listener. That is the one for other
// brokers, which works inside the cluster's network, where the controllers are too.
func (q *Context) brokerEndpoint(b *image.Broker) (best records.Endpoint, found bool) {
	if len(b.EndPoints) == 1 {
		return b.EndPoints[0], true
	}

	bestRank := -1
	for _, e := range b.EndPointsByPreference() {
		if rank := q.rankOf(e); rank > bestRank {
			best, bestRank = e, rank
		}
	}
	return best, bestRank >= 0
}

// rankOf says how well an endpoint suits the client. Each criterion counts more than all later ones together.
func (q *Context) rankOf(e records.Endpoint) (rank int) {
	for _, met := range [...]bool{q.isForClients(e), q.hasClientsProtocol(e), e.Name == q.Listener, q.leadsToBroker(e)} {
		rank *= 2
		if met {
			rank++
		}
	}
	return rank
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

// canServe reports whether the caller can use a broker at an endpoint. An unfenced real broker always counts. A dummy counts only if
// a controller answers the caller at that endpoint. The operator's choice of a listener counts more than its address, because a
// client outside of Docker seems to be on another machine.
func (q *Context) canServe(b *image.Broker, e records.Endpoint) bool {
	if b.Fenced {
		return false
	}
	if !b.Manual() {
		return true
	}
	return dummies.IsHosted(b) && q.hasClientsProtocol(e) && (q.leadsToBroker(e) || q.isForClients(e) || q.advertisesLoopback())
}

// advertisesLoopback reports whether this node gives the caller a loopback address as its own, as behind a port that Docker
// publishes. The dummies that the controllers host are then no harder to reach than the controllers themselves.
func (q *Context) advertisesLoopback() bool {
	self := records.Voter{Endpoints: q.OwnEndpoints}
	own, found := self.Endpoint(q.Listener, q.OnlyListener)
	return found && dummies.IsLoopback(own.Host)
}

// isOwnAddress reports whether an endpoint has a host and port that this node advertises.
func (q *Context) isOwnAddress(e records.Endpoint) bool {
	return slices.ContainsFunc(q.OwnEndpoints, func(own records.VoterEndpoint) bool { return own.Port == e.Port && own.Host == e.Host })
}

// place returns this node as the caller sees it.
func (q *Context) place() dummies.Place {
	return dummies.Place{Endpoints: q.OwnEndpoints, Client: q.Caller.Host}
}

// answersFor reports whether an id is that of this node, or of a dummy broker at its address.
func (q *Context) answersFor(id int32) bool { return id == q.NodeID || q.place().HasID(q.Image, id) }
