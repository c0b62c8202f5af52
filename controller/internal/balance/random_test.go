package balance

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/integration/harness/tier"
	"yakt/records"
	"yakt/records/collections"
)

var (
	firstSeed = flag.Uint64("from", 0, "the seed of the first random cluster")
	seeds     = flag.Uint64("seeds", 20, "the number of random clusters")
)

// story is a world with racks and small disks, in which operators and faults act at random.
type story struct {
	*world
	*rand.Rand
	topics int
}

func TestRandomGoalsUnderRandomFaults(t *testing.T) {
	tier.Gate(t)
	// These seeds have failed before. A partition is newer than the sizes when its move is due, or has no leader after a failover.
	// Or it grows into a further rack while one of its brokers is drained.
	all := []uint64{256619767, 423945651, 1058367719, 1058367861}
	for i := range *seeds {
		all = append(all, *firstSeed+i)
	}
	for _, seed := range all {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := &story{Rand: rand.New(rand.NewPCG(seed, 37))}
			racks, kinds := make([]string, 4+s.IntN(4)), 1+s.IntN(3)
			for i := range racks {
				racks[i] = string(rune('a' + s.IntN(kinds)))
			}
			s.world = newWorld(t, racks...)
			s.settings.UncleanElection = seed%4 == 0
			s.disks[s.broker()] = []int64{(200 + s.Int64N(1000)) * mib}
			s.setConfig(image.ConfigBroker, "", goals.RateConfig, new("777000000"))
			for range 3 {
				s.createTopic()
			}
			for range 30 {
				s.act()
				for range s.IntN(6) {
					s.checkedStep()
				}
			}
			s.recover()
		})
	}
}

func (s *story) broker() int32 { return 1 + s.Int32N(int32(s.img.NumBrokers())) }

func (s *story) replicas(n int) (all []int32) {
	drained := goals.Read(s.img).Drain
	for _, i := range s.Perm(s.img.NumBrokers()) {
		if id := int32(i + 1); len(all) < n && !drained[id] && s.conditions[id] == "" && s.disks[id][0] == 1<<40 {
			all = append(all, id)
		}
	}
	return all
}

// createTopic creates one of three topics, or deletes it and creates it again.
func (s *story) createTopic() {
	name, factor := fmt.Sprint("t", s.topics%3), 1+s.IntN(3)
	if len(s.replicas(1)) == 0 {
		return
	}
	if t, ok := s.img.TopicByName(name); ok {
		s.write(&records.RemoveTopic{TopicID: t.ID})
	}
	assignments := make([][]int32, 2+s.IntN(5))
	for i := range assignments {
		assignments[i] = s.replicas(factor)
	}
	s.topics++
	s.topic(name, (1+s.Int64N(60))*mib, assignments...)
}

func (s *story) act() {
	broker, topic := s.broker(), fmt.Sprint("t", s.IntN(3))
	var change report.GoalChange
	switch stored := report.Goals(s.img); s.IntN(15) {
	case 0, 1:
		change = add(drain(broker))
	case 2:
		change = add(rebalance)
	case 3:
		change = add(factor(topic, 1+s.IntN(4)))
	case 4:
		change = add(demote(broker))
	case 5:
		if len(stored) > 0 {
			change = undo(stored[s.IntN(len(stored))])
		}
	case 6:
		change.Pause = new(s.IntN(3) == 0)
	case 7:
		if s.conditions[broker] == "" {
			s.kill(broker)
		}
	case 8, 9:
		s.reviveAll()
	case 10:
		s.failOver(nil)
	case 11:
		to := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: s.Int32N(2), Replicas: s.replicas(s.IntN(4))}
		if p := s.partition(topic, to.Partition); p.Reassigning() && len(collections.Without(to.Replicas, p.Replicas...)) == 0 {
			to.Replicas = nil // cancel, because in Kafka such a replacement may never end
		}
		req := &kmsg.AlterPartitionAssignmentsRequest{AllowReplicationFactorChange: true}
		req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{
			{Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{to}},
		}
		s.do(func(v *plan.View) plan.Result { return plan.AlterPartitionAssignments(v, req) })
	case 12:
		s.createTopic()
	case 13:
		s.now = s.now.Add(time.Duration(s.IntN(400)-200) * time.Second)
	case 14:
		s.mute = []int32{broker}
	}
	if change.Store = true; len(change.Add)+len(change.Undo) > 0 || change.Pause != nil {
		s.mute, s.now = nil, s.now.Add(time.Second) // goals by counts could fill a disk
		_, refusal := s.ask(change)
		s.Logf("%v, undo %v: %v", change.Add, change.Undo, refusal)
	}
}

func (s *story) reviveAll() {
	s.mute = nil
	for id := range int32(s.img.NumBrokers()) {
		if s.conditions[id+1] != "" {
			s.revive(id + 1)
		}
	}
}

// checkedStep fails if a disk is beyond its limit, or if goals are said to be reached and are not.
func (s *story) checkedStep() {
	s.step()
	state, reached, held := goals.Read(s.img), s.progress().State == report.GoalsReached, map[int32]int64{}
	s.img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		for _, broker := range p.Replicas {
			// A replica will grow to its partition's size, unless it has no leader. A new controller cannot even know that size.
			if p.HasLeader() {
				held[broker] += s.size[t.Name]
			} else {
				held[broker] += s.end(image.PartitionKey{Topic: t.ID, ID: id}, p, broker)
			}
			if held[broker] > s.disks[broker][0]/10*8 || reached && state.Drain[broker] {
				s.Fatalf("broker %d has %s-%d and %d bytes: %+v", broker, t.Name, id, held[broker], s.progress())
			}
		}
		if reached && s.list(t.Name) != "" {
			s.Fatalf("%s still throttles %s", t.Name, s.list(t.Name))
		}
		return true
	})
	if reached && (s.rate() != "777000000" || state.Rebalance || len(state.Factors) > 0) {
		s.Fatalf("the rate is %q, and the goals are %+v", s.rate(), state)
	}
}

// recover ends the faults. The goals must then be reached or be impossible, and nothing more is written.
func (s *story) recover() {
	s.reviveAll()
	s.ask(report.GoalChange{Pause: new(false), Store: true})
	wanted, quiet := goals.Read(s.img), 0
	s.until("the goals end, and the balancer rests", func() bool {
		before := s.img
		s.checkedStep()
		if s.img != before || s.reassigning() > 0 || !s.goalsHaveEnded() {
			quiet = 0
		}
		quiet++
		return quiet > 5
	})
	if s.progress().State != report.GoalsReached {
		return
	}
	s.img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		others := slices.ContainsFunc(p.ISR, func(id int32) bool { return !wanted.Demote[id] })
		if n := wanted.Factors[t.ID]; n != 0 && len(p.ISR) != n || wanted.Demote[p.Leader] && others {
			s.Errorf("%s-%d is %+v, and the goals were %+v", t.Name, id, *p, wanted)
		}
		return true
	})
}

// goalsHaveEnded reports whether the goals are reached, or whether all that is left of them is impossible.
func (s *story) goalsHaveEnded() bool {
	p := s.progress()
	isPossible := func(b report.NamedPartition) bool {
		return !strings.Contains(b.Reason, "Too few brokers") && !strings.Contains(b.Reason, "fewer racks") &&
			!strings.Contains(b.Reason, "has room")
	}
	isBlocked := p.State == report.GoalsBlocked && p.Reason == "" && !report.Throttling(s.img)
	return p.State == report.GoalsReached || isBlocked && !slices.ContainsFunc(p.Blocked.First, isPossible)
}
