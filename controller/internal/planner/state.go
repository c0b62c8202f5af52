package planner

import (
	"math"
	"math/rand/v2"
	"slices"
)

// none is the broker of an empty slot.
const none = -1

// state is the placement that is being planned. Brokers, racks, topics and partitions are indexes.
//
// Each partition has consecutive slots, enough for its old and for its new replicas. Flat arrays keep
// a million partitions small, and away from the garbage collector.
type state struct {
	cluster Cluster
	rand    *rand.Rand // with a fixed seed
	brokers []broker
	takers  []int32 // the brokers that may receive replicas
	spares  []int32 // those that may if no taker can
	total   []int32 // replicas by broker
	racks   []rack
	topics  []topic // with one more, where the last one ends
	parts   []part  // likewise

	was, at []int32 // by slot: its broker in the cluster, and in the plan
	partOf  []int32 // by slot

	lent     []int32 // the counts of the small topic that is in focus
	borrower int32   // that topic, or none

	cramped   int32 // a partition that would even out further if there were room for it, or none
	unswapped int32 // the same for the bytes
}

type broker struct {
	Broker
	rack  int32
	takes bool  // it may receive replicas
	bytes int64 // that it holds in the plan
	held  int64 // and in the cluster
}

type rack struct {
	takers []int32
	stays  bool // not all of its brokers are drained
}

type topic struct {
	start  int32   // its first partition
	counts []int32 // replicas by broker; a small topic has them only while it is in focus
}

type part struct {
	bytes int64
	start int32 // its first slot
	topic int32
	fixed bool // it is pinned, or has no source
	evens bool // the goal rebalance covers it
}

func newState(c Cluster) *state {
	s := &state{cluster: c, rand: rand.New(rand.NewPCG(1, 2)), borrower: none, cramped: none, unswapped: none}
	racks, index := map[string]int32{}, map[int32]int32{}
	add := func(b Broker) int32 {
		r, ok := racks[b.Rack]
		if !ok {
			r = int32(len(s.racks))
			racks[b.Rack] = r
			s.racks = append(s.racks, rack{})
		}
		if b.Room == Unknown {
			b.Room = math.MaxInt64
		}
		index[b.ID] = int32(len(s.brokers))
		s.brokers = append(s.brokers, broker{Broker: b, rack: r, takes: b.Open && !b.Drain && !b.Spare})
		return index[b.ID]
	}
	for _, b := range c.Brokers {
		i := add(b)
		r := &s.racks[s.brokers[i].rack]
		r.stays = r.stays || !b.Drain && !b.Spare
		if s.brokers[i].takes {
			r.takers, s.takers = append(r.takers, i), append(s.takers, i)
		} else if b.Open && !b.Drain {
			s.spares = append(s.spares, i)
		}
	}
	s.loadPartitions(func(id int32) int32 {
		if i, ok := index[id]; ok {
			return i
		}
		return add(Broker{ID: id})
	})
	s.total, s.lent = make([]int32, len(s.brokers)), make([]int32, len(s.brokers))
	for t := range s.numTopics() {
		if from, to := s.slotsOfTopic(t); 2*int(to-from) >= len(s.brokers) {
			s.topics[t].counts = make([]int32, len(s.brokers))
		}
	}
	for slot, b := range s.at {
		s.account(s.partOf[slot], b, 1)
	}
	for i := range s.brokers {
		s.brokers[i].held = s.brokers[i].bytes
	}
	return s
}

func (s *state) loadPartitions(index func(id int32) int32) {
	parts, slots := 0, 0
	for _, t := range s.cluster.Topics {
		parts += len(t.Partitions)
		for _, p := range t.Partitions {
			slots += s.width(t, p)
		}
	}
	s.topics, s.parts = make([]topic, 0, len(s.cluster.Topics)+1), make([]part, 0, parts+1)
	s.was, s.partOf = make([]int32, 0, slots), make([]int32, 0, slots)
	for i, t := range s.cluster.Topics {
		s.topics = append(s.topics, topic{start: int32(len(s.parts))})
		for _, p := range t.Partitions {
			fixed, evens := p.Pinned || p.InSync == 0, s.cluster.Even && !t.Exempt
			s.parts = append(s.parts, part{p.Bytes, int32(len(s.was)), int32(i), fixed, evens})
			for j := range s.width(t, p) {
				b := int32(none)
				if j < len(p.Replicas) {
					b = index(p.Replicas[j])
				}
				s.was, s.partOf = append(s.was, b), append(s.partOf, int32(len(s.parts)-1))
			}
		}
	}
	s.topics = append(s.topics, topic{start: int32(parts)})
	s.parts = append(s.parts, part{start: int32(slots)})
	s.at = slices.Clone(s.was)
}

// width returns the number of slots that a partition needs. Brokers limit it, however high the factor.
func (s *state) width(t Topic, p Partition) int {
	return max(len(p.Replicas), min(t.Factor, len(p.Replicas)+len(s.takers)+len(s.spares)))
}

func (s *state) numTopics() int32 { return int32(len(s.topics) - 1) }
func (s *state) numParts() int32  { return int32(len(s.parts) - 1) }

func (s *state) slotsOfTopic(t int32) (from, to int32) {
	return s.parts[s.topics[t].start].start, s.parts[s.topics[t+1].start].start
}

// before and now return the brokers in the slots of a partition, in the cluster and in the plan.
func (s *state) before(p int32) []int32 { return s.was[s.parts[p].start:s.parts[p+1].start] }
func (s *state) now(p int32) []int32    { return s.at[s.parts[p].start:s.parts[p+1].start] }

func (s *state) changed(p int32) bool { return !slices.Equal(s.before(p), s.now(p)) }

// name returns the indexes of a partition in the cluster.
func (s *state) name(p int32) (topic, partition int32) {
	t := s.parts[p].topic
	return t, p - s.topics[t].start
}

func (s *state) input(p int32) Partition {
	t, i := s.name(p)
	return s.cluster.Topics[t].Partitions[i]
}

// size returns the number of replicas in the slots.
func size(slots []int32) int { return len(slots) - int(occurrences(slots, none)) }

func occurrences(slots []int32, b int32) (n int32) {
	for _, x := range slots {
		if x == b {
			n++
		}
	}
	return n
}

// count returns the replicas of a topic on a broker.
func (s *state) count(t, b int32) int32 {
	if counts := s.topics[t].counts; counts != nil {
		return counts[b]
	}
	from, to := s.slotsOfTopic(t)
	return occurrences(s.at[from:to], b)
}

// focus returns the replicas of a topic by broker. Moves keep them up to date until the next call.
// Small topics share one array, because one for each would take far more memory than their replicas.
func (s *state) focus(t int32) []int32 {
	if s.topics[t].counts == nil {
		if s.borrower != none {
			s.topics[s.borrower].counts = nil
		}
		clear(s.lent)
		from, to := s.slotsOfTopic(t)
		for _, b := range s.at[from:to] {
			if b != none {
				s.lent[b]++
			}
		}
		s.topics[t].counts, s.borrower = s.lent, t
	}
	return s.topics[t].counts
}

// move puts a slot on a broker, or empties it.
func (s *state) move(slot, to int32) {
	s.account(s.partOf[slot], s.at[slot], -1)
	s.at[slot] = to
	s.account(s.partOf[slot], to, 1)
}

func (s *state) account(p, b, by int32) {
	if b == none {
		return
	}
	s.total[b] += by
	if counts := s.topics[s.parts[p].topic].counts; counts != nil {
		counts[b] += by
	}
	bytes := int64(by) * s.parts[p].bytes
	s.brokers[b].bytes += bytes
	if s.copies(p, b) {
		s.brokers[b].Room -= bytes
	}
}

// copies reports whether the broker has to copy the partition in order to hold it.
func (s *state) copies(p, b int32) bool { return !slices.Contains(s.before(p), b) }

// planned reports whether the slot holds a replica that does not exist yet. To move it costs nothing.
func (s *state) planned(slot int32) bool {
	b := s.at[slot]
	return b != s.was[slot] && b != none && s.copies(s.partOf[slot], b)
}

// movable reports whether the slot may move in order to even out.
func (s *state) movable(slot int32) bool {
	if !s.parts[s.partOf[slot]].evens {
		return s.planned(slot)
	}
	b := s.at[slot]
	return b != none && s.brokers[b].takes && !s.parts[s.partOf[slot]].fixed
}

// hasRoom reports whether the partition fits on the broker. A full one takes not even an empty partition.
func (s *state) hasRoom(p, b int32) bool {
	return s.brokers[b].Room >= max(s.parts[p].bytes, 1) || !s.copies(p, b)
}

// inRack returns the planned replicas of a partition in a rack.
func (s *state) inRack(p, rack int32) (n int32) {
	for _, b := range s.now(p) {
		if b != none && s.brokers[b].rack == rack {
			n++
		}
	}
	return n
}

// suits reports whether the slot can move to the broker and leave its partition as well spread over racks.
func (s *state) suits(slot, to int32) bool {
	p, left, entered := s.partOf[slot], s.brokers[s.at[slot]].rack, s.brokers[to].rack
	return (left == entered || s.inRack(p, entered) < s.inRack(p, left)) && !slices.Contains(s.now(p), to)
}

func (s *state) canMove(slot, to int32) bool {
	return s.suits(slot, to) && s.hasRoom(s.partOf[slot], to)
}
