package plan

// This file keeps Kafka's replication throttle (KIP-73) in line with the balancer's moves. A move gives one partition
// one new replica. The throttle has two configs: each topic has a list of throttled replicas, with entries of the form
// "partition:broker", and all brokers share a rate. Operators and other tools write the same configs, so the balancer
// remembers which entries and which rate are its own, and takes back only those.

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
)

// throttleReplicas returns the records that update the topics' lists of throttled replicas, given the moves before and
// after a step. The balancer's entries for ended moves go. Each other move gets an entry, also if a tool has removed it.
//
// It also sets Listed in the moves of after, which says that the entry is the balancer's own.
func (v *View) throttleReplicas(before, after map[image.PartitionKey]stored.Move) []records.Record {
	partitions := slices.Collect(maps.Keys(before))
	partitions = slices.AppendSeq(partitions, maps.Keys(after))
	slices.SortFunc(partitions, image.PartitionKey.Compare)
	partitions = slices.Compact(partitions)

	var recs []records.Record
	for len(partitions) > 0 {
		var ofTopic []image.PartitionKey
		ofTopic, partitions = cutFirstTopic(partitions)
		r := v.throttleTopic(ofTopic, before, after)
		if r != nil {
			recs = append(recs, r)
		}
	}
	return recs
}

// cutFirstTopic splits a sorted list of at least one partition into those of its first topic, and the rest.
func cutFirstTopic(partitions []image.PartitionKey) (ofTopic, rest []image.PartitionKey) {
	end := 1
	for end < len(partitions) && partitions[end].Topic == partitions[0].Topic {
		end++
	}
	return partitions[:end], partitions[end:]
}

// throttleTopic is throttleReplicas for the partitions of one topic. It returns nil if the topic's list stays as it
// is, or if the topic is gone.
func (v *View) throttleTopic(partitions []image.PartitionKey, before, after map[image.PartitionKey]stored.Move) *records.Config {
	t, exists := v.Image.Topic(partitions[0].Topic)
	var oldEntries []string
	if exists {
		oldEntries = goals.Throttled(v.Image, t.Name)
	}

	list := throttledReplicas{entries: slices.Clone(oldEntries), length: len(strings.Join(oldEntries, ","))}
	for _, at := range partitions {
		was := before[at]
		move, goesOn := after[at]

		entryIsOurs := was.Listed
		outdated := !goesOn || was.Add != move.Add
		if was.Listed && outdated {
			list.remove(goals.Entry(at.ID, was.Add))
			entryIsOurs = false
		}

		if goesOn {
			added := list.add(goals.Entry(at.ID, move.Add))
			move.Listed = entryIsOurs || added
			after[at] = move
		}
	}

	if !exists || slices.Equal(list.entries, oldEntries) {
		return nil
	}
	return setConfig(image.ConfigTopic, t.Name, goals.ListConfig, strings.Join(list.entries, ","))
}

// throttledReplicas is a topic's list of throttled replicas while a plan edits it.
type throttledReplicas struct {
	entries []string
	// length is an upper bound for the length of the config's value. Removed entries still count.
	length int
}

// remove takes an entry out of the list.
func (l *throttledReplicas) remove(entry string) {
	l.entries = slices.DeleteFunc(l.entries, func(other string) bool { return other == entry })
}

// add appends an entry. It returns false if the list throttles that replica already, or if the config's value would
// become too long.
func (l *throttledReplicas) add(entry string) bool {
	newLength := l.length + len(",") + len(entry)
	if goals.Covers(l.entries, entry) || newLength > configs.MaxValue {
		return false
	}
	l.entries = append(l.entries, entry)
	l.length = newLength
	return true
}

// throttleRate appends the record that sets the brokers' rate while there are moves, or restores the previous rate
// afterwards. A rate that somebody else has set in between stays.
//
// throttle is what the balancer remembers: the rate that it has set, and the one before. The result is what it has to
// remember after this step. state is the balancer's state after this step, and moves counts those in it to which config applies.
func (v *View) throttleRate(
	recs []records.Record, config string, throttle stored.Throttle, state goals.State, moves int,
) (stored.Throttle, []records.Record) {
	present, _ := v.Image.Config(image.ConfigBroker, "", config)
	if present != throttle.Ours {
		throttle.Previous = present // This rate is somebody else's, so it is the one to restore.
	}

	wanted := strconv.FormatInt(state.BytesPerSecond(), 10)
	firstMove := throttle.Ours == ""
	goalHasOtherRate := state.HasGoal() && throttle.Ours != wanted

	rate := present
	switch {
	case moves == 0:
		rate = throttle.Previous
		throttle = stored.Throttle{}
	case firstMove || goalHasOtherRate:
		rate = wanted
		throttle.Ours = wanted
	case present == "":
		rate = throttle.Ours // Somebody has deleted the rate, and the moves would run without a throttle.
	}

	if rate != present {
		recs = append(recs, setConfig(image.ConfigBroker, "", config, rate))
	}
	return throttle, recs
}

// setConfig returns the record that sets a config, or deletes it if the value is empty.
func setConfig(resourceType int8, name, key, value string) *records.Config {
	r := &records.Config{ResourceType: resourceType, ResourceName: name, Name: key}
	if value != "" {
		r.Value = &value
	}
	return r
}
