package controller

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/query"
)

// A session decides when a broker is fenced. Its account says much earlier whether it serves: a
// broker stays in its ISRs for a while after it has died, and for ever if it only gets no metadata.
// Each judgement about a broker uses the account, so that no two of them disagree.

const (
	// maxPatience limits the time for which a broker may give no sign, however long its session is.
	maxPatience = 5 * time.Second
	// longestFetch is more than the time for which a Fetch waits for records.
	longestFetch = 2 * time.Second
)

// signs is what the requests of one session have shown.
type signs struct {
	heard   bool          // a heartbeat has arrived; a new active controller only assumes one
	leaving bool          // the latest one asked to shut down
	pace    time.Duration // the longest recent time between two heartbeats; 0: unknown

	beats      <-chan struct{} // closed with the connection of the latest heartbeat
	reconnects bool            // that heartbeat has outlived the connection of the one before

	// A Fetch names no epoch, so one on a new connection may come from the next process of the
	// broker. It counts once a heartbeat has followed it.
	fetch, newFetch fetchSign

	// The broker owes the records that were committed at an earlier heartbeat. Measuring the age of
	// this debt, and not the number of records, keeps a busy cluster from looking like a slow one.
	owed      int64 // an end offset
	owedSince time.Time
	overdue   bool // a heartbeat has passed without them
	follows   bool // it has paid a debt in this session
	lagging   bool
}

// fetchSign is the latest Fetch on a connection. The zero value is none.
type fetchSign struct {
	at   time.Time
	conn <-chan struct{}
}

// patience is how long a broker may give no sign and still count as serving.
func (s *sessions) patience() time.Duration { return min(s.timeout/2, maxPatience) }

// noteHeartbeat must see a heartbeat before sessions.touch does. ctx ends with its connection.
func (c *Controller) noteHeartbeat(ctx context.Context, req *kmsg.BrokerHeartbeatRequest, now time.Time) {
	img, s := c.Image(), c.sessions
	b, ok := img.Broker(req.BrokerID)
	if !ok || b.Epoch != req.BrokerEpoch || !c.Active() {
		return
	}
	fetchedEnd := s.fetchedEnd(b.ID)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.get(b.ID, b.Epoch)
	if !e.heard {
		c.heardBroker.Store(true)
		e.owed, e.owedSince = img.EndOffset(), now
	} else if !b.Fenced { // a broker that starts is quicker
		e.pace = max(now.Sub(e.contact), e.pace-e.pace/8)
	}
	e.reconnects, e.beats = ended(e.beats), ctx.Done()
	e.leaving = req.WantShutdown
	if e.newFetch.at.After(e.fetch.at) {
		e.fetch = e.newFetch
	}

	// Fetching takes milliseconds. Applying a change of many partitions may take seconds.
	limit := s.patience()
	if fetchedEnd >= e.owed {
		limit *= 2
	}
	if applied := req.CurrentMetadataOffset; applied >= e.owed-1 {
		e.lagging = e.lagging && e.overdue && applied < img.EndOffset()-1 // it must keep up, not only move
		e.owed, e.owedSince, e.overdue, e.follows = img.EndOffset(), now, false, true
	} else {
		e.overdue, e.lagging = e.heard, e.lagging || now.Sub(e.owedSince) > limit
	}
	e.heard, e.lagging = true, e.lagging || s.stoppedFetching(e, now)
}

// HasBrokers reports whether this process has had a heartbeat, or a broker has registered at this offset or
// later. An older registration shows nothing: a backup has unfenced brokers too.
func (c *Controller) HasBrokers(since int64) bool {
	for b := range c.Image().Brokers() {
		if b.Epoch >= since {
			return true
		}
	}
	return c.heardBroker.Load()
}

// noteFetch notes a Fetch with the id of a broker. ctx ends with its connection.
func (s *sessions) noteFetch(ctx context.Context, id int32, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch e := s.by[id]; {
	case e == nil:
	case e.fetch.conn == ctx.Done() || e.heard && e.fetch.at.IsZero():
		e.fetch = fetchSign{now, ctx.Done()}
	default:
		e.newFetch = fetchSign{now, ctx.Done()}
	}
}

func (s *sessions) stoppedFetching(e *session, now time.Time) bool {
	return !e.fetch.at.IsZero() && now.Sub(e.fetch.at) > max(s.patience(), longestFetch)
}

// silent reports whether a heartbeat is overdue. A broker may be set to send them rarely.
func (s *sessions) silent(e *session, now time.Time) bool {
	silence := now.Sub(e.contact)
	switch {
	case silence <= s.patience():
		return false
	case s.stoppedFetching(e, now):
		return true
	case e.pace == 0 && !e.fetch.at.IsZero():
		return silence >= s.timeout
	}
	return silence > e.pace+e.pace/4
}

func ended(conn <-chan struct{}) bool {
	select {
	case <-conn:
		return true
	default:
		return false
	}
}

// condition returns what the requests of a broker show, whatever the image says about it.
func (s *sessions) condition(b *image.Broker, now time.Time) query.Condition {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch e := s.by[b.ID]; {
	case e == nil || e.epoch != b.Epoch || e.contact.IsZero():
		return query.Unheard
	case s.silent(e, now):
		return query.Silent
	case e.leaving:
		return query.Stopping
	case e.lagging:
		return query.Lagging
	case ended(e.beats) && (ended(e.fetch.conn) || e.fetch.conn == nil && !e.reconnects):
		return query.Disconnected
	case e.heard && b.Fenced:
		return query.Starting
	case !e.follows:
		return query.Unheard
	}
	return query.Serving
}

// condition says whether a broker serves. It means something only on the active controller, where
// any goroutine may call it.
func (c *Controller) condition(b *image.Broker, now time.Time) query.Condition {
	seen := query.Serving // a broker that was registered over HTTP has no process to watch
	switch {
	case b.Manual():
	case c.early.detector != nil && c.early.detector.Crashed(b.ID, b.Epoch):
		seen = query.Crashed
	case c.observers.IsWaiting(b.ID, now):
		seen = query.KnowsLostRecords
	default:
		seen = c.sessions.condition(b, now)
	}
	switch {
	case b.Fenced && seen != query.Starting && seen != query.Lagging:
		return query.Fenced
	case b.InControlledShutdown && !b.Fenced:
		return query.Stopping
	}
	return seen
}

// brokerView returns what plans know about the brokers. It judges each broker once, since a plan may
// hold thousands of elections.
func (c *Controller) brokerView(head *image.Image, now time.Time) plan.View {
	judged := map[int32]bool{}
	v := plan.View{
		Sessions: c.sessions, DirectoryFailed: c.sessions.directoryFailed, Awaited: c.sessions.isAwaited,
		Impaired: func(broker int32) bool {
			impaired, ok := judged[broker]
			if !ok {
				impaired = c.impaired(head, broker, now)
				judged[broker] = impaired
			}
			return impaired
		},
	}
	if d := c.early.detector; d != nil {
		v.Crashed, v.Survivors = d.Crashed, d.Survivors
	}
	return v
}

// impaired is plan.View.Impaired. A broker that this node has merely not heard yet is not.
func (c *Controller) impaired(head *image.Image, id int32, now time.Time) bool {
	b, ok := head.Broker(id)
	if !ok {
		return false
	}
	switch c.condition(b, now) {
	case query.Crashed, query.Disconnected, query.Silent, query.Lagging, query.KnowsLostRecords:
		return true
	}
	return false
}

// BrokerAccounts returns the account of each registered broker, or nil unless this node is the
// active controller.
func (c *Controller) BrokerAccounts() map[int32]query.Account {
	if !c.Active() {
		return nil
	}
	all, now := map[int32]query.Account{}, c.clock()
	for b := range c.Image().Brokers() {
		all[b.ID] = query.Account{
			Condition: c.condition(b, now), FailedDirs: c.sessions.failedDirs(b),
			Unreachable: c.early.detector != nil && c.early.detector.Unreachable(b.ID, b.Epoch),
		}
	}
	return all
}

// failedDirs returns the number of log directories that the heartbeats of a broker call failed.
func (s *sessions) failedDirs(b *image.Broker) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.by[b.ID]; e != nil && e.epoch == b.Epoch {
		return len(e.failedDirs)
	}
	return 0
}

// SilentBrokers returns true for the brokers that the image takes for active, although they do not
// serve or are unknown. BrokerAccounts has the reasons.
func (c *Controller) SilentBrokers() map[int32]bool {
	silent, now := map[int32]bool{}, c.clock()
	for b := range c.Image().Brokers() {
		silent[b.ID] = b.Active() && !c.condition(b, now).Serves()
	}
	return silent
}
