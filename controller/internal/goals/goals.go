// Package goals stores the state of the balancer in the metadata: what operators have asked for, their policies, and
// which moves and throttles are the balancer's own.
//
// The state is a set of configs of a broker that does not exist. Every broker and Apache's
// controller can read such records, and ignore them. docs/formats.md lists the keys.
package goals

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/image"
	"yakt/records"
)

const (
	// BrokerID is the broker whose configs hold the state.
	BrokerID = math.MaxInt32
	// Resource is its name among the configs.
	Resource = "2147483647"
	// Feature is in the registration of each controller that knows goals.
	Feature = "yakt.balance"
	// Level is the version of Feature in this release. A release with level 1 would misread Move.Then, and knows no Scope.
	// One below level 3 knows no policies.
	Level = 3
	// None stands for no broker.
	None = -1

	prefix = Feature + "."
	// repairValue is the value of a drain that a policy has set.
	repairValue = "repair"
)

// State is all that the balancer stores. The zero value is none.
type State struct {
	Drain, Demote map[int32]bool
	Rebalance     bool
	Scope         Scope                // of Even
	Factors       map[records.UUID]int // by topic
	Return        map[int32]bool       // brokers whose demotion is undone, until they have their leaders back

	Repair   map[int32]bool   // the drains that a policy has set
	Relieve  map[int32]Relief // goals that only a policy sets
	Relieved map[int32]Relief // those that have ended, until their disks are clearly below the threshold

	Policies        Policies // Records leaves them as they are
	PolicyConfirmed int32    // as Confirmed, for the policies that move replicas

	Rate           int64 // bytes a second; 0: the default
	MaxFillPercent int   // percent of a log directory that moves may fill; 0: the default
	AcceptStalls   bool  // partitions may move although they take no writes meanwhile
	Confirmed      int32 // the leader epoch in which an operator last asked for the goals; 0: paused
	Planned        Work  // at that time

	Moves    map[Partition]Move
	Throttle Throttle
}

// Work is the copying that an operator has agreed to.
type Work struct {
	Moves  int
	Bytes  int64
	Sized  bool  // the preview had sizes, so nothing moves without them
	Offset int64 // of the preview; it tells a goal that is set again from the earlier one
}

// Partition names a partition.
type Partition struct {
	Topic records.UUID
	ID    int32
}

// Compare orders partitions.
func (p Partition) Compare(o Partition) int {
	return cmp.Or(slices.Compare(p.Topic[:], o.Topic[:]), cmp.Compare(p.ID, o.ID))
}

func (p Partition) key() string { return fmt.Sprintf("move.%s.%d", p.Topic, p.ID) }

// Throttle is the rate that the balancer has set for all brokers, and the one before; "" is none.
type Throttle struct{ Ours, Previous string }

// Read returns the state in an image. The caller may change it.
func Read(img *image.Image) State {
	var s State
	for key, value := range img.Configs(image.ConfigBroker, Resource) {
		s.Decode(key, value)
	}
	return s
}

// Stored reports whether an image has any state.
func Stored(img *image.Image) bool {
	for key := range img.Configs(image.ConfigBroker, Resource) {
		if IsKey(key) {
			return true
		}
	}
	return false
}

// HasWork reports whether an image has a goal, a move or a throttle.
func HasWork(img *image.Image) bool {
	for key := range img.Configs(image.ConfigBroker, Resource) {
		if IsKey(key) && !strings.HasPrefix(key, prefix+policyPrefix) && !strings.HasPrefix(key, prefix+"relieved.") {
			return true
		}
	}
	return false
}

// IsKey reports whether a config is one of the balancer.
func IsKey(key string) bool { return strings.HasPrefix(key, prefix) }

// Draining reports whether a broker is to get nothing new.
func Draining(img *image.Image, broker int32) bool {
	_, ok := img.Config(image.ConfigBroker, Resource, prefix+"drain."+strconv.Itoa(int(broker)))
	return ok
}

// MoveOf returns the balancer's move of a partition.
func MoveOf(img *image.Image, at Partition) (Move, bool) {
	var s State
	if value, ok := img.Config(image.ConfigBroker, Resource, prefix+at.key()); ok {
		s.Decode(prefix+at.key(), value)
	}
	m, ok := s.Moves[at]
	return m, ok
}

// OfBrokers returns a state with only the drains and demotions. It reads no move.
func OfBrokers(img *image.Image) State {
	var s State
	for key, value := range img.Configs(image.ConfigBroker, Resource) {
		if key >= prefix+"even" { // the keys are in order
			break
		}
		s.Decode(key, value)
	}
	return State{Drain: s.Drain, Demote: s.Demote}
}

// HasGoal reports whether an operator or a policy has asked for anything.
func (s State) HasGoal() bool {
	return len(s.Drain)+len(s.Demote)+len(s.Factors)+len(s.Relieve) > 0 || s.Rebalance
}

// Rebalances reports whether a rebalance covers a topic.
func (s State) Rebalances(topic string) bool { return s.Rebalance && s.Scope.Covers(topic) }

// BytesPerSecond returns what each broker may receive.
func (s State) BytesPerSecond() int64 { return cmp.Or(s.Rate, s.Policies[MoveRate], defaultRate) }

// DiskLimit returns the percentage of a log directory that moves may fill. By default, no move causes a relief.
func (s State) DiskLimit() int { return cmp.Or(s.MaxFillPercent, s.PolicyLimit()) }

// PolicyLimit is DiskLimit for the moves of a policy. An operator's goal can lower it, but not raise it.
func (s State) PolicyLimit() int {
	return min(cmp.Or(s.MaxFillPercent, 100), int(cmp.Or(s.Policies[RelieveAbove], 100))-ReliefMargin, defaultDiskLimit)
}

// Throttling reports whether moves or throttles remain.
func (s State) Throttling() bool { return len(s.Moves) > 0 || s.Throttle != Throttle{} }

// Continued reports whether a restore, a recovery or a migration has happened since the goals were
// confirmed. The cluster may then be another one than the operator had in mind.
func (s State) Continued(img *image.Image) bool {
	return s.Confirmed != 0 && img.ContinuationAfter(s.Confirmed) != nil
}

// Paused reports whether the goals wait for an operator.
func (s State) Paused(img *image.Image) bool {
	return s.HasGoal() && (s.Confirmed == 0 || s.Continued(img))
}

// Decode adds one config to the state. It skips what it does not understand.
func (s *State) Decode(key, value string) {
	if p, ok := PolicyOf(key); ok {
		s.Policies[p] = p.Decode(value)
		return
	}
	_, protects := ProtectionOf(key)
	key, ours := strings.CutPrefix(key, prefix)
	if !ours || protects {
		return
	}
	kind, rest, _ := strings.Cut(key, ".")
	name, partition, _ := strings.Cut(rest, ".")
	topic, _ := records.ParseUUID(name)
	var id int32
	var factor int
	var m Move
	var relief Relief
	switch {
	case kind == "drain" && scan(name, "%d", &id):
		if Put(&s.Drain, id, true); value == repairValue {
			Put(&s.Repair, id, true)
		}
	case kind == "relieve" && scan(name, "%d", &id) && relief.decode(value):
		Put(&s.Relieve, id, relief)
	case kind == "relieved" && scan(name, "%d", &id) && relief.decode(value):
		Put(&s.Relieved, id, relief)
	case key == PolicyConfirmed:
		scan(value, "%d", &s.PolicyConfirmed)
	case kind == "demote" && scan(name, "%d", &id):
		Put(&s.Demote, id, true)
	case kind == "return" && scan(name, "%d", &id):
		Put(&s.Return, id, true)
	case kind == "factor" && scan(value, "%d", &factor) && factor > 0:
		Put(&s.Factors, topic, factor)
	case kind == "move" && scan(partition, "%d", &id) && m.decode(value):
		Put(&s.Moves, Partition{topic, id}, m)
	case key == "even":
		s.Rebalance = true
	case key == "even.in": // level 1 would take a scope under the key "even" for all topics
		s.Rebalance = true
		s.Scope.Topics, s.Scope.Except, _ = strings.Cut(value, " ")
	case key == "stalls":
		s.AcceptStalls = true
	case key == "rate":
		scan(value, "%d", &s.Rate)
	case key == "fill":
		scan(value, "%d", &s.MaxFillPercent)
	case key == "confirmed":
		scan(value, "%d", &s.Confirmed)
	case key == "planned":
		scan(value, "%d %d %t %d", &s.Planned.Moves, &s.Planned.Bytes, &s.Planned.Sized, &s.Planned.Offset)
	case key == "throttle":
		s.Throttle.Ours, s.Throttle.Previous, _ = strings.Cut(value, " ")
	}
}

func scan(text, format string, into ...any) bool {
	_, err := fmt.Sscanf(text, format, into...)
	return err == nil
}

// Put sets an element of a map that may be nil.
func Put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

// encode returns the configs of the state, without their prefix. What belongs to goals ends with
// the last one.
func (s State) encode() map[string]string {
	all := map[string]string{}
	set := func(wanted bool, key, value string) {
		if wanted {
			all[key] = value
		}
	}
	for id := range s.Drain {
		all[fmt.Sprint("drain.", id)] = "true"
		set(s.Repair[id], fmt.Sprint("drain.", id), repairValue)
	}
	for id, r := range s.Relieve {
		all[fmt.Sprint("relieve.", id)] = r.encode()
	}
	for id, r := range s.Relieved {
		all[fmt.Sprint("relieved.", id)] = r.encode()
	}
	set(s.Policies.Automatic() && s.PolicyConfirmed != 0, PolicyConfirmed, fmt.Sprint(s.PolicyConfirmed))
	for id := range s.Demote {
		all[fmt.Sprint("demote.", id)] = "true"
	}
	for id := range s.Return {
		all[fmt.Sprint("return.", id)] = "true"
	}
	for topic, factor := range s.Factors {
		all["factor."+topic.String()] = strconv.Itoa(factor)
	}
	for at, m := range s.Moves {
		all[at.key()] = m.encode()
	}
	set(s.Rebalance && s.Scope == Scope{}, "even", "true")
	set(s.Rebalance && s.Scope != Scope{}, "even.in", s.Scope.Topics+" "+s.Scope.Except)
	set(s.Throttle.Ours != "", "throttle", s.Throttle.Ours+" "+s.Throttle.Previous)
	if s.HasGoal() {
		set(s.AcceptStalls, "stalls", "true")
		set(s.Rate != 0, "rate", fmt.Sprint(s.Rate))
		set(s.MaxFillPercent != 0, "fill", fmt.Sprint(s.MaxFillPercent))
		set(s.Confirmed != 0, "confirmed", fmt.Sprint(s.Confirmed))
		w := s.Planned
		set(w != Work{}, "planned", fmt.Sprint(w.Moves, w.Bytes, w.Sized, w.Offset))
	}
	return all
}

// SameGoals reports whether two states differ at most in their moves and throttles.
func (s State) SameGoals(o State) bool {
	s.Moves, s.Throttle, o.Moves, o.Throttle = nil, Throttle{}, nil, Throttle{}
	return s.Policies == o.Policies && maps.Equal(s.encode(), o.encode())
}

// Records returns the records that replace the state of an image.
func (s State) Records(img *image.Image) (recs []records.Record) {
	before, after := Read(img).encode(), s.encode()
	for _, key := range slices.Sorted(maps.Keys(before)) {
		if _, stays := after[key]; !stays {
			recs = append(recs, record(prefix+key, "", false))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(after)) {
		if value := after[key]; value != before[key] {
			recs = append(recs, record(prefix+key, value, true))
		}
	}
	return recs
}

// Scope limits a rebalance to some topics. Each field has names or patterns with * and ?, separated by
// commas. The zero value covers all topics.
type Scope struct{ Topics, Except string }

// Covers reports whether a topic belongs to the scope.
func (s Scope) Covers(topic string) bool {
	return (s.Topics == "" || Matches(s.Topics, topic)) && (s.Except == "" || !Matches(s.Except, topic))
}

// Matches reports whether one of some patterns matches a topic.
func Matches(patterns, topic string) bool {
	return slices.ContainsFunc(strings.Split(patterns, ","), func(pattern string) bool {
		matches, _ := path.Match(pattern, topic) // only valid ones are stored
		return matches
	})
}

var topicPattern = regexp.MustCompile(`^[\w.*?-]{1,249}$`)

// IsPattern reports whether a text is the name of a topic, or a pattern.
func IsPattern(text string) bool { return topicPattern.MatchString(text) }

// MatchesAny reports whether a pattern is valid, and matches a topic of an image.
func MatchesAny(img *image.Image, pattern string) bool {
	if _, exists := img.TopicByName(pattern); exists || !strings.ContainsAny(pattern, "*?") || !IsPattern(pattern) {
		return exists
	}
	for t := range img.Topics() {
		if Matches(pattern, t.Name) {
			return true
		}
	}
	return false
}
