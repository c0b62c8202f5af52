package agreement

import "slices"

// Quorum is what one node shows of its quorum of YAKt. Older releases show neither voters nor places.
type Quorum struct {
	Address   string
	Epoch     int32
	Voters    []Voter // Apache's, whose log it continues
	Places    []Place // oldest first
	Replaying bool    // the node does not know the places yet
}

// Place is the end of a log that other controllers have continued.
type Place struct {
	LastEpoch int32 `json:"lastEpoch"`
	End       int64 `json:"endOffset"`
	Epoch     int32 `json:"epoch"` // the first one after it
}

// A Reason says why a node does not go on. It is empty if there is none.
type Reason string

// The reasons.
const (
	NoLog        Reason = "no-log"        // Apache's directory is empty
	Left         Reason = "left"          // the node has been in YAKt's quorum
	OtherVoters  Reason = "other-voters"  // a quorum shares no voter with its log
	LacksRecords Reason = "lacks-records" // a quorum continues a log that ends before its evidence
	Superseded   Reason = "superseded"    // another migration has replaced its log
	NotAlone     Reason = "not-alone"     // its log has a single voter, but there are other controllers
	Vetoed       Reason = "vetoed"        // all logs that could win end before its evidence
	Bound        Reason = "bound"         // another node may win with its vote
	Agreeing     Reason = "agreeing"
)

// JoinAddresses returns the addresses through which a node may join a quorum. One refusal counts for all nodes
// in its epoch, because some of them may not show what their log continues.
func JoinAddresses(own State, v View) (through []string) {
	for _, q := range v.Quorums {
		lacks := func(p Quorum) bool { return p.Epoch == q.Epoch && whyRefused(own, v, p) == LacksRecords }
		if q.cameAfter(own.Log) && !q.Replaying && whyRefused(own, v, q) == "" && !slices.ContainsFunc(v.Quorums, lacks) {
			through = append(through, q.Address)
		}
	}
	return through
}

// cameAfter reports whether a quorum came after a log. A cluster that was started by mistake may have the
// same id, but not the epoch.
func (q Quorum) cameAfter(l Log) bool {
	return q.Epoch > 0 && (l.End == 0 || migratedBetween(l.LastEpoch, q.Epoch))
}

// whyRefused returns why a node must not give up its log for that of a quorum. A winner serves only
// after a majority has joined, so this also stops one that has won before the evidence arrived.
func whyRefused(own State, v View, q Quorum) Reason {
	e := vetoEvidence(own, v)
	i := slices.IndexFunc(q.Places, func(p Place) bool { return p.Epoch > max(e.Epoch, own.LastEpoch) })
	switch {
	case own.Phase == Done || v.AcceptLoss || !q.cameAfter(own.Log):
	case len(q.Voters) > 0 && !Related(own.Log, Log{Node: -1, Voters: q.Voters}):
		return OtherVoters
	case i >= 0 && e.Vetoes(q.Places[i].LastEpoch, q.Places[i].End):
		return LacksRecords
	}
	return ""
}

// WaitReason returns what keeps a node from winning or joining, and the address of a quorum that it refuses.
// Without a reason, it waits for further controllers to be replaced.
func WaitReason(own State, v View) (why Reason, quorum string) {
	i := slices.IndexFunc(v.Quorums, func(q Quorum) bool { return whyRefused(own, v, q) != "" })
	switch {
	case own.End == 0:
		return NoLog, ""
	case own.Phase == Done:
		return Left, ""
	case i >= 0:
		return whyRefused(own, v, v.Quorums[i]), v.Quorums[i].Address
	case mayNotBeAlone(own.Log, v):
		return NotAlone, ""
	case migratedBetween(own.Epoch, vetoEvidence(own, v).Epoch):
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

// KeepsSeal returns why a stopped node must not give its directory back to Apache's controller.
func (n Note) KeepsSeal(node int32) Reason {
	switch {
	case n.Phase == Won || n.Phase == Done:
		return Left
	case n.Phase == Sealed && n.Vote != Vote{} && n.Vote.Node != node:
		return Bound
	}
	return ""
}
