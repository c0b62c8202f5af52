// Package referrals helps clients that need a topic which only a broker creates.
//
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
	// referralGrace is the time for which a client may keep asking.
	referralGrace = 500 * time.Millisecond
	// RelayGrace is the same if a broker has the request too, and may be creating the topic.
	RelayGrace = 3 * time.Second
	// relayMemory is the time after which such a request is probably about another topic.
	relayMemory = 30 * time.Second
	// returnDelay is the time for which a client that lost its connection cannot use a new one.
	// librdkafka reconnects at once, and tries a broker only while it has no usable connection.
	returnDelay  = 1500 * time.Millisecond
	relayTimeout = 10 * time.Second

	maxRelays        = 8    // in progress; a client repeats a request that finds no room
	maxRelayedTopics = 1000 // of one request
)

// Config has what Referrals need from their controller.
type Config struct {
	Authorizer *access.Authorizer
	Clock      func() time.Time
	Logger     *slog.Logger
	// Plaintext reports whether a caller uses a listener without TLS and SASL.
	Plaintext func(access.Caller) bool
	// AskBroker sends a request to a broker. With nil, clients have to turn to a broker themselves.
	AskBroker func(ctx context.Context, addr, clientID string, req kmsg.Request) error
}

// Referrals knows the connections that have asked for a topic that only a broker creates. Any
// goroutine may use it.
type Referrals struct {
	cfg Config

	mu          sync.Mutex
	askingSince map[<-chan struct{}]time.Time // of the first such request, by the end of its connection
	relays      int
	delayed     map[clientKey]chan struct{} // closed after returnDelay
}

// New returns Referrals that know no connection.
func New(cfg Config) *Referrals {
	return &Referrals{cfg: cfg, askingSince: map[<-chan struct{}]time.Time{}, delayed: map[clientKey]chan struct{}{}}
}

// clientKey identifies a client across connections, also before it has authenticated.
type clientKey struct{ host, clientID string }

// Referral is the way in which one request gets to a broker.
type Referral struct {
	ByClient   bool // this node cannot repeat the request there
	Disconnect bool // the connection must end after the response
}

// Coordinator gets a request to a broker if the topic of its coordinator is missing. Only
// brokers ask for the coordinators of share partitions.
func (r *Referrals) Coordinator(
	ctx context.Context, img *image.Image, from access.Caller, req *kmsg.FindCoordinatorRequest,
) Referral {
	topic, kind := "__consumer_offsets", access.GroupType
	switch req.CoordinatorType {
	case 0:
	case 1:
		topic, kind = "__transaction_state", access.TransactionalIDType
	default:
		return Referral{}
	}
	if _, exists := img.TopicByName(topic); exists {
		return Referral{}
	}
	keys := req.CoordinatorKeys
	if req.Version < 4 {
		keys = []string{req.CoordinatorKey}
	}
	for _, key := range keys {
		if r.cfg.Authorizer.Allowed(img, from, access.Describe, access.Resource{Type: kind, Name: key}) {
			relayed := &kmsg.FindCoordinatorRequest{
				Version: 3, CoordinatorType: req.CoordinatorType, CoordinatorKey: key,
			}
			return r.refer(ctx, img, from, relayed)
		}
	}
	return Referral{}
}

// Creation gets a request to a broker if it allows the creation of a topic that is missing.
func (r *Referrals) Creation(
	ctx context.Context, img *image.Image, from access.Caller, req *kmsg.MetadataRequest,
) Referral {
	if req.Version >= 4 && !req.AllowAutoTopicCreation {
		return Referral{}
	}
	may := func(op access.Operation, on access.Resource) bool {
		return r.cfg.Authorizer.Allowed(img, from, op, on)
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
		return r.refer(ctx, img, from, relayed)
	case missing: // the broker's answer tells the client what it lacks
		return r.refer(ctx, img, from, nil)
	}
	return Referral{}
}

// refer sends relayed to a broker if it can. While no broker runs, the client may stay.
func (r *Referrals) refer(ctx context.Context, img *image.Image, from access.Caller, relayed kmsg.Request) Referral {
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
		return Referral{}
	}
	unsecured := from.Principal == access.Anonymous && r.cfg.Plaintext(from)
	relays := relayed != nil && unsecured && plain != nil && r.cfg.AskBroker != nil
	if relays {
		r.relay(plain[rand.IntN(len(plain))], from.ClientID, relayed)
	}
	if !r.noteRequest(ctx, r.cfg.Clock(), relays) {
		return Referral{ByClient: !relays}
	}
	r.cfg.Logger.Warn("a client keeps asking for a topic that only a broker creates; closing its connection",
		"client", from.Host, "client.id", from.ClientID,
		"advice", "if this repeats, create the topic or give the client a broker's address")
	r.sendAway(from)
	return Referral{ByClient: true, Disconnect: true}
}

// relay sends a request to a broker, without waiting. The client sees the result in the metadata.
func (r *Referrals) relay(to records.Endpoint, clientID string, req kmsg.Request) {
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
		if err := r.cfg.AskBroker(ctx, addr, clientID, req); err != nil {
			r.cfg.Logger.Warn("cannot ask a broker to create a topic for a client", "broker", addr, "err", err)
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.relays--
	}()
}

// noteRequest notes a request, and reports whether its connection has been asking for too long. ctx
// ends with the connection.
func (r *Referrals) noteRequest(ctx context.Context, now time.Time, relayed bool) bool {
	conn := ctx.Done()
	r.mu.Lock()
	defer r.mu.Unlock()
	since, known := r.askingSince[conn]
	switch waited := now.Sub(since); {
	case !known:
		context.AfterFunc(ctx, func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			delete(r.askingSince, conn)
		})
	case !relayed:
		return waited >= referralGrace
	case waited < relayMemory:
		return waited >= RelayGrace
	}
	r.askingSince[conn] = now
	return false
}

// sendAway delays the next connections of a client.
func (r *Referrals) sendAway(from access.Caller) {
	client, over := clientKey{from.Host, from.ClientID}, make(chan struct{})
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.delayed[client] != nil {
		return
	}
	r.delayed[client] = over
	time.AfterFunc(returnDelay, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.delayed, client)
		close(over)
	})
}

// Delay returns nil, unless a request opens a new connection of a client that has just been sent
// away. Then the response must wait for the channel.
func (r *Referrals) Delay(from access.Caller, req kmsg.Request) <-chan struct{} {
	if req.Key() != kmsg.ApiVersions.Int16() {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.delayed[clientKey{from.Host, from.ClientID}]
}
