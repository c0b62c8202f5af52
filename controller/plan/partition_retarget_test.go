package plan

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"yakt/controller/image"
	"yakt/records"
	"yakt/records/collections"
)

// TestRandomMovesEndOnTheirLastTarget starts, changes and cancels moves while brokers are fenced and return.
func TestRandomMovesEndOnTheirLastTarget(t *testing.T) {
	brokers := []int32{1, 2, 3, 4}
	rapid.Check(t, func(rt *rapid.T) {
		s := &randomStory{story: newStory(t), t: t, rt: rt}
		s.reset(rapid.SampledFrom([]records.MetadataVersion{17, 30}).Draw(rt, "level"))
		unclean := rapid.Bool().Draw(rt, "unclean")
		s.command("config unclean.leader.election.enable=%t", unclean)
		s.command("config min.insync.replicas=%d", rapid.IntRange(1, 3).Draw(rt, "min-isr"))
		s.command("brokers 1..4")
		s.command("create-topics a replicas=1,2/2,3")

		targets := [][]int32{{1, 2}, {2, 3}}
		for range rapid.IntRange(5, 40).Draw(rt, "steps") {
			id := rapid.IntRange(0, 1).Draw(rt, "partition")
			broker := rapid.SampledFrom(brokers).Draw(rt, "broker")
			switch rapid.SampledFrom([]string{"move", "fence", "catch up", "unfence", "cancel"}).Draw(rt, "event") {
			case "move":
				factor := rapid.IntRange(1, 3).Draw(rt, "factor")
				targets[id] = rapid.Permutation(brokers).Draw(rt, "target")[:factor]
				s.command("alter-reassignments | a-%d replicas=%s", id, ids(targets[id]))
			case "cancel":
				before := s.partitionOfA(id)
				s.command("alter-reassignments | a-%d cancel", id)
				if before.Reassigning() && !s.partitionOfA(id).Reassigning() {
					targets[id] = collections.Without(before.Replicas, before.Adding...)
				}
			case "fence":
				s.command("heartbeat broker=%d fence", broker)
			case "unfence":
				s.command("heartbeat broker=%d", broker)
			case "catch up":
				s.catchUp(id, broker)
			}
		}

		for _, broker := range brokers {
			s.command("heartbeat broker=%d", broker)
		}
		s.command("elect-leaderless")
		for id, target := range targets {
			// The replicas that leave need not catch up.
			for _, broker := range target {
				s.catchUp(id, broker)
			}
			if p := s.partitionOfA(id); p.Reassigning() || !slices.Equal(p.Replicas, target) {
				rt.Fatalf("after\n%s\na-%d is %+v, want it on %v", strings.Join(s.history, "\n"), id, *p, target)
			}
		}
	})
}

func (s *randomStory) partitionOfA(id int) *image.Partition {
	t, _ := s.image.TopicByName("a")
	p, _ := t.Partition(int32(id))
	return &p
}

// catchUp lets the leader add a replica to the ISR. Like a broker, it sends nothing if the ISR would stay the same.
func (s *randomStory) catchUp(id int, broker int32) {
	p := s.partitionOfA(id)
	if p.HasLeader() && p.HasReplica(broker) && !p.InISR(broker) {
		s.command("alter-partition broker=%d | a-%d isr=%s,%d", p.Leader, id, ids(p.ISR), broker)
	}
}
