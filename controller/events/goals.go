package events

// This file derives the events of the balancer and of policies. The balancer stores its goals, its limits, its running
// moves and the policies as configs of a reserved broker id (see package goals). Each change of those is a Config
// record, and a record without a value deletes its key. The history shows what such a record means, such as "the goal
// was reached", and hides the ones that are only bookkeeping.

import (
	"slices"
	"strconv"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/records"
)

// These are the values of Event.Request for a change of the balancer's state.
const (
	// operatorRequest is an operator's change of goals or policies.
	operatorRequest = "ChangeGoals"
	// balancerRequest is the balancer's own work.
	balancerRequest = "Balancer"
)

const (
	// protectName is the name of the value that has a pattern of protected topics, in a PolicyChanged.
	protectName = "protect"
	// exemptName is the same for topics that are exempt from automatic moves.
	exemptName = "exempt"
	// awaitedName is the name of the value that has the broker that has to catch up, in a BrokerDelayed.
	awaitedName = "awaitedBroker"
	// evidenceName is the name of the value that says why a policy has demoted a broker, in a GoalSet.
	evidenceName = "evidence"
)

// limitNames has the limits that apply to all goals. It maps each key to its name in requests.
var limitNames = map[string]string{stored.Rate.Name: "rate", stored.DiskLimit.Name: "diskLimit", stored.AcceptStalls.Name: "acceptStalls"}

// OfBalancer reports whether a config is the balancer's own business, and returns its event. Most
// are bookkeeping, and have none. before is the image without the record; later has the records that
// the same request has written after it.
func OfBalancer(before *image.Image, r *records.Config, later []records.Record, request string) (_ *Event, own bool) {
	goal, isState := report.GoalOf(before, r)
	if !isState {
		// The balancer also writes an ordinary config of topics: the list of their throttled replicas.
		isThrottle := request == balancerRequest && r.Name == goals.ListConfig
		return nil, isThrottle
	}

	if goal != nil && goal.Kind == report.GoalDrainDir && request == balancerRequest && r.Value != nil {
		return diskEmptiedEvent(before, r, *goal), true
	}
	if goal != nil && r.Value == nil && request == balancerRequest && withdrawsGrowth(before, *goal, later) {
		return goalEvent(GoalEnded, *goal), true
	}
	if goal != nil {
		return goalEvent(typeOfGoalChange(goal, r, request), *goal), true
	}
	if r.Name == image.LossKey {
		return lossEvent(request), true
	}
	if e := demotionEvent(before, r); e != nil {
		return e, true
	}
	if renamesConfirmation(before, r, later) {
		return nil, true
	}
	if value, ok := policyValue(before, r, request); ok {
		return &Event{Type: PolicyChanged, Values: []Value{value}}, true
	}
	if broker, delay, ok := stored.BeginsShutdownDelay(before, r); ok {
		awaited := Value{Name: awaitedName, After: new(strconv.Itoa(int(delay.Awaited)))}
		return &Event{Type: BrokerDelayed, Broker: &broker, Values: []Value{awaited}}, true
	}
	if r.Value != nil {
		return eventOfSetKey(before, r, later), true
	}
	return eventOfDeletedKey(before, r, later), true
}

// lossEvent returns the event of a request that changes the stored loss of metadata. The admission of brokers has none.
func lossEvent(request string) *Event {
	switch request {
	case "BeginLoss":
		return &Event{Type: LossObserved}
	case "AcceptLoss":
		return &Event{Type: LossAccepted}
	}
	return nil
}

// typeOfGoalChange says what it means that a record stores or deletes a goal.
func typeOfGoalChange(goal *report.Goal, r *records.Config, request string) Type {
	switch {
	case r.Value != nil:
		return GoalSet
	case request == operatorRequest:
		return GoalUndone
	case request == balancerRequest && goal.Broker == nil:
		// The balancer deletes a rebalance, or a new replication factor, once it is reached.
		return GoalReached
	}
	return GoalEnded
}

// withdrawsGrowth reports whether the balancer deletes a goal because its topic cannot grow for now. It then also stores how far
// the topic has got.
func withdrawsGrowth(before *image.Image, goal report.Goal, later []records.Record) bool {
	t, exists := before.TopicByName(goal.Topic)
	if !exists {
		return false
	}
	key := stored.AutoFactors.Of(t.ID).Name
	return slices.ContainsFunc(later, func(record records.Record) bool {
		config, isConfig := record.(*records.Config)
		return isConfig && config.Name == key
	})
}

// diskEmptiedEvent returns the event that the drain of a disk is reached, if the balancer's update of that goal says so, or else nil.
func diskEmptiedEvent(before *image.Image, r *records.Config, goal report.Goal) *Event {
	disk, after, _ := stored.DiskDrains.Decode(r.Name, *r.Value)
	if !after.Emptied || stored.DiskDrains.Of(disk).OrZero(before).Emptied {
		return nil
	}
	return goalEvent(GoalReached, goal)
}

// demotionEvent returns the event of a record with which the policy demote.after begins or ends a demotion, or nil.
func demotionEvent(before *image.Image, r *records.Config) *Event {
	if r.Name != stored.SickBroker.Name {
		return nil
	}
	earlier, wasStored := before.Config(r.ResourceType, r.ResourceName, r.Name)
	eventType, value := GoalEnded, earlier
	if r.Value != nil {
		eventType, value = GoalSet, *r.Value
	}
	demotion, isDemotion := stored.SickBroker.Decode(value)
	onlyAdvances := wasStored && r.Value != nil
	if !isDemotion || onlyAdvances {
		return nil
	}

	e := goalEvent(eventType, report.Goal{Kind: report.GoalDemote, Broker: &demotion.Broker, Policy: goals.DemoteAfter.String()})
	if eventType == GoalSet {
		e.Values = append(e.Values, Value{Name: evidenceName, After: new(string(demotion.Cause))})
	}
	return e
}

// eventOfSetKey returns the event of a record that sets something other than a goal or a policy, or nil.
func eventOfSetKey(before *image.Image, r *records.Config, later []records.Record) *Event {
	if name, ok := limitNames[r.Name]; ok {
		return &Event{Type: GoalLimited, Values: []Value{{Name: name, After: r.Value}}}
	}

	// A confirmation is only news if the goals were paused.
	if r.Name == stored.Confirmed.Name && goals.Read(before).Paused(before) {
		return &Event{Type: GoalResumed}
	}
	return drainReachedEvent(before, r, later)
}

// eventOfDeletedKey returns the event of a record that deletes something other than a goal or a policy, or nil.
func eventOfDeletedKey(before *image.Image, r *records.Config, later []records.Record) *Event {
	// The end of the confirmation is no pause if no goal is left.
	if r.Name == stored.Confirmed.Name && goalsRemain(before, later) {
		return &Event{Type: GoalPaused}
	}
	return drainReachedEvent(before, r, later)
}

// policyValue returns the change of a policy that a record makes, as people write it. That includes the protection and
// exemption of topics, and whether the policies are paused. It returns false for any other record.
func policyValue(before *image.Image, r *records.Config, request string) (Value, bool) {
	if policy, ok := goals.PolicyOf(r.Name); ok {
		format := func(stored string) string { return policy.Text(policy.Decode(stored)) }
		return changedValue(before, r, policy.String(), format), true
	}

	if pattern, ok := stored.Protections.Subject(r.Name); ok {
		// The pattern is a part of the key, so the stored value says nothing.
		format := func(string) string { return pattern }
		return changedValue(before, r, protectName, format), true
	}

	if pattern, ok := stored.Exemptions.Subject(r.Name); ok {
		format := func(string) string { return pattern }
		return changedValue(before, r, exemptName, format), true
	}

	// An operator pauses the policies by deleting their confirmation, and resumes them by storing it.
	if !goals.IsPolicyConfirmation(r.Name) || request != operatorRequest {
		return Value{}, false
	}
	paused := r.Value == nil
	wasPaused := goals.Read(before).PoliciesPaused(before)
	return Value{Name: "paused", After: new(strconv.FormatBool(paused))}, paused != wasPaused
}

// renamesConfirmation reports whether a record deletes the policies' confirmation only because it gets another key. That is no pause.
func renamesConfirmation(before *image.Image, r *records.Config, later []records.Record) bool {
	if r.Value != nil || r.Name != stored.PoliciesConfirmedExempting.Name {
		return false
	}
	newKey := stored.PoliciesConfirmed.Name
	_, isStored := before.Config(r.ResourceType, r.ResourceName, newKey)
	return isStored || slices.ContainsFunc(later, func(record records.Record) bool {
		config, isConfig := record.(*records.Config)
		return isConfig && config.Name == newKey && config.Value != nil
	})
}

// changedValue returns a config before and after a record, under another name. format turns a stored value into text.
func changedValue(before *image.Image, r *records.Config, name string, format func(stored string) string) Value {
	value := Value{Name: name}
	if stored, ok := before.Config(r.ResourceType, r.ResourceName, r.Name); ok {
		value.Before = new(format(stored))
	}
	if r.Value != nil {
		value.After = new(format(*r.Value))
	}
	return value
}

// goalEvent returns an event about a goal. Its value is the policy that has set the goal, or else the directory or
// the replication factor that the goal names, if there is any.
func goalEvent(eventType Type, goal report.Goal) *Event {
	e := &Event{Type: eventType, Name: string(goal.Kind), Broker: goal.Broker, Topic: goal.Topic}
	switch {
	case goal.Policy != "":
		e.Values = []Value{{Name: "policy", After: &goal.Policy}}
	case goal.Dir != "":
		e.Values = []Value{{Name: "dir", After: &goal.Dir}}
	case goal.Replicas > 0:
		e.Values = []Value{{Name: "replicas", After: new(strconv.Itoa(goal.Replicas))}}
	}
	return e
}

// goalsRemain reports whether any goal is stored once some later records have been applied to an image.
func goalsRemain(img *image.Image, later []records.Record) bool {
	remaining := len(report.Goals(img))
	for _, record := range later {
		config, ok := record.(*records.Config)
		if !ok {
			continue
		}
		goal, _ := report.GoalOf(img, config)
		if goal == nil {
			continue
		}

		if config.Value != nil {
			return true
		}
		remaining--
	}
	return remaining > 0
}

// sourceOfMove returns the broker that a stored move takes a replica from. It returns goals.None if the config is no
// move, or the move removes no replica.
func sourceOfMove(key, value string) int32 {
	if _, move, ok := stored.Moves.Decode(key, value); ok {
		return move.Remove
	}
	return goals.None
}

// drainReachedEvent returns the event that a drain is reached, if a record deletes or replaces the last move off its
// broker, and otherwise nil. The goal itself stays stored, so no other record shows that it is reached.
func drainReachedEvent(before *image.Image, r *records.Config, later []records.Record) *Event {
	deleted, _ := before.Config(r.ResourceType, r.ResourceName, r.Name)
	broker := sourceOfMove(r.Name, deleted)
	if !goals.Draining(before, broker) {
		return nil
	}

	// Another move off the broker may be running, or begin with the same request. These two checks come first,
	// because they spare most passes over all partitions.
	for key, value := range stored.WithPrefix(before, stored.Moves.Prefix) {
		if key != r.Name && sourceOfMove(key, value) == broker {
			return nil
		}
	}
	if storesMoveOff([]records.Record{r}, broker) || storesMoveOff(later, broker) {
		return nil
	}

	if hasReplicas(before, broker) {
		return nil
	}
	return goalEvent(GoalReached, report.Goal{Kind: report.GoalDrain, Broker: &broker})
}

// storesMoveOff reports whether one of some records stores a move that takes a replica from a broker.
func storesMoveOff(recs []records.Record, broker int32) bool {
	return slices.ContainsFunc(recs, func(record records.Record) bool {
		config, ok := record.(*records.Config)
		return ok && config.Value != nil && sourceOfMove(config.Name, *config.Value) == broker
	})
}

// hasReplicas reports whether any partition has a replica on a broker.
func hasReplicas(img *image.Image, broker int32) bool {
	found := false
	img.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		found = p.HasReplica(broker)
		return !found // The search ends with the first replica.
	})
	return found
}

// nameGoal names the goal of an event, as the subject of a sentence.
func (e *Event) nameGoal() string {
	switch {
	case e.Name == string(report.GoalDrainDir):
		return "The goal to drain the log directory " + quoteIfUnusual(e.valueAfter("dir")) + " of broker " + e.brokerText()
	case e.Name == string(report.GoalLogDirs):
		return "The goal to follow the log_dirs of reassignments"
	case e.Broker != nil:
		return "The goal to " + quoteIfUnusual(e.Name) + " broker " + e.brokerText()
	case e.Topic != "":
		factor := quoteIfUnusual(e.valueAfter("replicas"))
		return "The goal of a replication factor of " + factor + " for topic " + quoteIfUnusual(e.Topic)
	}
	return "The goal to " + quoteIfUnusual(e.Name) + " the cluster"
}

// byPolicy names the policy that has set the goal of an event, after a space. For an operator's goal it returns "".
func (e *Event) byPolicy() string {
	policy := e.valueAfter("policy")
	if policy == "" {
		return ""
	}
	text := " by the policy " + quoteIfUnusual(policy)
	if evidence := e.valueAfter(evidenceName); evidence != "" {
		text += ", because " + stored.Sickness(evidence).Symptom()
	}
	return text
}
