package writer

import (
	"slices"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// leaderSearch decides when the writer searches for partitions that have no leader but could have
// one. No timer is involved. A search follows an activation, a lost batch, and every operation that
// may have made an election possible.
//
// An operation that takes a broker out of its partitions in steps changes the broker last. Until
// then a search would elect that broker again, and the two would undo each other's work. So no
// search begins while such an operation is open.
type leaderSearch struct {
	wanted   bool
	running  bool
	failed   bool                // the log refused the last search; the next one waits for a tick
	vacating map[*Operation]bool // open operations whose steps have left partitions without a leader
}

// searchName names the operation in logs and authors.
const searchName = "ElectLeaderless"

// noteStep takes a step of an operation into account. before is the number of partitions that had no
// leader before the step, and after is the image that includes it.
func (s *leaderSearch) noteStep(op *Operation, step plan.Result, before int, after *image.Image) {
	if op.Name == searchName {
		return
	}
	switch open := step.Rest != nil && op.refusal == nil; {
	case open && after.NumLeaderless() > before:
		s.vacating[op], s.wanted = true, true
	case !open:
		delete(s.vacating, op)
	}
	if !s.wanted && after.NumLeaderless() > 0 {
		s.wanted = slices.ContainsFunc(step.Records, func(r records.Record) bool { return mayAllowElection(after, r) })
	}
}

// mayAllowElection reports whether a partition may be able to get a leader because of a record. The
// image includes the record.
func mayAllowElection(img *image.Image, r records.Record) bool {
	switch r := r.(type) {
	case *records.RegisterBroker, *records.BrokerRegistrationChange, *records.FeatureLevel, *records.ClearELR:
		return true
	case *records.Config:
		return r.Name == "unclean.leader.election.enable" || r.Name == "min.insync.replicas"
	case *records.PartitionChange: // for example, a replica has moved to a directory that is online
		if t, ok := img.Topic(r.TopicID); ok {
			p, ok := t.Partition(r.PartitionID)
			return ok && !p.HasLeader()
		}
	}
	return false
}

// WantLeaders asks for a search, because something outside the metadata may allow an election.
func (w *Writer) WantLeaders() { w.search.wanted = true }

// searchLeaders queues a search if one is wanted and may begin.
func (w *Writer) searchLeaders() {
	s := &w.search
	if !s.wanted || s.running || s.failed || len(s.vacating) > 0 {
		return
	}
	s.wanted = false
	if w.head.NumLeaderless() == 0 {
		return
	}
	s.running = true
	w.Schedule(&Operation{
		Name: searchName, Plan: plan.ElectLeaderless,
		Done: func(o Outcome) {
			s.running, s.failed = false, o.Err != nil && w.active
			s.wanted = s.wanted || o.Err != nil
		},
	})
}
