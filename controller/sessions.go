package controller

import (
	"maps"
	"slices"
	"sync"
	"time"

	"yakt/controller/plan"
	"yakt/records"
)

// sessions knows for each broker when it last sent a heartbeat, how far it has followed the log,
// and whether it is shutting down. This state is never logged. A new active controller starts
// without it and gives each unfenced broker a full session.
//
// Any goroutine may use it. The goroutine that receives a heartbeat calls touch before the request
// enters the writer's queue. So a long queue does not fence a broker.
type sessions struct {
	timeout    time.Duration
	fetchedEnd func(broker int32) int64 // the end of its log, or -1

	mu   sync.Mutex
	by   map[int32]*session
	held map[int32]int // operations in the writer that may change a broker's state
	// awaited has the ends of the sessions of brokers that were taken for crashed. An entry
	// outlasts the registration of the next process.
	awaited map[int32]time.Time
}

type session struct {
	epoch          int64
	contact        time.Time  // of the latest heartbeat
	host           string     // IP address that sent it
	metadataOffset int64      // -1: unknown
	applies        bool       // at the latest heartbeat, the broker had published all that it had fetched
	shutdownOffset int64      // -1: no controlled shutdown
	failedDirs     [][16]byte // of the latest heartbeat
	signs
}

func newSessions(timeout time.Duration) *sessions {
	return &sessions{
		timeout: timeout, fetchedEnd: func(int32) int64 { return -1 },
		by: map[int32]*session{}, held: map[int32]int{}, awaited: map[int32]time.Time{},
	}
}

// get returns the session of a broker in this epoch. It creates a missing one. The caller holds mu.
func (s *sessions) get(id int32, epoch int64) *session {
	e := s.by[id]
	if e == nil || e.epoch != epoch {
		e = &session{epoch: epoch, metadataOffset: -1, shutdownOffset: -1}
		s.by[id] = e
	}
	return e
}

// touch notes a heartbeat from an address, and the last offset that the broker has published, or
// -1. It returns true while an operation holds the broker.
func (s *sessions) touch(id int32, epoch, metadataOffset int64, host string, now time.Time) (held bool) {
	fetched := s.fetchedEnd(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.get(id, epoch)
	if now.After(e.contact) {
		e.contact, e.host = now, host
	}
	if metadataOffset >= 0 {
		e.metadataOffset, e.applies = metadataOffset, fetched >= 0 && metadataOffset >= fetched-1
	}
	return s.held[id] > 0
}

// noteFailed notes the failed log directories that a heartbeat names.
func (s *sessions) noteFailed(id int32, epoch int64, dirs [][16]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.get(id, epoch).failedDirs = dirs
}

// directoryFailed is plan.View.DirectoryFailed.
func (s *sessions) directoryFailed(id int32, epoch int64, dir records.UUID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.by[id]
	return e != nil && e.epoch == epoch && slices.Contains(e.failedDirs, [16]byte(dir))
}

// hold notes an operation that may change the state of a broker. All heartbeats of the broker wait
// for the writer until release.
func (s *sessions) hold(id int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held[id]++
}

// release ends one hold, after the operation has committed or failed.
func (s *sessions) release(id int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.held[id]--; s.held[id] == 0 {
		delete(s.held, id)
	}
}

// hasHost reports whether a broker that is alive has sent its latest heartbeat from this address.
func (s *sessions) hasHost(host string, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.by {
		if e.host == host && now.Sub(e.contact) < s.timeout {
			return true
		}
	}
	return false
}

// restart removes all sessions and gives the named brokers a full one.
func (s *sessions) restart(brokers map[int32]int64, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.by = make(map[int32]*session, len(brokers))
	clear(s.awaited)
	for id, epoch := range brokers {
		s.get(id, epoch).contact = now
	}
}

// extend lengthens all sessions by a time in which this process was not running. No contact moves
// beyond now: heartbeats that arrived since then need no extension.
func (s *sessions) extend(by time.Duration, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.by {
		for _, t := range []*time.Time{&e.contact, &e.fetch.at, &e.newFetch.at, &e.owedSince} {
			if !t.IsZero() {
				*t = t.Add(min(by, now.Sub(*t)))
			}
		}
	}
	for id, end := range s.awaited {
		s.awaited[id] = end.Add(min(by, now.Add(s.timeout).Sub(end)))
	}
}

// await lets unclean elections wait for a broker for a full session.
func (s *sessions) await(id int32, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.awaited[id] = now.Add(s.timeout)
}

// awaitEnd lets unclean elections wait for a broker until its present session ends.
func (s *sessions) awaitEnd(id int32, epoch int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.awaited[id] = s.get(id, epoch).contact.Add(s.timeout)
}

// isAwaited is plan.View.Awaited.
func (s *sessions) isAwaited(id int32) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.awaited[id]
	return ok
}

// endAwaited ends the waits whose time is over, and reports whether there were any. A broker whose
// heartbeat is in the writer has returned in the last moment, so that heartbeat comes first.
func (s *sessions) endAwaited(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := len(s.awaited)
	maps.DeleteFunc(s.awaited, func(id int32, end time.Time) bool { return !now.Before(end) && s.held[id] == 0 })
	return len(s.awaited) < before
}

// change applies the decision of a plan. End is the end offset of its operation.
func (s *sessions) change(c *plan.SessionChange, end int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.End {
		// The session of a crashed broker goes on, and keeps other processes from its id. That includes
		// its registration, whose batch may get lost.
		_, awaited := s.awaited[c.BrokerID]
		if e := s.by[c.BrokerID]; e != nil && e.epoch == c.Epoch && !awaited {
			delete(s.by, c.BrokerID)
		}
		return
	}
	e := s.get(c.BrokerID, c.Epoch)
	switch {
	case c.BeginShutdown:
		e.shutdownOffset = end
	case c.EndShutdown:
		e.shutdownOffset = -1
	}
}

// expired reports whether an unfenced broker has been silent for a session. The session of an
// unknown broker begins now.
func (s *sessions) expired(id int32, epoch int64, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.get(id, epoch)
	if e.contact.IsZero() {
		e.contact = now
	}
	return now.Sub(e.contact) >= s.timeout
}

// lapsed reports whether a broker had a session in this epoch that has ended.
func (s *sessions) lapsed(id int32, epoch int64, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.by[id]
	return e != nil && e.epoch == epoch && !e.contact.IsZero() && now.Sub(e.contact) >= s.timeout
}

// Alive implements plan.Sessions.
func (s *sessions) Alive(id int32, epoch int64, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.by[id]
	return e != nil && e.epoch == epoch && !e.contact.IsZero() && now.Sub(e.contact) < s.timeout
}

// MetadataOffset implements plan.Sessions. A broker that keeps up publishes records a moment after
// it has fetched them, but would report that only with its next heartbeat, up to two seconds later.
func (s *sessions) MetadataOffset(id int32, epoch int64) int64 {
	fetched := s.fetchedEnd(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch e := s.by[id]; {
	case e == nil || e.epoch != epoch:
		return -1
	case e.applies:
		return max(e.metadataOffset, fetched-1)
	default:
		return e.metadataOffset
	}
}

// ShutdownOffset implements plan.Sessions.
func (s *sessions) ShutdownOffset(id int32, epoch int64) (int64, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.by[id]; e != nil && e.epoch == epoch && e.shutdownOffset >= 0 {
		return e.shutdownOffset, true
	}
	return 0, false
}
