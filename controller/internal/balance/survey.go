package balance

import (
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/internal/planner"
	"yakt/controller/query"
	"yakt/records"
)

// survey is what one pass over all partitions has shown.
type survey struct {
	sizes    *sizes
	holding  map[int32]bool    // drained brokers that have a replica
	incoming map[int32]int64   // bytes that a broker has to get, and lacked when it told its sizes
	largest  int64             // bytes of the largest partition that a goal may move
	demoted  []goals.Partition // led by a demoted broker, although another one could lead
	lacking  int               // partitions that have a leader, but not all replicas in sync
	absent   int32             // one of these replicas
	foreign  int               // reassignments of others
	waiting  query.NamedPartitions
	unsolved map[records.UUID]bool // topics with a blocked partition
}

func (c *Cluster) survey(s goals.State, sz *sizes) *survey {
	v := &survey{sizes: sz, holding: map[int32]bool{}, incoming: map[int32]int64{}, unsolved: map[records.UUID]bool{}}
	c.Image.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		at := goals.Partition{Topic: t.ID, ID: id}
		concerned, measured := s.Factors[t.ID] != 0, sz.inSync(at)
		for _, broker := range p.Replicas {
			if s.Drain[broker] {
				v.holding[broker], concerned = true, true
			}
			if sz.image != nil && !slices.Contains(measured, broker) {
				v.incoming[broker] += sz.of(at) - sz.copied(at, broker)
			}
		}
		if concerned || s.Even {
			v.largest = max(v.largest, sz.space(at))
		}
		if broker, ok := c.lacks(p); ok && p.HasLeader() {
			v.lacking, v.absent = v.lacking+1, broker
		}
		if s.Demote[p.Leader] && c.successor(s, p.Replicas, p) != p.Leader {
			v.demoted = append(v.demoted, at)
		}
		if m, ours := s.Moves[at]; p.Reassigning() && (!ours || !m.Runs(p)) {
			if v.foreign++; concerned {
				v.unsolved[t.ID] = true
				name(&v.waiting, t, id, "Another reassignment runs; wait for it, or cancel it.")
			}
		} else if ours && !p.HasReplica(m.Add) {
			v.incoming[m.Add] += sz.space(at)
		}
		return true
	})
	return v
}

// successor returns the broker that should lead a partition with these replicas.
func (c *Cluster) successor(s goals.State, replicas []int32, p *image.Partition) int32 {
	fit := func(id int32) bool { return c.live(id) && (p.InISR(id) || !p.HasReplica(id)) }
	if i := slices.IndexFunc(replicas, func(id int32) bool { return fit(id) && !s.Demote[id] }); i >= 0 {
		return replicas[i]
	}
	if i := slices.IndexFunc(replicas, fit); i >= 0 && !slices.Contains(replicas, p.Leader) {
		return replicas[i]
	}
	return p.Leader
}

// needsPlan reports whether a goal may need other replicas. A drain that is reached needs none, so
// it causes no work while it waits for the broker to be unregistered.
func (v *survey) needsPlan(s goals.State) bool { return s.Even || len(s.Factors)+len(v.holding) > 0 }

// goesBySizes reports whether a plan evens out bytes. Sizes that arrive after a preview by counts
// would add moves that the operator has not seen.
func (v *survey) goesBySizes(s goals.State) bool { return s.Planned.Sized && v.sizes.complete() }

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
	tasks   []task
	blocked []blocked
	absent  int32 // the broker for which evening out waits, or None
	sized   bool
}

type blocked struct {
	goals.Partition
	reason planner.Reason
}

var reasons = map[planner.Reason]string{
	planner.NoBroker: "Too few brokers can take a replica; add or start one, or lower the replication factor.",
	planner.NoRack:   "It would be in fewer racks; add or start a broker in the rack that it leaves.",
	planner.NoRoom:   "No broker that could take it has room; add one, free some space, or raise --disk-limit.",
	planner.NoSource: "No replica that is in sync serves, so nothing can be copied; start its broker.",
}

// plan asks the planner.
func (c *Cluster) plan(s goals.State, v *survey) workPlan {
	w := workPlan{absent: goals.None, sized: v.goesBySizes(s)}
	if !v.needsPlan(s) {
		return w
	}
	in := planner.Cluster{Brokers: c.brokers(s), Even: s.Even, Sized: w.sized}
	for i := range in.Brokers {
		b := &in.Brokers[i]
		if s.Even && !b.Live && !b.Drain { // its share would have to move a second time
			in.Even, w.absent = false, b.ID
		}
		if b.Drain && !v.holding[b.ID] { // that goal is reached, and no reason to even out leaders again
			b.Drain, b.Open = false, false
		}
		b.Room = planner.Unknown
		if room, known := v.sizes.room(b.ID, s.DiskLimit()); known {
			if room >= v.largest { // each move has to fit the fullest directory, but they will spread over all
				room *= int64(len(v.sizes.dirs[b.ID]))
			}
			b.Room = max(room-v.incoming[b.ID], 0)
		}
	}
	ids := make([]records.UUID, 0, c.Image.NumTopics())
	in.Topics = make([]planner.Topic, 0, c.Image.NumTopics())
	for t := range c.Image.Topics() {
		topic := planner.Topic{Factor: s.Factors[t.ID], Partitions: make([]planner.Partition, t.NumPartitions())}
		for id, p := range t.Partitions() {
			one := planner.Partition{
				Replicas: target(&p), Pinned: p.Reassigning(), Bytes: v.sizes.space(goals.Partition{Topic: t.ID, ID: id}),
			}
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
	for _, b := range result.Blocked {
		w.blocked = append(w.blocked, blocked{goals.Partition{Topic: ids[b.Topic], ID: b.Partition}, b.Reason})
	}
	return w
}

// blockedPartitions names the partitions that the plan cannot help, and notes their topics.
func (c *Cluster) blockedPartitions(v *survey, w workPlan) query.NamedPartitions {
	list := query.NamedPartitions{Count: v.waiting.Count, First: append([]query.NamedPartition{}, v.waiting.First...)}
	for _, b := range w.blocked {
		if t, _ := c.partition(b.Partition); t != nil {
			v.unsolved[t.ID] = true
			name(&list, t, b.ID, reasons[b.reason])
		}
	}
	return list
}

// loads returns what each broker holds now, and what it holds after some tasks. It also counts the
// partitions that get another leader.
func (c *Cluster) loads(s goals.State, sz *sizes, tasks []task) (loads []query.BrokerLoad, leaders int) {
	brokers := c.brokers(s)
	loads = make([]query.BrokerLoad, len(brokers))
	of := map[int32]*query.BrokerLoad{}
	for i, b := range brokers {
		loads[i], of[b.ID] = query.BrokerLoad{Broker: b.ID, Rack: b.Rack}, &loads[i]
	}
	to := make(map[goals.Partition][]int32, len(tasks))
	for _, t := range tasks {
		to[t.Partition] = t.to
	}
	add := func(load *query.Load, bytes int64, leads bool) {
		if load.Replicas, load.Bytes = load.Replicas+1, load.Bytes+bytes; leads {
			load.Leaders++
		}
	}
	c.Image.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		at, leader := goals.Partition{Topic: t.ID, ID: id}, p.Leader
		replicas, changes := to[at]
		if !changes {
			replicas = target(p)
		}
		if p.HasLeader() && (changes || s.Even || s.Demote[leader] || p.Reassigning()) {
			if leader = c.successor(s, replicas, p); leader != p.Leader {
				leaders++
			}
		}
		for _, broker := range without(p.Replicas, p.Adding...) {
			if b := of[broker]; b != nil {
				add(&b.Now, sz.of(at), broker == p.Leader)
			}
		}
		for _, broker := range replicas {
			if b := of[broker]; b != nil {
				add(&b.Goal, sz.of(at), broker == leader)
			}
		}
		return true
	})
	return loads, leaders
}

// eachCopy calls yield for each replica that remains to be copied, with the bytes that it lacks.
func (c *Cluster) eachCopy(s goals.State, sz *sizes, tasks []task, yield func(from, to int32, bytes int64)) {
	for at, m := range s.Moves {
		if t, p := c.partition(at); p != nil && m.Runs(p) && wanted(s, t, m) {
			yield(p.Leader, m.Add, sz.of(at)-sz.copied(at, m.Add))
		}
	}
	for _, t := range tasks {
		if _, p := c.partition(t.Partition); p != nil {
			for _, broker := range without(t.to, p.Replicas...) {
				yield(p.Leader, broker, sz.of(t.Partition))
			}
		}
	}
}
