package agreement

import (
	"slices"

	"yakt/records"
)

// The election proves a log complete only if each directory is the one that its controller has left.
// A directory may also be an old copy, or formatted again. This file has the rules against those.

// Evidence is a high watermark that somebody has shown. A log that ends before it lacks a committed
// record.
type Evidence struct {
	Offset int64  `json:"offset"`
	Epoch  int32  `json:"epoch"`  // of a committed record; 0: unknown
	Source string `json:"source"` // for people
}

// Merge returns all that two pieces of evidence show.
func (e Evidence) Merge(other Evidence) Evidence {
	if other.Offset > e.Offset {
		e.Offset, e.Source = other.Offset, other.Source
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
	e := own.Committed
	for _, p := range v.Peers {
		// An offset from after a migration counts only with an epoch that shows so.
		if Related(own.Log, p.Log) && (!migratedBetween(own.Epoch, p.Epoch) || migratedBetween(own.Epoch, p.Committed.Epoch)) {
			e = e.Merge(p.Committed)
		}
	}
	return e
}

// vetoEvidence returns the evidence that a log must reach.
func vetoEvidence(own State, v View) Evidence {
	if v.AcceptLoss {
		return Evidence{}
	}
	return KnownEvidence(own, v)
}

// allLogsVetoed reports whether enough nodes take part, but each of their logs lacks a committed record. They
// then agree only if they accept that loss. That is no way out while one of them has the record.
func allLogsVetoed(own State, v View) bool {
	e := KnownEvidence(own, v)
	v.AcceptLoss = true
	return canAgree(own, v) && !slices.ContainsFunc(append([]State{own}, v.Peers...), func(s State) bool {
		return s.End > 0 && Related(own.Log, s.Log) && !e.Vetoes(s.LastEpoch, s.End)
	})
}

// Related reports whether two logs can be of one quorum. A cluster id does not prove that: a
// controller that is formatted again with --standalone keeps it, but shares no voter with the others.
func Related(a, b Log) bool {
	alike := (len(a.Voters) == 1) == (len(b.Voters) == 1)
	members := func(l Log) []Voter { return append([]Voter{{ID: l.Node, Directory: l.Directory}}, l.Voters...) }
	return slices.ContainsFunc(members(a), func(x Voter) bool {
		return slices.ContainsFunc(members(b), func(y Voter) bool {
			if x.Directory == "" || y.Directory == "" { // a static quorum knows only ids
				return x.ID == y.ID && alike
			}
			return x.ID == y.ID && x.Directory == y.Directory
		})
	})
}

// mayNotBeAlone reports whether a log names a single voter, although there are signs of other
// controllers. Such a node is not Fit, because it would be its own majority.
func mayNotBeAlone(own Log, v View) bool {
	rival := func(p State) bool { return p.End > 0 && !Related(own, p.Log) }
	return len(own.Voters) == 1 &&
		(v.ApacheNearby || v.OthersNamed && !v.AcceptLoss || slices.ContainsFunc(v.Peers, rival))
}

// AsParticipant returns the state of a node as it takes part. Without records it can only join.
func AsParticipant(own State, v View) State {
	own.Fit = own.Fit && !mayNotBeAlone(own.Log, v)
	if own.End == 0 {
		own.Note = Note{Phase: Done}
	}
	return own
}

// BrokerEvidence returns the evidence in the Fetch of a broker whose log has this last epoch and end.
func BrokerEvidence(own Log, lastEpoch int32, end, highWatermark int64) Evidence {
	switch {
	case highWatermark <= 0 || highWatermark > end: // it knows none
		return Evidence{}
	case highWatermark == end:
		return Evidence{Offset: end, Epoch: lastEpoch}
	case migratedBetween(own.Epoch, lastEpoch): // it may lie before or after that migration
		return Evidence{}
	}
	return Evidence{Offset: highWatermark}
}

// LeaderEvidence returns the evidence of Apache's leader, and why a node cannot rehearse with it. A leader
// has a high watermark only after a commit in its own epoch.
func LeaderEvidence(own Log, epoch int32, highWatermark int64, voters []Voter) (e Evidence, whyNot Reason) {
	switch {
	case migratedBetween(own.Epoch, epoch): // the leader may be YAKt by now
		whyNot = Superseded
	case !Related(own, Log{Node: -1, Voters: voters}):
		return e, OtherVoters
	}
	if highWatermark > 0 {
		e = Evidence{Offset: highWatermark, Epoch: epoch}
	}
	return e, whyNot
}

// migratedBetween reports whether the controllers have been replaced between two epochs.
func migratedBetween(earlier, later int32) bool { return later-earlier >= records.RestoredGap }
