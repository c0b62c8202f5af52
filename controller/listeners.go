package controller

import (
	"slices"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// A node has one or more listeners. Controllers reach each other by the first one, and raft knows
// its address. Clients may use any of them, and learn the endpoints of that listener. The active
// controller writes all endpoints of the voters into the log (KIP-853). It takes the further ones
// from the registrations of the controllers.

// listener is a listener of this node.
type listener struct {
	name       string
	protocol   int16 // the number of its security protocol in records
	additional bool  // not the first one
}

// listenerOf returns the listener that received a request, or the first one for requests of this
// node itself and over HTTP.
func (c *Controller) listenerOf(from access.Caller) listener {
	first := listener{name: c.listenerName}
	self := c.settings.Self
	if self == nil {
		return first
	}
	for i, l := range self.Listeners {
		if l.Name == from.Listener {
			return listener{l.Name, l.SecurityProtocol, i > 0}
		}
	}
	first.protocol = self.Listeners[0].SecurityProtocol
	return first
}

// raftVoters returns the voters that raft knows. Their further endpoints come from an image.
func (c *Controller) raftVoters(img *image.Image) []records.Voter {
	voters := slices.Clone(c.log.Voters())
	for i := range voters {
		v := &voters[i]
		registered, _ := img.Controller(v.ID)
		if self := c.settings.Self; self != nil && v.ID == c.nodeID {
			registered = plan.ControllerRecord(self) // also without a registration yet
		}
		if registered != nil && len(registered.EndPoints) > 1 {
			v.Endpoints = withRegisteredEndpoints(v.Endpoints, registered)
		}
	}
	return voters
}

// withRegisteredEndpoints returns the endpoints of a voter, and those of its registration with other names.
func withRegisteredEndpoints(known []records.VoterEndpoint, registered *records.RegisterController) []records.VoterEndpoint {
	all := slices.Clone(known)
	for _, e := range registered.VoterEndpoints() {
		if !slices.ContainsFunc(known, func(k records.VoterEndpoint) bool { return k.Name == e.Name }) {
			all = append(all, e)
		}
	}
	return all
}

// voterEndpoint returns the endpoint of a voter on the listener that a caller uses.
func (c *Controller) voterEndpoint(id int32, from access.Caller) (records.VoterEndpoint, bool) {
	at := c.listenerOf(from)
	if self := c.ownVoter.Load(); self != nil && id == c.nodeID {
		return self.Endpoint(at.name, at.additional)
	}
	for i, voters := range [][]records.Voter{c.raftVoters(c.Image()), c.voters()} {
		for _, v := range voters {
			if v.ID != id {
				continue
			}
			if id == c.nodeID && i == 0 { // a record may have an old address
				c.ownVoter.Store(&v)
			}
			if e, ok := v.Endpoint(at.name, at.additional); ok {
				return e, true
			}
		}
	}
	return records.VoterEndpoint{}, false
}
