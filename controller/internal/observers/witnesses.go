package observers

// This file notices a loss of metadata that no command has marked, as when the voters start on volume snapshots. Its only sign
// is a broker whose log is ahead: a witness.
//
// A loss puts all partitions in doubt, so a clone of a broker, or any client with its id, must not pass for a witness. A log
// goes back only while the voters are stopped. So a broker that this quorum has served since its voters started proves nothing,
// whatever is sent in its name. A standby learns of those brokers from the active controller.

import (
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

// gracesPerSession sets how long a witness is only suspected. If it is a clone, the real broker fetches within that time.
const gracesPerSession = 4

// quorumRun is what this node knows of the brokers since the voters last started.
type quorumRun struct {
	mu sync.Mutex
	// served has the registered brokers that have got records.
	served map[int32]bool
	// counted has the brokers that can reveal no further loss: those that have fetched while a stored loss listed them, and new ones.
	counted map[int32]bool
	// witnesses has the first log of each other broker that was ahead. It stays if the broker stops, or discards that log.
	witnesses map[int32]witness
}

type witness struct {
	log report.ShownLog
	// limit is the last position that this node's log could share with it at the Fetch. By the time the loss begins, this log may
	// have reached the witness's position with other records.
	limit position
	// epoch is the one that this node led at the Fetch.
	epoch int32
	// offset is the end of this node's log at the Fetch.
	offset int64
	since  time.Time
}

// isAnsweredBy reports whether a loss has begun since the Fetch. That is the one which the witness has shown, even if it does not list
// the broker, which may have been unregistered or admitted meanwhile.
func (w witness) isAnsweredBy(loss *image.Loss) bool { return loss != nil && loss.Offset >= w.offset }

func (r *quorumRun) hasServed(id int32) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.served[id]
}

// RecordServed records that this quorum has served some brokers. It ignores those that are not registered.
func (s *Server) RecordServed(ids ...int32) {
	img := s.node.Image()
	s.run.mu.Lock()
	defer s.run.mu.Unlock()
	for _, id := range ids {
		if _, registered := img.Broker(id); registered {
			s.run.served[id] = true
			delete(s.run.witnesses, id)
		}
	}
}

// RecordNewBroker records that a broker asks to register with an id that the log lacks. Its registration can overtake its first Fetch,
// and any log that it brings along would then pass for that of a witness.
func (s *Server) RecordNewBroker(id int32) {
	s.run.mu.Lock()
	defer s.run.mu.Unlock()
	if len(s.run.counted) < maxObservers { // A client can send any id.
		s.run.counted[id] = true
	}
}

// ServedBrokers returns the brokers that this quorum is known to have served since its voters started, in ascending order.
func (s *Server) ServedBrokers() []int32 {
	s.run.mu.Lock()
	defer s.run.mu.Unlock()
	return slices.Sorted(maps.Keys(s.run.served))
}

// recordWitness takes the position of a broker that gets no records from this node, which leads an epoch.
func (s *Server) recordWitness(log report.ShownLog, from access.Caller, epoch int32) {
	img := s.node.Image()
	_, registered := img.Broker(log.Broker)
	state := s.lossStateOf(img)
	limit, _ := s.sharedLimit(log.End.Epoch, nil)

	s.run.mu.Lock()
	defer s.run.mu.Unlock()
	if state.explains(s.run.witnesses[log.Broker].log) {
		delete(s.run.witnesses, log.Broker)
	}
	if state.explains(log) {
		s.run.counted[log.Broker] = true
		return
	}

	isKnown := s.run.served[log.Broker] || s.run.counted[log.Broker] || s.run.witnesses[log.Broker].epoch == epoch
	if log.Ahead && IsKafkaNode(from) && registered && !isKnown && !isLeftOver(img, log.End) {
		s.run.witnesses[log.Broker] = witness{log: log, limit: limit, epoch: epoch, offset: img.EndOffset(), since: s.clock()}
	}
}

// explains reports whether the stored loss accounts for the log of a broker. It does not if the broker has records of the quorum that a
// restore began. That broker was admitted, so the voters have returned to a copy from before that, and need new jumps.
func (state *lossState) explains(log report.ShownLog) bool {
	if !state.loss.Lists(log.Broker) {
		return false
	}
	if state.loss.Limit != nil || len(state.continuations) == 0 {
		return true
	}
	epochsSinceRestore := log.End.Epoch - state.continuations[len(state.continuations)-1].Epoch
	return epochsSinceRestore < 0 || epochsSinceRestore >= records.RestoredGap
}

// isLeftOver reports whether a log that is ahead ends before a migration or an earlier loss, which explains that.
func isLeftOver(img *image.Image, end position) bool {
	epochHasJumped := img.Epoch()-end.Epoch >= records.RestoredGap
	return epochHasJumped || img.ReplacedAfter(end.Epoch)
}

// firstWitness returns the earliest witness of a loss that an image does not have.
func (s *Server) firstWitness(img *image.Image) (first witness, found bool) {
	s.run.mu.Lock()
	defer s.run.mu.Unlock()
	if len(s.run.witnesses) == 0 {
		return witness{}, false
	}

	_, epoch := s.log.Leader()
	state := &lossState{loss: img.Loss(), continuations: img.Continuations()}
	for _, id := range slices.Sorted(maps.Keys(s.run.witnesses)) {
		w := s.run.witnesses[id]
		b, registered := img.Broker(id)
		isNew := w.epoch == epoch && registered && !b.Manual() && !w.isAnsweredBy(state.loss) && !state.explains(w.log)
		if isNew && (!found || w.since.Before(first.since)) {
			first, found = w, true
		}
	}
	return first, found
}

// suspectsLoss reports whether a witness has shown a loss that an image does not have yet.
func (s *Server) suspectsLoss(img *image.Image) bool {
	_, found := s.firstWitness(img)
	return found
}

// RevealedLoss returns the evidence of a loss that an image does not have yet.
func (s *Server) RevealedLoss(img *image.Image, now time.Time) (_ report.RevealedLoss, found bool) {
	w, found := s.firstWitness(img)
	if !found || now.Sub(w.since).Abs() < s.waiting.timeout/gracesPerSession {
		return report.RevealedLoss{}, false
	}
	return report.RevealedLoss{Witness: w.log, Limit: w.limit, Served: s.ServedBrokers()}, true
}

// mayPrecedeLoss reports whether a broker's request comes just before this node may learn of a loss.
func (s *Server) mayPrecedeLoss(id int32, from access.Caller) bool {
	return s.suspectsLoss(s.node.Image()) || s.mayRevealLoss(id, from)
}

// mayRevealLoss reports whether a request is from an Apache broker that has run since before this term, and has yet to show its
// log. Its other requests can overtake its Fetch, and would be decided on the older metadata.
func (s *Server) mayRevealLoss(id int32, from access.Caller) bool {
	b, registered := s.node.Image().Broker(id)
	if !registered || from.ClientID != strconv.Itoa(int(id)) || s.HasShownLog(id) {
		return false
	}
	_, epoch := s.log.Leader()
	_, termStart, inLog := s.log.EpochEnd(epoch - 1)
	return inLog && b.Epoch < termStart
}
