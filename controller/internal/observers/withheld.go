package observers

// This file withholds the log from brokers after a loss of metadata, although they are not ahead. image.Loss has the rule, and
// package plan admits the brokers by the positions that this file collects.
// See docs/design/migration.md#no-broker-gets-older-metadata.

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

// lossState has what one image says about losses, so that no Fetch has to decode it again.
type lossState struct {
	// of is the end of that image.
	of   position
	loss *image.Loss
	// awaitsReview says that some partition is unreviewed.
	awaitsReview bool
	// continuations has all of the log, oldest first.
	continuations []records.Continuation
}

// lossStateOf returns the state of a published image.
func (s *Server) lossStateOf(img *image.Image) *lossState {
	end := position{EndOffset: img.EndOffset(), Epoch: img.Epoch()}
	state := s.lossState.Load()
	if state == nil || state.of != end {
		state = &lossState{of: end, loss: img.Loss(), awaitsReview: img.Restore().AwaitsReview(), continuations: img.Continuations()}
		s.lossState.Store(state)
	}
	return state
}

// continuationAfter returns the first continuation after an epoch, or nil.
func (state *lossState) continuationAfter(epoch int32) *records.Continuation {
	for i := range state.continuations {
		if state.continuations[i].Epoch > epoch {
			return &state.continuations[i]
		}
	}
	return nil
}

// isBroker reports whether an observer would act on the metadata that it gets. A backup only copies it.
func (s *Server) isBroker(replica int32, from access.Caller) bool {
	if from.ClientID == CommandClientID {
		return false
	}
	b, registered := s.node.Image().Broker(replica)
	return IsKafkaNode(from) || (registered && !b.Manual())
}

// withholds reports whether an observer must get no record now, although its log is not ahead.
func (s *Server) withholds(replica int32, from access.Caller, hasLog bool) bool {
	img := s.node.Image()
	state := s.lossStateOf(img)
	unreviewed := state.loss != nil && state.awaitsReview
	mayHaveDiscardedLog := !hasLog && s.suspectsLoss(img)
	return (unreviewed || mayHaveDiscardedLog || state.loss.Withholds(replica, hasLog)) && s.isBroker(replica, from)
}

// shownLogs has the latest position of each broker that has got no records for it.
type shownLogs struct {
	mu       sync.Mutex
	byBroker map[int32]shownLog
}

type shownLog struct {
	report.ShownLog
	// epoch is the one that this node led at the Fetch. What it has seen as a deposed leader proves nothing.
	epoch   int32
	fetched time.Time
}

// recordShown records the position of a broker that gets no records from this node, which leads an epoch.
func (s *Server) recordShown(log report.ShownLog, from access.Caller, epoch int32) {
	if log.Broker < 0 || !s.isBroker(log.Broker, from) {
		return
	}
	s.recordWitness(log, from, epoch)

	now := s.clock()
	_, registered := s.node.Image().Broker(log.Broker)
	s.shown.mu.Lock()
	defer s.shown.mu.Unlock()
	maps.DeleteFunc(s.shown.byBroker, func(_ int32, old shownLog) bool { return !s.waiting.isRecent(old.fetched, now) })
	if registered || len(s.shown.byBroker) < maxUnregistered { // A client can send any id.
		s.shown.byBroker[log.Broker] = shownLog{ShownLog: log, epoch: epoch, fetched: now}
	}
}

// forget drops the position of a broker that follows the log.
func (all *shownLogs) forget(id int32) {
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.byBroker, id)
}

// counts reports whether a position is of a running broker, and was shown in the present epoch.
func (s *Server) counts(log shownLog) bool {
	_, epoch := s.log.Leader()
	return log.epoch == epoch && s.waiting.isRecent(log.fetched, s.clock())
}

// ShownLogs returns the positions of the running brokers that get no records, by broker id.
func (s *Server) ShownLogs() (logs []report.ShownLog) {
	s.shown.mu.Lock()
	defer s.shown.mu.Unlock()
	for _, log := range s.shown.byBroker {
		if s.counts(log) {
			logs = append(logs, log.ShownLog)
		}
	}
	slices.SortFunc(logs, func(a, b report.ShownLog) int { return cmp.Compare(a.Broker, b.Broker) })
	return logs
}

// shownBy returns the position of a running broker that gets no records.
func (s *Server) shownBy(id int32) (_ report.ShownLog, found bool) {
	s.shown.mu.Lock()
	defer s.shown.mu.Unlock()
	log, found := s.shown.byBroker[id]
	return log.ShownLog, found && s.counts(log)
}

// HasShownLog reports whether this node knows where the metadata log of a broker ends.
func (s *Server) HasShownLog(id int32) bool {
	_, found := s.shownBy(id)
	return found || s.run.hasServed(id)
}

// GetsNoRecords reports whether a broker fetches in vain, because it is ahead or because the log is withheld.
func (s *Server) GetsNoRecords(id int32, now time.Time) bool {
	log, found := s.shownBy(id)
	return (found && !log.Ahead) || s.IsWaiting(id, now)
}
