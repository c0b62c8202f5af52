package query

// This file chooses the brokers and controllers that a response lists. endpoints.go chooses among a broker's listeners.
// Unlike Apache's controllers, YAKt also answers ordinary clients. It lists the active controller beside the brokers only
// in a cluster without real brokers, or if a setting says so (docs/design/clients.md#clients-see-what-a-broker-would-show-them).

import (
	"cmp"
	"slices"

	"yakt/records"
)

// node is a broker or controller with its endpoint for clients.
type node struct {
	id     int32
	host   string
	port   int32
	rack   *string
	fenced bool
	// listener is the name of the endpoint. It is empty for a controller.
	listener string
	// dummy says that the broker has no process.
	dummy bool
	// here says that the broker has the address of this node.
	here bool
	// serves says that the caller can use the broker, as far as the metadata shows.
	serves bool
}

// bytes returns the encoded size of a node.
func (n *node) bytes() int {
	const fixedBytes = 4 + 4 + 1 // the id, the port, and whether it is fenced
	return fixedBytes + stringBytes(n.host) + nullableBytes(n.rack)
}

// unknownNode is the id in a response that names no node.
const unknownNode int32 = -1

// indexOfNode returns the position of the node with an id, or -1.
func indexOfNode(nodes []node, id int32) int {
	return slices.IndexFunc(nodes, func(n node) bool { return n.id == id })
}

// hasNode reports whether one of the nodes has this id.
func hasNode(nodes []node, id int32) bool { return indexOfNode(nodes, id) >= 0 }

// brokers returns the registered brokers that have an endpoint, in the order of their ids.
func (q *Context) brokers(withFenced bool) []node {
	nodes := make([]node, 0, q.Image.NumBrokers())
	for b := range q.Image.Brokers() {
		if b.Fenced && !withFenced {
			continue
		}
		e, ok := q.brokerEndpoint(b)
		if !ok {
			continue
		}

		nodes = append(nodes, node{
			id: b.ID, host: e.Host, port: int32(e.Port), rack: b.Rack, fenced: b.Fenced,
			listener: e.Name, dummy: b.Manual(), here: q.isOwnAddress(e), serves: q.canServe(b, e),
		})
	}
	return nodes
}

// standIn returns the broker that plays the controller for the caller, and forwards the requests that it gets in that role.
// It returns false if no broker can serve the caller. A real broker comes before a dummy. Among equals the caller's port
// chooses, so that a client which connects again gets past a broker that is dead, and not fenced yet.
//
// Among dummies, one at this node comes first. Another may have just died with its controller, and librdkafka asks only
// once after it has lost a connection. It would wait for that dummy at the dead address until its call times out.
func (q *Context) standIn(brokers []node) (standIn *node, found bool) {
	for i := range brokers {
		b := &brokers[(i+int(q.Caller.Port))%len(brokers)]
		switch {
		case b.serves && !b.dummy:
			return b, true
		case b.serves && (!found || b.here && !standIn.here):
			standIn, found = b, true
		}
	}
	return standIn, found
}

// BrokerCanServe reports whether the metadata has a broker that the caller can use.
func (q *Context) BrokerCanServe() bool { return q.unfencedBrokers().anyServes }

// ListsAnyNode reports whether Metadata has a broker or the controller for the caller.
func (q *Context) ListsAnyNode() bool {
	if len(q.unfencedBrokers().nodes) > 0 {
		return true
	}
	listing, _ := q.listingOf(nil)
	return listing.addsController
}

// clientNodes returns the nodes for clients of brokers, in the order of their ids, and the id of the controller. Clients
// accept only a controller that is one of the nodes. If there is none, the id is -1, and clients retry.
func (q *Context) clientNodes(withFenced bool) (nodes []node, controllerID int32) {
	brokers := q.brokers(withFenced)
	listing, controllerID := q.listingOf(brokers)
	return listing.apply(brokers), controllerID
}

// listing says how the nodes for a client differ from the brokers. With the zero value, they are the same.
type listing struct {
	// controller is listed too, if addsController is set.
	controller     node
	addsController bool
	// dummyListener, unless it is empty, is the listener without which a dummy is left out.
	dummyListener string
}

// listingOf returns the listing for the caller, and the id of its controller.
func (q *Context) listingOf(brokers []node) (_ listing, controllerID int32) {
	if !q.HideController {
		active, ok := q.activeController()
		if !ok {
			return listing{}, unknownNode
		}
		return listing{controller: active, addsController: true}, active.id
	}

	standIn, isServed := q.standIn(brokers)
	switch {
	case !isServed:
		return listing{}, firstUnfenced(brokers)
	case standIn.dummy:
		return listing{}, standIn.id
	}
	// A broker lists only the nodes that have its own listener, and a dummy's may have another name.
	return listing{dummyListener: standIn.listener}, standIn.id
}

// apply returns the nodes to list. It does not change brokers.
func (l listing) apply(brokers []node) []node {
	nodes := slices.Clone(brokers)
	if l.dummyListener != "" {
		nodes = slices.DeleteFunc(nodes, func(n node) bool { return n.dummy && n.listener != l.dummyListener })
	}

	// A broker has the same id only if one process has both roles, in a cluster that Apache's controllers began.
	at, listed := slices.BinarySearchFunc(nodes, l.controller.id, func(n node, id int32) int { return cmp.Compare(n.id, id) })
	if l.addsController && !listed {
		nodes = slices.Insert(nodes, at, l.controller)
	}
	return nodes
}

// firstUnfenced returns the id of the first node that is not fenced, or unknownNode.
func firstUnfenced(nodes []node) int32 {
	for _, n := range nodes {
		if !n.fenced {
			return n.id
		}
	}
	return unknownNode
}

// controllers returns the voters that have an endpoint for the client, in the order of their ids. In a quorum that only
// configuration files describe, no voters may be known. Then the registered controllers count.
func (q *Context) controllers() []node {
	voters := q.currentVoters()
	if len(voters) == 0 {
		return q.registrations()
	}

	var nodes []node
	for _, v := range voters {
		if e, ok := v.Endpoint(q.Listener, q.OnlyListener); ok {
			nodes = append(nodes, node{id: v.ID, host: e.Host, port: int32(e.Port)})
		}
	}
	slices.SortFunc(nodes, func(a, b node) int { return cmp.Compare(a.id, b.id) })
	return nodes
}

// currentVoters returns the voters of the latest KRaftVoters record. It returns those that raft knows instead if there is
// no such record, or if it is out of date.
func (q *Context) currentVoters() []records.Voter {
	raftVoters := q.Voters()
	recorded := q.Image.Voters()
	if recorded == nil || len(recorded.Voters) == 0 {
		return raftVoters
	}

	// A removed node receives no further records, so its record may still name it. Raft may know of the removal.
	isSelf := func(v records.Voter) bool { return v.ID == q.NodeID }
	removedByRaft := len(raftVoters) > 0 && !slices.ContainsFunc(raftVoters, isSelf)
	if removedByRaft && slices.ContainsFunc(recorded.Voters, isSelf) {
		return raftVoters
	}
	return recorded.Voters
}

// registrations returns all controllers that have ever registered, in the order of their ids.
func (q *Context) registrations() []node {
	var nodes []node
	for c := range q.Image.Controllers() {
		// The endpoint is chosen by the same rule as that of a voter.
		asVoter := records.Voter{Endpoints: c.VoterEndpoints()}
		if c.ControllerID == q.NodeID && q.OwnEndpoints != nil {
			asVoter.Endpoints = q.OwnEndpoints
		}

		if e, ok := asVoter.Endpoint(q.Listener, q.OnlyListener); ok {
			nodes = append(nodes, node{id: c.ControllerID, host: e.Host, port: int32(e.Port)})
		}
	}
	return nodes
}

// registeredControllers returns the voters that have registered (KIP-919), in the order of their
// ids. A registration stays after a removal, so others are left out. Before Kafka 3.7 there are no
// registrations, and all voters count.
func (q *Context) registeredControllers() []node {
	voters := q.controllers()
	if !q.Image.MetadataVersion().HasControllerRegistration() {
		return voters
	}
	return slices.DeleteFunc(q.registrations(), func(n node) bool { return !hasNode(voters, n.id) })
}

// activeController returns the voter that leads.
func (q *Context) activeController() (node, bool) {
	id := q.LeaderID
	if id == unknownNode {
		return node{}, false
	}

	// Each Metadata response that lists the active controller comes here, and raft's voters are costly to look up.
	// currentVoters prefers them only on a removed node, for the sake of that node's own entry.
	if recorded := q.Image.Voters(); recorded != nil {
		for _, v := range recorded.Voters {
			if v.ID == id {
				e, ok := v.Endpoint(q.Listener, q.OnlyListener)
				return node{id: id, host: e.Host, port: int32(e.Port)}, ok
			}
		}
	}

	voters := q.controllers()
	at := indexOfNode(voters, id)
	if at < 0 {
		return node{}, false
	}
	return voters[at], true
}
