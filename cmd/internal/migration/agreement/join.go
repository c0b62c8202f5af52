package agreement

// In a take-over, one node continues the log of Apache's controllers, and the others join its quorum. A node that joins
// gives up the log in its own directory. This file decides which running quorum deserves that, and explains to the
// operator why a node neither wins nor joins.

import "slices"

// Quorum is what one node shows of its quorum of YAKt.
type Quorum struct {
	// Address is that of the node which has answered.
	Address string
	// Epoch is the leader epoch of YAKt's quorum, or 0 if the node does not know it yet.
	Epoch int32
	// Voters are the voters of Apache's quorum, whose log this quorum continues.
	Voters []Voter
	// Places has each point at which other controllers have continued the log, oldest first.
	Places []Place
	// Replaying means that the node is still reading its log, and does not know the Places yet.
	Replaying bool
}

// Place is the end of a log that other controllers have continued, as in a take-over or a rollback.
type Place struct {
	// LastEpoch is the leader epoch of the last batch in the old log.
	LastEpoch int32 `json:"lastEpoch"`
	// End is the offset after the last record of the old log.
	End int64 `json:"endOffset"`
	// Epoch is the first leader epoch of the controllers that have continued it.
	Epoch int32 `json:"epoch"`
}

// A Reason says why a node does not go on. It is empty if there is none. Nodes send it to each other and to commands.
type Reason string

// The reasons.
const (
	// NoLog means that Apache's directory is empty.
	NoLog Reason = "no-log"
	// Left means that the node has left the agreement, because it has been in YAKt's quorum.
	Left Reason = "left"
	// OtherVoters means that a running quorum shares no voter with the node's log.
	OtherVoters Reason = "other-voters"
	// LacksRecords means that a running quorum continues a log that ends before the node's evidence.
	LacksRecords Reason = "lacks-records"
	// Superseded means that another migration has replaced the node's log.
	Superseded Reason = "superseded"
	// NotAlone means that the node's log has a single voter, but there are other controllers.
	NotAlone Reason = "not-alone"
	// Vetoed means that all logs that could win end before the node's evidence.
	Vetoed Reason = "vetoed"
	// Bound means that another node may win with this node's vote.
	Bound Reason = "bound"
	// Agreeing means that enough nodes take part, and their election is under way.
	Agreeing Reason = "agreeing"
)

// JoinAddresses returns the addresses through which a node may join a running quorum.
func JoinAddresses(own State, v View) []string {
	var addresses []string
	for _, q := range v.Quorums {
		// A node that still replays cannot show that its log lacks records, so it would be a way around a veto.
		if !q.cameAfter(own.Log) || q.Replaying {
			continue
		}
		if whyRefused(own, v, q) == "" && !epochLacksRecords(own, v, q.Epoch) {
			addresses = append(addresses, q.Address)
		}
	}
	return addresses
}

// epochLacksRecords reports whether any running node in an epoch shows that its log lacks committed records. That counts
// against all nodes in the epoch, because some of them may not show what their log continues.
func epochLacksRecords(own State, v View, epoch int32) bool {
	return slices.ContainsFunc(v.Quorums, func(q Quorum) bool {
		return q.Epoch == epoch && whyRefused(own, v, q) == LacksRecords
	})
}

// cameAfter reports whether a migration lies between a log and this quorum. A cluster that was started by mistake may
// have the same cluster id, but not the jump of the epoch. An empty log has no epoch to compare.
func (q Quorum) cameAfter(l Log) bool {
	return q.Epoch > 0 && (l.End == 0 || migratedBetween(l.LastEpoch, q.Epoch))
}

// whyRefused returns why a node must not give up its log for that of a quorum, or nothing. A winner serves only
// after a majority has joined, so a refusal also stops one that has won before the evidence arrived.
func whyRefused(own State, v View, q Quorum) Reason {
	if own.Phase == Done || v.AcceptLoss || !q.cameAfter(own.Log) {
		return ""
	}
	if len(q.Voters) > 0 && !relatedToVoters(own.Log, q.Voters) {
		return OtherVoters
	}

	// The quorum's log may have been through several migrations. The one that matters is the first after all that this
	// node knows: the log that it has continued must reach the evidence.
	evidence := vetoEvidence(own, v)
	latestKnownEpoch := max(evidence.Epoch, own.LastEpoch)
	i := slices.IndexFunc(q.Places, func(p Place) bool { return p.Epoch > latestKnownEpoch })
	if i >= 0 && evidence.Vetoes(q.Places[i].LastEpoch, q.Places[i].End) {
		return LacksRecords
	}
	return ""
}

// WaitReason returns what keeps a node from winning or joining, and the address of a quorum that it refuses.
// Without a reason, the node waits for further controllers to be replaced.
func WaitReason(own State, v View) (why Reason, quorum string) {
	if own.End == 0 {
		return NoLog, ""
	}
	if own.Phase == Done {
		return Left, ""
	}

	for _, q := range v.Quorums {
		refusal := whyRefused(own, v, q)
		if refusal != "" {
			return refusal, q.Address
		}
	}

	switch {
	case mayNotBeAlone(own.Log, v):
		return NotAlone, ""
	case migratedBetween(own.Epoch, vetoEvidence(own, v).Epoch):
		// This comes before Vetoed, which would advise --accept-loss although another quorum has the records.
		return Superseded, ""
	case allLogsVetoed(own, v):
		return Vetoed, ""
	case voteBinds(own, v):
		return Bound, ""
	case canAgree(own, v):
		return Agreeing, ""
	}
	return "", ""
}

// KeepsSeal returns why a stopped node must not give its directory back to Apache's controller, or nothing. If a log has
// won or may win with this node's help, the directory could give Apache a majority beside YAKt's.
func (n Promise) KeepsSeal(node int32) Reason {
	votedForAnother := n.hasVoted() && n.Vote.Node != node
	switch {
	case n.Phase == Won || n.Phase == Done:
		return Left
	case n.Phase == Sealed && votedForAnother:
		return Bound
	}
	return ""
}
