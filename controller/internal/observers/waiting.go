package observers

import (
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/records"
)

// maxUnregistered limits the entries and log lines for other ids, because a client can send any.
const maxUnregistered = 1000

// waiting knows the brokers that cannot follow the log, because they know records that it lacks.
// Such a broker learns of no change, and may change no partition.
type waiting struct {
	recent time.Duration            // a Fetch counts for this long
	store  func(map[int32]position) // see Config.StoreWaiting

	mu       sync.Mutex
	brokers  map[int32]waitingBroker
	followed map[int32]time.Time // the last Fetch that was served
	outrun   int32               // the last epoch of this node that a broker was ahead of
	outrunAt time.Time
}

type waitingBroker struct {
	at         position
	fetched    time.Time
	registered bool
}

// position is the end of an observer's log.
type position = records.SnapshotID

func positionOf(asked *kmsg.FetchRequestTopicPartition) position {
	return position{EndOffset: asked.FetchOffset, Epoch: asked.LastFetchedEpoch}
}

func newWaiting(cfg Config) *waiting {
	w := &waiting{
		recent: cfg.SessionTimeout, store: cfg.StoreWaiting,
		brokers: map[int32]waitingBroker{}, followed: map[int32]time.Time{},
	}
	for id, at := range cfg.Waiting {
		w.brokers[id] = waitingBroker{at: at, registered: true}
	}
	return w
}

// save stores the positions of the registered brokers. The caller holds mu.
func (w *waiting) save() {
	if w.store == nil {
		return
	}
	all := map[int32]position{}
	for id, b := range w.brokers {
		if b.registered && b.at.EndOffset > 0 {
			all[id] = b.at
		}
	}
	w.store(all)
}

// noteServed notes that a broker was served.
func (w *waiting) noteServed(id int32, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if b, waited := w.brokers[id]; waited {
		delete(w.brokers, id)
		if b.registered {
			w.save()
		}
	}
	if len(w.followed) >= maxObservers {
		maps.DeleteFunc(w.followed, func(_ int32, t time.Time) bool { return now.Sub(t) >= w.recent })
	}
	if len(w.followed) < maxObservers {
		w.followed[id] = now
	}
}

// noteWaiting notes a Fetch that was not served. It returns true if the operator has yet to hear of it.
//
// Any client can send the id of a broker. So the Fetch does not count while that broker follows.
func (w *waiting) noteWaiting(id int32, registered bool, at position, now time.Time) (news bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before, known := w.brokers[id]
	if id < 0 || now.Sub(w.followed[id]) < w.recent || !known && !registered && len(w.brokers) >= maxUnregistered {
		return false
	}
	if at.EndOffset == 0 {
		at = before.at
	}
	w.brokers[id] = waitingBroker{at, now, registered}
	news = !known || registered && now.Sub(before.fetched) >= w.recent
	if registered && at != before.at && (news || before.at.EndOffset == 0) {
		w.save()
	}
	return news
}

// sinceLaterEpoch notes that a broker is ahead of an epoch, and returns the time since the first one.
func (w *waiting) sinceLaterEpoch(epoch int32, now time.Time) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.outrun != epoch {
		w.outrun, w.outrunAt = epoch, now
	}
	return now.Sub(w.outrunAt)
}

// stillAt reports whether a broker has waited at this position before. The log may have reached the
// same offset in the same epoch since then, but with other records.
func (w *waiting) stillAt(id int32, at position) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	b, ok := w.brokers[id]
	return ok && b.at == at && at.EndOffset > 0
}

// get returns the position of a broker that waits now.
func (w *waiting) get(id int32, now time.Time) (position, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	b, ok := w.brokers[id]
	return b.at, ok && now.Sub(b.fetched) < w.recent
}

// keepWaiting notes an observer that is not served, and logs the remedy. The position is zero
// unless the observer is certain to be in another history.
func (s *Server) keepWaiting(id int32, from access.Caller, asked *kmsg.FetchRequestTopicPartition, at position) {
	s.notePosition(id, asked.ReplicaDirectoryID, -1)
	_, registered := s.node.Image().Broker(id)
	if !s.waiting.noteWaiting(id, registered, at, s.clock()) {
		return
	}
	s.logger.Error("broker knows records that are lost; it keeps serving clients, but learns of no change",
		"broker", id, "host", from.Host, "offset", asked.FetchOffset, "epoch", asked.LastFetchedEpoch,
		"step", "keep the broker running, and continue from a newer log: the directory of another old controller, "+
			"or a copy of this broker's __cluster_metadata-0 (docs/recovery.md, \"Brokers that know lost metadata\")",
		"otherwise", "give up those records: stop all such brokers together, "+
			"on each delete only its __cluster_metadata-0 directory, and start them again")
}

// IsWaiting reports whether a broker waits: it fetches, but cannot follow the log because it has
// records that the log lacks.
func (s *Server) IsWaiting(id int32, now time.Time) bool {
	_, waits := s.waiting.get(id, now)
	return waits
}

// FromWaitingBroker reports whether a request would make a change for a broker that waits. The
// operator may still continue from a newer log, which would not know of it. Producer ids are safe
// after a continuation, which has a range of its own.
func (s *Server) FromWaitingBroker(req kmsg.Request, now time.Time) bool {
	switch req := req.(type) {
	case *kmsg.AlterPartitionRequest:
		return s.IsWaiting(req.BrokerID, now)
	case *kmsg.AllocateProducerIDsRequest:
		at, waits := s.waiting.get(req.BrokerID, now)
		return waits && !s.continuesAfter(at)
	case *kmsg.AssignReplicasToDirsRequest:
		return s.IsWaiting(req.BrokerID, now)
	}
	return false
}

// continuesAfter reports whether a migration, recovery or restore explains why a broker waits.
func (s *Server) continuesAfter(at position) bool {
	return at.EndOffset > 0 && s.node.Image().ContinuationAfter(at.Epoch) != nil
}

// WaitingBrokers returns the ids of the registered brokers that cannot follow the log of this
// active controller, because they know records that it lacks.
func (s *Server) WaitingBrokers() (ids []int32) {
	if !s.node.Active() {
		return nil
	}
	img, now := s.node.Image(), s.clock()
	for b := range img.Brokers() {
		// On a log that nothing has replaced, only heartbeats show that the Fetch came from the broker.
		at, waits := s.waiting.get(b.ID, now)
		if waits && !b.Manual() && (!b.Fenced || s.continuesAfter(at)) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}
