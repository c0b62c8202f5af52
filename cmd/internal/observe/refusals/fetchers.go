package refusals

// This file finds the brokers that follow the metadata log, but whose other requests never arrive. Nothing of theirs is
// refused, yet they are shut out like those whose requests are.

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire"
)

const (
	// registrationTimeout is how long a broker may only fetch. One that starts tries to register within a few seconds.
	registrationTimeout = 15 * time.Second
	// fetchWindow is the pause that ends a series of fetches. A broker that runs asks at least every two seconds.
	fetchWindow = 10 * time.Second
	// maxFetchers limits the list, because a client can send any id.
	maxFetchers = 10_000
)

// Fetcher is a node of Kafka whose fetches this node has served without a long pause.
type Fetcher struct {
	ID   int32
	Host string
	// Listener is the name of this node's listener at which it fetches.
	Listener string

	firstAt, lastAt time.Time
	// arrived says that a registration or a heartbeat has come meanwhile, even a refused one. A broker that shuts down
	// ends its heartbeats long before its fetches, so one is enough.
	arrived bool
}

func (f *Fetcher) hasEnded() bool { return time.Since(f.lastAt) > fetchWindow }

// watchFetch wraps the function that returns the response to a Fetch, if that comes from a node of Kafka.
func (r *Recorder) watchFetch(from wire.Caller, finish func() (kmsg.Response, error)) func() (kmsg.Response, error) {
	idText, isKafkaNode := strings.CutPrefix(from.ClientID, fetcherPrefix)
	if !isKafkaNode {
		return finish
	}
	id, err := strconv.ParseInt(idText, 10, 32)
	if err != nil {
		return finish
	}

	host := from.Host
	listener := from.Listener
	return func() (kmsg.Response, error) {
		resp, err := finish()
		if servesLog(resp) {
			r.recordFetch(int32(id), host, listener)
		} else {
			r.recordRedirect(int32(id), resp)
		}
		return resp, err
	}
}

// servesLog reports whether a response lets a broker follow the log. After any other, as from a standby, the broker has
// no reason to send this node a heartbeat.
func servesLog(resp kmsg.Response) bool {
	partition := fetchedPartition(resp)
	return partition != nil && partition.ErrorCode == 0 && partition.HighWatermark >= 0
}

// fetchedPartition returns the one partition in the response to a Fetch, or nil.
func fetchedPartition(resp kmsg.Response) *kmsg.FetchResponseTopicPartition {
	fetched, ok := resp.(*kmsg.FetchResponse)
	if !ok || len(fetched.Topics) == 0 || len(fetched.Topics[0].Partitions) == 0 {
		return nil
	}
	return &fetched.Topics[0].Partitions[0]
}

// recordFetch continues the series of a node's fetches, or begins one.
func (r *Recorder) recordFetch(id int32, host, listener string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	f := r.fetchers[id]
	if f == nil && len(r.fetchers) >= maxFetchers {
		return
	}
	if f == nil || f.hasEnded() || f.Host != host {
		f = &Fetcher{ID: id, Host: host, Listener: listener, firstAt: time.Now()}
		r.fetchers[id] = f
	}
	f.lastAt = time.Now()
}

// followsLog reports whether this node serves the metadata log to a broker at a host. That broker then has no records that it lacks.
func (r *Recorder) followsLog(id int32, host string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	f := r.fetchers[id]
	return f != nil && f.Host == host && !f.hasEnded()
}

// recordArrival records that a node has reached the advertised address.
func (r *Recorder) recordArrival(id int32) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if f := r.fetchers[id]; f != nil {
		f.arrived = true
	}
}

// OnlyFetching returns the nodes that have sent nothing but fetches for a while, sorted by id. It forgets those that no
// longer fetch.
func (r *Recorder) OnlyFetching() []Fetcher {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.fetchers, func(_ int32, f *Fetcher) bool { return f.hasEnded() })

	var all []Fetcher
	for _, f := range r.fetchers {
		if !f.arrived && f.lastAt.Sub(f.firstAt) >= registrationTimeout {
			all = append(all, *f)
		}
	}
	slices.SortFunc(all, func(a, b Fetcher) int { return cmp.Compare(a.ID, b.ID) })
	return all
}
