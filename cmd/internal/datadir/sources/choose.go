package sources

// This file finds the newest of some logs. A log is newer than one that it contains. Of two that have diverged, one wins only
// if the other has no change of its own, so that nothing is lost unless an operator has chosen it.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"yakt/records"
)

// An Undecided is the error for sources among which an operator has to choose.
type Undecided struct {
	Reason string
	// Rivals has the logs that no other one replaces.
	Rivals []*Source
}

func (u *Undecided) Error() string { return u.Reason }

// CheckOneCluster refuses sources with different cluster ids, whose positions cannot be compared.
func CheckOneCluster(all []*Source) error {
	isOfAnother := func(s *Source) bool { return s.Log.Cluster != all[0].Log.Cluster }
	if !slices.ContainsFunc(all, isOfAnother) {
		return nil
	}

	var clusters []string
	for _, s := range all {
		clusters = append(clusters, fmt.Sprintf("%s to %s", s.Name, s.Log.Cluster))
	}
	return fmt.Errorf("the sources belong to different clusters: %s; specify only those with the cluster id in the brokers' "+
		"meta.properties", strings.Join(clusters, ", "))
}

// Newest returns the source of one cluster that replaces all others. The error is an *Undecided if there is none. It also
// finds the controllers that another source knows to be removed.
func Newest(all []*Source) (*Source, error) {
	markRemoved(all)
	rivals, err := Unreplaced(all)
	if err != nil {
		return nil, err
	}

	// What is unreadable may be the newest part of all.
	var damaged []string
	for _, s := range all {
		if s.Damage != nil {
			damaged = append(damaged, fmt.Sprintf("%s is damaged, and may have had newer records", s.Name))
		}
	}

	switch {
	case len(damaged) > 0:
		return nil, &Undecided{Reason: strings.Join(damaged, "; "), Rivals: rivals}
	case len(rivals) == 0:
		return nil, errors.New("the metadata log of each source is empty")
	}
	for _, s := range rivals {
		if s.Retired != "" {
			reason := fmt.Sprintf("%s has changes that no other source has, but %s, so the cluster has gone on without it", s.Name, s.Retired)
			return nil, &Undecided{Reason: reason, Rivals: rivals}
		}
	}
	if len(rivals) > 1 {
		return nil, &Undecided{Reason: "the logs have diverged, and cannot be merged", Rivals: rivals}
	}
	return rivals[0], nil
}

// markRemoved retires each controller that a later log of the same quorum no longer lists. It may have missed its removal.
func markRemoved(all []*Source) {
	for _, s := range all {
		hasRemoved := func(other *Source) bool {
			isLater := other.Log.LastEpoch >= s.Log.LastEpoch && !s.Contains(other)
			return isLater && other.members != nil && !slices.Contains(other.members, s.self) && !other.hasJumpedFrom(s)
		}
		isKnownController := s.Kind == Controller && s.self != records.ReplicaKey{}
		if isKnownController && s.Retired == "" && slices.ContainsFunc(all, hasRemoved) {
			s.Retired = removedController
		}
	}
}

// Unreplaced returns the sources with records that no other one replaces. Of equal logs it returns the first intact one.
func Unreplaced(all []*Source) ([]*Source, error) {
	rivals := slices.DeleteFunc(slices.Clone(all), func(s *Source) bool { return s.Log.End == 0 })

	// Containment comes first, because it is cheap and leaves one source in most cases.
	contains := func(winner, loser *Source) (bool, error) {
		return (winner.Retired == "" || loser.Retired != "") && winner.Contains(loser), nil
	}
	outranks := func(winner, loser *Source) (bool, error) { return winner.outranks(loser, all) }

	slices.SortStableFunc(rivals, func(a, b *Source) int { return compareBools(a.Damage != nil, b.Damage != nil) })
	for _, replaces := range []func(winner, loser *Source) (bool, error){contains, outranks} {
		for i := len(rivals) - 1; i >= 0; i-- {
			for _, winner := range rivals {
				if winner == rivals[i] {
					continue
				}
				isReplaced, err := replaces(winner, rivals[i])
				if err != nil {
					return nil, err
				}
				if isReplaced {
					rivals = slices.Delete(rivals, i, i+1)
					break
				}
			}
		}
	}
	return rivals, nil
}

// outranks reports whether s replaces a log that it does not contain.
func (s *Source) outranks(other *Source, all []*Source) (bool, error) {
	if s.Retired != "" && other.Retired == "" {
		return false, nil
	}
	losesChanges, err := other.hasChangesBeyond(s)
	if losesChanges || err != nil {
		return false, err
	}
	if other.Retired != "" && s.Retired == "" {
		return true, nil
	}

	own, theirs := s.audience(other, all), other.audience(s, all)
	hasChanges, err := s.hasChangesBeyond(other)
	if hasChanges {
		// The brokers of the other log would have to restart. That is for the operator to weigh against changes that no
		// broker is known to have.
		return own == brokers || theirs != brokers, err
	}
	order := cmp.Or(cmp.Compare(own, theirs), cmp.Compare(s.Log.LastEpoch, other.Log.LastEpoch), cmp.Compare(s.Log.End, other.Log.End))
	return order >= 0, err
}

// An audience says who has the records that only one of two logs has. Brokers that have them cannot follow the other log.
type audience int

const (
	// nobody is the audience of a restore that no broker is known to have followed.
	nobody audience = iota
	unknown
	brokers
)

// audience returns who has the records of s that other lacks.
func (s *Source) audience(other *Source, all []*Source) audience {
	isWitness := func(b *Source) bool { return b.Log.Broker != nil && s.Contains(b) && !other.Contains(b) }
	loss := s.Image.Loss()
	isOwnLoss := loss != nil && s.Image.Lineage().MinLeaderEpoch != other.Image.Lineage().MinLeaderEpoch

	switch {
	case slices.ContainsFunc(all, isWitness), isOwnLoss && loss.Followed:
		return brokers
	case isOwnLoss, s.hasJumpedFrom(other):
		return nobody
	}
	return unknown
}

// compareBools orders false before true.
func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
