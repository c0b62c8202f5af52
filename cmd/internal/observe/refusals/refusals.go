// Package refusals remembers what a node keeps refusing, for the health checks and the log. A refusal writes no
// record, so without this an operator would find it only in the log of the broker.
//
//	refusals.go  the Recorder, and its bounded lists of repeated refusals
//	logins.go    failed logins, and the logins with which brokers are connected
//	requests.go  refused requests of brokers, such as heartbeats and the creation of internal topics
//	fetchers.go  brokers from which nothing but fetches arrives
//	redirected.go  brokers that keep asking this standby, because they cannot reach the leader
//
// The controller itself lists the brokers whose registration it refuses. A single refusal means nothing here: it is
// usual after a restart, or when somebody mistypes a password.
package refusals

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"yakt/controller/image"
)

const (
	// minRepeats is the number of equal refusals from which on they count.
	minRepeats = 3
	// retryWindow is how long a refusal counts. Brokers repeat logins and heartbeats within five seconds.
	retryWindow = 20 * time.Second
	// topicWindow replaces retryWindow for a topic, which a broker asks for only while one of its clients waits.
	topicWindow = time.Minute
	// logInterval is the time between two log lines about the same refusal.
	logInterval = time.Minute
	// maxEntries limits each list, because strangers can use any number of addresses and ids.
	maxEntries = 100
)

// Recorder has the recent refusals of one node. Any goroutine may use it.
type Recorder struct {
	// image returns the node's committed metadata.
	image  func() *image.Image
	logger *slog.Logger

	// mu guards the fields below.
	mu sync.Mutex
	// failedLogins, requests and topics have the three kinds of refusals.
	failedLogins repeats[loginKey]
	requests     repeats[requestKey]
	topics       repeats[string]
	// unplacedTopics has the topics of clients, apart so that they cannot displace the internal ones.
	unplacedTopics repeats[string]
	// fetchers has the nodes of Kafka that follow this node's log, by id.
	fetchers map[int32]*Fetcher
	// redirected has those that this node sends to the leader instead.
	redirected map[int32]redirects
	// brokerLogins has the connection of each broker's latest accepted heartbeat.
	brokerLogins map[int32]brokerLogin
}

// New returns a Recorder that knows no refusal.
func New(img func() *image.Image, logger *slog.Logger) *Recorder {
	return &Recorder{
		image:          img,
		logger:         logger,
		failedLogins:   newRepeats[loginKey](retryWindow),
		requests:       newRepeats[requestKey](retryWindow),
		topics:         newRepeats[string](topicWindow),
		unplacedTopics: newRepeats[string](topicWindow),
		fetchers:       map[int32]*Fetcher{},
		redirected:     map[int32]redirects{},
		brokerLogins:   map[int32]brokerLogin{},
	}
}

// refusal is the latest of a series of equal refusals.
type refusal struct {
	reason string
	// needsRestart is that of report.RefusedBroker.
	needsRestart bool
	// broker is the id of the broker that was refused, if the series is about topics.
	broker int32
	// offset is where the metadata ended at the time. A broker with at least this epoch has registered since.
	offset int64
}

// series counts the refusals with one key that have followed each other closely.
type series[K comparable] struct {
	key    K
	latest refusal
	count  int
	// lastAt is the time of the latest refusal, and loggedAt that of the latest log line.
	lastAt, loggedAt time.Time
}

// repeats is a list of at most maxEntries series.
type repeats[K comparable] struct {
	// window is the time after its latest refusal at which a series ends.
	window time.Duration
	byKey  map[K]*series[K]
}

func newRepeats[K comparable](window time.Duration) repeats[K] {
	return repeats[K]{window: window, byKey: map[K]*series[K]{}}
}

// add counts a refusal, and reports whether it is time for a log line about its series.
func (r repeats[K]) add(key K, latest refusal) (shouldLog bool) {
	s := r.byKey[key]
	if s == nil || r.hasEnded(s) {
		r.makeRoom()
		s = &series[K]{key: key}
		r.byKey[key] = s
	}
	s.latest = latest
	s.count++
	s.lastAt = time.Now()

	if s.count < minRepeats || time.Since(s.loggedAt) < logInterval {
		return false
	}
	s.loggedAt = s.lastAt
	return true
}

func (r repeats[K]) hasEnded(s *series[K]) bool { return time.Since(s.lastAt) > r.window }

// makeRoom drops the series that have ended. If the list is still full, it drops the shortest one, so that single
// attempts from many addresses cannot displace a broker that keeps trying.
func (r repeats[K]) makeRoom() {
	maps.DeleteFunc(r.byKey, func(_ K, s *series[K]) bool { return r.hasEnded(s) })
	if len(r.byKey) < maxEntries {
		return
	}

	all := slices.Collect(maps.Values(r.byKey))
	shortest := slices.MinFunc(all, func(a, b *series[K]) int {
		if a.count != b.count {
			return a.count - b.count
		}
		return a.lastAt.Compare(b.lastAt)
	})
	delete(r.byKey, shortest.key)
}

// current returns the series that count and have not ended, in no particular order.
func (r repeats[K]) current() []*series[K] {
	var all []*series[K]
	for _, s := range r.byKey {
		if s.count >= minRepeats && !r.hasEnded(s) {
			all = append(all, s)
		}
	}
	return all
}
