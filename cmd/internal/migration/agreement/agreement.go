// Package agreement has the decisions of a migration as pure functions, so that its tests can run
// them in a model of the whole migration.
//
//	agreement.go  which of Apache's sealed directories continues the log
//	evidence.go   the rules against directories that are old copies, or were formatted again
//	join.go       which running quorum a node joins, and why it waits
//	handback.go   how a node learns of a hand-back that it has missed
//	nextstep.go   what the operator is told to do
//
// In a take-over, each node stores its Note, shows its State to the others, and calls Next with what it
// has seen of theirs. That may be old or incomplete. It is an election as in Raft, in an epoch that
// Apache never reaches:
//
//   - A sealed node votes for one candidate, whose log is at least as new as its own.
//   - A candidate wins with the votes of a majority of the voters in its log. Each committed record
//     is in one of their logs, so the winner has it, and Apache has no majority left.
//   - A vote binds until its attempt can never win. Only then may the node vote again, or give its
//     directory back to Apache.
//   - No log wins that ends before a high watermark which somebody has shown.
//
// docs/decisions/0032-a-majority-of-sealed-directories.md has the reasons.
package agreement

import (
	"cmp"
	"slices"
)

// Log describes the log in one of Apache's directories.
type Log struct {
	Node      int32   `json:"nodeId"`
	Directory string  `json:"directoryId"`
	LastEpoch int32   `json:"lastEpoch"` // of the last batch
	End       int64   `json:"endOffset"`
	Epoch     int32   `json:"epoch"` // the highest one that its controller has heard of
	Voters    []Voter `json:"voters"`
}

// Voter is a voter of Apache's quorum.
type Voter struct {
	ID        int32  `json:"id"`
	Directory string `json:"directoryId,omitempty"` // empty in a static quorum
	Address   string `json:"address"`
}

// Phase is how far a node has come.
type Phase string

// The phases, in their order.
const (
	Open   Phase = "open"   // Apache could start on the directory
	Sealed Phase = "sealed" // it could not
	Won    Phase = "won"    // this log continues
	Done   Phase = "done"   // the node has left the agreement, or has no log; it only joins
)

// Note is what a node has promised. It must be on disk before another node sees it.
type Note struct {
	Phase Phase `json:"phase"`
	// Attempt rises whenever the node gives up as a candidate, and with each seal.
	Attempt int64 `json:"attempt"`
	Vote    Vote  `json:"vote,omitzero"`
}

// Vote names one attempt of a candidate, and the end of its log.
type Vote struct {
	Node    int32 `json:"nodeId"`
	Attempt int64 `json:"attempt"`
	End     int64 `json:"endOffset"`
}

// State is what a node shows to the others.
type State struct {
	Log
	Note
	// Fit means that the node has checked its log and its settings. No other node takes part.
	Fit       bool     `json:"fit"`
	Committed Evidence `json:"committed,omitzero"`
}

// View is what a node has seen.
type View struct {
	Peers   []State  // the nodes of the same cluster that wait; at most one for each node id
	Quorums []Quorum // those that run YAKt with a log, each with its quorum
	// Rehearsed means that this node may seal while Apache still has its majority.
	Rehearsed bool
	// AcceptLoss means that the operator overrides the evidence.
	AcceptLoss bool
	// OthersNamed means that the settings name other controllers, and ApacheNearby that one of
	// Apache's may run at a known address.
	OthersNamed, ApacheNearby bool
}

// NextNote returns the note after one step of a node. It is the same note if there is nothing to do.
func NextNote(own State, v View) Note {
	n := own.Note
	all := append([]State{own}, v.Peers...)
	switch {
	case n.Phase == Open:
		// A seal takes a voter from Apache, so it needs a reason.
		if own.Fit && (v.Rehearsed || canAgree(own, v)) {
			n.Phase = Sealed
		}
		return n
	case n.Phase != Sealed:
		return n
	case voteBinds(own, v):
		return n
	}
	best, found := bestCandidate(own, v, func(s State) bool { return s.Phase == Sealed })
	mayWin := own.Fit && !vetoEvidence(own, v).Vetoes(own.LastEpoch, own.End)
	switch {
	case own.isCandidate() && mayWin && majorityOf(own.Log, all, func(s State) bool { return s.Vote == own.Vote }):
		n.Phase = Won
	case own.isCandidate() && (!mayWin || found && best.Node != own.Node):
		n.Attempt, n.Vote = n.Attempt+1, Vote{}
	case own.isCandidate():
	case own.Fit && found && (best.Node == own.Node || best.isCandidate() && compareLogs(best.Log, own.Log) > 0):
		n.Vote = best.candidacy()
	default:
		n.Vote = Vote{}
	}
	return n
}

// canAgree reports whether enough nodes take part to agree.
func canAgree(own State, v View) bool {
	_, found := bestCandidate(own, v, func(s State) bool { return s.Phase != Done })
	return found
}

func (s State) candidacy() Vote { return Vote{s.Node, s.Attempt, s.End} }

func (s State) isCandidate() bool { return s.Vote == s.candidacy() }

// voteBinds reports whether another node may win, or have won, with this node's vote. That ends when
// the candidate has given up, or when Apache has committed a record that the candidate lacks. Nothing
// from after a migration ends it: the candidate may have won, and then the seals of its voters are what
// keeps the old quorum from a majority.
func voteBinds(s State, v View) bool {
	e := vetoEvidence(s, v)
	if s.Vote == (Vote{}) || s.isCandidate() || e.Offset > s.Vote.End && !migratedBetween(s.Epoch, e.Epoch) {
		return false
	}
	return !slices.ContainsFunc(v.Peers, func(p State) bool {
		gaveUp := p.Node == s.Vote.Node && p.Attempt > s.Vote.Attempt && (p.Phase == Open || p.Phase == Sealed)
		return gaveUp && Related(s.Log, p.Log) && !migratedBetween(s.Epoch, p.Epoch)
	})
}

// bestCandidate returns the node with the newest log among those for which a majority could vote.
func bestCandidate(own State, v View, takesPart func(State) bool) (best State, found bool) {
	all, evidence := append([]State{own}, v.Peers...), vetoEvidence(own, v)
	// A vote for a candidate that is gone may bind for ever, so nobody waits for its owner.
	available := func(s State) bool {
		return s.Vote == Vote{} || slices.ContainsFunc(all, func(c State) bool { return c.Node == s.Vote.Node && c.Phase != Done })
	}
	for _, c := range all {
		couldVote := func(s State) bool {
			return s.Fit && takesPart(s) && available(s) && compareLogs(c.Log, s.Log) >= 0 && Related(c.Log, s.Log)
		}
		if !couldVote(c) || !Related(c.Log, own.Log) || evidence.Vetoes(c.LastEpoch, c.End) {
			continue
		}
		if majorityOf(c.Log, all, couldVote) && (!found || compareLogs(c.Log, best.Log) > 0) {
			best, found = c, true
		}
	}
	return best, found
}

// majorityOf reports whether more than half of the voters in a log are among the nodes that count.
func majorityOf(of Log, all []State, counts func(State) bool) bool {
	n := 0
	for _, voter := range of.Voters {
		if slices.ContainsFunc(all, func(s State) bool { return voter.Is(s.Log) && counts(s) }) {
			n++
		}
	}
	return n > len(of.Voters)/2
}

// Is reports whether a log is that of this voter.
func (v Voter) Is(l Log) bool {
	return v.ID == l.Node && (v.Directory == "" || v.Directory == l.Directory)
}

// compareLogs orders logs as an election does. Among equals, the lower node id comes last.
func compareLogs(a, b Log) int {
	return cmp.Or(cmp.Compare(a.LastEpoch, b.LastEpoch), cmp.Compare(a.End, b.End), cmp.Compare(b.Node, a.Node))
}
