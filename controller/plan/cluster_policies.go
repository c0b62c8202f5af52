package plan

// This file stores an operator's policies, which Kafka does not have. A policy lets the balancer move replicas on its
// own, limits new partitions, or protects topics against deletion. Package goals keeps them in config records.
//
// This file also enforces the protections. topic_partitionlimits.go enforces the limits.

import (
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
	"yakt/records/text/printed"
	"yakt/records/text/shell"
)

// PolicyChange is the request of [ChangePolicies].
type PolicyChange struct {
	// Set has the new values of policies by name, as people write them. The value "off" removes a policy.
	Set map[string]string
	// Protect and Unprotect add and remove protections. Each element is the name of a topic, or a pattern with * and ?.
	Protect, Unprotect []string
	// Exempt and Unexempt add and remove exemptions from automatic moves, in the same form.
	Exempt, Unexempt []string
	// Hold says for how long no automatic move starts, such as "2h". The value "off" ends a hold, and "" leaves it.
	Hold string
}

const (
	// maxProtections limits the protected names and patterns together, in the cluster and in one request. The same limits
	// apply to exemptions.
	maxProtections = 2000
	// maxPatterns limits the patterns among them, because each deleted topic is matched against each pattern.
	maxPatterns = 100
)

// ChangePolicies changes some policies, all or nothing. A caller may repeat it.
//
// unenforceable is nil, unless a real node has the id under which policies are stored. Then it is the refusal for a
// change that sets one. It is always possible to remove a policy, and to begin or end a hold, which keeps automatic
// moves from starting.
func ChangePolicies(v *View, c PolicyChange, unenforceable *Refusal) Result {
	for _, op := range []access.Operation{access.Alter, access.AlterConfigs} {
		if denied := v.needs(op, access.Cluster); denied != nil {
			return Result{Refusal: denied}
		}
	}

	recs, refused := v.policyRecords(c)
	if refused != nil {
		return Result{Refusal: refused}
	}
	_, protectionRecs, refused := protections.records(goals.Protections(v.Image), c.Protect, c.Unprotect)
	if refused != nil {
		return Result{Refusal: refused}
	}
	recs = append(recs, protectionRecs...)

	if unenforceable != nil && slices.ContainsFunc(recs, setsPolicy) {
		return Result{Refusal: unenforceable}
	}
	return Result{Records: append(recs, v.afterRecords(recs).forgetDemotions()...)}
}

// setsPolicy reports whether a record of ChangePolicies stores a value. The time at which a hold ends does not count, nor
// does the confirmation, which moves to another key when the last exemption is removed.
func setsPolicy(rec records.Record) bool {
	config := rec.(*records.Config)
	policy, _ := goals.PolicyOf(config.Name)
	return config.Value != nil && policy != goals.HoldUntil && !goals.IsPolicyConfirmation(config.Name)
}

// policyRecords returns the records for the fields Set, Hold, Exempt and Unexempt of a change.
func (v *View) policyRecords(change PolicyChange) ([]records.Record, *Refusal) {
	state := goals.Read(v.Image)
	before := state.Policies // This copies the array.

	for _, name := range slices.Sorted(maps.Keys(change.Set)) {
		policy, value, err := goals.ParsePolicy(name, change.Set[name])
		if err != nil {
			return nil, refuse(kerr.InvalidRequest, "Nothing has changed: %v.", err)
		}
		state.Policies[policy] = value

		// The state remembers earlier attempts to free space on full disks. Setting this policy forgets them, so an
		// operator can have an attempt repeated although it has gained nothing.
		if policy == goals.RelieveAbove {
			state.Relieved = nil
		}
	}

	if change.Hold != "" {
		holdUntil, refused := v.endOfHold(change.Hold)
		if refused != nil {
			return nil, refused
		}
		state.Policies[goals.HoldUntil] = holdUntil
	}

	// PolicyConfirmed is the quorum's leader epoch in which an operator confirmed the policies that move replicas. A later
	// restore or migration pauses them. Turning on the first one confirms them. Any other change leaves a pause in place.
	if !before.Automatic() {
		state.PolicyConfirmed = v.Image.Epoch()
	}

	exempt, recs, refused := exemptions.records(state.Exemptions, change.Exempt, change.Unexempt)
	if refused != nil {
		return nil, refused
	}
	state.Exemptions = exempt

	for policy, value := range state.Policies {
		if value != before[policy] {
			recs = append(recs, goals.Policy(policy).Record(value))
		}
	}
	// These records store the rest of the state. They leave out the policies themselves.
	return append(recs, state.Records(v.Image)...), nil
}

// endOfHold returns the time at which a requested hold ends, in milliseconds since 1970, or 0 for no hold.
func (v *View) endOfHold(hold string) (int64, *Refusal) {
	if strings.EqualFold(hold, "off") {
		return 0, nil
	}

	duration, err := printed.ParseDuration(hold)
	if err != nil || duration < 0 || duration > goals.LongestWait {
		return 0, refuse(kerr.InvalidRequest,
			"%.40q is not a duration of up to 30 days; write it as 90m, 2h or 1d, or use off.", hold)
	}
	if duration == 0 {
		return 0, nil
	}
	return v.Now.Add(duration).UnixMilli(), nil
}

// topicList is a kind of stored list of names and patterns.
type topicList struct {
	// adjective says what the topics of the list are.
	adjective string
	// record returns the record that adds or removes an entry.
	record func(entry string, on bool) records.Record
}

var (
	protections = topicList{adjective: "protected", record: goals.Protect}
	exemptions  = topicList{adjective: "exempt", record: goals.Exempt}
)

// records returns the records that add entries to a stored list and remove others, and the list after them. An entry that
// is in both ends up in the list.
func (l topicList) records(stored, add, remove []string) (after []string, recs []records.Record, _ *Refusal) {
	if len(add)+len(remove) > maxProtections {
		return nil, nil, l.tooLong()
	}
	for _, entry := range slices.Concat(add, remove) {
		if !goals.IsPattern(entry) { // A plain name passes too.
			return nil, nil, refuse(kerr.InvalidRequest, "%.300q is neither the name of a topic nor a pattern; "+
				"in a pattern, * stands for any text and ? for one character.", entry)
		}
	}

	after = slices.Clone(stored)
	for _, entry := range remove {
		i := slices.Index(after, entry)
		if i >= 0 {
			after = slices.Delete(after, i, i+1)
			recs = append(recs, l.record(entry, false))
		}
	}
	for _, entry := range add {
		if !slices.Contains(after, entry) {
			after = append(after, entry)
			recs = append(recs, l.record(entry, true))
		}
	}

	if len(after) > maxProtections || len(newProtection(after).patterns) > maxPatterns {
		return nil, nil, l.tooLong()
	}
	return after, recs, nil
}

func (l topicList) tooLong() *Refusal {
	return refuse(kerr.InvalidRequest, "At most %d names can be %s, and %d of them may be patterns.",
		maxProtections, l.adjective, maxPatterns)
}

// protection has the topics that cannot be deleted.
type protection struct {
	// names are the entries without a wildcard.
	names []string
	// patterns are the entries with * or ?.
	patterns []string
}

// newProtection divides the protected entries into names and patterns. The method check needs them sorted.
func newProtection(entries []string) protection {
	var p protection
	for _, entry := range entries {
		if strings.ContainsAny(entry, "*?") {
			p.patterns = append(p.patterns, entry)
		} else {
			p.names = append(p.names, entry)
		}
	}
	return p
}

// check refuses the deletion of a protected topic. The message names all entries that protect it, because the operator
// has to lift each of them.
func (p protection) check(topic string) *Refusal {
	var matching []string
	if _, ok := slices.BinarySearch(p.names, topic); ok {
		matching = append(matching, topic)
	}
	for _, pattern := range p.patterns {
		if goals.Matches(pattern, topic) {
			matching = append(matching, pattern)
		}
	}

	if len(matching) == 0 {
		return nil
	}
	return refuse(kerr.PolicyViolation, "Topic %s is protected against deletion; to lift that, run `%s`.",
		topic, shell.Command("protect", matching, "--undo"))
}
