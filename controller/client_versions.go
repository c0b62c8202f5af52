package controller

// This file lets a client at this node's port see what a broker would show it: the same nodes, APIs and configs
// (docs/design/clients.md#clients-see-what-a-broker-would-show-them). Package clients has what that needs beside the image.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/clients"
	"yakt/controller/internal/clients/brokerapis"
	"yakt/controller/internal/observers"
	"yakt/controller/internal/rules/dummies"
	"yakt/controller/query"
	"yakt/controller/report"
)

// controllerClientID is the client id with which all releases of YAKt ask whether an address belongs to a controller.
const controllerClientID = "yakt-controller"

// errNoAcks ends the connection of a producer that reads no responses. As at a broker, it then asks for the metadata.
var errNoAcks = errors.New("controller: a producer with acks=0 sent records to this controller, but only brokers store records")

// BrokerVersions returns the APIs that only brokers serve, with their versions. A node advertises them to clients, and
// answers them with an error.
func BrokerVersions() []query.APIVersion { return brokerapis.All() }

// apiVersions serves ApiVersions v0–5.
func apiVersions(q *query.Context, req *kmsg.ApiVersionsRequest) kmsg.Response {
	// Kafka's brokers and controllers send their node id as the client id. YAKt takes whoever offers Produce for a broker,
	// also in the released versions that ask during an upgrade or a migration. So all of these see a plain controller.
	id := brokerIDOf(q.Caller)
	_, isRegistered := q.Image.Broker(id)
	isKafkaNode := observers.IsKafkaNode(q.Caller) || isRegistered || (id >= 0 && req.ClientSoftwareName == clients.Java)

	if !isKafkaNode && q.Caller.ClientID != controllerClientID {
		q.Versions = slices.Concat(q.Versions, brokerapis.Of(q.Image))
		slices.SortFunc(q.Versions, func(a, b query.APIVersion) int { return cmp.Compare(a.Key, b.Key) })
	}
	return query.APIVersions(q, req)
}

// answerForBroker answers a request that only brokers serve.
func (c *Controller) answerForBroker(from access.Caller, req kmsg.Request) (answer, error) {
	resp, err := c.askerOf(from).Answer(req)
	if produce, ok := req.(*kmsg.ProduceRequest); ok && produce.Acks == 0 {
		return answer{}, errNoAcks
	}
	return answer{response: resp}, err
}

// askerOf returns a caller whose request is meant for a broker.
func (c *Controller) askerOf(from access.Caller) brokerapis.Asker {
	img := c.Image()
	mayDescribe := func(topic string) bool {
		return c.settings.Authorizer.Allowed(img, from, access.Describe, access.Topic(topic))
	}
	onRefusal := func(key int16) { c.explainRefusalByDummy(from, key) }
	return brokerapis.Asker{Image: img, Place: c.placeFor(from), MayDescribe: mayDescribe, OnRefusal: onRefusal}
}

// listsController reports whether a caller that asks for the brokers is told of the active controller too.
//
// Brokers never list a controller, and a client counts each node as a broker: a health check would pass while all brokers are
// dead. So once a real broker has registered, only a setting adds the controller. Until then it is listed unless a dummy can
// serve the caller, because clients send their requests only to listed nodes.
func (c *Controller) listsController(from access.Caller) bool {
	if c.operatorListsController(from) {
		return true
	}
	img := c.Image()
	if _, hasReal := dummies.FirstReal(img); hasReal || c.listController == ListNever {
		return false
	}

	// This runs for each Metadata request, so the context has only what chooses a broker's listener.
	own := c.quorum.ListenerOf(from)
	q := query.Context{
		Caller: from, Image: img, Listener: own.Name, SecurityProtocol: own.Protocol, ClientListeners: c.clientListeners,
		OwnEndpoints: c.ownEndpoints, BrokerLists: &c.brokerLists,
	}
	return !q.BrokerCanServe()
}

// operatorListsController reports whether a setting says that a caller needs the active controller, and can reach it.
func (c *Controller) operatorListsController(from access.Caller) bool {
	return c.listController == ListAlways || isInNetworks(from.Host, c.listControllerFor)
}

// isInNetworks reports whether the IP address of a caller is in one of the networks.
func isInNetworks(host string, networks []netip.Prefix) bool {
	if len(networks) == 0 {
		return false
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return false
	}

	// Prefix.Contains matches neither an address with a zone nor an IPv4 address in IPv6 form.
	ip = ip.WithZone("").Unmap()
	return slices.ContainsFunc(networks, func(network netip.Prefix) bool { return network.Contains(ip) })
}

// listsControllerInMetadata decides whether a Metadata response lists the active controller beside the unfenced brokers. Clients
// choose their connections by it. It may wait for a moment. docs/design/clients.md#clients-see-what-a-broker-would-show-them
// has the reasons.
//
// Only an admin client needs the controller. A producer or a consumer that waits for real brokers can be lost if it sees nothing
// else: several libraries replace their bootstrap address by the listed nodes, and behind a forwarded port the controller's
// own address leads nowhere. If they see no node at all, they keep that address and ask again.
func (c *Controller) listsControllerInMetadata(ctx context.Context, from access.Caller, req *kmsg.MetadataRequest) bool {
	switch {
	case !c.listsController(from):
		return false

	case !c.expectsRealBrokers(from):
		return true

	case c.clients.IsJavaAskingForTopics(ctx, req), c.clients.IsLibrdkafkaConsumer(ctx):
		return false

	case c.operatorListsController(from):
		return true
	}

	// No broker has registered yet. An admin client that is taken for a producer gets no node, and asks again.
	return !c.clients.MayBeNewProducer(ctx, from)
}

// expectsRealBrokers reports whether a caller may be a producer or a consumer of real brokers. A cluster without any broker is
// taken to wait for real ones, unless the operator asks for the controller.
func (c *Controller) expectsRealBrokers(from access.Caller) bool {
	img := c.Image()
	_, hasReal := dummies.FirstReal(img)
	return hasReal || (img.NumBrokers() == 0 && !c.operatorListsController(from))
}

// isOutage reports whether no broker is unfenced. That includes the time before the first broker has registered.
func isOutage(img *image.Image) bool {
	for b := range img.Brokers() {
		if !b.Fenced {
			return false
		}
	}
	return true
}

// mayWaitForListing reports whether listsControllerInMetadata may have to wait.
func mayWaitForListing(c *Controller, ctx context.Context, from access.Caller) bool {
	return c.clients.IsLibrdkafka(ctx) && c.expectsRealBrokers(from) && c.listsController(from)
}

// describeConfigs serves DescribeConfigs v1–4. Topics and groups inherit from the files of the real brokers, if there are any.
func describeConfigs(
	c *Controller, ctx context.Context, from access.Caller, req *kmsg.DescribeConfigsRequest,
) (answer, error) {
	// A tool with --bootstrap-controller gets this node's own defaults, as it does from Apache's controller.
	_, hasReal := dummies.FirstReal(c.Image())
	ofBrokers := hasReal && !c.clients.UsesControllersOnly(ctx, from, c.operatorListsController(from))

	resp := c.runQuery(ctx, from, func(q *query.Context) kmsg.Response {
		if ofBrokers {
			q.BrokerProperties = func() (int32, map[string]string, bool) { return c.brokerConfigs.defaults(ctx, q.Image, c.clock()) }
		}
		return query.DescribeConfigs(q, req)
	})
	return answer{response: resp}, nil
}

// The next part tells a client of a broker as whom that broker knows it. The controllers ask that about their own connections.

// describeBrokerClient answers a forwarded DescribeQuorum with report.ClientTag, and returns nil for any other request. It needs
// no permission, because the response has only the caller's own principal and host.
func describeBrokerClient(from access.Caller, req kmsg.Request) kmsg.Response {
	describe, isDescribeQuorum := req.(*kmsg.DescribeQuorumRequest)
	if !isDescribeQuorum || from.Forwarder == "" || !hasTag(describe, report.ClientTag) {
		return nil
	}

	resp := describe.ResponseKind().(*kmsg.DescribeQuorumResponse)
	client, _ := json.Marshal(report.BrokerClient{Principal: from.Principal, Host: from.Host}) // Plain data cannot fail to encode.
	resp.UnknownTags.Set(report.ClientTag, client)
	return resp
}
