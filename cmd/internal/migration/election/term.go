package election

import (
	"maps"
	"slices"
)

// A Position is the end of a log: the offset after its last record, and the epoch of that record.
type Position struct {
	Epoch int32
	End   int64
}

const (
	// Margin is the distance between a retirement and its confirmation. It exceeds what any leader can
	// have written without a commit, so the confirmation has offsets that no voter has ever had.
	Margin = 100_000
	// maxMargins limits the confirmations for a voter that fetches them, but whose broker never calls.
	maxMargins = 4
)

// A Term is an epoch that a node of YAKt has won among Apache's voters. It shows no voter a high
// watermark, so each may still drop its records if the term fails.
//
// To retire the voters, the node appends Opening, and later Closing again wherever Wants says. To give
// the log back it appends nothing, so that all nodes serve the same log.
type Term struct {
	log    []Position // after each batch that can be served; the first one is before them
	voters map[int32]*voter

	retires       bool
	retirementEnd int64 // the end of the Opening
	confirmBeyond int64 // the last Closing must end behind this offset
	margins       int
}

type voter struct {
	stored, offered int64
	brokerCalled    bool
}

// Retire begins a term whose log ends with the Opening.
func Retire(voters []int32, log []Position) *Term {
	t := GiveBack(voters, log)
	t.retires, t.retirementEnd = true, t.End()
	return t
}

// GiveBack begins a term whose log ends with the batch of a hand-back.
func GiveBack(voters []int32, log []Position) *Term {
	t := &Term{log: slices.Clone(log), voters: map[int32]*voter{}}
	for _, id := range voters {
		t.voters[id] = new(voter)
	}
	return t
}

// End returns the offset after the log.
func (t *Term) End() int64 { return t.log[len(t.log)-1].End }

// A Reply answers a Fetch. The zero value lets the voter wait.
type Reply struct {
	Follows  bool      // this log continues the voter's
	Next     int       // then: the first batch that it lacks, counted from 0
	Truncate *Position // where its log parts from this one, at the latest
}

// Fetch answers a voter that has stored the log up to a position, and knows this term.
func (t *Term) Fetch(id int32, at Position) Reply {
	v := t.voters[id]
	if i := slices.Index(t.log, at); i >= 0 {
		v.stored, v.offered = at.End, t.End()
		t.confirm()
		return Reply{Follows: true, Next: i}
	}
	if start := t.log[0]; !t.retires || at.Epoch < start.Epoch || at.End < start.End {
		return Reply{}
	}
	if t.confirmBeyond = max(t.confirmBeyond, at.End); t.End() <= at.End {
		return Reply{}
	}
	later := slices.IndexFunc(t.log, func(p Position) bool { return p.Epoch > at.Epoch })
	if later < 0 {
		return Reply{}
	}
	v.brokerCalled = false
	return Reply{Truncate: &t.log[later-1]}
}

// confirm asks for the first margin once the Opening is committed. A term that fails before that
// leaves no more than a few records behind.
func (t *Term) confirm() {
	if t.retires && t.margins == 0 && t.Committed() {
		t.addMargin()
	}
}

func (t *Term) addMargin() {
	t.confirmBeyond, t.margins = max(t.confirmBeyond, t.End()+Margin), t.margins+1
}

// BrokerCalled notes a request of a voter's broker. A broker finds the controller among the voters of its
// log, so that shows that the node obeys the retirement.
func (t *Term) BrokerCalled(id int32) {
	if v := t.voters[id]; v != nil && v.offered > 0 {
		v.brokerCalled = true
	}
}

// NextConfirmationOffset returns the offset at which the node is to append the next Closing, or 0. Records without an
// effect fill the log up to there.
func (t *Term) NextConfirmationOffset() int64 {
	if t.confirmBeyond < t.End() {
		return 0
	}
	return t.confirmBeyond
}

// Appended takes the position after a batch that is on disk.
func (t *Term) Appended(p Position) { t.log = append(t.log, p) }

// Overdue notes that each broker has had the time to call. A voter whose broker has not gets another
// Closing. If it does not fetch that, it falls behind a majority, and cannot be elected.
func (t *Term) Overdue() {
	if t.retires && t.NextConfirmationOffset() == 0 && t.Stored() && !t.Done() {
		t.addMargin()
	}
}

// Committed reports whether a majority has the Opening. From then on the retirement can only be finished.
func (t *Term) Committed() bool { return t.majorityHas(t.retirementEnd) }

// Stored reports whether a majority has the whole log.
func (t *Term) Stored() bool { return t.majorityHas(t.End()) }

func (t *Term) majorityHas(end int64) bool {
	return Majority(len(t.votersWhere(func(v *voter) bool { return v.stored >= end })), len(t.voters))
}

// Lacking returns the voters that do not have the whole log.
func (t *Term) Lacking() []int32 {
	return t.votersWhere(func(v *voter) bool { return v.stored < t.End() })
}

// Silent returns the voters that may have the whole log, and whose brokers have not called.
func (t *Term) Silent() []int32 {
	return t.votersWhere(func(v *voter) bool { return v.offered == t.End() && !v.brokerCalled })
}

func (t *Term) votersWhere(are func(*voter) bool) []int32 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(t.voters)), func(id int32) bool { return !are(t.voters[id]) })
}

// Done reports whether the voters are retired for good, so that YAKt may continue the log.
func (t *Term) Done() bool {
	return t.margins > 0 && t.NextConfirmationOffset() == 0 && t.Stored() && (len(t.Silent()) == 0 || t.margins >= maxMargins)
}
