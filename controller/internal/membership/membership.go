// Package membership knows the members of the quorum and their endpoints, and serves the requests that change them.
//
// The voters are kept in two places. Raft's own configuration decides who votes. Brokers and Kafka's tools never see that,
// and read the KRaftVoters record in the metadata log instead (KIP-853).
//
//	membership.go  keeps the record in step with raft
//	listeners.go   finds the endpoints of the controllers
//	changes.go     adds and removes voters
//
// The tests need a running controller, so they are in package controller.
package membership

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/writer"
	"yakt/records"
)

// voterAbsentAfter is how long a voter may lack a part of the log until it counts as absent.
const voterAbsentAfter = 5 * time.Second

// standbySilentAfter is how long a standby may miss raft's heartbeats until it no longer counts as responding.
const standbySilentAfter = 2 * time.Second

// Log is the part of controller.Log that this package needs. That interface explains the methods.
type Log interface {
	ClusterID() string
	Leading() (term int32, ok bool)
	Leader() (id int32, epoch int32)
	EndOffset() int64
	Wait(ctx context.Context, offset int64, leader, epoch int32) error
	Progress(func(id int32, directory records.UUID, voter bool, end int64, answered, caughtUp time.Time))
	AddVoter(ctx context.Context, id int32, directory records.UUID, address string) error
	RemoveVoter(ctx context.Context, id int32, directory records.UUID) error
	Voters() []records.Voter
	Seats() []records.Voter
}

// Config describes this node.
type Config struct {
	NodeID int32
	// ListenerName names the listener by which controllers reach each other.
	ListenerName string
	// Self is this node's registration. It is nil if the node does not register.
	Self *kmsg.ControllerRegistrationRequest
	// Image returns the published image.
	Image func() *image.Image
	// Active reports whether this node is the active controller.
	Active func() bool
}

// Quorum is the quorum as this node knows it. Any goroutine may call its methods, except RecordVoters.
type Quorum struct {
	cfg       Config
	log       Log
	clusterID string

	// ownVoter caches raft's entry for this node, which never changes. It is nil until that is known.
	ownVoter atomic.Pointer[records.Voter]
	// changing is held while a voter is added or removed.
	changing sync.Mutex
	// recording says that a KRaftVoters record is on its way to the log. Only the run loop uses it.
	recording bool
}

// New returns a Quorum without a log. Call Attach next.
func New(cfg Config) *Quorum { return &Quorum{cfg: cfg} }

// Attach connects the log.
func (q *Quorum) Attach(log Log) {
	q.log = log
	q.clusterID = log.ClusterID()
}

// RecordVoters queues a KRaftVoters record if raft has other voters or endpoints than the latest such
// record, committed or not. Only the run loop calls it. It does so at each tick, so a lost record is repeated.
func (q *Quorum) RecordVoters(w *writer.Writer) {
	voters := q.VotersToRecord(w.Head())
	if !w.Active() || q.recording {
		return
	}
	if SameVoters(w.Head().Voters(), voters) {
		return
	}

	q.recording = true
	w.Schedule(&writer.Operation{
		Name:    "KRaftVoters",
		Control: []records.ControlRecord{&records.KRaftVoters{Voters: voters}},
		Done:    func(writer.Outcome) { q.recording = false },
	})
}

// VotersToRecord returns the voters that the KRaftVoters record of an image should have: those of raft, and the recorded
// ones whose directories are being replaced. Without the latter, the rest would look like a whole quorum, and a tool
// such as Strimzi's operator would stop the next controller. Such a voter keeps its old directory id until the new
// one votes.
func (q *Quorum) VotersToRecord(img *image.Image) []records.Voter {
	voters := slices.Clone(q.log.Voters())
	if img.Voters() == nil {
		return q.withAllEndpoints(voters, img)
	}

	for _, recorded := range img.Voters().Voters {
		if hasVoter(voters, recorded.ID) {
			continue
		}
		for _, seat := range q.log.Seats() {
			if seat.ID == recorded.ID {
				seat.DirectoryID = recorded.DirectoryID
				voters = append(voters, seat)
			}
		}
	}
	return q.withAllEndpoints(voters, img)
}

// Voters returns the voters from the committed KRaftVoters record, or from raft before there is such a
// record.
func (q *Quorum) Voters() []records.Voter {
	img := q.cfg.Image()
	recorded := img.Voters()
	if recorded == nil {
		return q.RaftVoters(img)
	}
	return recorded.Voters
}

// IsController reports whether this node or a voter has a node id.
func (q *Quorum) IsController(id int32) bool {
	return id == q.cfg.NodeID || hasVoter(q.Voters(), id)
}

// IsVoter reports whether this node is a voter, as far as it knows.
func (q *Quorum) IsVoter() bool { return hasVoter(q.log.Voters(), q.cfg.NodeID) }

// AbsentVoters counts the voters that have not had the whole log for some seconds.
func (q *Quorum) AbsentVoters() (n int) {
	q.log.Progress(func(_ int32, _ records.UUID, voter bool, _ int64, _, caughtUp time.Time) {
		if voter && time.Since(caughtUp) > voterAbsentAfter {
			n++
		}
	})
	return n
}

// RespondingStandbys returns the other voters that answer this leader. It compares each with the one that has answered
// last, and not with the clock, so that a stall of this node makes none look silent.
func (q *Quorum) RespondingStandbys() []records.Voter {
	answeredAt := map[int32]time.Time{}
	var latest time.Time
	q.log.Progress(func(id int32, _ records.UUID, voter bool, _ int64, answered, _ time.Time) {
		if !voter || id == q.cfg.NodeID {
			return
		}
		answeredAt[id] = answered
		if answered.After(latest) {
			latest = answered
		}
	})

	return slices.DeleteFunc(sortedVoters(q.log.Voters()), func(v records.Voter) bool {
		return answeredAt[v.ID].IsZero() || latest.Sub(answeredAt[v.ID]) > standbySilentAfter
	})
}

// VotersBelow returns the other voters that have not registered with a level of a feature, or a higher one.
func (q *Quorum) VotersBelow(img *image.Image, feature string, level int16) (ids []int32) {
	reachesLevel := func(f records.FeatureRange) bool { return f.Name == feature && f.Max >= level }
	for _, voter := range q.RaftVoters(img) {
		if voter.ID == q.cfg.NodeID {
			continue
		}
		registration, registered := img.Controller(voter.ID)
		if !registered || !slices.ContainsFunc(registration.Features, reachesLevel) {
			ids = append(ids, voter.ID)
		}
	}
	return ids
}

// hasVoter reports whether one of the voters has a node id.
func hasVoter(voters []records.Voter, id int32) bool {
	return slices.ContainsFunc(voters, func(v records.Voter) bool { return v.ID == id })
}

// SameVoters reports whether a record lists exactly the present voters, in any order. A nil record does not.
func SameVoters(recorded *records.KRaftVoters, present []records.Voter) bool {
	if recorded == nil {
		return false
	}
	return slices.EqualFunc(sortedVoters(recorded.Voters), sortedVoters(present), sameVoter)
}

// sameVoter reports whether two entries agree in identity, supported kraft.version and endpoints.
func sameVoter(a, b records.Voter) bool {
	sameKey := a.ID == b.ID && a.DirectoryID == b.DirectoryID
	sameVersions := a.MinKRaft == b.MinKRaft && a.MaxKRaft == b.MaxKRaft
	return sameKey && sameVersions && slices.Equal(a.Endpoints, b.Endpoints)
}

// sortedVoters returns a copy of the voters in the order of their ids.
func sortedVoters(voters []records.Voter) []records.Voter {
	byID := func(a, b records.Voter) int { return int(a.ID) - int(b.ID) }
	return slices.SortedFunc(slices.Values(voters), byID)
}
