package goals

// This file converts between a State and its keys in package stored.

import (
	"maps"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
	"yakt/records/collections"
)

// Read returns the state in an image. The caller may change it.
func Read(img *image.Image) State {
	if img.NumConfigs(image.ConfigBroker, stored.Resource) == 0 {
		return State{}
	}

	s := OfBrokers(img)
	s.Return = stored.Returns.Read(img)
	s.Scope, s.Rebalance = stored.ScopedRebalance.Get(img)
	s.Rebalance = s.Rebalance || stored.Rebalance.Exists(img)
	s.Factors = stored.Factors.Read(img)
	s.DiskDrains = stored.DiskDrains.Read(img)
	s.Placements = stored.Placements.Read(img)
	s.Relieve = stored.Reliefs.Read(img)
	s.Relieved = stored.EndedReliefs.Read(img)

	s.Policies = ReadPolicies(img)
	s.Exemptions = slices.Collect(stored.Exemptions.Subjects(img))
	s.PolicyConfirmed = max(stored.PoliciesConfirmed.OrZero(img), stored.PoliciesConfirmedExempting.OrZero(img))
	if demotion, ok := stored.SickBroker.Get(img); ok {
		s.Sick = map[int32]bool{demotion.Broker: true}
	}

	s.Rate = stored.Rate.OrZero(img)
	s.MaxFillPercent = stored.DiskLimit.OrZero(img)
	s.AcceptStalls = stored.AcceptStalls.Exists(img)
	s.Confirmed = stored.Confirmed.OrZero(img)
	s.Planned = stored.Planned.OrZero(img)

	s.Moves = stored.Moves.Read(img)
	s.readOrigins(img)
	s.Throttle = stored.MoveThrottle.OrZero(img)
	s.LocalMoves = stored.LocalMoves.Read(img)
	s.LocalThrottle = stored.LocalThrottle.OrZero(img)
	s.Cordons = stored.Cordons.Read(img)
	return s
}

// readOrigins completes the moves of a state that has all its goals.
func (s *State) readOrigins(img *image.Image) {
	for at, m := range s.Moves {
		if found := m.ReadOrigin(img, at); !found {
			// This is how the older release that has stored the move has treated it.
			m.Automatic = s.PolicyMovesOff(m.Remove)
		}

		// An operator's drain ends the repair or the relief of its broker, and takes their moves over.
		if s.OperatorDrains(m.Remove) {
			m.Automatic = false
		}
		s.Moves[at] = m
	}
}

// OfBrokers returns a state with only the drains, repairs and demotions of an image.
func OfBrokers(img *image.Image) State {
	s := State{Demote: stored.Demotes.Read(img)}
	for broker, drain := range stored.Drains.Read(img) {
		collections.Put(&s.Drain, broker, true)
		if drain.Repair {
			collections.Put(&s.Repair, broker, true)
		}
	}
	return s
}

// Demoted returns the brokers that an operator or the policy has demoted in an image.
func Demoted(img *image.Image) map[int32]bool {
	brokers := stored.Demotes.Read(img)
	if d, ok := stored.SickBroker.Get(img); ok {
		collections.Put(&brokers, d.Broker, true)
	}
	return brokers
}

// Stored reports whether an image has any state of the balancer or of the policies.
func Stored(img *image.Image) bool {
	return HasWork(img) || stored.EndedReliefs.Any(img) ||
		HasPolicies(img) || HoldUntil.In(img) != 0 ||
		stored.PoliciesConfirmed.Exists(img) || stored.PoliciesConfirmedExempting.Exists(img) ||
		stored.SickBroker.Exists(img) || stored.DemotionCounts.Any(img) || stored.ShutdownDelays.Any(img)
}

// HasWork reports whether an image has a goal, a move or a throttle. Policies and reliefs that have ended are no work.
func HasWork(img *image.Image) bool {
	// An origin that an older release has left is work too, since only a round of the balancer deletes it.
	return stored.AnyExcept(img, stored.PolicyPrefix, stored.EndedReliefs.Prefix) || stored.Origins.Any(img)
}

// Draining reports whether a broker has the goal to be drained, from an operator or as a repair.
func Draining(img *image.Image, broker int32) bool { return stored.Drains.Of(broker).Exists(img) }

// OperatorDrains is State.OperatorDrains for an image.
func OperatorDrains(img *image.Image, broker int32) bool {
	drain, ok := stored.Drains.Of(broker).Get(img)
	return ok && !drain.Repair
}

// MoveOf returns the balancer's move of a partition, if it has one. It reads no goals, so Automatic is only what is stored.
func MoveOf(img *image.Image, at image.PartitionKey) (stored.Move, bool) {
	m, ok := stored.Moves.Of(at).Get(img)
	if ok {
		m.ReadOrigin(img, at)
	}
	return m, ok
}

// Records returns the records that replace the state of an image with this one. They leave the policies as they are.
func (s State) Records(img *image.Image) (recs []records.Record) {
	before := Read(img).encode()
	after := s.encode()

	// For some keys, what was read does not show what is stored. An earlier release may have left the confirmation under
	// the other key or under both, a move without an origin, or an origin without a move.
	for _, prefix := range []string{stored.PoliciesConfirmed.Name, stored.Origins.Prefix} {
		maps.DeleteFunc(before, func(name, _ string) bool { return strings.HasPrefix(name, prefix) })
		maps.Insert(before, stored.WithPrefix(img, prefix))
	}

	for _, name := range slices.Sorted(maps.Keys(before)) {
		if _, stays := after[name]; !stays {
			recs = append(recs, stored.Record(name, nil))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if after[name] != before[name] {
			recs = append(recs, stored.Record(name, new(after[name])))
		}
	}
	return recs
}

// encoding has the text of each key of a state, by name.
type encoding map[string]string

// put adds a value, unless it is the zero value.
func put[V comparable](e encoding, key stored.Key[V], value V) {
	var zero V
	if value != zero {
		e[key.Name] = key.Encode(value)
	}
}

// putAll adds all values of a map.
func putAll[S comparable, V any](e encoding, family stored.Family[S, V], values map[S]V) {
	for subject, value := range values {
		key := family.Of(subject)
		e[key.Name] = key.Encode(value)
	}
}

func (s State) encode() encoding {
	e := encoding{}
	drains := map[int32]stored.Drain{}
	for broker := range s.Drain {
		drains[broker] = stored.Drain{Repair: s.Repair[broker]}
	}
	putAll(e, stored.Drains, drains)
	putAll(e, stored.Demotes, s.Demote)
	putAll(e, stored.Returns, s.Return)
	putAll(e, stored.Factors, s.Factors)
	putAll(e, stored.DiskDrains, s.DiskDrains)
	putAll(e, stored.Placements, s.Placements)
	put(e, stored.AnyPlacement, len(s.Placements) > 0)
	putAll(e, stored.Reliefs, s.Relieve)
	putAll(e, stored.EndedReliefs, s.Relieved)
	if s.Rebalance {
		put(e, stored.Rebalance, s.Scope == stored.Scope{})
		put(e, stored.ScopedRebalance, s.Scope)
	}

	// The settings of the goals end with the last goal.
	if s.HasGoal() {
		put(e, stored.Rate, s.Rate)
		put(e, stored.DiskLimit, s.MaxFillPercent)
		put(e, stored.AcceptStalls, s.AcceptStalls)
		put(e, stored.Confirmed, s.Confirmed)
		put(e, stored.Planned, s.Planned)
	}
	if s.Policies.Automatic() {
		put(e, stored.PoliciesConfirmed, s.PolicyConfirmed)
	}

	putAll(e, stored.Moves, s.Moves)
	putAll(e, stored.Origins, s.Moves)
	putAll(e, stored.LocalMoves, s.LocalMoves)
	putAll(e, stored.Cordons, s.Cordons)
	if s.Throttle.Ours != "" {
		put(e, stored.MoveThrottle, s.Throttle)
	}
	if s.LocalThrottle.Ours != "" {
		put(e, stored.LocalThrottle, s.LocalThrottle)
	}
	return e
}
