// Package agreement has the decisions of a migration as pure functions, so that its tests can run
// them in a model of the whole migration.
//
//	agreement.go  which of Apache's sealed directories continues the log
//	evidence.go   the rules against directories that are old copies, or were formatted again
//	join.go       which running quorum a node joins, and why it waits
//	rollback.go   how a node learns of a rollback that it has missed
//	nextstep.go   what the operator is told to do
//
// In a take-over, the operator stops one of Apache's controllers after the other, and starts a node of YAKt on its
// directory. The node seals that directory, so that Apache cannot start on it again. YAKt's nodes cannot vote in
// Apache's quorum (KIP-595), so they have to agree among themselves whose log continues.
//
// Each node stores its Promise, shows its State to the others, and calls NextPromise with what it has seen of theirs.
// That may be old or incomplete. It is an election as in Raft, in an epoch that Apache never reaches:
//
//   - A sealed node votes for one candidate, whose log is at least as new as its own.
//   - A candidate wins with the votes of a majority of the voters in its log. Each committed record
//     is in one of their logs, so the winner has it, and Apache has no majority left.
//   - A vote binds until its attempt can never win. Only then may the node vote again, or give its
//     directory back to Apache.
//   - No log wins that ends before a high watermark which somebody has shown.
//
// docs/design/migration.md#sealed-directories-elect-a-log has the reasons.
package agreement

// The structs with JSON names are stored in promises, and sent between nodes of different releases. Those names must stay.

import (
	"cmp"
	"slices"
)

// Log describes the log in one of Apache's directories.
type Log struct {
	// Node and Directory are the node id and the directory id of the controller that has written the log.
	Node      int32  `json:"nodeId"`
	Directory string `json:"directoryId"`
	// LastEpoch is the leader epoch of the last batch.
	LastEpoch int32 `json:"lastEpoch"`
	// End is the offset after the last record. It is 0 if the directory has no records.
	End int64 `json:"endOffset"`
	// Epoch is the highest leader epoch that the controller has heard of. It may be above LastEpoch.
	Epoch int32 `json:"epoch"`
	// Voters are the voters of Apache's quorum, as far as this directory knows.
	Voters []Voter `json:"voters"`
}

// IsOfVoter reports whether the controller that has written the log is among the voters in it, and not only an observer.
func (l Log) IsOfVoter() bool {
	return slices.ContainsFunc(l.Voters, func(v Voter) bool { return v.Is(l) })
}

// Voter is a voter of Apache's quorum.
type Voter struct {
	ID int32 `json:"id"`
	// Directory is the voter's directory id (KIP-853). It is empty in a static quorum, which knows only node ids.
	Directory string `json:"directoryId,omitempty"`
	Address   string `json:"address"`
}

// Is reports whether a log is that of this voter.
func (v Voter) Is(l Log) bool {
	directoryMatches := v.Directory == "" || v.Directory == l.Directory
	return v.ID == l.Node && directoryMatches
}

// Phase is how far a node has come.
type Phase string

// The phases, in their order.
const (
	// Open means that Apache's controller could still start on the directory.
	Open Phase = "open"
	// Sealed means that Apache's controller cannot start on the directory, so the node may vote.
	Sealed Phase = "sealed"
	// Won means that a majority has voted for this node, and YAKt continues its log.
	Won Phase = "won"
	// Done means that the node has left the agreement, or has no log. It can only join a running quorum.
	Done Phase = "done"
)

// Promise is what a node has promised. It must be on disk before another node sees it. Otherwise the node could forget
// its vote in a crash, and help a second log to win.
type Promise struct {
	Phase Phase `json:"phase"`
	// Attempt rises whenever the node gives up as a candidate, and with each seal. Votes for an earlier attempt then
	// no longer count.
	Attempt int64 `json:"attempt"`
	// Vote is zero while the node votes for nobody. A candidate votes for itself.
	Vote Vote `json:"vote,omitzero"`
}

// Vote names one attempt of a candidate, and the end of its log.
type Vote struct {
	Node    int32 `json:"nodeId"`
	Attempt int64 `json:"attempt"`
	End     int64 `json:"endOffset"`
}

// State is what a node shows to the others. Log and Promise are embedded because their fields are part of its JSON.
type State struct {
	Log
	Promise
	// Fit means that the node has checked its log and its settings. A node that is not fit takes no part.
	Fit bool `json:"fit"`
	// Committed is the highest high watermark that the node has seen.
	Committed Evidence `json:"committed,omitzero"`
}

// candidacy returns the vote that others cast for the current attempt of this node.
func (s State) candidacy() Vote { return Vote{Node: s.Node, Attempt: s.Attempt, End: s.End} }

// isCandidate reports whether the node votes for itself.
func (s State) isCandidate() bool { return s.Vote == s.candidacy() }

// hasVoted reports whether the node votes for any candidate, which may be itself.
func (n Promise) hasVoted() bool { return n.Vote != Vote{} }

// View is what a node has seen of the other controllers, and what its settings say.
type View struct {
	// Peers are the other nodes of the same cluster that wait to take over. There is at most one for each node id.
	Peers []State
	// Quorums has an entry for each node that already runs YAKt with a log.
	Quorums []Quorum
	// Rehearsed means that this node has passed its rehearsal, so it may seal while Apache still has its majority.
	Rehearsed bool
	// AcceptLoss means that the operator overrides the evidence with --accept-loss.
	AcceptLoss bool
	// OthersNamed means that the settings name other controllers.
	OthersNamed bool
	// ApacheNearby means that one of Apache's controllers may run at a known address.
	ApacheNearby bool
}

// waitingNodes returns a node together with its peers.
func waitingNodes(own State, v View) []State { return append([]State{own}, v.Peers...) }

// NextPromise returns the promise after one step of a node. It is the same promise if there is nothing to do.
func NextPromise(own State, v View) Promise {
	switch {
	case own.Phase == Open:
		return nextWhileOpen(own, v)
	case own.Phase != Sealed:
		return own.Promise
	case voteBinds(own, v):
		return own.Promise
	case own.isCandidate():
		return nextAsCandidate(own, v)
	}
	return nextAsVoter(own, v)
}

// nextWhileOpen decides whether a node seals its directory. A seal takes a voter from Apache, so it needs a reason:
// a good rehearsal, or enough nodes to agree. A node that reaches nobody changes nothing.
func nextWhileOpen(own State, v View) Promise {
	next := own.Promise
	if own.Fit && (v.Rehearsed || canAgree(own, v)) {
		next.Phase = Sealed
	}
	return next
}

// nextAsCandidate decides whether a candidate has won, gives up, or goes on waiting for votes.
func nextAsCandidate(own State, v View) Promise {
	next := own.Promise
	mayWin := own.Fit && !vetoEvidence(own, v).Vetoes(own.LastEpoch, own.End)

	votesForOwn := func(s State) bool { return s.Vote == own.Vote }
	if mayWin && majorityOf(own.Log, waitingNodes(own, v), votesForOwn) {
		next.Phase = Won
		return next
	}

	best, found := bestCandidate(own, v, isSealed)
	anotherIsBetter := found && best.Node != own.Node
	if !mayWin || anotherIsBetter {
		// The new attempt shows the voters that the old one can never win, which releases their votes.
		next.Attempt++
		next.Vote = Vote{}
	}
	return next
}

// nextAsVoter casts the vote of a sealed node that no earlier vote binds. The best candidate votes for itself first,
// and the others follow. Nobody votes for a log that is older than its own, since that may lack a committed record.
func nextAsVoter(own State, v View) Promise {
	next := own.Promise
	next.Vote = Vote{}

	best, found := bestCandidate(own, v, isSealed)
	if !own.Fit || !found {
		return next
	}

	ownIsBest := best.Node == own.Node
	betterOneStands := best.isCandidate() && compareLogs(best.Log, own.Log) > 0
	if ownIsBest || betterOneStands {
		next.Vote = best.candidacy()
	}
	return next
}

func isSealed(s State) bool { return s.Phase == Sealed }

// canAgree reports whether enough nodes take part to choose a log, once all of them have sealed their directories.
func canAgree(own State, v View) bool {
	_, found := bestCandidate(own, v, func(s State) bool { return s.Phase != Done })
	return found
}

// voteBinds reports whether another node may win, or have won, with this node's vote. If the node voted again
// meanwhile, two logs could win.
//
// The vote is free once the candidate has given up, or once Apache has committed a record that the candidate lacks.
// Nothing from after a migration frees it: the candidate may have won, and then the seals of its voters are what
// keeps the old quorum from a majority.
func voteBinds(own State, v View) bool {
	if !own.hasVoted() || own.isCandidate() {
		return false
	}

	evidence := vetoEvidence(own, v)
	candidateLacksRecord := evidence.Offset > own.Vote.End && !migratedBetween(own.Epoch, evidence.Epoch)
	if candidateLacksRecord {
		return false
	}
	return !slices.ContainsFunc(v.Peers, func(peer State) bool { return releasesVote(peer, own) })
}

// releasesVote reports whether a peer is the candidate of a voter, and has given up the attempt that got the vote.
func releasesVote(peer, voter State) bool {
	inLaterAttempt := peer.Node == voter.Vote.Node && peer.Attempt > voter.Vote.Attempt
	hasNotWon := peer.Phase == Open || peer.Phase == Sealed
	// A winner that returns after a rollback is also in a later attempt. Only its epoch tells it apart.
	sameHistory := Related(voter.Log, peer.Log) && !migratedBetween(voter.Epoch, peer.Epoch)
	return inLaterAttempt && hasNotWon && sameHistory
}

// bestCandidate returns the node with the newest log among those for which a majority could vote.
// Only nodes for which takesPart is true count, as candidates and as voters.
func bestCandidate(own State, v View, takesPart func(State) bool) (best State, found bool) {
	nodes := waitingNodes(own, v)
	evidence := vetoEvidence(own, v)

	for _, candidate := range nodes {
		couldVote := func(voter State) bool {
			available := voter.Fit && takesPart(voter) && !candidateIsGone(voter, nodes)
			return available && isUpToDate(candidate.Log, voter.Log)
		}
		if !couldVote(candidate) || !Related(candidate.Log, own.Log) {
			continue
		}
		if evidence.Vetoes(candidate.LastEpoch, candidate.End) || !majorityOf(candidate.Log, nodes, couldVote) {
			continue
		}

		if !found || compareLogs(candidate.Log, best.Log) > 0 {
			best = candidate
			found = true
		}
	}
	return best, found
}

// candidateIsGone reports whether a node has voted for one that no longer takes part. Such a vote may bind for ever,
// so a candidate that counted on this voter would never win.
func candidateIsGone(voter State, nodes []State) bool {
	isItsCandidate := func(s State) bool { return s.Node == voter.Vote.Node && s.Phase != Done }
	return voter.hasVoted() && !slices.ContainsFunc(nodes, isItsCandidate)
}

// isUpToDate reports whether the log of a candidate is of the same quorum as that of a voter, and at least as new.
func isUpToDate(candidate, voter Log) bool {
	return compareLogs(candidate, voter) >= 0 && Related(candidate, voter)
}

// majorityOf reports whether more than half of the voters in a log are among the nodes that count.
func majorityOf(log Log, nodes []State, counts func(State) bool) bool {
	counted := 0
	for _, voter := range log.Voters {
		if slices.ContainsFunc(nodes, func(s State) bool { return voter.Is(s.Log) && counts(s) }) {
			counted++
		}
	}
	return counted > len(log.Voters)/2
}

// compareLogs returns a positive number if a is the better log. As in Raft, the last epoch decides, and then the end.
// Among equal logs the lower node id is better, so that all nodes prefer the same candidate.
func compareLogs(a, b Log) int {
	return cmp.Or(
		cmp.Compare(a.LastEpoch, b.LastEpoch),
		cmp.Compare(a.End, b.End),
		cmp.Compare(b.Node, a.Node),
	)
}
