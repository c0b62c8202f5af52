package balance

import (
	"strings"

	"yakt/controller/internal/goals"
	"yakt/controller/internal/planner"
	"yakt/controller/query"
	"yakt/records"
)

// task leads one partition to its new replicas, one replica at a time.
type task struct {
	goals.Partition
	from, to []int32
}

// onTheWay reports whether a partition has only changed as the task would change it.
func (t task) onTheWay(replicas []int32) bool {
	added, removed := without(replicas, t.from...), without(t.from, replicas...)
	return len(without(added, t.to...)) == 0 && len(without(removed, t.to...)) == len(removed) &&
		len(replicas) >= len(t.from) && len(replicas) <= max(len(t.from), len(t.to))
}

// workPlan is the result of the planner.
type workPlan struct {
	tasks    []task
	blocked  []impossible
	waits    string         // why evening out or a relief does; "": it does not
	warnings []string       // about racks
	noRoom   []string       // which brokers are too full
	relieved map[int32]bool // brokers beyond the disk limit whose bytes fall
	sized    bool
}

type impossible struct {
	goals.Partition
	reason planner.Reason
}

var reasons = map[planner.Reason]string{
	planner.NoBroker: "Too few brokers can take a replica; add or start one, undo a drain, or lower the replication factor.",
	planner.NoRack:   "It would be in fewer racks; add or start a broker in the rack that it leaves.",
	planner.NoRoom:   "No broker that could take it has room; add one, free some space, or raise --disk-limit.",
	planner.NoSource: "All its in-sync replicas are on brokers that do not serve, so nothing can be copied; `yakt status` says why.",
}

func (w workPlan) explain(reason planner.Reason) string {
	if reason == planner.NoRoom {
		return reasons[reason] + strings.Join(w.noRoom, "")
	}
	return reasons[reason]
}

// plan asks the planner.
func (c *Cluster) plan(s goals.State, v *survey) workPlan {
	w := workPlan{sized: v.goesBySizes(s)}
	if !v.needsPlan(s) {
		return w
	}
	in := planner.Cluster{Brokers: c.brokers(s), Even: s.Rebalance, Sized: w.sized}
	limit := s.DiskLimit()
	for id := range s.Repair {
		if v.holding[id] { // until then, nothing but repairs can run
			limit = s.PolicyLimit()
		}
	}
	for i := range in.Brokers {
		b := &in.Brokers[i]
		if s.Rebalance && !b.Live && !b.Drain { // its share would have to move a second time
			w.waits = absentNote(b.ID)
		}
		if b.Drain && !v.holding[b.ID] { // that goal is reached, and no reason to even out leaders again
			b.Drain, b.Open = false, false
		}
		b.Room = planner.Unknown
		if room, known := v.sizes.room(b.ID, limit); known {
			if room >= v.largest { // each move has to fit the fullest directory, but they will spread over all
				room *= int64(len(v.sizes.dirs[b.ID]))
			}
			b.Room = max(room-v.incoming[b.ID], 0)
			if room < v.largest && b.Open && !b.Drain && len(w.noRoom) < 3 {
				w.noRoom = append(w.noRoom, v.sizes.fullest(b.ID))
			}
		}
	}
	if ids := query.WithoutRack(c.Image, s.Drain); ids != nil && s.Rebalance {
		w.waits = racklessNote(ids)
	}
	in.Even = in.Even && w.waits == ""
	ids := make([]records.UUID, 0, c.Image.NumTopics())
	in.Topics = make([]planner.Topic, 0, c.Image.NumTopics())
	for t := range c.Image.Topics() {
		topic := planner.Topic{
			Factor: s.Factors[t.ID], Exempt: !s.Rebalances(t.Name), Partitions: make([]planner.Partition, t.NumPartitions()),
		}
		for id, p := range t.Partitions() {
			at := goals.Partition{Topic: t.ID, ID: id}
			m, moving := begun(s, at, &p)
			one := planner.Partition{Replicas: m.Target(&p), Pinned: moving || p.Reassigning(), Bytes: v.sizes.space(at)}
			if p.HasLeader() {
				one.InSync = int32(c.copies(&p))
			}
			topic.Partitions[id] = one
		}
		ids, in.Topics = append(ids, t.ID), append(in.Topics, topic)
	}
	result := planner.Plan(in)
	w.tasks = make([]task, len(result.Changes))
	for i, change := range result.Changes {
		from := in.Topics[change.Topic].Partitions[change.Partition].Replicas
		w.tasks[i] = task{goals.Partition{Topic: ids[change.Topic], ID: change.Partition}, from, change.Replicas}
	}
	gains := map[int32]int64{}
	for _, t := range w.tasks {
		for _, id := range without(t.to, t.from...) {
			gains[id] += v.sizes.of(t.Partition)
		}
		for _, id := range without(t.from, t.to...) {
			gains[id] -= v.sizes.held(t.Partition, id)
		}
	}
	for id, gain := range gains {
		if room, known := v.sizes.room(id, s.DiskLimit()); known && room <= 0 && gain < 0 {
			goals.Put(&w.relieved, id, true)
		}
	}
	w.warnings = c.rackWarnings(s, w.tasks)
	c.addRelief(s, v, &w)
	for _, b := range result.Blocked {
		w.blocked = append(w.blocked, impossible{goals.Partition{Topic: ids[b.Topic], ID: b.Partition}, b.Reason})
	}
	return w
}

// blockedPartitions names the partitions that the plan cannot help, and notes their topics.
func (c *Cluster) blockedPartitions(v *survey, w workPlan) query.NamedPartitions {
	list := query.NamedPartitions{Count: v.waiting.Count, First: append([]query.NamedPartition{}, v.waiting.First...)}
	for _, b := range w.blocked {
		if t, _ := c.partition(b.Partition); t != nil {
			v.unsolved[t.ID] = true
			name(&list, t, b.ID, w.explain(b.reason))
		}
	}
	return list
}
