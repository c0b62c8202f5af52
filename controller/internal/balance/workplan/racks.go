package workplan

// This file compares how a partition is spread over the racks (broker.rack, KIP-36) before and after its task. A plan
// makes that worse only if a goal leaves no choice. An operator's preview then warns.

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/records/collections"
)

// Rack returns the rack of a broker, or "" if it has none or is not registered.
func (c *Cluster) Rack(broker int32) string {
	b, registered := c.Image.Broker(broker)
	if !registered || b.Rack == nil {
		return ""
	}
	return *b.Rack
}

// NumRacks returns the number of racks that some brokers are in.
func (c *Cluster) NumRacks(brokers []int32) int { return len(c.racksOf(brokers)) }

// racksOf returns the racks that some brokers are in, sorted and each once.
func (c *Cluster) racksOf(brokers []int32) []string {
	racks := make([]string, len(brokers))
	for i, id := range brokers {
		racks[i] = c.Rack(id)
	}
	slices.Sort(racks)
	return collections.Without(slices.Compact(racks), "")
}

// KeepsSpread reports whether some replicas are spread at least as well over the racks once the one on source has moved
// to target. If they were not, the failure of one rack would take more of them.
func (c *Cluster) KeepsSpread(replicas []int32, source, target int32) bool {
	sourceRack := c.Rack(source)
	targetRack := c.Rack(target)
	return sourceRack == targetRack || c.NumInRack(replicas, targetRack) < c.NumInRack(replicas, sourceRack)
}

// NumInRack returns how many of some brokers are in a rack.
func (c *Cluster) NumInRack(brokers []int32, rack string) (n int) {
	for _, id := range brokers {
		if c.Rack(id) == rack {
			n++
		}
	}
	return n
}

// RacklessNote says that a rebalance is impossible because of some brokers without a rack.
func RacklessNote(ids []int32) string {
	return fmt.Sprintf("A rebalance needs a rack on all brokers or on none, but these brokers have no rack: %s. Set their broker.rack "+
		"and restart them, or drain them.", joinFirstIDs(ids))
}

// RackWarnings describes the tasks that spread a partition worse over the racks, or use a broker without one. It returns
// nil if there are none.
func (c *Cluster) RackWarnings(s goals.State, tasks []Task) (warnings []string) {
	var inFewerRacks, lessEven int
	var example string
	for _, task := range tasks {
		if c.areInSeparateRacks(task.To) || c.keepsRacks(task) {
			continue
		}
		if c.losesRack(task) {
			inFewerRacks++
			continue
		}

		before, after := c.replicasPerRack(task)
		if isLessEven(before, after) {
			lessEven++
			example = fmt.Sprintf("from %s to %s", countsText(before), countsText(after))
		}
	}

	if inFewerRacks > 0 {
		warnings = append(warnings,
			fmt.Sprintf("A whole rack is drained, so %d of the partitions end up in fewer racks.", inFewerRacks))
	}
	if lessEven > 0 {
		warnings = append(warnings, fmt.Sprintf("The replicas of %d of the partitions end up less evenly spread over the racks, such as "+
			"%s. A rack failure then takes more of their replicas offline; add a broker to the smaller rack.", lessEven, example))
	}
	if targets := c.racklessTargets(s, tasks); len(targets) > 0 {
		warnings = append(warnings, fmt.Sprintf("These brokers have no rack, but get replicas that no other broker can take: %s. They "+
			"may share a rack with the other replicas; set their broker.rack.", joinFirstIDs(targets)))
	}
	return warnings
}

// areInSeparateRacks reports whether each of some brokers has a rack to itself, which is the best spread.
func (c *Cluster) areInSeparateRacks(brokers []int32) bool {
	racks := make([]string, 0, 8) // With a fixed size, it needs no allocation.
	for _, id := range brokers {
		rack := c.Rack(id)
		if rack == "" || slices.Contains(racks, rack) {
			return false
		}
		racks = append(racks, rack)
	}
	return true
}

// keepsRacks reports whether each new replica of a task takes the place of one in the same rack, as most do.
func (c *Cluster) keepsRacks(task Task) bool {
	return slices.EqualFunc(task.Removed(), task.Added(), func(from, to int32) bool { return c.Rack(from) == c.Rack(to) })
}

// losesRack reports whether a task leaves its partition in fewer racks, although it keeps enough replicas for more.
func (c *Cluster) losesRack(task Task) bool {
	possible := min(c.NumRacks(task.From), len(task.To))
	return c.NumRacks(task.To) < possible
}

// racklessTargets returns the brokers that get a replica, and have no rack although others have one. They are sorted.
func (c *Cluster) racklessTargets(s goals.State, tasks []Task) []int32 {
	rackless := report.WithoutRack(c.Image, s.Drain)
	if rackless == nil {
		return nil
	}

	targets := map[int32]bool{}
	for _, task := range tasks {
		for _, id := range task.Added() {
			if slices.Contains(rackless, id) {
				targets[id] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(targets))
}

// replicasPerRack counts a partition's replicas in each rack before and after its task. Both results cover the racks
// of both lists, in the order of their names.
func (c *Cluster) replicasPerRack(task Task) (before, after []int) {
	racks := c.racksOf(slices.Concat(task.From, task.To))
	return c.countInRacks(task.From, racks), c.countInRacks(task.To, racks)
}

// countInRacks returns how many of some brokers are in each of some racks.
func (c *Cluster) countInRacks(brokers []int32, racks []string) []int {
	counts := make([]int, len(racks))
	for _, id := range brokers {
		if i := slices.Index(racks, c.Rack(id)); i >= 0 {
			counts[i]++
		}
	}
	return counts
}

// isLessEven compares the results of replicasPerRack. A difference of one replica between two racks cannot always be avoided.
func isLessEven(before, after []int) bool { return skew(after) > max(skew(before), 1) }

// skew returns the difference between the highest and the lowest of some counts.
func skew(counts []int) int {
	if len(counts) == 0 {
		return 0
	}
	return slices.Max(counts) - slices.Min(counts)
}

// countsText prints counts as 2+1.
func countsText(counts []int) string {
	parts := make([]string, len(counts))
	for i, count := range counts {
		parts[i] = strconv.Itoa(count)
	}
	return strings.Join(parts, "+")
}
