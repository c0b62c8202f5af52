// Package clients records what kind of client is on each connection. Kafka's protocol has no field for a client's role, so its
// first requests have to show that.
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
	// maxClients limits the clients that are remembered. Beyond it, all are forgotten.
	maxClients = 10_000
	// maxClientID is how much of a client id is remembered.
	maxClientID = 200
)

// Visitors follows the requests of clients. Any goroutine may use it. Each ctx ends with its connection.
type Visitors struct {
	// mu guards the maps, and all that they point to.
	mu sync.Mutex
	// connections has the open connections by the Done channel of their context.
	connections map[<-chan struct{}]*connection
	clients     map[clientKey]*client
}

// connection is what the requests on one connection have shown.
type connection struct {
	library

	askedForBrokers     bool
	askedForCoordinator bool
	askedForProducerID  bool
	metadataRequests    int
	// sawOutage says that it got a response while no broker was unfenced.
	sawOutage bool
	// awaitedCoordinator says that a response has waited for coordinatorWait already.
	awaitedCoordinator bool
}

// clientKey identifies a client across connections. Many processes share one, since each library has a default client id.
type clientKey struct{ host, clientID string }

// client is what the requests with one clientKey have shown.
type client struct {
	// wantsControllers says that its last request for nodes was for the controllers.
	wantsControllers bool
}

// Observe takes each request as it arrives.
func (v *Visitors) Observe(ctx context.Context, from access.Caller, req kmsg.Request) {
	switch req := req.(type) {
	case *kmsg.ApiVersionsRequest:
		v.with(ctx, from, func(conn *connection, _ *client) { conn.library = libraryOf(req, from.ClientID) })

	case *kmsg.MetadataRequest:
		v.with(ctx, from, func(conn *connection, c *client) {
			conn.askedForBrokers = true
			conn.metadataRequests++
			c.wantsControllers = false
		})

	case *kmsg.DescribeClusterRequest:
		v.with(ctx, from, func(conn *connection, c *client) {
			c.wantsControllers = query.AsksForControllers(req)
			conn.askedForBrokers = !c.wantsControllers
		})

	case *kmsg.FindCoordinatorRequest:
		v.with(ctx, from, func(conn *connection, _ *client) { conn.askedForCoordinator = true })

	case *kmsg.InitProducerIDRequest:
		v.with(ctx, from, func(conn *connection, _ *client) { conn.askedForProducerID = true })
	}
}

// with calls a function with the entries of a request's connection and client, and holds the lock meanwhile.
func (v *Visitors) with(ctx context.Context, from access.Caller, use func(*connection, *client)) {
	v.mu.Lock()
	defer v.mu.Unlock()

	if v.connections == nil {
		v.connections = map[<-chan struct{}]*connection{}
	}
	conn := v.connections[ctx.Done()]
	if conn == nil {
		conn = new(connection)
		v.connections[ctx.Done()] = conn
		context.AfterFunc(ctx, func() {
			v.mu.Lock()
			defer v.mu.Unlock()
			delete(v.connections, ctx.Done())
		})
	}

	if v.clients == nil || len(v.clients) > maxClients {
		v.clients = map[clientKey]*client{}
	}
	key := clientKey{host: from.Host, clientID: from.ClientID[:min(len(from.ClientID), maxClientID)]}
	c := v.clients[key]
	if c == nil {
		c = new(client)
		key.clientID = strings.Clone(key.clientID) // The whole id would stay in memory.
		v.clients[key] = c
	}

	use(conn, c)
}

// IsJavaAskingForTopics reports whether a request comes from Java's client, and asks for more than the nodes. Only a producer
// or a consumer chooses its connections by the response. The admin client has a request without topics for that.
func (v *Visitors) IsJavaAskingForTopics(ctx context.Context, from access.Caller, req *kmsg.MetadataRequest) (is bool) {
	v.with(ctx, from, func(conn *connection, _ *client) { is = conn.isJava && !asksOnlyForNodes(req) })
	return is
}

// asksOnlyForNodes reports whether a request has an empty list of topics. In version 0 that means all topics.
func asksOnlyForNodes(req *kmsg.MetadataRequest) bool {
	return req.Version > 0 && req.Topics != nil && len(req.Topics) == 0
}

// MayBeNewProducer reports whether a client may be a producer that has no topic yet, and asks only for the nodes as an admin client
// does. A default client id shows that. So does the next request of Java's producer: before it asks for the nodes again, an
// idempotent one asks for its producer id, and a transactional one for its coordinator.
func (v *Visitors) MayBeNewProducer(ctx context.Context, from access.Caller) (may bool) {
	// A default client id ends with a sequence number. Any other id may be shared by an application's producer and admin client.
	idPrefix := strings.TrimRight(from.ClientID, "0123456789")
	if idPrefix == "kafka-python-producer-" {
		return true
	}

	v.with(ctx, from, func(conn *connection, _ *client) {
		isFirstRequest := conn.metadataRequests == 1
		may = conn.isJava && (idPrefix == "producer-" || isFirstRequest || conn.askedForProducerID || conn.askedForCoordinator)
	})
	return may
}

// RecordOutage records that a connection gets a response while no broker is unfenced.
func (v *Visitors) RecordOutage(ctx context.Context, from access.Caller) {
	v.with(ctx, from, func(conn *connection, _ *client) { conn.sawOutage = true })
}

// IsLibrdkafkaFromOutage reports whether a connection has lasted since an outage, and belongs to a version of librdkafka that may
// drop the nodes which a response lacks.
func (v *Visitors) IsLibrdkafkaFromOutage(ctx context.Context, from access.Caller) (is bool) {
	v.with(ctx, from, func(conn *connection, _ *client) { is = conn.dropsNodes && conn.sawOutage })
	return is
}

// IsLibrdkafka reports whether a client uses that library.
func (v *Visitors) IsLibrdkafka(ctx context.Context, from access.Caller) (is bool) {
	v.with(ctx, from, func(conn *connection, _ *client) { is = conn.isLibrdkafka })
	return is
}

// IsLibrdkafkaConsumer reports whether a client is a consumer of librdkafka. Its first request looks like that of an admin
// client, so the first call for a connection of that library may wait for the next request.
func (v *Visitors) IsLibrdkafkaConsumer(ctx context.Context, from access.Caller) (is bool) {
	mustWait := false
	v.with(ctx, from, func(conn *connection, _ *client) {
		is = conn.isLibrdkafka && conn.askedForCoordinator
		mustWait = conn.isLibrdkafka && !is && !conn.awaitedCoordinator
		conn.awaitedCoordinator = true
	})
	if !mustWait {
		return is
	}

	sleep.For(ctx, coordinatorWait)
	v.with(ctx, from, func(conn *connection, _ *client) { is = conn.askedForCoordinator })
	return is
}

// UsesControllersOnly reports whether a client is Java's admin client with bootstrap.controllers (KIP-919). isListed says
// that it would be told of the active controller in its ordinary mode too.
func (v *Visitors) UsesControllersOnly(ctx context.Context, from access.Caller, isListed bool) (uses bool) {
	v.with(ctx, from, func(conn *connection, c *client) {
		// It may have asked another node for the controllers. But an ordinary client of Java only comes to a listed node.
		uses = conn.isJava && !conn.askedForBrokers && (c.wantsControllers || !isListed)
	})
	return uses
}
