package events

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// ParseSince reads a time in RFC 3339, a date with an optional time in the zone of now, or an age
// such as 90m or 7d.
func ParseSince(text string, now time.Time) (time.Time, error) {
	const day = 24 * time.Hour
	number, inDays := strings.CutSuffix(text, "d")
	if days, err := strconv.ParseUint(number, 10, 16); err == nil && inDays {
		return now.Add(-time.Duration(days) * day), nil
	}
	if age, err := time.ParseDuration(text); err == nil && age >= 0 {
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
	GoalSet, GoalUndone, GoalReached, GoalEnded, GoalPaused, GoalResumed, GoalLimited,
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
