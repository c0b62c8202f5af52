// Package election decides how a node of YAKt leads the voters of Apache's quorum for one short
// epoch: to retire them, or to give them the log back. It does no I/O. Package combined carries the
// decisions out, and the tests run them in a model. Decision 35 has the reasons.
//
//	election.go  who votes, and in which epoch a node stands
//	term.go      what the winner sends to each voter, and when it is done
package election

import (
	"errors"
	"slices"

	"yakt/records"
)

// An Electorate is what a log says about its voters. It starts with those of the checkpoint, or else
// the static ones.
type Electorate struct {
	// Voters elect the next leader of the log. A retirement does not change them until it is finished.
	Voters []records.Voter
	// Successor is the node that a retirement at the end of the log names, or nil.
	Successor *records.Voter

	retiring bool // the leader of the last epoch is no voter
}

// Apply takes the next control record of the log.
func (e *Electorate) Apply(record records.ControlRecord) {
	switch r := record.(type) {
	case *records.LeaderChange:
		e.retiring = !slices.Contains(r.Voters, r.LeaderID)
		if r.Continues != nil { // other controllers have the log now
			e.Voters, e.Successor = nil, nil
		}
	case *records.KRaftVoters:
		if e.retiring && len(r.Voters) > 0 {
			e.Successor = &r.Voters[0]
		} else {
			e.Voters, e.Successor = r.Voters, nil
		}
	}
}

// ApplyBatch takes the next batch of the log.
func (e *Electorate) ApplyBatch(b records.Batch) error {
	if !b.Control() {
		return nil
	}
	all, err := b.DecodeControl()
	for _, r := range all {
		e.Apply(r)
	}
	return err
}

// NamesSuccessor reports whether the log ends with a retirement that a node has begun. That node finishes it
// without being asked again, because Apache may no longer be able to elect anybody.
func (e *Electorate) NamesSuccessor(node int32) bool {
	return e.Successor != nil && e.Successor.ID == node
}

// RetirementRecords returns the first records of an epoch in which a node retires the voters.
func (e *Electorate) RetirementRecords(self records.Voter, granted []int32) []records.ControlRecord {
	change := &records.LeaderChange{LeaderID: self.ID, Voters: IDs(e.Voters), GrantingVoters: granted}
	return append([]records.ControlRecord{change}, SoleVoterRecords(self)...)
}

// SoleVoterRecords returns the records that leave a node as the only voter.
func SoleVoterRecords(self records.Voter) []records.ControlRecord {
	return []records.ControlRecord{&records.KRaftVersion{Version: 1}, &records.KRaftVoters{Voters: []records.Voter{self}}}
}

// IDs returns the node ids of some voters.
func IDs(voters []records.Voter) (ids []int32) {
	for _, v := range voters {
		ids = append(ids, v.ID)
	}
	return ids
}

// Majority reports whether n voters are more than half of all.
func Majority(n, all int) bool { return 2*n > all }

// epochHeadroom keeps a candidate's epoch apart from those that voters reach while they are cut off from it.
const epochHeadroom = 100

// The reasons not to stand.
var (
	ErrTooFew     = errors.New("no majority of the voters answers")
	ErrSuperseded = errors.New("other controllers have continued the log since")
)

// CandidateEpoch returns the epoch for an election among this many voters. from is that of the node's log, and
// answers are the epochs of the voters that it has reached.
//
// A majority of the answers includes a voter that knows each earlier win. So no two attempts lead the
// same epoch, although a node remembers none of them.
func CandidateEpoch(voters int, from int32, answers []int32) (int32, error) {
	if !Majority(len(answers), voters) {
		return 0, ErrTooFew
	}
	highest := slices.Max(answers)
	if highest-from >= records.RestoredGap { // a vote above their epoch would cut the brokers off from them
		return 0, ErrSuperseded
	}
	return max(from+epochHeadroom, highest+1), nil
}
