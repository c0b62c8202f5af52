package events

// This file has the interface through which the history is read, and the parsers for the filters that users write on
// the command line and in URLs.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"yakt/records/text/printed"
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
	// Since leaves out the events before that time. The zero time sets no limit.
	Since time.Time
	// Topic selects the events of one topic, unless it is empty.
	Topic string
	// Broker selects the events that have this broker in Event.Broker or Event.Brokers, unless it is nil.
	Broker *int32
	// Principal selects the events of one author, unless it is empty.
	Principal string
	// Types selects the events of some types. Nil selects all.
	Types []Type

	// ByTopic replaces each event that stands for many partitions with events for their topics.
	// A Topic implies it.
	ByTopic bool

	// After and Before limit the positions of the events. With After, or with Since and no Before, the page has the
	// oldest events that match. Otherwise it has the newest.
	After, Before *Position
	// Limit is the most events that the page may have; 0 means 100. A page of large events has fewer.
	Limit int

	// Follow makes Read wait until there is an event after After, even one that does not match. Read then also
	// waits at a gap that another node may fill. After a second it returns an empty page without Next. Without
	// After and Since, the page is empty and its Next is the present.
	Follow bool
	// Hurry makes Read return a gap at once, although another node may be about to fill it.
	Hurry bool
	// Show reports whether the caller may see an event, and may remove parts of it. The event has
	// no Text yet. Nil shows everything.
	Show func(*Event) bool
}

// Page is a part of the history.
type Page struct {
	Events   []Event   `json:"events" doc:"The events that match, the oldest first."`
	Next     string    `json:"next" doc:"The cursor for newer events. Pass it in the parameter 'after'."`
	More     bool      `json:"more" doc:"Whether more events may follow this page."`
	Previous string    `json:"previous,omitempty" doc:"The cursor for older events, on a page of the newest events. Pass it in the parameter 'before'. It is absent if there are none."`
	Begins   time.Time `json:"begins" doc:"The time at which this node's event history begins."`
	Whole    bool      `json:"whole" doc:"Whether the history begins with the creation of the cluster."`
	Thinned  time.Time `json:"thinned,omitzero" doc:"ISR and leader events up to this time were pruned from this node's history to save space. All other events were kept."`
}

// ParseSince reads a time in RFC 3339, a date with an optional time in the zone of now, or an age
// such as 90m or 7d.
func ParseSince(text string, now time.Time) (time.Time, error) {
	age, err := printed.ParseDuration(text)
	if err == nil && age >= 0 {
		return now.Add(-age), nil
	}

	// A space may stand between the date and the time.
	timestamp := strings.Replace(text, " ", "T", 1)
	for _, layout := range []string{time.RFC3339, time.DateOnly, "2006-01-02T15:04:05", "2006-01-02T15:04"} {
		since, err := time.ParseInLocation(layout, timestamp, now.Location())
		if err != nil {
			continue
		}

		// No time before 1970 is returned, because a query would take the zero time for no limit at all.
		earliest := time.UnixMilli(0)
		if since.Before(earliest) {
			return earliest, nil
		}
		return since, nil
	}

	return time.Time{}, fmt.Errorf("%.40q is neither an age such as 90m or 7d, nor a time such as %s",
		text, "2026-03-01T12:00:00Z")
}

// allTypes has each type of events that this release knows.
var allTypes = []Type{
	TopicCreated, TopicDeleted, TopicConfigured, PartitionsAdded, PartitionsChanged, PartitionsUnclean,
	ReassignmentStarted, ReassignmentEnded,
	BrokerRegistered, BrokerUnregistered, BrokerFenced, BrokerUnfenced, BrokerStopping, BrokerDelayed,
	BrokerChanged, BrokerConfigured, ControllerRegistered, ControllerUnregistered, ControllerElected, VotersChanged,
	ClusterContinued, FeatureChanged, ACLCreated, ACLDeleted, UserChanged, TokenChanged, QuotaChanged,
	GroupConfigured, MetricsConfigured, LossObserved, LossAccepted, Gap,
	GoalSet, GoalUndone, GoalReached, GoalEnded, GoalPaused, GoalResumed, GoalLimited, PolicyChanged,
}

// family returns the first word of a type, such as "topic" for "topic.created".
func (t Type) family() string {
	family, _, _ := strings.Cut(string(t), ".")
	return family
}

// TypeNames returns all names that ParseTypes accepts, sorted.
func TypeNames() (names []string) {
	for _, t := range allTypes {
		names = append(names, t.family(), string(t))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// ParseTypes reads a list of types with commas. The first word of some types, such as topic, stands
// for all of them. The result has each type once.
func ParseTypes(list string) (types []Type, err error) {
	for name := range strings.SplitSeq(list, ",") {
		named := typesNamed(name)
		if len(named) == 0 {
			return nil, fmt.Errorf("%.40q is not an event type; use a type such as %s, or one of %s",
				name, TopicDeleted, strings.Join(familyNames(), ", "))
		}

		for _, t := range named {
			if !slices.Contains(types, t) {
				types = append(types, t)
			}
		}
	}
	return types, nil
}

// typesNamed returns the type with a name, or all types of the family with that name.
func typesNamed(name string) []Type {
	var types []Type
	for _, t := range allTypes {
		if name == t.family() || name == string(t) {
			types = append(types, t)
		}
	}
	return types
}

// familyNames returns the names of all families of types, sorted.
func familyNames() []string {
	var names []string
	for _, t := range allTypes {
		names = append(names, t.family())
	}
	slices.Sort(names)
	return slices.Compact(names)
}
