package goals

// This file converts between a State and the configs of the broker ownstate.BrokerID. Keys and values are a stored format,
// which other releases read too; format.go describes them. A release skips what it does not understand.

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/stored/ownstate"
	"yakt/records"
	"yakt/records/collections"
)

const (
	// prefix begins each key of the balancer.
	prefix = ownstate.Prefix
	// repairValue is the value of a drain that a policy has set.
	repairValue = "repair"
)

// Read returns the state in an image. The caller may change it.
func Read(img *image.Image) State {
	var s State
	for key, value := range ownstate.OfBalancer(img) {
		s.Decode(key, value)
	}
	s.readOrigins(img)
	return s
}

// OfBrokers returns a state with only the drains, repairs and demotions of an image. It reads no move, so it is quicker
// than Read.
func OfBrokers(img *image.Image) State {
	if !Stored(img) {
		return State{} // Each CreateTopics asks, and this spares it the allocation of a whole state.
	}

	var s State
	for key, value := range ownstate.OfBalancer(img) {
		// The keys come in alphabetical order, so "demote" and "drain" are over when "even" begins.
		if key >= prefix+"even" {
			break
		}
		s.Decode(key, value)
	}
	return State{Drain: s.Drain, Repair: s.Repair, Demote: s.Demote}
}

// Stored reports whether an image has any state of the balancer.
func Stored(img *image.Image) bool {
	for range ownstate.OfBalancer(img) {
		return true
	}
	return false
}

// HasWork reports whether an image has a goal, a move or a throttle. Policies and reliefs that have ended are no work.
func HasWork(img *image.Image) bool {
	for key := range ownstate.OfBalancer(img) {
		// An origin that an older release has left is work too, since only a round of the balancer deletes it.
		isPolicy := strings.HasPrefix(key, prefix+policyPrefix) && !strings.HasPrefix(key, prefix+originPrefix)
		isEndedRelief := strings.HasPrefix(key, prefix+"relieved.")
		if !isPolicy && !isEndedRelief {
			return true
		}
	}
	return false
}

// Draining reports whether a broker has the goal to be drained, from an operator or as a repair.
func Draining(img *image.Image, broker int32) bool {
	_, ok := storedDrain(img, broker)
	return ok
}

// OperatorDrains is State.OperatorDrains for an image.
func OperatorDrains(img *image.Image, broker int32) bool {
	value, ok := storedDrain(img, broker)
	return ok && value != repairValue
}

func storedDrain(img *image.Image, broker int32) (value string, ok bool) {
	return img.Config(image.ConfigBroker, ownstate.Resource, prefix+"drain."+strconv.Itoa(int(broker)))
}

// HasMoves reports whether an image has a move of the balancer. That is quicker than MoveOf for each of many partitions.
func HasMoves(img *image.Image) bool {
	for range ownstate.WithPrefix(img, prefix+"move.") {
		return true
	}
	return false
}

// MoveOf returns the balancer's move of a partition, if it has one. It reads no goals, so Automatic is only what is stored.
func MoveOf(img *image.Image, at image.PartitionKey) (Move, bool) {
	var s State
	if value, ok := img.Config(image.ConfigBroker, ownstate.Resource, prefix+moveKey(at)); ok {
		s.Decode(prefix+moveKey(at), value)
	}
	m, ok := s.Moves[at]
	if ok {
		m.readOrigin(img, at)
	}
	return m, ok
}

// moveKey returns the key of the partition's move, without the prefix.
func moveKey(p image.PartitionKey) string { return fmt.Sprintf("move.%s.%d", p.Topic, p.ID) }

// Decode adds one config to the state. It skips what it does not understand.
func (s *State) Decode(key, value string) {
	if policy, ok := PolicyOf(key); ok {
		s.Policies[policy] = policy.Decode(value)
		return
	}

	if pattern, ok := ExemptionOf(key); ok {
		s.Exemptions = append(s.Exemptions, pattern)
		return
	}

	if demotion, ok := DecodeDemotion(key, value); ok {
		collections.Put(&s.Sick, demotion.Broker, true)
		return
	}

	_, isProtection := ProtectionOf(key)
	name, ours := strings.CutPrefix(key, prefix)
	if !ours || isProtection {
		return
	}

	switch name {
	case PolicyConfirmed, PolicyConfirmedExempting:
		var epoch int32
		scan(value, "%d", &epoch)
		s.PolicyConfirmed = max(s.PolicyConfirmed, epoch)
	case "even":
		s.Rebalance = true
	case "even.in":
		s.Rebalance = true
		s.Scope.Topics, s.Scope.Except, _ = strings.Cut(value, " ")
	case "stalls":
		s.AcceptStalls = true
	case "rate":
		scan(value, "%d", &s.Rate)
	case "fill":
		scan(value, "%d", &s.MaxFillPercent)
	case "confirmed":
		scan(value, "%d", &s.Confirmed)
	case "planned":
		scan(value, "%d %d %t %d", &s.Planned.Moves, &s.Planned.Bytes, &s.Planned.Sized, &s.Planned.Offset)
	case "throttle":
		s.Throttle.Ours, s.Throttle.Previous, _ = strings.Cut(value, " ")
	case localThrottleKey:
		s.LocalThrottle.Ours, s.LocalThrottle.Previous, _ = strings.Cut(value, " ")
	default:
		s.decodeWithSubject(name, value)
	}
}

// decodeWithSubject adds a config whose name is KIND.BROKER, KIND.TOPIC or KIND.TOPIC.PARTITION.
func (s *State) decodeWithSubject(name, value string) {
	kind, rest, _ := strings.Cut(name, ".")
	subject, partition, _ := strings.Cut(rest, ".")

	switch kind {
	case diskDrainKind, cordonKind, placementKind, localMoveKind:
		s.decodeOfDisks(kind, rest, value)
	case "factor":
		topic, _ := records.ParseUUID(subject)
		var factor int
		if scan(value, "%d", &factor) && factor > 0 {
			collections.Put(&s.Factors, topic, factor)
		}
	case "move":
		topic, _ := records.ParseUUID(subject)
		var id int32
		var m Move
		if scan(partition, "%d", &id) && m.decode(value) {
			collections.Put(&s.Moves, image.PartitionKey{Topic: topic, ID: id}, m)
		}
	default:
		var broker int32
		if scan(subject, "%d", &broker) {
			s.decodeOfBroker(kind, broker, value)
		}
	}
}

// decodeOfBroker adds a goal that concerns one broker.
func (s *State) decodeOfBroker(kind string, broker int32, value string) {
	switch kind {
	case "drain":
		collections.Put(&s.Drain, broker, true)
		if value == repairValue {
			collections.Put(&s.Repair, broker, true)
		}
	case "demote":
		collections.Put(&s.Demote, broker, true)
	case "return":
		collections.Put(&s.Return, broker, true)
	case "relieve":
		if relief, ok := decodeRelief(value); ok {
			collections.Put(&s.Relieve, broker, relief)
		}
	case "relieved":
		if relief, ok := decodeRelief(value); ok {
			collections.Put(&s.Relieved, broker, relief)
		}
	}
}

// scan is fmt.Sscanf, and reports whether it has read all values.
func scan(text, format string, into ...any) bool {
	_, err := fmt.Sscanf(text, format, into...)
	return err == nil
}

// Records returns the records that replace the state of an image with this one. They leave the policies as they are.
func (s State) Records(img *image.Image) (recs []records.Record) {
	before := Read(img).encode()
	after := s.encode()

	// For some keys, what was read does not show what is stored. An earlier release may have left the confirmation under
	// the other key or under both, a move without an origin, or an origin without a move.
	mayDiffer := func(name, _ string) bool {
		return name == PolicyConfirmed || name == PolicyConfirmedExempting || strings.HasPrefix(name, originPrefix)
	}
	maps.DeleteFunc(before, mayDiffer)
	for key, value := range ownstate.OfBalancer(img) {
		if name, ours := strings.CutPrefix(key, prefix); ours && mayDiffer(name, value) {
			before[name] = value
		}
	}

	for _, key := range slices.Sorted(maps.Keys(before)) {
		if _, stays := after[key]; !stays {
			recs = append(recs, record(prefix+key, "", false))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(after)) {
		if after[key] != before[key] {
			recs = append(recs, record(prefix+key, after[key], true))
		}
	}
	return recs
}

// record returns the record that sets a key to a value. If set is false, the record deletes the key.
func record(key, value string, set bool) records.Record {
	r := ownstate.Record(key, nil)
	if set {
		r.Value = &value
	}
	return r
}

// encode returns the configs of the state, without their prefix.
func (s State) encode() map[string]string {
	configs := map[string]string{}
	s.encodeBrokerGoals(configs)
	s.encodeTopicGoals(configs)
	s.encodeDisks(configs)

	// The settings of the goals end with the last goal.
	if s.HasGoal() {
		s.encodeSettings(configs)
	}
	if s.Policies.Automatic() && s.PolicyConfirmed != 0 {
		configs[PolicyConfirmed] = fmt.Sprint(s.PolicyConfirmed)
	}

	for at, m := range s.Moves {
		configs[moveKey(at)] = m.encode()
		configs[originKey(at)] = m.encodeOrigin()
	}
	if s.Throttle.Ours != "" {
		configs["throttle"] = s.Throttle.Ours + " " + s.Throttle.Previous
	}
	return configs
}

// encodeBrokerGoals adds the drains, demotions and reliefs to configs.
func (s State) encodeBrokerGoals(configs map[string]string) {
	for id := range s.Drain {
		value := "true"
		if s.Repair[id] {
			value = repairValue
		}
		configs[fmt.Sprint("drain.", id)] = value
	}
	for id := range s.Demote {
		configs[fmt.Sprint("demote.", id)] = "true"
	}
	for id := range s.Return {
		configs[fmt.Sprint("return.", id)] = "true"
	}
	for id, relief := range s.Relieve {
		configs[fmt.Sprint("relieve.", id)] = relief.encode()
	}
	for id, relief := range s.Relieved {
		configs[fmt.Sprint("relieved.", id)] = relief.encode()
	}
}

// encodeTopicGoals adds the replication factors and the rebalance to configs.
func (s State) encodeTopicGoals(configs map[string]string) {
	for topic, factor := range s.Factors {
		configs["factor."+topic.String()] = strconv.Itoa(factor)
	}

	if !s.Rebalance {
		return
	}
	if s.Scope == (Scope{}) {
		configs["even"] = "true"
		return
	}
	// A scope has a key of its own. Under the key "even", a release with level 1 would rebalance all topics.
	configs["even.in"] = s.Scope.Topics + " " + s.Scope.Except
}

// encodeSettings adds what applies to all goals to configs.
func (s State) encodeSettings(configs map[string]string) {
	if s.AcceptStalls {
		configs["stalls"] = "true"
	}
	if s.Rate != 0 {
		configs["rate"] = fmt.Sprint(s.Rate)
	}
	if s.MaxFillPercent != 0 {
		configs["fill"] = fmt.Sprint(s.MaxFillPercent)
	}
	if s.Confirmed != 0 {
		configs["confirmed"] = fmt.Sprint(s.Confirmed)
	}
	if s.Planned != (Work{}) {
		configs["planned"] = fmt.Sprint(s.Planned.Moves, s.Planned.Bytes, s.Planned.Sized, s.Planned.Offset)
	}
}
