package bestlog

// This file has what the controller passes to plans, which are pure and so cannot ask a broker themselves.

import (
	"slices"

	"yakt/controller/image"
)

// Inquiry is what the controller has found out for the elections without a clean claim.
type Inquiry struct {
	// Status says what an election may expect of a broker.
	Status func(*image.Broker) BrokerStatus
	// Evidence returns what is known about the logs of a partition in some state. Most plans have no such function, so their
	// elections have yet to begin their wait.
	Evidence func(image.PartitionKey, *image.Partition) Evidence
}

// EvidenceFor returns what is known about the logs of a partition, which may be nothing.
func (q *Inquiry) EvidenceFor(at image.PartitionKey, p *image.Partition) Evidence {
	if q.Evidence == nil {
		return Evidence{}
	}
	return q.Evidence(at, p)
}

// PendingElection is a partition whose election depends on the logs.
type PendingElection struct {
	At    image.PartitionKey
	Topic *image.Topic
	// State and Election are reused for the next partition of an iteration.
	State    *image.Partition
	Election *Election
}

// BrokerStatus is what an election may expect of a broker.
type BrokerStatus struct {
	// Askable says that nothing is known to keep the controller from asking the broker, once that serves. It has no effect
	// on a required replica.
	Askable bool
	// Runs says that the broker sends heartbeats, and is not about to stop.
	Runs bool
}

// Evidence is what is known about the logs of one partition.
type Evidence struct {
	// Stage is how far the wait has come, as long as the election has these Epochs.
	Stage  WaitStage
	Epochs Epochs
	// FirstCandidate is the broker that the metadata alone would have elected without the wait. It may be nil.
	FirstCandidate *int32
	// Answers has at most one answer for each broker.
	Answers []Answer
	// InPlace has the brokers that still had their replicas by the metadata that a restore has lost.
	InPlace []int32
}

// Answer is what one process of a broker has said about its replica, in one state of the partition.
type Answer struct {
	Broker         int32
	PartitionEpoch int32
	BrokerEpoch    int64
	// described says that the broker has described its log. A pointer would cost an object for each replica in an outage.
	described bool
	log       Log
	TailStart int64
	// Unfinished says that Log is true, but that another attempt may narrow its epochs.
	Unfinished bool
	// Refused says that the broker keeps refusing the request, so that no better answer is to be expected until an operator acts.
	Refused bool
	// NoLog says that the broker has no such log, or that its disk has failed.
	NoLog bool
	// DiskFailed says that it is the latter. A broker may also lack a log for a moment, while it applies the metadata.
	DiskFailed bool
}

// SetLog records that the broker has described its log.
func (a *Answer) SetLog(log Log) {
	a.log = log
	a.described = true
}

// Log returns the log, or nil if the broker has not described it.
func (a *Answer) Log() *Log {
	if !a.described {
		return nil
	}
	return &a.log
}

// holds reports whether the answer counts for a process of a broker and a state of the partition. A later process may have
// lost the end of the log, and in a later state the log may have been written or truncated.
func (a *Answer) holds(b *image.Broker, partitionEpoch int32) bool {
	return a.Broker == b.ID && a.BrokerEpoch == b.Epoch && a.PartitionEpoch == partitionEpoch
}

// StageFor returns the stage of the wait for an election with some epochs. A change voids answers, so the brokers must be
// asked again. Otherwise a change just before the end of the wait would make the election a blind one.
func (e *Evidence) StageFor(epochs Epochs) WaitStage {
	if e.Epochs != epochs {
		return Waiting
	}
	return e.Stage
}

// silence stands for an answer that is missing.
var silence Answer

// AnswerOf returns the answer of a broker, or the zero value if none holds. The caller must not change the result.
func (e *Evidence) AnswerOf(b *image.Broker, partitionEpoch int32) *Answer {
	for i := range e.Answers {
		if e.Answers[i].holds(b, partitionEpoch) {
			return &e.Answers[i]
		}
	}
	return &silence
}

// Flags says for each record of an operation, up to its last election without a clean claim, whether all logs were compared.
type Flags []byte

// The marks are a stored format; cmd/internal/observe/history/authors.go reads them.
const (
	flagOther    = '-'
	flagComplete = 'y'
	flagPartial  = 'n'
)

// Add records whether all logs were compared for the election in a record. Records must come in their order.
func (all *Flags) Add(record int, complete bool) {
	for len(*all) < record {
		*all = append(*all, flagOther)
	}
	if complete {
		*all = append(*all, flagComplete)
	} else {
		*all = append(*all, flagPartial)
	}
}

// Comparisons says for the history on which logs the elections of one operation rest.
type Comparisons struct {
	// Logs describes them for some elections, by the index of their records.
	Logs  map[int]string
	Marks Flags
}

// The descriptions travel in the raft entry, and one operation may hold 10,000 elections. So it has room for some only, and
// most of that is for the elections that the logs have turned.
const (
	maxConfirmations = 100
	maxComparisons   = 1000
)

// Add marks the election behind a record that elects a leader. It also describes it, if any log is known and there is room.
func (all *Comparisons) Add(record int, e *Election, leader int32) {
	all.Marks.Add(record, e.ProvesBest(leader))

	limit := maxComparisons
	if leader == e.DefaultCandidate {
		limit = maxConfirmations
	}
	someKnown := slices.ContainsFunc(e.Replicas, func(r Replica) bool { return r.Log != nil })
	if len(all.Logs) >= limit || !someKnown {
		return
	}

	if all.Logs == nil {
		all.Logs = map[int]string{}
	}
	all.Logs[record] = e.DescribeLogs()
}
