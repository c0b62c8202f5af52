package events

import (
	"slices"
	"strconv"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/query"
	"yakt/records"
)

// The requests that write the balancer's state: an operator's, and the balancer's own work.
const operatorRequest, balancerRequest = "ChangeGoals", "Balancer"

// OfBalancer reports whether a config is the balancer's own business, and returns its event. Most
// are bookkeeping, and have none. before is the image without the record; later has the records that
// the same request has written after it.
func OfBalancer(before *image.Image, r *records.Config, later []records.Record, request string) (_ *Event, own bool) {
	goal, own := query.GoalOf(before, r)
	key := strings.TrimPrefix(r.Name, goals.Feature+".")
	switch {
	case !own:
		return nil, request == balancerRequest && r.Name == goals.ListConfig
	case goal == nil:
	case r.Value != nil:
		return goalEvent(GoalSet, *goal), true
	case request == operatorRequest:
		return goalEvent(GoalUndone, *goal), true
	case request == balancerRequest && goal.Broker == nil:
		return goalEvent(GoalReached, *goal), true
	default:
		return goalEvent(GoalEnded, *goal), true
	}
	if v, ok := policyValue(before, r, request); ok {
		return &Event{Type: PolicyChanged, Values: []Value{v}}, true
	}
	switch name, isLimit := limitNames[key]; {
	case isLimit && r.Value != nil:
		return &Event{Type: GoalLimited, Values: []Value{{Name: name, After: r.Value}}}, true
	case key == "confirmed" && r.Value != nil && goals.Read(before).Paused(before):
		return &Event{Type: GoalResumed}, true
	case key == "confirmed" && r.Value == nil && goalsRemain(before, later):
		return &Event{Type: GoalPaused}, true
	case r.Value == nil:
		return drainReachedEvent(before, r, later), true
	}
	return nil, true
}

// policyValue returns the policy that a record changes, as people write it.
func policyValue(before *image.Image, r *records.Config, request string) (v Value, ok bool) {
	var text func(stored string) string
	if p, ok := goals.PolicyOf(r.Name); ok {
		v.Name, text = p.String(), func(stored string) string { return p.Text(p.Decode(stored)) }
	} else if pattern, ok := goals.ProtectionOf(r.Name); ok {
		v.Name, text = "protect", func(string) string { return pattern }
	} else {
		confirms := r.Name == goals.Feature+"."+goals.PolicyConfirmed && request == operatorRequest
		paused := r.Value == nil
		return Value{Name: "paused", After: new(strconv.FormatBool(paused))},
			confirms && paused != goals.Read(before).PoliciesPaused(before)
	}
	if stored, had := before.Config(r.ResourceType, r.ResourceName, r.Name); had {
		v.Before = new(text(stored))
	}
	if r.Value != nil {
		v.After = new(text(*r.Value))
	}
	return v, true
}

// limitNames has the settings of all goals by their keys, under their names in requests.
var limitNames = map[string]string{"rate": "rate", "fill": "diskLimit", "stalls": "acceptStalls"}

func goalEvent(kind Type, g query.Goal) *Event {
	e := &Event{Type: kind, Name: string(g.Kind), Broker: g.Broker, Topic: g.Topic}
	if g.Replicas > 0 {
		e.Values = []Value{{Name: "replicas", After: new(strconv.Itoa(g.Replicas))}}
	}
	if g.Policy != "" {
		e.Values = []Value{{Name: "policy", After: &g.Policy}}
	}
	return e
}

// goalsRemain reports whether any goal is stored after some records.
func goalsRemain(img *image.Image, recs []records.Record) bool {
	n := len(query.Goals(img))
	for _, r := range recs {
		if c, ok := r.(*records.Config); ok {
			if g, _ := query.GoalOf(img, c); g != nil && c.Value != nil {
				return true
			} else if g != nil {
				n--
			}
		}
	}
	return n > 0
}

// sourceOfMove returns the broker that a config moves a replica off, or none.
func sourceOfMove(key, value string) int32 {
	var s goals.State
	s.Decode(key, value)
	for _, m := range s.Moves {
		return m.Remove
	}
	return goals.None
}

// drainReachedEvent returns the event of a drain, if a record ends the last move off its broker. The goal
// itself stays, so no other record shows that it is reached.
func drainReachedEvent(before *image.Image, r *records.Config, later []records.Record) *Event {
	value, _ := before.Config(r.ResourceType, r.ResourceName, r.Name)
	broker := sourceOfMove(r.Name, value)
	if !goals.Draining(before, broker) {
		return nil
	}
	for key, value := range before.Configs(r.ResourceType, r.ResourceName) {
		if key != r.Name && sourceOfMove(key, value) == broker {
			return nil
		}
	}
	empty := !slices.ContainsFunc(later, func(r records.Record) bool { // this spares most scans
		c, ok := r.(*records.Config)
		return ok && c.Value != nil && sourceOfMove(c.Name, *c.Value) == broker
	})
	before.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		empty = empty && !p.HasReplica(broker)
		return empty
	})
	if !empty {
		return nil
	}
	return goalEvent(GoalReached, query.Goal{Kind: query.GoalDrain, Broker: &broker})
}

// nameGoal names the goal of an event.
func (e *Event) nameGoal() string {
	switch {
	case e.Broker != nil:
		return "The goal to " + quoteIfUnusual(e.Name) + " broker " + e.brokerText()
	case e.Topic != "":
		return "The goal of a replication factor of " + quoteIfUnusual(e.valueAfter("replicas")) + " for topic " + quoteIfUnusual(e.Topic)
	}
	return "The goal to " + quoteIfUnusual(e.Name) + " the cluster"
}

// byPolicy names the policy that has set a goal, after a space.
func (e *Event) byPolicy() string {
	if name := e.valueAfter("policy"); name != "" {
		return " by the policy " + quoteIfUnusual(name)
	}
	return ""
}
