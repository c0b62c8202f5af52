package plan

// This file keeps the marks of package lastknown. A broker is marked when an unclean restart ends its claim to have all
// records of a partition that has too few other replicas in sync. It keeps the mark until none of its partitions is like that.

import (
	"maps"
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/lastknown"
)

// hasLastKnownELR reports whether a partition with this ISR depends on the replicas that have left it. A full ISR has
// enough copies without them. With a minimum of 1, a single loss of power is beyond the guarantee anyway.
func (rules topicRules) hasLastKnownELR(isr []int32) bool {
	return rules.minISR > 1 && len(isr) < rules.minISR
}

// needsMark reports whether the change puts a broker into the last known ELR. It must follow buildRecord.
func (c *partitionChange) needsMark() bool {
	isUncleanRestart := c.transition.lost != noTransition.lost
	recoveryIsOn := c.view.Inquiry != nil
	return isUncleanRestart && recoveryIsOn && c.rules.hasLastKnownELR(c.isr)
}

// marksCache has the marked brokers of one image.
type marksCache struct {
	// imageKey is the image's end offset plus one, so that the zero value matches no image.
	imageKey int64
	marked   map[int32]bool
}

// isMarked reports whether a broker may be in a last known ELR. It reads the marks once for each image, because one plan may
// hold thousands of elections.
func (v *View) isMarked(broker int32) bool {
	imageKey := v.Image.EndOffset() + 1
	if v.marks.imageKey != imageKey {
		v.marks = marksCache{imageKey: imageKey, marked: lastknown.Marked(v.Image)}
	}
	return v.marks.marked[broker]
}

// PruneLastKnownELR clears the marks of the brokers whose partitions all have min.insync.replicas in sync again, whether
// those brokers run or not. Only the controller calls it.
//
// Nothing else clears a mark. After a clean restart, the broker may still have the only copy of some records. After an
// election, the new leader may lose its own copy before another replica has joined its ISR.
func PruneLastKnownELR(v *View) Result {
	unneeded := lastknown.Marked(v.Image)
	if len(unneeded) == 0 {
		return Result{}
	}

	var currentTopic *image.Topic
	var rules topicRules
	isUnneeded := func(id int32) bool { return unneeded[id] }
	v.Image.EachPartition(func(t *image.Topic, _ int32, p *image.Partition) bool {
		if !slices.ContainsFunc(p.Replicas, isUnneeded) {
			return true
		}
		if t != currentTopic {
			currentTopic = t
			rules = v.topicRules(t)
		}
		if rules.hasLastKnownELR(p.ISR) {
			for _, id := range p.Replicas {
				delete(unneeded, id)
			}
		}
		return len(unneeded) > 0
	})

	var result Result
	for _, id := range slices.Sorted(maps.Keys(unneeded)) {
		result.Records = append(result.Records, lastknown.Unmark(id))
	}
	return result
}
