package query

// This file lets responses share their lists of brokers. With hundreds of brokers, choosing and encoding their endpoints
// would be most of the work of a Metadata request for one topic. Whatever varies by caller is part of a list's key.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
)

// BrokerLists keeps lists for later responses. All contexts that share it must have the same ClientListeners and OwnEndpoints.
type BrokerLists interface {
	// Get returns the list that was last put for this state and viewpoint, or nil.
	Get(image.BrokerState, Viewpoint) *BrokerList
	// Put offers a list.
	Put(image.BrokerState, Viewpoint, *BrokerList)
}

// Viewpoint is all that the choice of the brokers' endpoints takes from a caller. It is comparable.
type Viewpoint struct {
	listener     string
	protocol     int16
	onlyListener bool
	loopback     bool
}

// BrokerList has the unfenced brokers from one viewpoint. It never changes.
type BrokerList struct {
	from  Viewpoint
	nodes []node
	// anyServes says that the caller can use one of the nodes.
	anyServes bool
	// encoded has the forms that responses have needed so far.
	encoded []*encodedNodes
}

// encodedNodes is the field Brokers of a Metadata response, for one listing and version.
type encodedNodes struct {
	listing listing
	version int16
	// bytes includes the length of the list. It is nil if a name is too long to encode.
	bytes []byte
	// counted is what the list adds to the size of a response.
	counted int
}

// unfencedBrokers returns the list for the caller.
func (q *Context) unfencedBrokers() *BrokerList {
	from := Viewpoint{
		listener: q.Listener, protocol: q.SecurityProtocol, onlyListener: q.OnlyListener, loopback: IsLoopback(q.Caller.Host),
	}
	if q.BrokerLists != nil {
		if cached := q.BrokerLists.Get(q.Image.BrokerState(), from); cached != nil {
			return cached
		}
	}

	nodes := q.brokers(false)
	list := &BrokerList{from: from, nodes: nodes, anyServes: slices.ContainsFunc(nodes, func(n node) bool { return n.serves })}
	q.cacheBrokers(list)
	return list
}

// cacheBrokers offers a list to later responses.
func (q *Context) cacheBrokers(list *BrokerList) {
	if q.BrokerLists != nil {
		q.BrokerLists.Put(q.Image.BrokerState(), list.from, list)
	}
}

// encodedClientNodes is clientNodes for a version of Metadata.
func (q *Context) encodedClientNodes(version int16) (_ *encodedNodes, controllerID int32) {
	brokers := q.unfencedBrokers()
	listing, controllerID := q.listingOf(brokers.nodes)
	for _, encoded := range brokers.encoded {
		if encoded.version == version && encoded.listing == listing {
			return encoded, controllerID
		}
	}

	encoded := encodeNodes(brokers.nodes, listing, version)
	extended := *brokers
	extended.encoded = append(slices.Clone(brokers.encoded), encoded)
	q.cacheBrokers(&extended)
	return encoded, controllerID
}

// encodeNodes cuts the list out of a response without anything else, because kmsg encodes only whole responses.
func encodeNodes(brokers []node, listing listing, version int16) *encodedNodes {
	resp := kmsg.MetadataResponse{Version: version}
	begin, end := emptyBrokersAt(&resp)
	bytesAfter := len(resp.AppendTo(nil)) - end

	encoded := &encodedNodes{listing: listing, version: version}
	for _, n := range listing.apply(brokers) {
		encoded.counted += n.bytes()
		resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{NodeID: n.id, Host: n.host, Port: n.port, Rack: n.rack})
	}
	if whole := resp.AppendTo(nil); whole != nil {
		encoded.bytes = whole[begin : len(whole)-bytesAfter]
	}
	return encoded
}

// emptyBrokersAt returns the position of an empty list of brokers in an encoded response.
func emptyBrokersAt(resp *kmsg.MetadataResponse) (begin, end int) {
	if resp.Version >= 3 {
		begin = int32Bytes // the throttle time
	}
	if resp.IsFlexible() {
		return begin, begin + 1
	}
	return begin, begin + int32Bytes
}
