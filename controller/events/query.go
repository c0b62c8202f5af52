package events

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"yakt/controller/internal/goals"
)

// History has the events of one node. Any goroutine may call it.
type History interface {
	// Read returns the events that match a query. It includes what this node has committed before
	// the call, unless the history has fallen far behind.
	Read(context.Context, Query) (Page, error)
}

// ErrAhead means that a query names a position that this node has not reached.
var ErrAhead = errors.New("this node has not reached that event")

// Query selects events. The zero value selects the newest ones.
//
// Without Topic, Principal, Types and Follow, many changes of ISRs in a row become one event. It
// stands for those from its Offset to the offset in its id.
type Query struct {
	Since     time.Time
	Topic     string
	Broker    *int32 // matches Event.Broker and Event.Brokers
	Principal string
	Types     []Type // nil: all

	// ByTopic replaces each event that stands for many partitions with events for their topics.
	// A Topic implies it.
	ByTopic bool

	// With After, or with Since and no Before, the page has the oldest events that match. Otherwise
	// it has the newest.
	After, Before *Position
	Limit         int // 0: 100. A page of large events has fewer.

	// Follow makes Read wait for something after After, even if it does not match, and at a gap that
	// another node may fill. After a second it returns an empty page without Next. Without After and
	// Since, the page is empty and its Next is the present.
	Follow bool
	// Hurry makes Read return a gap at once, although another node may be about to fill it.
	Hurry bool
	// Show reports whether the caller may see an event, and may remove parts of it. The event has
	// no Text yet. Nil shows everything.
	Show func(*Event) bool
}

// Page is a part of the history.
type Page struct {
	Events []Event `json:"events"` // the oldest first
	// Next continues with later events, as the parameter after. More tells that there may be some.
	Next string `json:"next"`
	More bool   `json:"more"`
	// Previous continues a page of the newest events with earlier ones, as the parameter before.
	// It is absent if there are none.
	Previous string `json:"previous,omitempty"`
	// Begins is the time from which on this node has a history. Whole tells that this is the
	// creation of the cluster.
	Begins time.Time `json:"begins"`
	Whole  bool      `json:"whole"`
	// Thinned is the time up to which this node has dropped the changes of ISRs and leaders, to
	// make room. It has kept all other events.
	Thinned time.Time `json:"thinned,omitzero"`
}

// ParseSince reads a time in RFC 3339, a date with an optional time in the zone of now, or an age
// such as 90m or 7d.
func ParseSince(text string, now time.Time) (time.Time, error) {
	if age, err := goals.ParseDuration(text); err == nil && age >= 0 {
		return now.Add(-age), nil
	}
	for _, layout := range []string{time.RFC3339, time.DateOnly, "2006-01-02T15:04:05", "2006-01-02T15:04"} {
		if t, err := time.ParseInLocation(layout, strings.Replace(text, " ", "T", 1), now.Location()); err == nil {
			if t.Before(time.UnixMilli(0)) { // the zero time means no limit
				return time.UnixMilli(0), nil
			}
			return t, nil
		}
	}
	return time.Time{}, fmt.Errorf("%.40q is neither an age such as 90m or 7d, nor a time such as %s",
		text, "2026-03-01T12:00:00Z")
}

var allTypes = []Type{
	TopicCreated, TopicDeleted, TopicConfigured, PartitionsAdded, PartitionsChanged, PartitionsUnclean,
	ReassignmentStarted, ReassignmentEnded,
	BrokerRegistered, BrokerUnregistered, BrokerFenced, BrokerUnfenced, BrokerStopping,
	BrokerChanged, BrokerConfigured, ControllerRegistered, ControllerUnregistered, ControllerElected, VotersChanged,
	ClusterContinued, FeatureChanged, ACLCreated, ACLDeleted, UserChanged, TokenChanged, QuotaChanged,
	GroupConfigured, MetricsConfigured, Gap,
	GoalSet, GoalUndone, GoalReached, GoalEnded, GoalPaused, GoalResumed, GoalLimited, PolicyChanged,
}

// TypeNames returns all names that ParseTypes accepts, sorted.
func TypeNames() (names []string) {
	for _, t := range allTypes {
		family, _, _ := strings.Cut(string(t), ".")
		names = append(names, family, string(t))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// ParseTypes reads a list of types with commas. The first word of some types, such as topic, stands
// for all of them.
func ParseTypes(list string) (types []Type, err error) {
	for name := range strings.SplitSeq(list, ",") {
		found := false
		var families []string
		for _, t := range allTypes {
			family, _, _ := strings.Cut(string(t), ".")
			families = append(families, family)
			if name == family || name == string(t) {
				if found = true; !slices.Contains(types, t) {
					types = append(types, t)
				}
			}
		}
		if slices.Sort(families); !found {
			return nil, fmt.Errorf("%.40q is not a type of events; use one such as %s, or one of %s",
				name, TopicDeleted, strings.Join(slices.Compact(families), ", "))
		}
	}
	return types, nil
}
