package election

// This file has the rules for the one epoch in which a node of YAKt leads Apache's voters. Votes alone prove nothing,
// since the voters can elect again a second later. So a term that retires them goes through these steps:
//
//  1. The node appends RetirementRecords, which name it as the only voter, and serves them until a majority has them.
//     From then on no log without them can win an election.
//  2. It confirms the retirement: it fills the log with Margin records that have no effect, and appends
//     SoleVoterRecords. A majority must store that too.
//  3. The broker of each voter that has fetched the confirmation must send a request to the node. That is evidence
//     that the voter obeys the retirement. If one does not, the node confirms again.
//
// Only then may YAKt continue the log. Any earlier, the old voters might still elect a leader, and the cluster would
// have two active controllers. A term that gives the log back appends nothing, so that all nodes serve the same log.

import "slices"

// A Position is the end of a log.
type Position struct {
	// Epoch is the leader epoch of the last record.
	Epoch int32
	// End is the offset after the last record.
	End int64
}

const (
	// Margin is the number of records between a retirement and its confirmation. It exceeds what any leader can
	// have written without a commit, so the confirmation has offsets that no voter has ever had.
	Margin = 100_000
	// maxMargins limits the confirmations, so that a voter that fetches them, but whose broker never calls, cannot
	// hold up the take-over for ever.
	maxMargins = 4
)

// A Term is an epoch that a node of YAKt has won among Apache's voters. It shows no voter a high
// watermark, so each may still drop the term's records if the term fails.
type Term struct {
	// log has the position after each batch that the node can serve. The first element is the one before them all.
	log []Position
	// voters has what the term knows about each voter, by node id.
	voters map[int32]*voter

	// retires says that the term retires the voters. Otherwise it gives the log back, and the fields below stay zero.
	retires bool
	// retirementEnd is the offset after the RetirementRecords.
	retirementEnd int64
	// confirmBeyond is the lowest offset at which the last confirmation may begin. Until the log ends after this
	// offset, another confirmation is due.
	confirmBeyond int64
	// margins counts how often the term has asked for a margin with a confirmation after it.
	margins int
}

// voter is what a term knows about one of the old voters.
type voter struct {
	// stored is the offset up to which the voter has reported that it has this log.
	stored int64
	// offered is where the log ended when the voter last fetched from it. It may have that much by now.
	offered int64
	// brokerCalled says that the voter's broker has sent a request to this node since the voter began to fetch.
	brokerCalled bool
}

// Retire begins a term whose log ends with the RetirementRecords.
func Retire(voters []int32, log []Position) *Term {
	t := newTerm(voters, log)
	t.retires = true
	t.retirementEnd = t.End()
	return t
}

// GiveBack begins a term whose log ends with the batch that makes the combined nodes voters again.
func GiveBack(voters []int32, log []Position) *Term { return newTerm(voters, log) }

func newTerm(voters []int32, log []Position) *Term {
	t := &Term{log: slices.Clone(log), voters: map[int32]*voter{}}
	for _, id := range voters {
		t.voters[id] = new(voter)
	}
	return t
}

// End returns the offset after the log.
func (t *Term) End() int64 { return t.log[len(t.log)-1].End }

// Appended takes the position after a batch that the node has added to the log. The batch must be on disk.
func (t *Term) Appended(p Position) { t.log = append(t.log, p) }

// A Reply says how to answer a Fetch. The zero value lets the voter wait.
type Reply struct {
	// Follows says that the voter's log is a beginning of this one.
	Follows bool
	// Next is then the index of the first batch that the voter lacks. If it lacks none, that is the number of batches.
	Next int
	// Truncate is set if the voter has records that this log lacks. It is the last position that the two can share.
	Truncate *Position
}

// Fetch takes the Fetch of a voter that knows this term, and whose log ends at a position. It records the voter's
// progress, and returns the answer.
func (t *Term) Fetch(id int32, at Position) Reply {
	v := t.voters[id]
	next := slices.Index(t.log, at)
	if next < 0 {
		return t.fetchOfOtherLog(v, at)
	}

	v.stored = at.End
	v.offered = t.End()

	// The first margin waits until the retirement is committed. A term that fails before that then leaves no more
	// than a few records behind.
	if t.retires && t.margins == 0 && t.Committed() {
		t.addMargin()
	}
	return Reply{Follows: true, Next: next}
}

// fetchOfOtherLog answers a voter whose log does not end at one of this log's positions.
func (t *Term) fetchOfOtherLog(v *voter, at Position) Reply {
	// A term that gives the log back truncates nobody: what a voter has beyond that log may come from a leader of
	// Apache that has continued it. Nor can a term tell where a log differs that ends before the batches in memory.
	start := t.log[0]
	beforeLog := at.Epoch < start.Epoch || at.End < start.End
	if !t.retires || beforeLog {
		return Reply{}
	}

	// A confirmation needs offsets that this voter has never had. It waits until the log has one.
	t.confirmBeyond = max(t.confirmBeyond, at.End)
	if t.End() <= at.End {
		return Reply{}
	}

	// As in Raft, the two logs can agree at most up to where this one leaves the voter's last epoch.
	firstOfLaterEpoch := slices.IndexFunc(t.log, func(p Position) bool { return p.Epoch > at.Epoch })
	if firstOfLaterEpoch < 0 {
		return Reply{}
	}
	v.brokerCalled = false // An earlier call is no evidence for the log that the voter has after the truncation.
	return Reply{Truncate: &t.log[firstOfLaterEpoch-1]}
}

// addMargin asks for another confirmation, Margin records after the end of the log.
func (t *Term) addMargin() {
	t.confirmBeyond = max(t.confirmBeyond, t.End()+Margin)
	t.margins++
}

// NextConfirmationOffset returns the offset at which the node is to append SoleVoterRecords, or 0 if no confirmation
// is due. The node fills the log up to there with records that have no effect.
func (t *Term) NextConfirmationOffset() int64 {
	if t.confirmBeyond < t.End() {
		return 0
	}
	return t.confirmBeyond
}

// BrokerCalled records a request of a voter's broker. A broker finds the controller among the voters of its
// log, so that shows that the node obeys the retirement. A call before the voter has fetched from this term
// shows nothing.
func (t *Term) BrokerCalled(id int32) {
	if v := t.voters[id]; v != nil && v.offered > 0 {
		v.brokerCalled = true
	}
}

// Overdue records that each broker has had the time to call. If one has not, the term asks for another
// confirmation. A voter that does not fetch that falls behind a majority, and can no longer be elected.
func (t *Term) Overdue() {
	confirmationStored := t.NextConfirmationOffset() == 0 && t.Stored()
	if t.retires && confirmationStored && !t.Done() {
		t.addMargin()
	}
}

// Done reports whether the voters are retired for good, so that YAKt may continue the log.
func (t *Term) Done() bool {
	confirmed := t.margins > 0 && t.NextConfirmationOffset() == 0 && t.Stored()
	doneWaiting := len(t.Silent()) == 0 || t.margins >= maxMargins
	return confirmed && doneWaiting
}

// Committed reports whether a majority has the RetirementRecords. From then on the retirement can only be finished.
func (t *Term) Committed() bool { return t.majorityHas(t.retirementEnd) }

// Stored reports whether a majority has the whole log.
func (t *Term) Stored() bool { return t.majorityHas(t.End()) }

// majorityHas reports whether a majority has stored the log up to an offset.
func (t *Term) majorityHas(end int64) bool {
	having := t.votersWhere(func(v *voter) bool { return v.stored >= end })
	return Majority(len(having), len(t.voters))
}

// Lacking returns the voters that have not reported that they have the whole log.
func (t *Term) Lacking() []int32 {
	return t.votersWhere(func(v *voter) bool { return v.stored < t.End() })
}

// Silent returns the voters that may have the whole log, and whose brokers have not called. With that log they
// could win an election, and nothing shows that they will not try.
func (t *Term) Silent() []int32 {
	return t.votersWhere(func(v *voter) bool { return v.offered == t.End() && !v.brokerCalled })
}

// votersWhere returns the ids of the voters that meet a condition, in ascending order.
func (t *Term) votersWhere(condition func(*voter) bool) []int32 {
	var ids []int32
	for id, v := range t.voters {
		if condition(v) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}
