package image

// This file has what a log remembers for good about its losses of metadata. It is a config, because the snapshots that brokers
// write keep configs, but omit the continuations in a snapshot's header. A restore from a broker's log would forget those.

import (
	"cmp"
	"slices"

	"yakt/records"
)

const (
	// LineageKey is the config of OwnResource that holds the Lineage, as JSON.
	LineageKey = "yakt.balance.policy.recovery.lineage"
	// maxStoredContinuations keeps that config far below the 32 KiB that a value may have.
	maxStoredContinuations = 100
)

// Lineage sums up all losses of metadata in a log. The zero value is that of a log that has lost nothing.
type Lineage struct {
	// MinLeaderEpoch is the first leader epoch of a new partition. A broker may still have a log of the same name from the lost
	// metadata, and a partition stops if its leader epoch is below one in its log.
	MinLeaderEpoch int32 `json:"minLeaderEpoch,omitempty"`
	// ObservedIn is the quorum's epoch at the latest loss that no command has marked with a continuation.
	ObservedIn int32 `json:"observedIn,omitempty"`
	// Continuations is a copy of the log's continuations, oldest first.
	Continuations []storedContinuation `json:"continuations,omitempty"`
}

// storedContinuation is a records.Continuation without its link.
type storedContinuation struct {
	Offset    int64 `json:"offset"`
	LastEpoch int32 `json:"lastEpoch"`
	Proven    int32 `json:"proven,omitempty"`
	Epoch     int32 `json:"epoch"`
}

// Lineage returns the stored lineage. The caller must not write to its Continuations.
func (i *Image) Lineage() Lineage {
	if i.losses == nil || i.losses.lineage == nil {
		return Lineage{}
	}
	return *i.losses.lineage
}

// Record returns the record that stores l.
func (l Lineage) Record() *records.Config { return ownRecord(LineageKey, &l) }

// Continuations returns all places at which other controllers have continued the log, oldest first. Unlike
// ContinuationAfter, it includes those that only the Lineage has.
func (i *Image) Continuations() (all []records.Continuation) {
	for _, c := range i.Lineage().Continuations {
		all = append(all, records.Continuation{Offset: c.Offset, LastEpoch: c.LastEpoch, Proven: c.Proven, Epoch: c.Epoch})
	}
	for c := i.quorum.continues; c != nil; c = c.Earlier {
		all = append(all, records.Continuation{Offset: c.Offset, LastEpoch: c.LastEpoch, Proven: c.Proven, Epoch: c.Epoch})
	}
	slices.SortFunc(all, func(a, b records.Continuation) int { return cmp.Compare(a.Epoch, b.Epoch) })
	return slices.Compact(all)
}

// CompleteLineage returns the lineage with all continuations of the log. A log needs none unless it may have lost records.
func (i *Image) CompleteLineage() Lineage {
	lineage := i.Lineage()
	all := i.Continuations()
	mayHaveLostRecords := func(c records.Continuation) bool { return c.Proven == 0 }
	if !slices.ContainsFunc(all, mayHaveLostRecords) {
		return lineage
	}

	lineage.Continuations = nil
	for _, c := range all[max(len(all)-maxStoredContinuations, 0):] {
		stored := storedContinuation{Offset: c.Offset, LastEpoch: c.LastEpoch, Proven: c.Proven, Epoch: c.Epoch}
		lineage.Continuations = append(lineage.Continuations, stored)
	}
	return lineage
}

// ReplacedAfter reports whether a migration or a loss of metadata has come after an epoch of the quorum.
func (i *Image) ReplacedAfter(epoch int32) bool {
	return i.ContinuationAfter(epoch) != nil || i.Lineage().ObservedIn > epoch
}
