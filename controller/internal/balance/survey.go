package balance

import (
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/query"
	"yakt/records"
)

// survey is what one pass over all partitions has shown.
type survey struct {
	sizes        *sizes
	holding      map[int32]bool    // drained brokers that have a replica
	incoming     map[int32]int64   // bytes that a broker has to get, and lacked when it told its sizes
	largest      int64             // bytes of the largest partition that a goal may move
	misled       []goals.Partition // that a goal gives another leader
	returning    map[int32]bool    // those leaders
	lacking      int               // partitions that have a leader, but not all replicas in sync
	absent       int32             // one of these replicas
	strays       []int32           // brokers that have a replica, but are not registered
	foreign      int               // reassignments of others
	foreignLists int               // topics whose lists of throttled followers have entries of others
	noOffsets    error             // why a broker does not tell its log ends; only for a preview
	waiting      query.NamedPartitions
	unsolved     map[records.UUID]bool // topics with a blocked partition
}

func (c *Cluster) survey(s goals.State, sz *sizes) *survey {
	v := &survey{
		sizes: sz, holding: map[int32]bool{}, returning: map[int32]bool{}, incoming: map[int32]int64{},
		unsolved: map[records.UUID]bool{},
	}
	if len(s.Moves) > 0 {
		lists, _ := c.otherThrottles(s)
		v.foreignLists = len(lists)
	}
	evens := evenedTopics(s)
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
		if concerned || evens(t) {
			v.largest = max(v.largest, sz.space(at))
		}
		m, ours := begun(s, at, p)
		if broker, ok := c.lacks(p, m.Add); ok && p.HasLeader() {
			v.lacking, v.absent = v.lacking+1, broker
		}
		if len(p.ISR) < len(p.Replicas) && s.Policies.Automatic() {
			for _, broker := range without(p.Replicas, v.strays...) {
				if _, registered := c.Accounts[broker]; !registered {
					v.strays = append(v.strays, broker)
				}
			}
		}
		if c.misled(s, p, evens(t)) {
			v.misled, v.returning[p.Preferred()] = append(v.misled, at), true
		}
		if p.Reassigning() && !ours {
			if v.foreign++; concerned {
				v.unsolved[t.ID] = true
				name(&v.waiting, t, id, "Another reassignment runs; wait for it, or cancel it.")
			}
		} else if m, stored := s.Moves[at]; stored && !p.HasReplica(m.Add) {
			v.incoming[m.Add] += sz.space(at)
		}
		return true
	})
	return v
}

// evenedTopics returns State.Evens for a pass over the partitions, which come topic by topic.
func evenedTopics(s goals.State) func(*image.Topic) bool {
	var last *image.Topic
	var evens bool
	return func(t *image.Topic) bool {
		if t != last {
			last, evens = t, s.Rebalances(t.Name)
		}
		return evens
	}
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

// misled reports whether a goal gives a partition another leader. evens means that a rebalance is to do that.
func (c *Cluster) misled(s goals.State, p *image.Partition, evens bool) bool {
	if !p.HasLeader() || p.Leader == p.Preferred() && !s.Demote[p.Leader] {
		return false
	}
	leader, works := c.successor(s, p.Replicas, p), !s.Paused(c.Image)
	return leader != p.Leader &&
		(works && s.Demote[p.Leader] || leader == p.Preferred() && (s.Return[leader] || works && evens))
}

// needsPlan reports whether a goal may need other replicas. A drain that is reached needs none, so
// it causes no work while it waits for the broker to be unregistered.
func (v *survey) needsPlan(s goals.State) bool {
	return s.Rebalance || len(s.Factors)+len(v.holding)+len(s.Relieve) > 0
}

// goesBySizes reports whether a plan evens out bytes. Sizes that arrive after a preview by counts
// would add moves that the operator has not seen.
func (v *survey) goesBySizes(s goals.State) bool { return s.Planned.Sized && v.sizes.complete() }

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
	evens := evenedTopics(s)
	add := func(load *query.Load, bytes int64, leads bool) {
		if load.Replicas, load.Bytes = load.Replicas+1, load.Bytes+bytes; leads {
			load.Leaders++
		}
	}
	c.Image.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		at, leader := goals.Partition{Topic: t.ID, ID: id}, p.Leader
		replicas, changes := to[at]
		m, moving := begun(s, at, p)
		if !changes {
			replicas = m.Target(p)
		}
		if p.HasLeader() && (changes || moving || p.Reassigning() || c.misled(s, p, evens(t))) {
			if leader = c.successor(s, replicas, p); leader != p.Leader {
				leaders++
			}
		}
		for _, broker := range without(without(p.Replicas, p.Adding...), m.Add) {
			if b := of[broker]; b != nil {
				add(&b.Now, sz.held(at, broker), broker == p.Leader)
			}
		}
		for _, broker := range replicas {
			if b := of[broker]; b != nil {
				add(&b.Goal, sz.will(at, broker), broker == leader)
			}
		}
		return true
	})
	return loads, leaders
}

// eachCopy calls yield for each replica that remains to be copied, with the bytes that it lacks.
func (c *Cluster) eachCopy(s goals.State, sz *sizes, tasks []task, yield func(from, to int32, bytes int64)) {
	for at, m := range s.Moves {
		if t, p := c.partition(at); p != nil && m.Stage(p) == goals.Copying && wanted(s, t, m) {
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
