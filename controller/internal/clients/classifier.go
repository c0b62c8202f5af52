// Package clients tells producers and consumers from admin clients.
//
// A controller must answer them differently. An admin client may be told that the controller is one of the cluster's nodes. A
// producer or a consumer would then send it requests that only a broker can serve. Kafka's protocol has no field for a client's
// role, so the role is inferred from the client's library and from the requests on its connection:
//
//	client                                   evidence
//	Java's producer or consumer              its Metadata request names topics, or asks for all
//	Java's producer without a topic yet      its default client id, InitProducerID or FindCoordinator
//	librdkafka's consumer                    FindCoordinator, right after its first Metadata request
//	Java's admin with bootstrap.controllers  DescribeCluster for the controllers, and no request for the brokers
//
// This package only reports the evidence. controller/client_versions.go and client_redirect.go decide what follows from it.
package clients

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/query"
	"yakt/records/sleep"
)

const (
	// coordinatorWait is how long a consumer of librdkafka may take to ask for its coordinator on a new connection. It does not
	// wait for the answer to its first Metadata, so this has nothing to do with the network. A busy machine needs 20 ms.
	coordinatorWait = 200 * time.Millisecond
	// maxClients and maxClientID bound the memory that outlives connections. Beyond maxClients, all clients are forgotten.
	maxClients  = 10_000
	maxClientID = 200
)

// Classifier records the requests of each connection, and says what they reveal about the client. Its zero value is ready, and
// any goroutine may use it. The ctx of each method is that of the connection: it identifies the connection, and ends with it.
type Classifier struct {
	// mu guards the maps, and the connections in them.
	mu sync.Mutex
	// connections has the open connections, by the Done channel of their context.
	connections map[<-chan struct{}]*connection
	// wantsControllers has the clients whose latest request for nodes asked for the controllers. It outlives the connection,
	// because such a client opens a new one to the controller that it has learned of.
	wantsControllers map[clientKey]bool
}

// connection is the evidence from one connection.
type connection struct {
	library

	askedForBrokers     bool
	askedForCoordinator bool
	askedForProducerID  bool
	metadataRequests    int
	// sawOutage says that the client got a response while no broker was unfenced.
	sawOutage bool
	// awaitedCoordinator says that a response has already waited for coordinatorWait, so that no other one does.
	awaitedCoordinator bool
}

// clientKey identifies a client across connections. Many processes share one, since each library has a default client id.
type clientKey struct{ host, clientID string }

func keyOf(from access.Caller) clientKey {
	return clientKey{host: from.Host, clientID: from.ClientID[:min(len(from.ClientID), maxClientID)]}
}

// Observe records a request. It must be called before any question about that request.
func (c *Classifier) Observe(ctx context.Context, from access.Caller, req kmsg.Request) {
	switch req := req.(type) {
	case *kmsg.ApiVersionsRequest:
		c.update(ctx, func(conn *connection) { conn.library = libraryOf(req, from.ClientID) })

	case *kmsg.MetadataRequest:
		c.update(ctx, func(conn *connection) {
			conn.askedForBrokers = true
			conn.metadataRequests++
			c.setWantsControllers(keyOf(from), false)
		})

	case *kmsg.DescribeClusterRequest:
		forControllers := query.AsksForControllers(req)
		c.update(ctx, func(conn *connection) {
			conn.askedForBrokers = !forControllers
			c.setWantsControllers(keyOf(from), forControllers)
		})

	case *kmsg.FindCoordinatorRequest:
		c.update(ctx, func(conn *connection) { conn.askedForCoordinator = true })

	case *kmsg.InitProducerIDRequest:
		c.update(ctx, func(conn *connection) { conn.askedForProducerID = true })
	}
}

// RecordOutage records that a connection gets a response while no broker is unfenced.
func (c *Classifier) RecordOutage(ctx context.Context) {
	c.update(ctx, func(conn *connection) { conn.sawOutage = true })
}

// update changes the evidence of a connection under the lock. The first change adds the connection, until its context ends.
func (c *Classifier) update(ctx context.Context, change func(*connection)) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.connections == nil {
		c.connections = map[<-chan struct{}]*connection{}
	}
	conn := c.connections[ctx.Done()]
	if conn == nil {
		conn = new(connection)
		c.connections[ctx.Done()] = conn
		context.AfterFunc(ctx, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			delete(c.connections, ctx.Done())
		})
	}
	change(conn)
}

// setWantsControllers needs the lock.
func (c *Classifier) setWantsControllers(key clientKey, wants bool) {
	if !wants {
		delete(c.wantsControllers, key)
		return
	}
	if c.wantsControllers == nil || len(c.wantsControllers) > maxClients {
		c.wantsControllers = map[clientKey]bool{}
	}
	key.clientID = strings.Clone(key.clientID) // The whole id would stay in memory.
	c.wantsControllers[key] = true
}

// evidence returns a copy of what a connection has shown so far.
func (c *Classifier) evidence(ctx context.Context) connection {
	c.mu.Lock()
	defer c.mu.Unlock()

	if conn := c.connections[ctx.Done()]; conn != nil {
		return *conn
	}
	return connection{}
}

// IsJavaAskingForTopics reports whether a Metadata request comes from Java's producer or consumer, which choose their
// connections by the response. Java's admin client has a request without topics for that.
func (c *Classifier) IsJavaAskingForTopics(ctx context.Context, req *kmsg.MetadataRequest) bool {
	// In version 0, an empty list means all topics.
	asksOnlyForNodes := req.Version > 0 && req.Topics != nil && len(req.Topics) == 0
	return c.evidence(ctx).isJava && !asksOnlyForNodes
}

// MayBeNewProducer reports whether a client that asks only for the nodes, as an admin client does, may be a producer that has no
// topic yet.
func (c *Classifier) MayBeNewProducer(ctx context.Context, from access.Caller) bool {
	// A default client id ends with a sequence number. Any other id may be shared by an application's producer and admin client.
	idPrefix := strings.TrimRight(from.ClientID, "0123456789")
	if idPrefix == "kafka-python-producer-" {
		return true
	}

	// With another id, Java's producer reveals itself only between its first and its second Metadata request. An idempotent one
	// then asks for its producer id, and a transactional one for its coordinator.
	conn := c.evidence(ctx)
	isTooEarlyToTell := conn.metadataRequests == 1
	return conn.isJava && (idPrefix == "producer-" || isTooEarlyToTell || conn.askedForProducerID || conn.askedForCoordinator)
}

// IsLibrdkafka reports whether a client uses that library.
func (c *Classifier) IsLibrdkafka(ctx context.Context) bool { return c.evidence(ctx).isLibrdkafka }

// IsLibrdkafkaFromOutage reports whether a connection has lasted since an outage, and belongs to a version of librdkafka that may
// drop the nodes which a response lacks.
func (c *Classifier) IsLibrdkafkaFromOutage(ctx context.Context) bool {
	conn := c.evidence(ctx)
	return conn.dropsNodes && conn.sawOutage
}

// IsLibrdkafkaConsumer reports whether a client is a consumer of librdkafka. Its first request looks like that of an admin
// client, so the first call for a connection of that library may wait for the next request.
func (c *Classifier) IsLibrdkafkaConsumer(ctx context.Context) bool {
	mustWait := false
	c.update(ctx, func(conn *connection) {
		mustWait = conn.isLibrdkafka && !conn.askedForCoordinator && !conn.awaitedCoordinator
		conn.awaitedCoordinator = true
	})
	if mustWait {
		sleep.For(ctx, coordinatorWait)
	}

	conn := c.evidence(ctx)
	return conn.isLibrdkafka && conn.askedForCoordinator
}

// UsesControllersOnly reports whether a client is Java's admin client with bootstrap.controllers (KIP-919). isListed says
// that an admin client with bootstrap.servers would be told of the active controller too.
func (c *Classifier) UsesControllersOnly(ctx context.Context, from access.Caller, isListed bool) bool {
	conn := c.evidence(ctx)
	if !conn.isJava || conn.askedForBrokers {
		return false
	}

	// With bootstrap.servers, a client comes only to a listed node. So if this node is not listed, the client has asked another
	// node for the controllers.
	c.mu.Lock()
	defer c.mu.Unlock()
	return !isListed || c.wantsControllers[keyOf(from)]
}
