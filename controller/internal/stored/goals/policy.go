package goals

// This file names, parses and stores the cluster's policies, and the protections of topics against deletion.
// docs/operate/policies.md says what they do. Package policies acts on those that move replicas, and package plan enforces the
// limits and protections.

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
	"yakt/records/text/printed"
)

// Policy is a rule that an operator has given the cluster. The value of each is a positive number, or 0 while it is off.
type Policy int

const (
	// RepairAfter is the milliseconds for which a broker must be dead until it is drained.
	RepairAfter Policy = iota
	// RelieveAbove is the percentage from which on replicas are moved off a disk.
	RelieveAbove
	// WarnAbove is the percentage from which on a disk counts as filling up.
	WarnAbove
	// MoveRate is the bytes a second that each broker may receive for moves, unless a goal has a rate.
	MoveRate
	// MinFactor is the lowest replication factor of a new partition.
	MinFactor
	// MaxPerTopic limits the partitions of one topic.
	MaxPerTopic
	// MaxPerBroker limits the replicas of one broker.
	MaxPerBroker
	// MaxPartitions limits the partitions of the cluster.
	MaxPartitions
	// DemoteAfter is the milliseconds for which a broker must be stalled until it is demoted.
	DemoteAfter
	// MaxShutdownDelay is the milliseconds for which a controlled shutdown that would block writes may be delayed.
	MaxShutdownDelay
	// HoldUntil is the time, in milliseconds since 1970, before which no policy starts a move. It has a command of
	// its own, and must follow the policies that are set by name.
	HoldUntil
	numPolicies
)

// Policies has the value of each policy.
type Policies [numPolicies]int64

const (
	// defaultWarnAbove is the percentage from which on a disk counts as filling up, unless a policy sets another.
	defaultWarnAbove = 85
	// MaxRelieveAbove is the highest value of relieve.above.
	MaxRelieveAbove = 98
	// LongestWait limits repair.after, and the time for which automatic moves are held off.
	LongestWait = 30 * 24 * time.Hour
	// LongestShutdownDelay limits max.shutdown.delay. After five minutes, a broker stops without handing over its partitions.
	LongestShutdownDelay = 4 * time.Minute
)

// definitions has the name of each policy, its unit, and its lowest and highest value.
var definitions = [numPolicies]struct {
	name        string
	unit        unit
	least, most int64
}{
	RepairAfter:   {"repair.after", duration("30m"), time.Second.Milliseconds(), LongestWait.Milliseconds()},
	RelieveAbove:  {"relieve.above", percent, 10, MaxRelieveAbove},
	WarnAbove:     {"warn.above", percent, 10, 99},
	MoveRate:      {"move.rate", rate, printed.MinRate, printed.MaxRate},
	MinFactor:     {"min.replication.factor", number, 1, math.MaxInt16},
	MaxPerTopic:   {"max.partitions.per.topic", number, 1, math.MaxInt32},
	MaxPerBroker:  {"max.partitions.per.broker", number, 1, math.MaxInt32},
	MaxPartitions: {"max.partitions", number, 1, math.MaxInt32},

	DemoteAfter:      {"demote.after", duration("20s"), (5 * time.Second).Milliseconds(), time.Hour.Milliseconds()},
	MaxShutdownDelay: {"max.shutdown.delay", duration("2m"), time.Second.Milliseconds(), LongestShutdownDelay.Milliseconds()},

	HoldUntil: {"hold.until", moment, 1, math.MaxInt64},
}

// policyKeys has the key of each policy.
var policyKeys = func() (keys [numPolicies]stored.Key[int64]) {
	for p, definition := range definitions {
		keys[p] = stored.Policy(definition.name)
	}
	return keys
}()

func (p Policy) String() string { return definitions[p].name }

// Text returns a value of the policy as people write it.
func (p Policy) Text(value int64) string { return definitions[p].unit.format(value) }

// Settable returns the policies that an operator sets by name, which are all but HoldUntil.
func Settable() (all []Policy) {
	for p := range HoldUntil {
		all = append(all, p)
	}
	return all
}

// ParsePolicy returns the policy with a name, and the value of a text. The text "off" is 0.
func ParsePolicy(name, text string) (Policy, int64, error) {
	p, err := settableByName(name)
	if err != nil {
		return 0, 0, err
	}

	text = strings.TrimSpace(text)
	if strings.EqualFold(text, "off") {
		return p, 0, nil
	}

	definition := definitions[p]
	value, err := definition.unit.parse(text)
	if err != nil || value < definition.least || value > definition.most {
		return 0, 0, fmt.Errorf("%.40q is not a valid value for %s; use a value from %s to %s, such as %s, or off",
			text, p, p.Text(definition.least), p.Text(definition.most), definition.unit.example)
	}
	return p, value, nil
}

// settableByName returns the policy with a name, or an error that lists the names.
func settableByName(name string) (Policy, error) {
	var names []string
	for _, p := range Settable() {
		if p.String() == name {
			return p, nil
		}
		names = append(names, p.String())
	}
	return 0, fmt.Errorf("there is no policy %.60q; use one of %s", name, strings.Join(names, ", "))
}

// In returns the value of the policy in an image.
func (p Policy) In(img *image.Image) int64 { return max(policyKeys[p].OrZero(img), 0) }

// Decode returns the value of a stored text. A text that is no positive number means that the policy is off.
func (p Policy) Decode(text string) int64 {
	value, _ := policyKeys[p].Decode(text)
	return max(value, 0)
}

// Record returns the record that stores a value of the policy. For 0, it deletes the key.
func (p Policy) Record(value int64) records.Record {
	return policyKeys[p].SetOrDelete(value, value != 0)
}

// PolicyOf returns the policy that is stored under a key, if there is one.
func PolicyOf(key string) (Policy, bool) {
	i := slices.IndexFunc(policyKeys[:], func(k stored.Key[int64]) bool { return k.Name == key })
	return Policy(i), i >= 0
}

// ReadPolicies returns the policies of an image.
func ReadPolicies(img *image.Image) (all Policies) {
	for p := range numPolicies {
		all[p] = p.In(img)
	}
	return all
}

// HasPolicies reports whether an image has any policy, protection or exemption. A hold alone does not count.
func HasPolicies(img *image.Image) bool {
	all := ReadPolicies(img)
	all[HoldUntil] = 0
	return all != Policies{} || stored.Protections.Any(img) || stored.Exemptions.Any(img)
}

// Automatic reports whether a policy is on that moves replicas or leaders.
func (p Policies) Automatic() bool { return p[RepairAfter]+p[RelieveAbove]+p[DemoteAfter] > 0 }

// Threshold returns the percentage from which on a disk counts as filling up.
func (p Policies) Threshold() int {
	switch {
	case p[WarnAbove] != 0:
		return int(p[WarnAbove])
	case p[RelieveAbove] != 0:
		return int(min(p[RelieveAbove], defaultWarnAbove))
	default:
		return defaultWarnAbove
	}
}

// HoldLeft returns for how long automatic moves are still held off.
func (p Policies) HoldLeft(now time.Time) time.Duration {
	until := time.UnixMilli(p[HoldUntil])
	return max(until.Sub(now), 0)
}

// Protections returns the names and patterns of the topics that cannot be deleted, in order.
func Protections(img *image.Image) []string { return slices.Collect(stored.Protections.Subjects(img)) }

// Protect returns the record that adds or removes a protection.
func Protect(pattern string, on bool) records.Record {
	return stored.Protections.Of(pattern).SetOrDelete(true, on)
}

// Exempt returns the record that adds or removes an exemption.
func Exempt(pattern string, on bool) records.Record {
	return stored.Exemptions.Of(pattern).SetOrDelete(true, on)
}

// IsPolicyConfirmation reports whether a key is one of those that store State.PolicyConfirmed.
func IsPolicyConfirmation(key string) bool {
	return key == stored.PoliciesConfirmed.Name || key == stored.PoliciesConfirmedExempting.Name
}
