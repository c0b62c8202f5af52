package groups

// This file says which partitions a reset moves, and where to.

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/controller/events"
)

// TargetFlags are the flags that choose the new offsets.
type TargetFlags struct {
	ToEarliest bool     `xor:"target" help:"Go to the start of each partition."`
	ToLatest   bool     `xor:"target" help:"Go to the end of each partition."`
	ToTime     string   `xor:"target" placeholder:"AGE|TIME" help:"Go to the first message at or after this age or time, such as 90m or 2026-03-01T12:00:00Z. A time without a zone is local."`
	ToOffset   *int64   `xor:"target" placeholder:"OFFSET" help:"Go to this offset."`
	ShiftBy    *int64   `xor:"target" placeholder:"N" help:"Skip N offsets, or go back with --shift-by=-N."`
	FromFile   string   `xor:"target,partitions" placeholder:"FILE" help:"Go to the offsets in a file of --save, or of Kafka's --export."`
	Topic      []string `xor:"partitions" sep:"none" placeholder:"TOPIC[:0,1,…]" help:"Move this topic, or these of its partitions (default: all in which the group has an offset). Can be repeated."`
}

// target is TargetFlags after their values have been read.
type target struct {
	TargetFlags
	// time is that of --to-time, and saved has the offsets of --from-file.
	time  time.Time
	saved map[partitionID]int64
	// wholeTopics and partitions are what the flags name. Both are empty if they name nothing.
	wholeTopics []string
	partitions  []partitionID
}

func (f TargetFlags) parse(group string) (t target, err error) {
	t.TargetFlags = f
	switch {
	case f.ToTime != "":
		if t.time, err = events.ParseSince(f.ToTime, time.Now()); err != nil {
			return t, fmt.Errorf("--to-time: %w", err)
		}
	case f.FromFile != "":
		if t.saved, err = loadOffsets(f.FromFile, group); err != nil {
			return t, fmt.Errorf("--from-file %s: %w", f.FromFile, err)
		}
		t.partitions = slices.Collect(maps.Keys(t.saved))
	case f.ToOffset != nil && *f.ToOffset < 0:
		return t, errors.New("--to-offset must not be negative; use --to-earliest or --to-latest")
	case !f.ToEarliest && !f.ToLatest && f.ToOffset == nil && f.ShiftBy == nil:
		return t, errors.New("say where to go with --to-earliest, --to-latest, --to-time, --to-offset, --shift-by or --from-file")
	}

	for _, arg := range f.Topic {
		if err := t.addTopic(arg); err != nil {
			return t, err
		}
	}
	return t, nil
}

// addTopic reads a value of --topic.
func (t *target) addTopic(arg string) error {
	malformed := fmt.Errorf("--topic: %.300q is neither TOPIC nor TOPIC:0,1,2; repeat the flag for several topics", arg)
	topic, list, hasList := strings.Cut(arg, ":")
	numbers := cli.Entries(list)
	if topic == "" || strings.Contains(topic, ",") || (hasList && len(numbers) == 0) {
		return malformed
	}

	if !hasList {
		t.wholeTopics = append(t.wholeTopics, topic)
	}
	for _, text := range numbers {
		number, err := cli.Decimal(text, 32)
		if err != nil || number < 0 {
			return malformed
		}
		t.partitions = append(t.partitions, partitionID{topic, int32(number)})
	}
	return nil
}

func (t target) namesPartitions() bool { return len(t.wholeTopics)+len(t.partitions) > 0 }

// topicNames returns the topics of all partitions that the target names, in order.
func (t target) topicNames() []string {
	names := slices.Clone(t.wholeTopics)
	for _, id := range t.partitions {
		names = append(names, id.Topic)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// expand returns all partitions that the target names, in order.
func (t target) expand(topics topics) []partitionID {
	ids := slices.Clone(t.partitions)
	for _, name := range t.wholeTopics {
		for _, p := range topics[name].Partitions {
			ids = append(ids, partitionID{name, p.Partition})
		}
	}
	slices.SortFunc(ids, partitionID.compare)
	return slices.Compact(ids)
}

// offsetIn returns the offset that the flags ask for, which may be outside the log. It is nil if the group is to have none.
// atTime is that of the first message at or after --to-time. A shift needs an old offset.
func (t target) offsetIn(id partitionID, old *int64, b bounds, atTime int64) *int64 {
	switch {
	case t.ToEarliest:
		return &b.start
	case t.ToLatest:
		return &b.end
	case t.ToTime != "":
		return &atTime
	case t.ToOffset != nil:
		return t.ToOffset
	case t.ShiftBy != nil:
		return new(*old + min(*t.ShiftBy, math.MaxInt64-*old)) // An overflow would turn a skip into a return to the start.
	case t.saved[id] == noOffset:
		return nil
	}
	return new(t.saved[id])
}
