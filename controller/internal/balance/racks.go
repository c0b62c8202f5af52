package balance

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/controller/internal/goals"
	"yakt/controller/query"
)

func racklessNote(ids []int32) string {
	return fmt.Sprintf("A rebalance needs the rack of each broker, and these have none although others have one: %s. "+
		"Set their broker.rack and restart them, or drain them.", someIDs(ids))
}

func someIDs(ids []int32) string { return some(strings.Fields(strings.Trim(fmt.Sprint(ids), "[]"))) }

// rackWarnings describes the tasks that spread a partition worse over the racks, or use a broker without one.
func (c *Cluster) rackWarnings(s goals.State, tasks []task) (warnings []string) {
	rackless, used := query.WithoutRack(c.Image, s.Drain), map[int32]bool{}
	fewer, skewed, example := 0, 0, ""
	for _, t := range tasks {
		added := without(t.to, t.from...)
		for _, id := range added {
			if slices.Contains(rackless, id) {
				used[id] = true
			}
		}
		if len(added) == 0 && len(t.to) == len(t.from) {
			continue
		}
		before, after := c.spread(t.from, t.to), c.spread(t.to, t.from)
		switch {
		case c.racks(t.to) < min(c.racks(t.from), len(t.to)):
			fewer++
		case skew(after) > max(skew(before), 1):
			skewed, example = skewed+1, fmt.Sprintf("from %s to %s", sum(before), sum(after))
		}
	}
	if fewer > 0 {
		warnings = append(warnings, fmt.Sprintf("A whole rack is drained, so %d of the partitions end up in fewer racks.", fewer))
	}
	if skewed > 0 {
		warnings = append(warnings, fmt.Sprintf("The replicas of %d of the partitions end up less evenly spread over the "+
			"racks, such as %s. The loss of a rack then costs them more; add a broker to the smaller one.", skewed, example))
	}
	if len(used) > 0 {
		warnings = append(warnings, fmt.Sprintf("These brokers have no rack, but get replicas that no other can take: %s. "+
			"They may share a rack with the other replicas; set their broker.rack.", someIDs(slices.Sorted(maps.Keys(used)))))
	}
	return warnings
}

// spread counts some replicas in each rack of theirs and of some others, in the order of the racks' names.
func (c *Cluster) spread(replicas, others []int32) (counts []int) {
	var racks []string
	for _, id := range slices.Concat(replicas, others) {
		racks = append(racks, c.rack(id))
	}
	slices.Sort(racks)
	racks = without(slices.Compact(racks), "")
	counts = make([]int, len(racks))
	for _, id := range replicas {
		if i := slices.Index(racks, c.rack(id)); i >= 0 {
			counts[i]++
		}
	}
	return counts
}

func skew(counts []int) int {
	if len(counts) == 0 {
		return 0
	}
	return slices.Max(counts) - slices.Min(counts)
}

// sum prints counts as 2+1.
func sum(counts []int) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(counts), "[]"), " ", "+")
}
