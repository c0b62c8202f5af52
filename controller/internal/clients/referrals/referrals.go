// Package referrals helps clients that need a topic which only a broker creates.
//
// A broker creates a missing topic when a client asks for its metadata, and the topic of a
// coordinator when a client looks for one. Its own properties decide whether and how, and no
// controller knows them. Many clients repeat such a request at the same node forever, so this node
// gets it to a broker in two ways:
//
//   - It relays the request: it repeats it at a broker, if it can do so under the client's own
//     principal. That is the case without TLS and SASL.
//   - Otherwise the client has to ask a broker with its own credentials. So Metadata lists brokers
//     only, and a client that keeps asking loses its connection. That never happens at the first
//     request: librdkafka reports all brokers as down if it has not read their addresses yet.
package referrals

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

const (
	// referralGrace is the time for which a client may keep asking before it loses its connection.
	referralGrace = 500 * time.Millisecond
	// RelayGrace is the time for which a client may keep asking if its request is relayed. It is longer, because the
	// broker may be creating the topic.
	RelayGrace = 3 * time.Second
	// relayMemory is the time after which a relayed request is probably about another topic than the first one of its
	// connection. RelayGrace then begins again.
	relayMemory = 30 * time.Second
	// reconnectDelay is the time for which a client that lost its connection cannot use a new one.
	// librdkafka reconnects at once, and tries a broker only while it has no usable connection.
	reconnectDelay = 1500 * time.Millisecond
	// relayTimeout limits the wait for the broker's response to a relayed request.
	relayTimeout = 10 * time.Second

	// maxRelays limits the relayed requests in progress. A client repeats a request that finds no room.
	maxRelays = 8
	// maxRelayedTopics limits the topics of one relayed request.
	maxRelayedTopics = 1000
)

// These are numbers of Kafka's protocol.
const (
	// groupCoordinator is the key type with which FindCoordinator asks about a consumer group.
	groupCoordinator = 0
	// transactionCoordinator is the key type with which it asks about a transactional id.
	transactionCoordinator = 1
	// lastSingleKeyVersion is the last version of FindCoordinator that has one key. Later ones have a list.
	lastSingleKeyVersion = 3

	// autoCreationFlagVersion is the first version of Metadata with which a client can forbid the creation of topics.
	autoCreationFlagVersion = 4
	// relayedMetadataVersion is the version in which this node relays Metadata.
	relayedMetadataVersion = 9

	// plaintextProtocol is the security protocol of a listener without TLS and SASL.
	plaintextProtocol = 0
)

// Config has what Referrals need from their controller.
type Config struct {
	Authorizer *access.Authorizer
	Clock      func() time.Time
	Logger     *slog.Logger
	// Plaintext reports whether a caller uses a listener without TLS and SASL.
	Plaintext func(access.Caller) bool
	// AskBroker sends a request to a broker.
	AskBroker func(ctx context.Context, addr, clientID string, req kmsg.Request) error
}

// Referrals knows the connections that have asked for a topic that only a broker creates. Any
// goroutine may use it.
type Referrals struct {
	cfg Config

	// mu protects the fields below.
	mu sync.Mutex
	// askingSince has the time of the first such request on each open connection. The key is the Done channel of the
	// connection's context.
	askingSince map[<-chan struct{}]time.Time
	// relays counts the relayed requests in progress.
	relays int
	// delayed has the clients that have just lost their connection. Each channel is closed after reconnectDelay.
	delayed map[clientKey]chan struct{}
}

// clientKey identifies a client across connections, also before it has authenticated.
type clientKey struct {
	host     string
	clientID string
}

func keyOf(from access.Caller) clientKey { return clientKey{host: from.Host, clientID: from.ClientID} }

// New returns Referrals that know no connection.
func New(cfg Config) *Referrals {
	return &Referrals{
		cfg:         cfg,
		askingSince: map[<-chan struct{}]time.Time{},
		delayed:     map[clientKey]chan struct{}{},
	}
}

// Referral is the way in which one request gets to a broker. With the zero value the client need do nothing.
type Referral struct {
	// ByClient says that the client has to ask a broker itself.
	ByClient bool
	// Disconnect says that the connection must end after the response.
	Disconnect bool
}

// Coordinator gets a FindCoordinator request to a broker if the topic of its coordinator is missing. ctx ends with
// the client's connection.
func (r *Referrals) Coordinator(
	ctx context.Context, img *image.Image, from access.Caller, req *kmsg.FindCoordinatorRequest,
) Referral {
	var topic string
	var resource access.Resource
	switch req.CoordinatorType {
	case groupCoordinator:
		topic = image.OffsetsTopic
		resource.Type = access.GroupType
	case transactionCoordinator:
		topic = image.TransactionsTopic
		resource.Type = access.TransactionalIDType
	default: // Only brokers ask for the coordinators of share partitions.
		return Referral{}
	}
	if _, exists := img.TopicByName(topic); exists {
		return Referral{}
	}

	keys := req.CoordinatorKeys
	if req.Version <= lastSingleKeyVersion {
		keys = []string{req.CoordinatorKey}
	}

	// All keys need the same topic, so the first one that the client may ask about is enough.
	for _, key := range keys {
		resource.Name = key
		if !r.cfg.Authorizer.Allowed(img, from, access.Describe, resource) {
			continue
		}
		relayed := &kmsg.FindCoordinatorRequest{
			Version:         lastSingleKeyVersion,
			CoordinatorType: req.CoordinatorType,
			CoordinatorKey:  key,
		}
		return r.refer(ctx, img, from, relayed)
	}
	return Referral{}
}

// Creation gets a Metadata request to a broker if it allows the creation of a topic that is missing. ctx ends with
// the client's connection.
func (r *Referrals) Creation(
	ctx context.Context, img *image.Image, from access.Caller, req *kmsg.MetadataRequest,
) Referral {
	if req.Version >= autoCreationFlagVersion && !req.AllowAutoTopicCreation {
		return Referral{}
	}

	creatable, anyMissing := r.missingTopics(img, from, req)
	if creatable != nil {
		relayed := &kmsg.MetadataRequest{Version: relayedMetadataVersion, AllowAutoTopicCreation: true, Topics: creatable}
		return r.refer(ctx, img, from, relayed)
	}
	if anyMissing {
		// The client may create none of them. A broker's answer tells it which permission it lacks.
		return r.refer(ctx, img, from, nil)
	}
	return Referral{}
}

// missingTopics looks for the topics of a request that do not exist, have a valid name, and that the client may
// describe. It reports whether there is any, and returns those that the client may also create.
func (r *Referrals) missingTopics(
	img *image.Image, from access.Caller, req *kmsg.MetadataRequest,
) (creatable []kmsg.MetadataRequestTopic, anyMissing bool) {
	may := func(op access.Operation, on access.Resource) bool {
		return r.cfg.Authorizer.Permits(img, from, op, on).Allowed
	}

	for _, asked := range req.Topics {
		if len(creatable) == maxRelayedTopics {
			break
		}
		if asked.Topic == nil { // The client asks by topic id.
			continue
		}

		name := *asked.Topic
		if _, exists := img.TopicByName(name); exists {
			continue
		}
		if image.CheckTopicName(name) != nil || !may(access.Describe, access.Topic(name)) {
			continue
		}
		anyMissing = true

		// The broker sees this node's address, so it cannot apply the ACLs for the client's host. They are checked here.
		if may(access.Create, access.Topic(name)) {
			creatable = append(creatable, kmsg.MetadataRequestTopic{Topic: asked.Topic})
		}
	}
	return creatable, anyMissing
}

// refer sends relayed to a broker if it can; that request may be nil. It disconnects a client that has been asking
// for too long. While no broker runs it does neither, because the client could turn to nobody else.
func (r *Referrals) refer(ctx context.Context, img *image.Image, from access.Caller, relayed kmsg.Request) Referral {
	endpoints, anyRunning := plaintextEndpoints(img)
	if !anyRunning {
		return Referral{}
	}

	// At a plaintext listener this node is anonymous. That is the client's own principal only if it is anonymous too.
	clientIsAnonymous := from.Principal == access.Anonymous && r.cfg.Plaintext(from)
	canReachBroker := endpoints != nil
	canRelay := relayed != nil && clientIsAnonymous && canReachBroker
	if canRelay {
		to := endpoints[rand.IntN(len(endpoints))]
		r.relay(to, from.ClientID, relayed)
	}

	overdue := r.recordRequest(ctx, r.cfg.Clock(), canRelay)
	if !overdue {
		return Referral{ByClient: !canRelay}
	}

	r.cfg.Logger.Warn("a client keeps asking for a missing topic, but only brokers auto-create topics; closing its connection",
		"client", from.Host, "client.id", from.ClientID,
		"advice", "if this repeats, create the topic or give the client a broker's address")
	r.delayReconnection(from)
	return Referral{ByClient: true, Disconnect: true}
}

// plaintextEndpoints returns one plaintext listener of each running broker that has any. It also reports whether
// any broker runs.
func plaintextEndpoints(img *image.Image) (endpoints []records.Endpoint, anyRunning bool) {
	isPlaintext := func(e records.Endpoint) bool { return e.SecurityProtocol == plaintextProtocol }
	for b := range img.Brokers() {
		if b.Fenced || b.Manual() { // A broker that was registered over HTTP has no process.
			continue
		}
		anyRunning = true

		listeners := b.EndPointsByPreference() // The first one is for other brokers, so this node probably reaches it too.
		first := slices.IndexFunc(listeners, isPlaintext)
		if first >= 0 {
			endpoints = append(endpoints, listeners[first])
		}
	}
	return endpoints, anyRunning
}

// relay sends a request to a broker, without waiting. The client sees the result in the metadata. If too many relayed
// requests are in progress, it does nothing.
func (r *Referrals) relay(to records.Endpoint, clientID string, req kmsg.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.relays == maxRelays {
		return
	}
	r.relays++

	go func() {
		r.askBroker(to, clientID, req)

		r.mu.Lock()
		defer r.mu.Unlock()
		r.relays--
	}()
}

// askBroker sends a request to a broker, waits for the response, and logs a failure.
func (r *Referrals) askBroker(to records.Endpoint, clientID string, req kmsg.Request) {
	ctx, cancel := context.WithTimeout(context.Background(), relayTimeout)
	defer cancel()

	addr := net.JoinHostPort(to.Host, strconv.Itoa(int(to.Port)))
	if err := r.cfg.AskBroker(ctx, addr, clientID, req); err != nil {
		r.cfg.Logger.Warn("cannot ask a broker to create a topic for a client, so the topic may not be auto-created; "+
			"check this node's connection to the broker", "broker", addr, "err", err)
	}
}

// recordRequest records a request, and reports whether its connection has been asking for too long. That is never so at
// the first request. ctx ends with the connection.
func (r *Referrals) recordRequest(ctx context.Context, now time.Time, relayed bool) (overdue bool) {
	conn := ctx.Done()

	r.mu.Lock()
	defer r.mu.Unlock()

	since, known := r.askingSince[conn]
	if !known {
		r.askingSince[conn] = now
		context.AfterFunc(ctx, func() { r.forgetConnection(conn) })
		return false
	}

	waited := now.Sub(since)
	if !relayed {
		return waited >= referralGrace
	}
	if waited >= relayMemory {
		r.askingSince[conn] = now
		return false
	}
	return waited >= RelayGrace
}

// forgetConnection removes the entry of a connection that has ended.
func (r *Referrals) forgetConnection(conn <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.askingSince, conn)
}

// delayReconnection makes the next connections of a client wait for reconnectDelay, so that it tries a broker
// meanwhile. A delay that has begun is not extended.
func (r *Referrals) delayReconnection(from access.Caller) {
	client := keyOf(from)

	r.mu.Lock()
	defer r.mu.Unlock()

	if r.delayed[client] != nil {
		return
	}
	over := make(chan struct{})
	r.delayed[client] = over

	time.AfterFunc(reconnectDelay, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.delayed, client)
		close(over)
	})
}

// Delay returns nil, unless a request opens a new connection of a client that has just lost one here. Then the
// response must wait until the channel is closed. Clients open a connection with ApiVersions.
func (r *Referrals) Delay(from access.Caller, req kmsg.Request) <-chan struct{} {
	if req.Key() != kmsg.ApiVersions.Int16() {
		return nil
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	return r.delayed[keyOf(from)]
}
