package plan

// This file checks changes of the configs of consumer groups, share groups and streams groups (KIP-848, KIP-932,
// KIP-1071). Their defaults and bounds are properties of this controller, such as group.consumer.max.session.timeout.ms.

import (
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/configs"
)

// defaultStreamsAssignors is the list of assignors for streams groups if the properties have none.
const defaultStreamsAssignors = "sticky"

const (
	belowLimit = "%s (%d) must not be below %s (%d); raise the first or lower the second."
	// ofControllers follows a message that names a property. A change on the brokers alone would not end the refusal.
	ofControllers = " That limit is the controller's; change it in the properties of all controllers and brokers."
)

// checkGroupConfigs refuses invalid configs of a group. after has its configs with the requested changes, and before
// has them without. The group need not exist.
func (v *View) checkGroupConfigs(group string, after, before map[string]string) *Refusal {
	if group == "" {
		return refuse(kerr.InvalidRequest,
			"The request names no group; to change the default for all groups, set the matching group.* broker config.")
	}

	for _, key := range changedConfigKeys(after, before) {
		if refused := v.checkGroupConfig(key, after[key]); refused != nil {
			return refused
		}
	}
	return v.checkGroupSessions(after)
}

// checkGroupConfig refuses one config of a group if it is unknown, or if its value is not allowed.
func (v *View) checkGroupConfig(key, value string) *Refusal {
	def, known := configs.GroupWith(v.Settings.Properties, key)
	if !known {
		return refuse(kerr.InvalidConfig, unknownConfig, "group", configs.Quote(key), configs.PropertyExtraGroupConfigs)
	}
	if problem := def.Check(value); problem != "" {
		return refuse(kerr.InvalidConfig, "%s", problem)
	}

	if key == configs.StreamsAssignor {
		if refused := v.checkStreamsAssignor(value); refused != nil {
			return refused
		}
	}

	for _, bound := range configs.GroupBounds(key) {
		parsed, _ := def.Parse(value)
		number := parsed.(int64) // Only whole numbers have bounds.
		limit := v.propertyNumber(bound.Property, bound.Default)

		isUpperLimit := bound.Above
		if isUpperLimit && number > limit {
			return refuse(kerr.InvalidConfig, aboveLimit+ofControllers, key, number, bound.Property, limit)
		}
		if !isUpperLimit && number < limit {
			return refuse(kerr.InvalidConfig, belowLimit+ofControllers, key, number, bound.Property, limit)
		}
	}
	return nil
}

// checkGroupSessions refuses configs with which a member's session would end before its next heartbeat.
func (v *View) checkGroupSessions(groupConfigs map[string]string) *Refusal {
	for _, groupType := range configs.GroupSessions {
		timeoutKey := groupType + ".session.timeout.ms"
		intervalKey := groupType + ".heartbeat.interval.ms"
		timeout := v.groupConfigNumber(groupConfigs, timeoutKey)
		interval := v.groupConfigNumber(groupConfigs, intervalKey)
		if timeout <= interval {
			refusal := refuse(kerr.InvalidConfig, "%s (%d) must be above %s (%d); raise the first or lower the second.",
				timeoutKey, timeout, intervalKey, interval)
			for _, key := range []string{timeoutKey, intervalKey} {
				if _, isOwn := groupConfigs[key]; !isOwn {
					refusal.Message += " The group does not set " + key + ", so this check uses the controller's default, not the brokers'."
				}
			}
			return refusal
		}
	}
	return nil
}

// checkStreamsAssignor refuses an assignor for streams groups (KIP-1071) that this controller's properties do not list.
//
// A group names its assignor by a short name, but the properties can also list Java classes. Only brokers know the
// short names of those. So if any class is listed, any name is valid, except that of a listed class itself.
func (v *View) checkStreamsAssignor(name string) *Refusal {
	assignors := v.Settings.Properties[configs.PropertyStreamsAssignors]
	if assignors == "" {
		assignors = defaultStreamsAssignors
	}

	mayExist := false
	for listed := range strings.SplitSeq(assignors, ",") {
		isClass := strings.Contains(listed, ".")
		isRequested := configs.Trim(listed) == configs.Trim(name)
		if isClass && isRequested {
			return refuse(kerr.InvalidConfig, "%s cannot be %s: that is a class name; use the assignor's short name.",
				configs.StreamsAssignor, configs.Quote(name))
		}
		if isClass || isRequested {
			mayExist = true
		}
	}

	if !mayExist {
		return refuse(kerr.InvalidConfig, "%s cannot be %s: add that name to %s first, or use an assignor that is listed there."+
			ofControllers,
			configs.StreamsAssignor, configs.Quote(name), configs.PropertyStreamsAssignors)
	}
	return nil
}

// groupConfigNumber returns the effective value of a group's config: its own, or else that of the controller's
// property, or else Kafka's default. The group's configs must be valid.
func (v *View) groupConfigNumber(groupConfigs map[string]string, key string) int64 {
	def, _ := configs.Group(key)
	if value, ok := groupConfigs[key]; ok {
		parsed, _ := def.Parse(value)
		return parsed.(int64)
	}

	property := def.Synonyms[0].Name
	defaultValue, _ := strconv.ParseInt(def.Default, 10, 64)
	return v.propertyNumber(property, defaultValue)
}

// propertyNumber returns a property of this controller, or the default if it is missing or invalid.
func (v *View) propertyNumber(name string, defaultValue int64) int64 {
	text := configs.Trim(v.Settings.Properties[name])
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return defaultValue
	}
	return n
}
