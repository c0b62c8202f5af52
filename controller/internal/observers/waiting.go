package observers

// This file remembers the brokers that wait. Such a broker knows committed records that the log lacks, as after a
// restore from a backup (restored.go), and would halt if it followed the log. It gets empty responses instead, and
// keeps serving clients until an operator has decided. It learns of no change, and may change no partition.
//
// A continuation is the mark that a migration, a recovery or a restore leaves in the log.

import (
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/records"
)

// maxUnregistered limits the entries and log lines for ids that no broker has, because a client can send any.
const maxUnregistered = 1000

// position is the end offset and the last epoch of an observer's log.
type position = records.SnapshotID

// positionOf returns the position that a Fetch names.
func positionOf(asked *kmsg.FetchRequestTopicPartition) position {
	return position{EndOffset: asked.FetchOffset, Epoch: asked.LastFetchedEpoch}
}

// waiting knows the brokers that cannot follow the log.
type waiting struct {
	// timeout is how long a broker counts as waiting, or as following, after a Fetch.
	timeout time.Duration
	// store keeps the positions of the waiting brokers across a restart. It is Config.StoreWaiting, and may be nil.
	store func(map[int32]position)

	// mu protects the fields below.
	mu sync.Mutex
	// brokers has an entry for each id that has waited, until a Fetch with that id is served.
	brokers map[int32]waitingBroker
	// lastServed has the time of each id's latest Fetch that was served.
	lastServed map[int32]time.Time
	// overtakenEpoch is the last epoch of this node that a broker was ahead of.
	overtakenEpoch int32
	// overtakenSince is when the first broker was ahead of that epoch.
	overtakenSince time.Time
}

// waitingBroker is what is known about one broker that waits, or has waited.
type waitingBroker struct {
	// at is the end of the broker's log. It is zero unless that is certain to be in another history.
	at position
	// lastFetch is the time of its latest Fetch. It is zero if the entry is from before the start of this process.
	lastFetch time.Time
	// registered says that the metadata had a broker with this id at that Fetch.
	registered bool
}

// newWaiting begins with the brokers that waited before this process started.
func newWaiting(cfg Config) *waiting {
	w := &waiting{
		timeout:    cfg.SessionTimeout,
		store:      cfg.StoreWaiting,
		brokers:    map[int32]waitingBroker{},
		lastServed: map[int32]time.Time{},
	}
	for id, at := range cfg.Waiting {
		w.brokers[id] = waitingBroker{at: at, registered: true}
	}
	return w
}

// isRecent reports whether a Fetch at some time still counts.
func (w *waiting) isRecent(fetched, now time.Time) bool { return now.Sub(fetched) < w.timeout }

// save stores the positions of the registered brokers. The caller holds mu.
func (w *waiting) save() {
	if w.store == nil {
		return
	}

	positions := map[int32]position{}
	for id, b := range w.brokers {
		if b.registered && b.at.EndOffset > 0 {
			positions[id] = b.at
		}
	}
	w.store(positions)
}

// forget ends the wait of a broker whose log is no longer ahead.
func (w *waiting) forget(id int32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.remove(id)
}

// remove is forget for a caller that holds mu.
func (w *waiting) remove(id int32) {
	if b, waited := w.brokers[id]; waited {
		delete(w.brokers, id)
		if b.registered {
			w.save()
		}
	}
}

// recordServed records a Fetch that was served, which ends the wait of its broker.
func (w *waiting) recordServed(id int32, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.remove(id)

	// A client can send any id, so the map has a limit.
	if len(w.lastServed) >= maxObservers {
		maps.DeleteFunc(w.lastServed, func(_ int32, served time.Time) bool { return !w.isRecent(served, now) })
	}
	if len(w.lastServed) < maxObservers {
		w.lastServed[id] = now
	}
}

// recordWaiting records a Fetch that was not served. It returns true if the operator has yet to hear of it.
// A zero position keeps the one that is known.
func (w *waiting) recordWaiting(id int32, registered bool, at position, now time.Time) (isNew bool) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if id < 0 { // The sender is a consumer.
		return false
	}
	// Any client can send the id of a broker. So the Fetch does not count while that broker follows the log.
	if w.isRecent(w.lastServed[id], now) {
		return false
	}
	before, known := w.brokers[id]
	if !known && !registered && len(w.brokers) >= maxUnregistered {
		return false
	}

	if at.EndOffset == 0 {
		at = before.at
	}
	w.brokers[id] = waitingBroker{at: at, lastFetch: now, registered: registered}

	backAfterPause := registered && !w.isRecent(before.lastFetch, now)
	isNew = !known || backAfterPause

	// A position is stored when the wait begins, or when it is the first one. Later changes in the same wait are not.
	if registered && at != before.at {
		firstPosition := before.at.EndOffset == 0
		if isNew || firstPosition {
			w.save()
		}
	}
	return isNew
}

// recordBrokerAhead records that a broker is ahead of this node's epoch, and returns the time since the first one was.
func (w *waiting) recordBrokerAhead(epoch int32, now time.Time) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.overtakenEpoch != epoch {
		w.overtakenEpoch = epoch
		w.overtakenSince = now
	}
	return now.Sub(w.overtakenSince)
}

// stillAt reports whether a broker has waited at this position before. It must then keep waiting: the log may have
// reached the same offset in the same epoch since then, but with other records.
func (w *waiting) stillAt(id int32, at position) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	b, waited := w.brokers[id]
	return waited && b.at == at && at.EndOffset > 0
}

// lookup returns the position of a broker, and whether it waits now. For that it must have fetched recently.
func (w *waiting) lookup(id int32, now time.Time) (_ position, waits bool) {
	w.mu.Lock()
	defer w.mu.Unlock()

	b, waited := w.brokers[id]
	return b.at, waited && w.isRecent(b.lastFetch, now)
}

// keepWaiting records an observer that is not served, and logs the remedy. The position is zero
// unless the observer is certain to be in another history.
func (s *Server) keepWaiting(id int32, from access.Caller, asked *kmsg.FetchRequestTopicPartition, at position) {
	s.recordPosition(id, asked.ReplicaDirectoryID, -1) // Its offset means nothing in this log.

	_, registered := s.node.Image().Broker(id)
	isNew := s.waiting.recordWaiting(id, registered, at, s.clock())
	if !isNew {
		return
	}

	s.logger.Error("broker's metadata log is ahead of the quorum's; it keeps serving clients, but gets no metadata updates",
		"broker", id, "host", from.Host, "offset", asked.FetchOffset, "epoch", asked.LastFetchedEpoch,
		"step", "leave the broker running, keep its __cluster_metadata-0, and follow `yakt status`")
}

// IsWaiting reports whether a broker waits: it fetches, but cannot follow the log because it has
// records that the log lacks.
func (s *Server) IsWaiting(id int32, now time.Time) bool {
	_, waits := s.waiting.lookup(id, now)
	return waits
}

// FromWaitingBroker reports whether a request would make a change for a broker that waits. It must be refused,
// because the operator may still continue from a newer log, which would not know of the change.
func (s *Server) FromWaitingBroker(from access.Caller, req kmsg.Request, now time.Time) bool {
	switch req := req.(type) {
	case *kmsg.AlterPartitionRequest:
		// A leader that the lost records have deposed could shrink its ISR, and acknowledge messages that its successor lacks.
		return s.IsWaiting(req.BrokerID, now) || s.mayPrecedeLoss(req.BrokerID, from)
	case *kmsg.AllocateProducerIDsRequest:
		// Producer ids are safe once the log has a continuation or a loss, each with a range of its own.
		at, waits := s.waiting.lookup(req.BrokerID, now)
		isUnexplained := waits && !s.isExplained(req.BrokerID, at)
		return isUnexplained || s.mayPrecedeLoss(req.BrokerID, from)
	case *kmsg.AssignReplicasToDirsRequest:
		return s.GetsNoRecords(req.BrokerID, now)
	}
	return false
}

// isExplained reports whether the log has a migration or a loss that explains why a broker waits at a position.
func (s *Server) isExplained(id int32, at position) bool {
	img := s.node.Image()
	return s.lossStateOf(img).loss.Lists(id) || (at.EndOffset > 0 && img.ReplacedAfter(at.Epoch))
}

// isAheadOfContinuedLog reports whether a broker waits because it knows a later epoch than a log that has a
// continuation. That happens if a backup is restored after the broker has followed a later continuation. Only a broker
// with a later epoch waits without a position, so isExplained cannot tell.
func (s *Server) isAheadOfContinuedLog(at position) bool {
	return at.EndOffset == 0 && s.node.Image().ContinuationAfter(0) != nil
}

// WaitingBrokers returns the ids of the registered brokers that cannot follow the log of this
// active controller, because they know records that it lacks.
func (s *Server) WaitingBrokers() (ids []int32) {
	if !s.node.Active() {
		return nil
	}

	img := s.node.Image()
	now := s.clock()
	for b := range img.Brokers() {
		at, waits := s.waiting.lookup(b.ID, now)
		if !waits || b.Manual() { // A broker that was registered over HTTP has no process that could fetch.
			continue
		}

		// Any client can send the id of a broker. On a log that nothing has replaced, only heartbeats show that the
		// Fetch came from the broker, and a fenced broker may not have sent any.
		if !b.Fenced || s.isExplained(b.ID, at) || s.isAheadOfContinuedLog(at) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}
