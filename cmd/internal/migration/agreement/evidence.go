package agreement

// The election among Apache's sealed directories proves a log complete only if each directory is the one that its
// controller has left. A directory may also be an old copy, or formatted again. This file has the rules against those:
//
//   - An old copy lacks committed records. So a high watermark that anybody has shown vetoes each log that ends before it.
//   - A directory that was formatted again has another history. So logs count for each other only if they share a voter.

import (
	"slices"

	"yakt/records"
)

// Evidence is a high watermark that somebody has shown. A log that ends before it lacks a committed
// record. The zero value shows nothing.
type Evidence struct {
	// Offset is the high watermark: all records before it are committed.
	Offset int64 `json:"offset"`
	// Epoch is the leader epoch of a committed record, or 0 if none is known.
	Epoch int32 `json:"epoch"`
	// Source tells the operator who has shown the offset. No decision depends on it.
	Source string `json:"source"`
}

// Merge returns all that two pieces of evidence show together.
func (e Evidence) Merge(other Evidence) Evidence {
	if other.Offset > e.Offset {
		e.Offset = other.Offset
		e.Source = other.Source
	}
	e.Epoch = max(e.Epoch, other.Epoch)
	return e
}

// Vetoes reports whether a log with this last epoch and end lacks a committed record.
func (e Evidence) Vetoes(lastEpoch int32, end int64) bool {
	return end < e.Offset || lastEpoch < e.Epoch
}

// KnownEvidence returns the evidence of a node, with that of the peers which have the same history.
func KnownEvidence(own State, v View) Evidence {
	known := own.Committed
	for _, peer := range v.Peers {
		// An offset from after a migration counts only with an epoch that shows so. Without that, it would pass for a
		// commit of the old quorum, which releases votes.
		hidesMigration := migratedBetween(own.Epoch, peer.Epoch) && !migratedBetween(own.Epoch, peer.Committed.Epoch)
		if Related(own.Log, peer.Log) && !hidesMigration {
			known = known.Merge(peer.Committed)
		}
	}
	return known
}

// vetoEvidence returns the evidence that a log must reach. There is none if the operator accepts a loss.
func vetoEvidence(own State, v View) Evidence {
	if v.AcceptLoss {
		return Evidence{}
	}
	return KnownEvidence(own, v)
}

// allLogsVetoed reports whether enough nodes take part, but each of their logs lacks a committed record. They then
// agree only if they accept that loss.
//
// It is false while any waiting node has the record, even one that is not fit. Otherwise the operator would be told to
// give up records that still exist.
func allLogsVetoed(own State, v View) bool {
	withoutVeto := v
	withoutVeto.AcceptLoss = true
	if !canAgree(own, withoutVeto) {
		return false
	}

	evidence := KnownEvidence(own, v)
	hasAllRecords := func(s State) bool {
		return s.End > 0 && Related(own.Log, s.Log) && !evidence.Vetoes(s.LastEpoch, s.End)
	}
	return !slices.ContainsFunc(waitingNodes(own, v), hasAllRecords)
}

// Related reports whether two logs can be of one quorum, because they share a member. A cluster id does not prove that:
// a controller that is formatted again with --standalone keeps it, but shares no voter with the others.
func Related(a, b Log) bool {
	// A static quorum knows only node ids, and a controller that is formatted with --standalone keeps its id. So an id
	// alone does not relate a log with a single voter to one with several.
	idSuffices := (len(a.Voters) == 1) == (len(b.Voters) == 1)
	isSame := func(x, y Voter) bool {
		if x.Directory == "" || y.Directory == "" {
			return x.ID == y.ID && idSuffices
		}
		return x.ID == y.ID && x.Directory == y.Directory
	}

	isMemberOfB := func(x Voter) bool {
		return slices.ContainsFunc(members(b), func(y Voter) bool { return isSame(x, y) })
	}
	return slices.ContainsFunc(members(a), isMemberOfB)
}

// members returns the owner of a log, which may be only an observer, and the voters in the log.
func members(l Log) []Voter {
	owner := Voter{ID: l.Node, Directory: l.Directory}
	return append([]Voter{owner}, l.Voters...)
}

// relatedToVoters is Related for a quorum of which only the voters are known.
func relatedToVoters(l Log, voters []Voter) bool {
	const noOwner = -1
	return Related(l, Log{Node: noOwner, Voters: voters})
}

// mayNotBeAlone reports whether a log names a single voter, although there are signs of other controllers. Its
// directory may have been formatted again with --standalone. The node would be its own majority, and win with a log
// that lacks the cluster's metadata.
func mayNotBeAlone(own Log, v View) bool {
	if len(own.Voters) != 1 {
		return false
	}

	// The operator can overrule the settings, but not a controller that runs.
	namedInSettings := v.OthersNamed && !v.AcceptLoss
	hasUnrelatedLog := func(peer State) bool { return peer.End > 0 && !Related(own, peer.Log) }
	return v.ApacheNearby || namedInSettings || slices.ContainsFunc(v.Peers, hasUnrelatedLog)
}

// AsParticipant returns the state with which a node takes part in the agreement, and which it shows to the others.
func AsParticipant(own State, v View) State {
	if own.Fit && mayNotBeAlone(own.Log, v) {
		own.Fit = false
	}
	// A node without records can only join. Its volume may be wiped or not mounted, and it would vote for any log.
	if own.End == 0 {
		own.Promise = Promise{Phase: Done}
	}
	return own
}

// BrokerEvidence returns the evidence in the Fetch of a broker whose log has this last epoch and end.
func BrokerEvidence(own Log, lastEpoch int32, end, highWatermark int64) Evidence {
	switch {
	case highWatermark <= 0 || highWatermark > end:
		// The broker knows no high watermark, or has not sent it.
		return Evidence{}
	case highWatermark == end:
		// The broker's last record is committed, so its epoch is evidence too.
		return Evidence{Offset: end, Epoch: lastEpoch}
	case migratedBetween(own.Epoch, lastEpoch):
		// The broker's log has a later migration, and the high watermark may lie before or after it.
		return Evidence{}
	}
	return Evidence{Offset: highWatermark}
}

// LeaderEvidence returns the evidence of Apache's leader. whyNot is empty if a node can rehearse with that leader.
func LeaderEvidence(own Log, epoch int32, highWatermark int64, voters []Voter) (e Evidence, whyNot Reason) {
	switch {
	case migratedBetween(own.Epoch, epoch):
		// The leader may be YAKt by now, so its voters need not be in the node's log. Its evidence still counts.
		whyNot = Superseded
	case !relatedToVoters(own, voters):
		return Evidence{}, OtherVoters
	}

	// A leader has a high watermark only after a commit in its own epoch, so the epoch is evidence too.
	if highWatermark > 0 {
		e = Evidence{Offset: highWatermark, Epoch: epoch}
	}
	return e, whyNot
}

// migratedBetween reports whether the controllers have been replaced between two epochs. An election raises the epoch
// by one, but a take-over, a rollback or a restore by at least records.RestoredGap.
func migratedBetween(earlier, later int32) bool { return later-earlier >= records.RestoredGap }
