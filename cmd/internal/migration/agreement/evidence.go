package agreement

import "slices"

// The election proves a log complete only if each directory is the one that its controller has left.
// A directory may also be an old copy, or formatted again. This file has the rules against those.

// Evidence is a high watermark that somebody has shown. A log that ends before it lacks a committed
// record.
type Evidence struct {
	Offset int64  `json:"offset"`
	Epoch  int32  `json:"epoch"`  // of a committed record; 0: unknown
	Source string `json:"source"` // for people
}

// With returns all that two pieces of evidence show.
func (e Evidence) With(other Evidence) Evidence {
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

// Known returns the evidence of a node, with that of the peers which have the same history.
func Known(own State, v View) Evidence { return rules{}.known(own, v) }

func (r rules) known(own State, v View) Evidence {
	e := own.Committed
	for _, p := range v.Peers {
		if r.related(own.Log, p.Log) {
			e = e.With(p.Committed)
		}
	}
	return e
}

// veto returns the evidence that a log must reach.
func (r rules) veto(own State, v View) Evidence {
	if v.AcceptLoss || r.noVeto {
		return Evidence{}
	}
	return r.known(own, v)
}

// Vetoed reports whether enough nodes take part, but each of their logs lacks a committed record. They
// then agree only if they accept that loss.
func Vetoed(own State, v View) bool {
	v.AcceptLoss = false
	return !HasMajority(own, v) && rules{noVeto: true}.hasMajority(own, v)
}

// Related reports whether two logs can be of one quorum. A cluster id does not prove that: a
// controller that is formatted again with --standalone keeps it, but shares no voter with the others.
func Related(a, b Log) bool { return rules{}.related(a, b) }

func (r rules) related(a, b Log) bool {
	alike := (len(a.Voters) == 1) == (len(b.Voters) == 1)
	members := func(l Log) []Voter { return append([]Voter{{ID: l.Node, Directory: l.Directory}}, l.Voters...) }
	return r.allRelated || slices.ContainsFunc(members(a), func(x Voter) bool {
		return slices.ContainsFunc(members(b), func(y Voter) bool {
			if x.Directory == "" || y.Directory == "" { // a static quorum knows only ids
				return x.ID == y.ID && alike
			}
			return x.ID == y.ID && x.Directory == y.Directory
		})
	})
}

// MayNotBeAlone reports whether a log names a single voter, although there are signs of other
// controllers. Such a node is not Fit, because it would be its own majority.
func MayNotBeAlone(own Log, v View) bool { return rules{}.mayNotBeAlone(own, v) }

func (r rules) mayNotBeAlone(own Log, v View) bool {
	rival := func(p State) bool { return p.End > 0 && !r.related(own, p.Log) }
	return len(own.Voters) == 1 && !r.trustSingle &&
		(v.ApacheNearby || v.OthersNamed && !v.AcceptLoss || slices.ContainsFunc(v.Peers, rival))
}

// Quorum describes the log of one of YAKt's quorums. A node may show none of it.
type Quorum struct {
	Voters []Voter // Apache's, whose log it continues
	Places []Place // oldest first
}

// Place is the end of a log that other controllers have continued.
type Place struct {
	LastEpoch int32 `json:"lastEpoch"`
	End       int64 `json:"endOffset"`
	Epoch     int32 `json:"epoch"` // the first one after it
}

// A Refusal is the reason not to join a quorum.
type Refusal int

// The reasons.
const (
	NoRefusal Refusal = iota
	OtherVoters
	LacksRecords
)

// Refuses returns why a node must not give up its log for that of a quorum. A winner serves only
// after a majority has joined, so this also stops one that has won before the evidence arrived.
func Refuses(own State, v View, q Quorum) Refusal { return rules{}.refuses(own, v, q) }

func (r rules) refuses(own State, v View, q Quorum) Refusal {
	e := r.veto(own, v)
	i := slices.IndexFunc(q.Places, func(p Place) bool { return p.Epoch > max(e.Epoch, own.LastEpoch) })
	switch {
	case own.Phase == Done || v.AcceptLoss:
	case len(q.Voters) > 0 && !r.related(own.Log, Log{Node: -1, Voters: q.Voters}):
		return OtherVoters
	case i >= 0 && e.Vetoes(q.Places[i].LastEpoch, q.Places[i].End) && !r.joinAny:
		return LacksRecords
	}
	return NoRefusal
}
