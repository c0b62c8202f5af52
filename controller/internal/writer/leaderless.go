package writer

import (
	"slices"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/plan"
	"yakt/records"
)

// leaderSearch decides when the writer searches for partitions that have no leader but could have
// one. A search is an operation of its own, which elects those leaders. It is not periodic, but
// follows an activation, a lost batch, and every operation that may have made an election possible.
//
// An operation that takes a broker out of its partitions in steps changes the broker last. Until
// then a search would elect that broker again, and the two would undo each other's work. So no
// search begins while such an operation is open.
type leaderSearch struct {
	// wanted says that an election may have become possible since the last search was queued.
	wanted bool
	// running says that a search is in the queue or waits for the log.
	running bool
	// failed says that the log has refused the last search. The next one waits for a Tick, which clears it.
	failed bool
	// vacating has the open operations whose steps have left partitions without a leader.
	vacating map[*Operation]bool
	// elected says that the running search, or else the last one, has changed a partition.
	elected bool
	// endedAt is when the last search ended.
	endedAt time.Time
}

// After a search that elects nobody, other operations come first for a time that grows with the work of a search. When a thousand
// brokers return from an outage, each wants a search, but elects its own leaders. Searches in a row would take half of the
// writer's time.
const (
	minSearchYield          = time.Second
	searchYieldPerPartition = 50 * time.Microsecond
	maxSearchYield          = 5 * time.Second
)

// searchName names the operation of a search in logs, and as the author of its records.
const searchName = "ElectLeaderless"

// recordStep takes a planned step of an operation into account. leaderlessBefore is the number of
// partitions that had no leader before the step, and after is the image that includes it.
func (s *leaderSearch) recordStep(op *Operation, step plan.Result, leaderlessBefore int, after *image.Image) {
	if op.Name == searchName {
		s.elected = s.elected || len(step.Records) > 0
		return // A search is no reason for another one.
	}

	switch {
	case !op.continuesAfter(step):
		delete(s.vacating, op)
	case after.NumLeaderless() > leaderlessBefore:
		s.vacating[op] = true
		s.wanted = true
	}

	if !s.wanted && after.NumLeaderless() > 0 {
		s.wanted = slices.ContainsFunc(step.Records, func(r records.Record) bool {
			return mayAllowElection(after, r)
		})
	}
}

// mayBegin reports whether nothing keeps a wanted search from beginning now.
func (s *leaderSearch) mayBegin() bool {
	return !s.running && !s.failed && len(s.vacating) == 0
}

// mayAllowElection reports whether a partition may be able to get a leader because of a record. The
// image includes the record.
func mayAllowElection(img *image.Image, r records.Record) bool {
	switch r := r.(type) {
	case *records.RegisterBroker, *records.BrokerRegistrationChange, *records.FeatureLevel, *records.ClearELR:
		return true

	case *records.Config:
		// A topic with unclean elections may elect the new replica of a deferred assignment.
		defersAssignment := r.Value != nil && strings.HasPrefix(r.Name, stored.DeferredPages.Prefix)
		return defersAssignment || r.Name == "unclean.leader.election.enable" || r.Name == "min.insync.replicas"

	case *records.PartitionChange:
		// Any change of a partition without a leader may help it. For example, a replica may have moved
		// to a directory that is online.
		topic, ok := img.Topic(r.TopicID)
		if !ok {
			return false
		}
		partition, ok := topic.Partition(r.PartitionID)
		return ok && !partition.HasLeader()
	}
	return false
}

// WantLeaders asks for a search, because something outside the metadata may allow an election.
func (w *Writer) WantLeaders() { w.search.wanted = true }

// searchLeaders queues a search if one is wanted and may begin.
func (w *Writer) searchLeaders() {
	s := &w.search
	if !s.wanted || !s.mayBegin() {
		return
	}

	yield := min(max(time.Duration(w.head.NumLeaderless())*searchYieldPerPartition, minSearchYield), maxSearchYield)
	justElectedNobody := !s.elected && w.cfg.Clock().Sub(s.endedAt).Abs() < yield
	if justElectedNobody && w.Waiting() > 0 {
		return
	}

	s.wanted = false
	if w.head.NumLeaderless() == 0 {
		return
	}

	s.running = true
	s.elected = false
	w.Schedule(&Operation{Name: searchName, Plan: plan.ElectLeaderless, Done: w.searchEnded})
}

// searchEnded takes the outcome of a search. One that has failed is wanted again, since its partitions
// still lack their leaders.
func (w *Writer) searchEnded(outcome Outcome) {
	s := &w.search
	s.running = false
	s.endedAt = w.cfg.Clock()
	s.failed = outcome.Err != nil && w.active
	if outcome.Err != nil {
		s.wanted = true
	}
}
