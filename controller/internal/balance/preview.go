package balance

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/internal/planner"
	"yakt/controller/query"
)

// preview describes a plan. It also returns the topics that get a new replica, now or once they can.
func (c *Cluster) preview(s goals.State, v *survey, w workPlan, listMoves bool) (_ query.Preview, topics []string) {
	p := query.Preview{
		Sized: v.sizes.complete(), Rate: s.BytesPerSecond(), Blocked: c.blockedPartitions(v, w), Notes: []string{},
		Stalling: query.NamedPartitions{First: []query.NamedPartition{}}, Offset: c.Image.EndOffset(),
	}
	p.Brokers, p.LeaderChanges = c.loads(s, v.sizes, w.tasks)
	copied, slowed := map[string]bool{}, map[string]bool{}
	for _, task := range w.tasks {
		t, partition := c.partition(task.Partition)
		p.Drops += max(len(task.from)-len(task.to), 0)
		if len(without(task.to, task.from...)) > 0 {
			if copied[t.Name] = true; c.stalls(t, partition) {
				name(&p.Stalling, t, task.ID, stallReason)
			}
			if c.leaderThrottle(t, task.ID, partition.Leader) != "" {
				slowed[t.Name] = true
			}
		}
		if listMoves {
			row := query.PartitionOrder{Topic: t.Name, Partition: task.ID, Replicas: task.to}
			p.Assignments = append(p.Assignments, row)
		}
	}
	for _, b := range w.blocked {
		t, _ := c.partition(b.Partition)
		copied[t.Name] = true
	}
	// The busiest broker decides the time. A move reaches four fifths of the rate, and its start and
	// end take about a second. The rate limits each receiver, so a sender has it for each of its moves.
	sends, receives := map[int32]float64{}, map[int32]float64{}
	c.eachCopy(s, v.sizes, w.tasks, func(from, to int32, bytes int64) {
		if p.Moves++; p.Sized {
			copying, waiting := float64(bytes)/(0.8*float64(p.Rate)), float64(weight(s, v.sizes, bytes))/slots
			sends[from] += copying*largeMove/slots + waiting
			receives[to] += copying + waiting
			p.Bytes, p.Seconds = p.Bytes+bytes, max(p.Seconds, int64(max(sends[from], receives[to]))+1)
		}
	})
	note := func(applies bool, format string, a ...any) {
		if applies {
			p.Notes = append(p.Notes, fmt.Sprintf(format, a...))
		}
	}
	note(!p.Sized && v.needsPlan(s), "The plan goes by counts, and disks are unchecked, because %s.", v.sizes.problem())
	note(v.noOffsets != nil && p.Moves+p.Drops+p.LeaderChanges > 0, "Not all brokers tell where their logs end (%v). "+
		"So a partition whose ISR has changed keeps its leader for a while, and records with acks=1 may still be lost.",
		v.noOffsets)
	if len(c.Outdated) > 0 && p.Moves > 0 {
		p.Notes = append(p.Notes, outdatedNote(c.Outdated[0]))
	}
	note(s.Paused(c.Image), "The goals are paused, so nothing starts and new ones are refused before `yakt goals --resume`.")
	note(w.waits != "", "%s", w.waits)
	note(v.lacking > 0 && p.Moves > 0 && !s.Drain[v.absent], "%s", repairsNote(v))
	p.Notes = append(p.Notes, w.warnings...)
	if s.Rebalance && w.sized && w.waits == "" {
		p.Uneven = c.uneven(s, w, p.Brokers)
		note(p.Uneven != "", "%s", p.Uneven)
	}
	for _, b := range p.Brokers {
		note(s.Demote[b.Broker] && b.Goal.Leaders > 0,
			"Broker %d still leads where only demoted brokers are in sync (%d in all).", b.Broker, b.Goal.Leaders)
	}
	note(v.foreign > 0, "Reassignments of others count as done, and are left alone (%d now).", v.foreign)
	if p.Moves > 0 {
		lists, rates := c.otherThrottles(s)
		note(len(lists) > 0, "The rate also applies to the replicas that %s names in these topics: %s. "+
			"Their traffic can starve the moves, so delete lists that are left over.", goals.ListConfig, some(lists))
		note(len(slowed) > 0, "The leaders of these topics send only at their %s, so the moves can take much longer: %s. "+
			"Delete their %s if it is left over.", leaderRate, some(slices.Sorted(maps.Keys(slowed))), leaderList)
		note(len(rates) > 0, "These brokers have their own %s, which wins over the rate: %s.",
			goals.RateConfig, some(rates))
	}
	return p, slices.Sorted(maps.Keys(copied))
}

// uneven says why a rebalance leaves the bytes of the brokers far apart, or "" if it does not.
func (c *Cluster) uneven(s goals.State, w workPlan, loads []query.BrokerLoad) string {
	const negligible = 16 << 20
	loads = slices.DeleteFunc(slices.Clone(loads), func(l query.BrokerLoad) bool { return s.Drain[l.Broker] })
	if len(loads) == 0 {
		return ""
	}
	byBytes := func(a, b query.BrokerLoad) int { return cmp.Compare(a.Goal.Bytes, b.Goal.Bytes) }
	least, most := slices.MinFunc(loads, byBytes), slices.MaxFunc(loads, byBytes)
	if gap := most.Goal.Bytes - least.Goal.Bytes; gap < negligible || gap < most.Goal.Bytes/10*3 {
		return ""
	}
	reason := "no swap of two replicas that keeps the counts even comes much closer"
	emptiest, _ := c.Image.Broker(least.Broker)
	switch {
	case slices.ContainsFunc(w.blocked, func(b impossible) bool { return b.reason == planner.NoRoom }):
		reason = "disks lack the room"
	case emptiest.Cordoned():
		reason = "the log directories of the second are cordoned"
	case s.Scope != goals.Scope{}:
		reason = "only some topics may move"
	case least.Rack != most.Rack:
		reason += " while each partition stays spread over the racks"
	}
	return fmt.Sprintf("The bytes stay uneven, with %s on broker %d and %s on broker %d, because %s.",
		query.BytesText(most.Goal.Bytes), most.Broker, query.BytesText(least.Goal.Bytes), least.Broker, reason)
}

// otherThrottles returns the topics that throttle replicas of others, and the brokers that have their
// own rate.
func (c *Cluster) otherThrottles(s goals.State) (topics, brokers []string) {
	ours := map[string]int{}
	for at, m := range s.Moves {
		if t, _ := c.partition(at); t != nil && m.Listed {
			ours[t.Name]++
		}
	}
	for topic := range c.Image.ConfigResources(image.ConfigTopic) {
		list, _ := c.Image.Config(image.ConfigTopic, topic, goals.ListConfig)
		if strings.TrimSpace(list) != "" && strings.Count(list, ",") >= ours[topic] {
			topics = append(topics, topic)
		}
	}
	for broker := range c.Image.ConfigResources(image.ConfigBroker) {
		if _, ok := c.Image.Config(image.ConfigBroker, broker, goals.RateConfig); ok && broker != "" {
			brokers = append(brokers, broker)
		}
	}
	return topics, brokers
}

// some lists the first ten names.
func some(names []string) string {
	if len(names) > 10 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:10], ", "), len(names)-10)
	}
	return strings.Join(names, ", ")
}
