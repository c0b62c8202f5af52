// Package election decides how a node of YAKt leads the voters of Apache Kafka's quorum for one short epoch.
//
// Those voters are combined nodes: broker and controller in one process, which must keep running. To take over from
// them, the node wins an ordinary KRaft election among them (KIP-595). As their leader it appends a record that names
// itself as the only voter (KIP-853), which is called the retirement of the old voters. To give them the log back, it
// wins such an election again, and serves a log whose last batch names them as the voters.
//
// The package does no I/O. Package combined carries the decisions out, and the tests run them in a model.
// docs/design/migration.md#an-election-among-combined-nodes has the reasons.
//
//	election.go  who votes, and in which epoch a node is a candidate
//	term.go      what the winner sends to each voter, and when it is done
package election

import (
	"errors"
	"slices"

	"yakt/records"
)

// An Electorate is what a log says about its voters. It starts with the voters of the log's checkpoint, or else
// with those of the static configuration, and then takes the control records of the log in their order.
type Electorate struct {
	// Voters elect the next leader of the log. A retirement does not change them until other controllers have
	// continued the log. So a node whose retirement has stopped halfway still needs a majority of the old voters,
	// and cannot elect itself while those may have another leader.
	Voters []records.Voter
	// Successor is the node that a retirement at the end of the log names, or nil.
	Successor *records.Voter

	// retiring says that the leader of the last epoch is not one of the voters, so it is a node of YAKt.
	retiring bool
}

// Apply takes the next control record of the log.
func (e *Electorate) Apply(record records.ControlRecord) {
	switch r := record.(type) {
	case *records.LeaderChange:
		e.retiring = !slices.Contains(r.Voters, r.LeaderID)
		if r.Continues != nil {
			// Other controllers have continued the log, so the old voters have no say any more.
			e.Voters = nil
			e.Successor = nil
		}

	case *records.KRaftVoters:
		if e.retiring && len(r.Voters) > 0 {
			e.Successor = &r.Voters[0]
		} else {
			e.Voters = r.Voters
			e.Successor = nil
		}
	}
}

// ApplyBatch takes the next batch of the log.
func (e *Electorate) ApplyBatch(b records.Batch) error {
	if !b.Control() {
		return nil
	}

	controlRecords, err := b.DecodeControl()
	for _, r := range controlRecords {
		e.Apply(r)
	}
	return err
}

// NamesSuccessor reports whether the log ends with a retirement that this node has begun. The node then finishes it
// without being asked again, because the old voters may no longer be able to elect anybody.
func (e *Electorate) NamesSuccessor(node int32) bool {
	return e.Successor != nil && e.Successor.ID == node
}

// RetirementRecords returns the first records of an epoch in which a node retires the voters. granted has the ids of
// those that have voted for it.
func (e *Electorate) RetirementRecords(self records.Voter, granted []int32) []records.ControlRecord {
	change := &records.LeaderChange{LeaderID: self.ID, Voters: IDs(e.Voters), GrantingVoters: granted}
	return append([]records.ControlRecord{change}, SoleVoterRecords(self)...)
}

// SoleVoterRecords returns the records that leave a node as the only voter. A log can name its voters only with
// kraft.version 1, so they set that too.
func SoleVoterRecords(self records.Voter) []records.ControlRecord {
	return []records.ControlRecord{
		&records.KRaftVersion{Version: 1},
		&records.KRaftVoters{Voters: []records.Voter{self}},
	}
}

// IDs returns the node ids of some voters.
func IDs(voters []records.Voter) []int32 {
	var ids []int32
	for _, v := range voters {
		ids = append(ids, v.ID)
	}
	return ids
}

// Majority reports whether n voters are more than half of all.
func Majority(n, all int) bool { return 2*n > all }

// epochHeadroom is how far a candidate's epoch is at least above that of its log. It keeps that epoch apart from those
// that voters reach with elections of their own while they are cut off from the candidate.
const epochHeadroom = 100

// MayBeRetired reports whether a voter in this epoch can have elected a node of YAKt. One that was formatted again
// starts far below that.
func MayBeRetired(voterEpoch int32) bool { return voterEpoch > epochHeadroom }

var (
	// ErrTooFew means that a node cannot be a candidate, because it has reached too few voters to win.
	ErrTooFew = errors.New("no majority of the voters answers")
	// ErrSuperseded means that a node must not be a candidate, because the voters follow controllers that its log
	// does not know.
	ErrSuperseded = errors.New("other YAKt nodes have already taken over since this node last fetched the metadata log")
)

// CandidateEpoch returns the epoch in which a node asks for votes. numVoters counts all voters, logEpoch is the last
// epoch of the node's log, and voterEpochs has the epochs of the voters that it has reached.
func CandidateEpoch(numVoters int, logEpoch int32, voterEpochs []int32) (int32, error) {
	// Any majority includes a voter that knows each earlier win. So no two attempts lead the same epoch, with
	// different records at the same offsets, although a node remembers none of its attempts.
	if !Majority(len(voterEpochs), numVoters) {
		return 0, ErrTooFew
	}

	// The epoch jumps by at least RestoredGap when other controllers continue the log, as after a take-over or a
	// restore. A vote above their epoch would cut the brokers off from them.
	highest := slices.Max(voterEpochs)
	if highest-logEpoch >= records.RestoredGap {
		return 0, ErrSuperseded
	}

	return max(logEpoch+epochHeadroom, highest+1), nil
}
