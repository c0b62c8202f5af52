package goals

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/records"
)

// Policy is a rule that an operator has given the cluster. Each is a positive number, or 0 while it is off.
type Policy int

// The policies.
const (
	RepairAfter  Policy = iota // milliseconds
	RelieveAbove               // percent
	WarnAbove                  // percent
	MoveRate                   // bytes a second
	MinFactor
	MaxPerTopic
	MaxPerBroker
	MaxPartitions
	HoldUntil // milliseconds since 1970; it has a command of its own
	numPolicies
)

// Policies has the value of each policy.
type Policies [numPolicies]int64

const (
	policyPrefix  = "policy."
	protectPrefix = prefix + policyPrefix + "protect."
	// PolicyConfirmed is the key of State.PolicyConfirmed, after the prefix of all keys.
	PolicyConfirmed = policyPrefix + "confirmed"

	defaultWarnAbove = 85
	// ReliefMargin is how many percent below its threshold a relief brings a disk.
	ReliefMargin = 5
)

var definitions = [numPolicies]struct {
	name        string
	unit        unit
	least, most int64
}{
	RepairAfter:   {"repair.after", duration, 1000, LongestWait.Milliseconds()},
	RelieveAbove:  {"relieve.above", percent, 10, 98},
	WarnAbove:     {"warn.above", percent, 10, 99},
	MoveRate:      {"move.rate", rate, MinRate, MaxRate},
	MinFactor:     {"min.replication.factor", number, 1, math.MaxInt16},
	MaxPerTopic:   {"max.partitions.per.topic", number, 1, math.MaxInt32},
	MaxPerBroker:  {"max.partitions.per.broker", number, 1, math.MaxInt32},
	MaxPartitions: {"max.partitions", number, 1, math.MaxInt32},
	HoldUntil:     {"hold.until", moment, 1, math.MaxInt64},
}

// LongestWait limits repair.after, and the time for which automatic moves are held off.
const LongestWait = 30 * 24 * time.Hour

func (p Policy) String() string { return definitions[p].name }

// Text returns a value as people write it.
func (p Policy) Text(value int64) string { return definitions[p].unit.format(value) }

// Settable returns the policies that an operator sets by name.
func Settable() (all []Policy) {
	for p := range HoldUntil {
		all = append(all, p)
	}
	return all
}

// ParsePolicy returns the policy with a name, and the value of a text. The text "off" is 0.
func ParsePolicy(name, text string) (Policy, int64, error) {
	all := Settable()
	i := slices.IndexFunc(all, func(p Policy) bool { return p.String() == name })
	if i < 0 {
		return 0, 0, fmt.Errorf("there is no policy %.60q; use one of %s", name,
			strings.ReplaceAll(strings.Trim(fmt.Sprint(all), "[]"), " ", ", "))
	}
	p, d := all[i], definitions[all[i]]
	if text = strings.TrimSpace(text); strings.EqualFold(text, "off") {
		return p, 0, nil
	}
	value, err := d.unit.parse(text)
	if err != nil || value < d.least || value > d.most {
		return 0, 0, fmt.Errorf("%.40q is no value for %s; use one from %s to %s, such as %s, or off",
			text, p, p.Text(d.least), p.Text(d.most), d.unit.example)
	}
	return p, value, nil
}

var policyKeys = func() (keys [numPolicies]string) {
	for p, d := range definitions {
		keys[p] = prefix + policyPrefix + d.name
	}
	return keys
}()

// In returns the value that an image stores.
func (p Policy) In(img *image.Image) int64 {
	text, _ := img.Config(image.ConfigBroker, Resource, policyKeys[p])
	return p.Decode(text)
}

// Decode returns a stored value.
func (Policy) Decode(text string) int64 {
	if text == "" {
		return 0
	}
	value, _ := parseNumber(text)
	return max(value, 0)
}

// Record returns the record that stores a value.
func (p Policy) Record(value int64) records.Record {
	return record(policyKeys[p], strconv.FormatInt(value, 10), value != 0)
}

// PolicyOf returns the policy that has a key.
func PolicyOf(key string) (Policy, bool) {
	i := slices.Index(policyKeys[:], key)
	return Policy(i), i >= 0
}

// ReadPolicies returns the policies of an image.
func ReadPolicies(img *image.Image) (all Policies) {
	for p := range numPolicies {
		all[p] = p.In(img)
	}
	return all
}

// Automatic reports whether a policy may move replicas.
func (p Policies) Automatic() bool { return p[RepairAfter]+p[RelieveAbove] > 0 }

// Threshold returns the percentage from which on a disk counts as filling up.
func (p Policies) Threshold() int {
	return int(cmp.Or(p[WarnAbove], min(cmp.Or(p[RelieveAbove], 100), defaultWarnAbove)))
}

// HoldLeft returns for how long automatic moves are still held off.
func (p Policies) HoldLeft(now time.Time) time.Duration {
	return max(time.UnixMilli(p[HoldUntil]).Sub(now), 0)
}

// Protections returns the names and patterns of the topics that cannot be deleted, in order.
func Protections(img *image.Image) (patterns []string) {
	for key := range img.Configs(image.ConfigBroker, Resource) {
		if pattern, ok := ProtectionOf(key); ok {
			patterns = append(patterns, pattern)
		}
	}
	return patterns
}

// ProtectionOf returns the name or pattern that a key protects.
func ProtectionOf(key string) (pattern string, ok bool) { return strings.CutPrefix(key, protectPrefix) }

// Protect returns the record that adds or removes a protection.
func Protect(pattern string, on bool) records.Record {
	return record(protectPrefix+pattern, "true", on)
}

// record returns the record that sets a key, or deletes it.
func record(key, value string, set bool) records.Record {
	r := &records.Config{ResourceType: image.ConfigBroker, ResourceName: Resource, Name: key}
	if set {
		r.Value = &value
	}
	return r
}

// HasPolicies reports whether an image has any policy or protection.
func HasPolicies(img *image.Image) bool {
	all := ReadPolicies(img)
	all[HoldUntil] = 0
	return all != Policies{} || Protections(img) != nil
}

// Relief is the goal to take replicas off a log directory.
type Relief struct {
	Keep int64 // the bytes of replicas that may stay
	// Space is what the replicas and the free space must add up to afterwards. If the sum has fallen below it, the
	// moves have freed nothing: the old replicas are not deleted yet, or the new ones share the file system.
	Space int64
	Dir   string
}

func (r Relief) encode() string { return fmt.Sprintf("%d %d %q", r.Keep, r.Space, r.Dir) }

func (r *Relief) decode(text string) bool { return scan(text, "%d %d %q", &r.Keep, &r.Space, &r.Dir) }

// EndRelief removes that goal of a broker, and remembers what it was to achieve.
func (s *State) EndRelief(broker int32) {
	Put(&s.Relieved, broker, s.Relieve[broker])
	delete(s.Relieve, broker)
}

// IsAutomatic reports whether only a policy takes replicas off a broker.
func (s State) IsAutomatic(broker int32) bool {
	_, relieves := s.Relieve[broker]
	return s.Repair[broker] || relieves && !s.Drain[broker]
}

// PoliciesPaused reports whether automatic moves wait for an operator.
func (s State) PoliciesPaused(img *image.Image) bool {
	return s.Policies.Automatic() && (s.PolicyConfirmed == 0 || img.ContinuationAfter(s.PolicyConfirmed) != nil || s.Paused(img))
}
