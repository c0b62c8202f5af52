package query

// This file chooses the listener of a broker that a client is sent to. A broker answers with the listener at which the
// client has asked. A controller has other listeners, and a registration does not tell which one is meant for clients.
// So the operator can name it, and otherwise this node takes the one that a client of the controllers most likely reaches.

import (
	"net/netip"
	"slices"
	"strings"

	"yakt/controller/image"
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

	candidates = narrow(candidates, func(e records.Endpoint) bool {
		return slices.ContainsFunc(q.ClientListeners, func(name string) bool { return strings.EqualFold(name, e.Name) })
	})
	// A client uses one security protocol for all nodes.
	candidates = narrow(candidates, func(e records.Endpoint) bool { return e.SecurityProtocol == q.SecurityProtocol })
	candidates = narrow(candidates, func(e records.Endpoint) bool { return e.Name == q.Listener })
	// A loopback address would lead a client on another machine to itself.
	candidates = narrow(candidates, func(e records.Endpoint) bool { return !isLoopback(e.Host) || isLoopback(q.Caller.Host) })

	return candidates[0], true
}

// narrow returns the endpoints that are wanted, or all of them if none is. It does not change its argument.
func narrow(endpoints []records.Endpoint, wanted func(records.Endpoint) bool) []records.Endpoint {
	if len(endpoints) == 1 || !slices.ContainsFunc(endpoints, wanted) {
		return endpoints
	}
	return slices.DeleteFunc(slices.Clone(endpoints), func(e records.Endpoint) bool { return !wanted(e) })
}

// isLoopback reports whether a host name or an IP address stands for the machine of whoever uses it.
func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return strings.EqualFold(host, "localhost")
	}
	return ip.IsLoopback()
}
