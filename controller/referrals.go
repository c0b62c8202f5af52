package controller

import (
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/records"
)

// A broker creates a missing topic when a client asks for its metadata, and the topic of a
// coordinator when a client looks for one. Its own properties decide whether and how, and no
// controller knows them. Many clients repeat such a request at the same node forever, so this node
// gets it to a broker in two ways:
//
//   - It repeats the request at a broker if it can do so under the client's own principal. That is
//     the case without TLS and SASL.
//   - Otherwise the client has to ask a broker with its own credentials. So Metadata lists brokers
//     only, and a client that keeps asking loses its connection. That never happens at the first
//     request: librdkafka reports all brokers as down if it has not read their addresses yet.

const (
	// referralGrace is the time for which a client may keep asking.
	referralGrace = 500 * time.Millisecond
	// relayGrace is the same if a broker has the request too, and may be creating the topic.
	relayGrace = 3 * time.Second
	// relayMemory is the time after which such a request is probably about another topic.
	relayMemory = 30 * time.Second
	// returnDelay is the time for which a client that lost its connection cannot use a new one.
	// librdkafka reconnects at once, and tries a broker only while it has no usable connection.
	returnDelay  = 1500 * time.Millisecond
	relayTimeout = 10 * time.Second

	maxRelays        = 8    // in progress; a client repeats a request that finds no room
	maxRelayedTopics = 1000 // of one request
)

// referrals knows the connections that have asked for a topic that only a broker creates.
type referrals struct {
	askBroker func(ctx context.Context, addr, clientID string, req kmsg.Request) error

	mu     sync.Mutex
	since  map[<-chan struct{}]time.Time // of the first such request, by the end of its connection
	relays int
	away   map[sentAway]chan struct{} // closed after returnDelay
}

// sentAway identifies a client across connections, also before it has authenticated.
type sentAway struct{ host, clientID string }

// referral is the way in which one request gets to a broker.
type referral struct {
	byClient bool  // this node cannot repeat the request there
	err      error // ends the connection after the response
}

// findCoordinator serves FindCoordinator v0–6.
func findCoordinator(
	c *Controller, ctx context.Context, from access.Caller, req *kmsg.FindCoordinatorRequest,
) finish {
	return func() (answer, error) {
		respond := func(q *query.Context) kmsg.Response { return query.FindCoordinator(q, req) }
		return answer{response: c.ask(ctx, from, respond)}, c.referCoordinator(ctx, from, req).err
	}
}

// referCoordinator gets a request to a broker if the topic of its coordinator is missing. Only
// brokers ask for the coordinators of share partitions.
func (c *Controller) referCoordinator(
	ctx context.Context, from access.Caller, req *kmsg.FindCoordinatorRequest,
) referral {
	topic, kind := "__consumer_offsets", access.GroupType
	switch req.CoordinatorType {
	case 0:
	case 1:
		topic, kind = "__transaction_state", access.TransactionalIDType
	default:
		return referral{}
	}
	img := c.Image()
	if _, exists := img.TopicByName(topic); exists {
		return referral{}
	}
	keys := req.CoordinatorKeys
	if req.Version < 4 {
		keys = []string{req.CoordinatorKey}
	}
	for _, key := range keys {
		if c.writer.settings.Authorizer.Allowed(img, from, access.Describe, access.Resource{Type: kind, Name: key}) {
			relayed := &kmsg.FindCoordinatorRequest{
				Version: 3, CoordinatorType: req.CoordinatorType, CoordinatorKey: key,
			}
			return c.refer(ctx, img, from, relayed)
		}
	}
	return referral{}
}

// referCreation gets a request to a broker if it allows the creation of a topic that is missing.
func (c *Controller) referCreation(ctx context.Context, from access.Caller, req *kmsg.MetadataRequest) referral {
	if req.Version >= 4 && !req.AllowAutoTopicCreation {
		return referral{}
	}
	img := c.Image()
	may := func(op access.Operation, on access.Resource) bool {
		return c.writer.settings.Authorizer.Allowed(img, from, op, on)
	}
	var missing bool
	var creatable []kmsg.MetadataRequestTopic
	for _, t := range req.Topics {
		if t.Topic == nil || len(creatable) == maxRelayedTopics {
			continue
		}
		if _, exists := img.TopicByName(*t.Topic); exists || image.CheckTopicName(*t.Topic) != nil ||
			!may(access.Describe, access.Topic(*t.Topic)) {
			continue
		}
		missing = true
		// The broker sees this node's address, so it cannot apply the ACLs for the client's host.
		if may(access.Create, access.Cluster) || may(access.Create, access.Topic(*t.Topic)) {
			creatable = append(creatable, kmsg.MetadataRequestTopic{Topic: t.Topic})
		}
	}
	switch {
	case creatable != nil:
		relayed := &kmsg.MetadataRequest{Version: 9, AllowAutoTopicCreation: true, Topics: creatable}
		return c.refer(ctx, img, from, relayed)
	case missing: // the broker's answer tells the client what it lacks
		return c.refer(ctx, img, from, nil)
	}
	return referral{}
}

// refer sends relayed to a broker if it can. While no broker runs, the client may stay.
func (c *Controller) refer(ctx context.Context, img *image.Image, from access.Caller, relayed kmsg.Request) referral {
	var running bool
	var plain []records.Endpoint
	for b := range img.Brokers() {
		if b.Fenced || b.Manual() {
			continue
		}
		running = true
		i := slices.IndexFunc(b.EndPoints, func(e records.Endpoint) bool { return e.SecurityProtocol == 0 })
		if i >= 0 {
			plain = append(plain, b.EndPoints[i])
		}
	}
	if !running {
		return referral{}
	}
	unsecured := from.Principal == access.Anonymous && c.listenerOf(from).protocol == 0
	relays := relayed != nil && unsecured && plain != nil && c.referrals.askBroker != nil
	if relays {
		c.relay(plain[rand.IntN(len(plain))], from.ClientID, relayed)
	}
	if !c.referrals.overdue(ctx, c.clock(), relays) {
		return referral{byClient: !relays}
	}
	c.logger.Warn("a client keeps asking for a topic that only a broker creates; closing its connection",
		"client", from.Host, "client.id", from.ClientID,
		"advice", "if this repeats, create the topic or give the client a broker's address")
	c.referrals.sendAway(from)
	return referral{byClient: true, err: errAskAnotherNode}
}

// relay sends a request to a broker, without waiting. The client sees the result in the metadata.
func (c *Controller) relay(to records.Endpoint, clientID string, req kmsg.Request) {
	r := &c.referrals
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.relays == maxRelays {
		return
	}
	r.relays++
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), relayTimeout)
		defer cancel()
		addr := net.JoinHostPort(to.Host, strconv.Itoa(int(to.Port)))
		if err := r.askBroker(ctx, addr, clientID, req); err != nil {
			c.logger.Warn("cannot ask a broker to create a topic for a client", "broker", addr, "err", err)
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.relays--
	}()
}

// overdue notes a request, and reports whether its connection has been asking for too long. ctx
// ends with the connection.
func (r *referrals) overdue(ctx context.Context, now time.Time, relayed bool) bool {
	conn := ctx.Done()
	r.mu.Lock()
	defer r.mu.Unlock()
	since, known := r.since[conn]
	switch waited := now.Sub(since); {
	case !known:
		context.AfterFunc(ctx, func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			delete(r.since, conn)
		})
	case !relayed:
		return waited >= referralGrace
	case waited < relayMemory:
		return waited >= relayGrace
	}
	r.since[conn] = now
	return false
}

// sendAway delays the next connections of a client.
func (r *referrals) sendAway(from access.Caller) {
	client, over := sentAway{from.Host, from.ClientID}, make(chan struct{})
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.away[client] != nil {
		return
	}
	r.away[client] = over
	time.AfterFunc(returnDelay, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.away, client)
		close(over)
	})
}

// delayed returns a finish that waits, if the request opens a new connection of a client that has
// just been sent away. ready reports that it does not.
func (r *referrals) delayed(
	ctx context.Context, from access.Caller, req kmsg.Request, f finish,
) (_ finish, ready bool) {
	if req.Key() != kmsg.ApiVersions.Int16() {
		return f, true
	}
	r.mu.Lock()
	over := r.away[sentAway{from.Host, from.ClientID}]
	r.mu.Unlock()
	if over == nil {
		return f, true
	}
	return func() (answer, error) {
		select {
		case <-over:
		case <-ctx.Done():
		}
		return f()
	}, false
}
