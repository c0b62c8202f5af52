package plan

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"yakt/controller/image"
	"yakt/records"
	"yakt/records/collections"
)

// electionCase is a partition with everything that affects its election.
type electionCase struct {
	brokers   []*records.RegisterBroker
	partition *records.Partition
	moving    transition
	election  election
	minISR    int
	elr       bool
	level     records.MetadataVersion
}

func drawElectionCase(t *rapid.T) electionCase {
	var c electionCase
	c.level = records.MetadataVersion(rapid.SampledFrom([]int{11, 17, 25, 30}).Draw(t, "level"))
	c.elr = c.level.HasELR() && rapid.Bool().Draw(t, "elr")
	c.minISR = rapid.IntRange(1, 4).Draw(t, "minISR")
	c.election = rapid.SampledFrom([]election{electOnline, electPreferred, electUnclean}).Draw(t, "election")

	all := rapid.Permutation([]int32{1, 2, 3, 4, 5}).Draw(t, "brokers")
	for _, id := range all[:rapid.IntRange(1, 5).Draw(t, "registered")] {
		b := &records.RegisterBroker{BrokerID: id, LogDirs: []records.UUID{dirID("up"), dirID("too")}}
		b.Fenced = rapid.IntRange(0, 2).Draw(t, "fenced") == 0
		b.InControlledShutdown = rapid.IntRange(0, 4).Draw(t, "stopping") == 0
		c.brokers = append(c.brokers, b)
	}
	anyBroker := rapid.SampledFrom([]int32{1, 2, 3, 4, 5})
	switch rapid.IntRange(0, 3).Draw(t, "moving") {
	case 0:
		c.moving = brokerLeaving(anyBroker.Draw(t, "leaving"))
	case 1:
		c.moving = brokerReturning(anyBroker.Draw(t, "returning"))
	case 2:
		c.moving = brokerLost(anyBroker.Draw(t, "lost"))
	default:
		c.moving = noTransition
	}

	replicas := rapid.Permutation([]int32{1, 2, 3, 4, 5}).Draw(t, "replicas")[:rapid.IntRange(1, 4).Draw(t, "factor")]
	p := &records.Partition{Replicas: replicas, Leader: records.NoLeader, LeaderEpoch: 5, PartitionEpoch: 7}
	emptyISR := c.elr && rapid.IntRange(0, 3).Draw(t, "empty ISR") == 0
	for _, r := range rapid.Permutation(slices.Clone(replicas)).Draw(t, "order") {
		switch k := rapid.IntRange(0, 3).Draw(t, "member"); {
		case emptyISR:
		case k <= 1:
			p.ISR = append(p.ISR, r)
		case k == 2 && c.elr:
			p.EligibleLeaderReplicas = append(p.EligibleLeaderReplicas, r)
		}
	}
	if len(p.ISR) == 0 && !c.elr {
		p.ISR = []int32{replicas[0]}
	}
	if c.level.HasDirectories() {
		names := []string{"up", "up", "down", "UNASSIGNED", "MIGRATING", "LOST"}
		for range replicas {
			p.Directories = append(p.Directories, dirID(rapid.SampledFrom(names).Draw(t, "dir")))
		}
	}
	if len(p.ISR) > 0 && rapid.IntRange(0, 2).Draw(t, "led") > 0 {
		p.Leader = rapid.SampledFrom(p.ISR).Draw(t, "leader")
		p.LeaderRecoveryState = int8(rapid.IntRange(0, 1).Draw(t, "recovering"))
	}
	if c.elr {
		known := rapid.Permutation(slices.Clone(replicas)).Draw(t, "known")
		p.LastKnownELR = known[:rapid.IntRange(0, min(2, len(replicas))).Draw(t, "number of known")]
	}
	c.partition = p
	return c
}

// online reports whether the replica at an index may lead.
func (c electionCase) online(i int) bool {
	id := c.partition.Replicas[i]
	if id == c.moving.leaving || id == c.moving.lost {
		return false
	}
	dirs := c.partition.Directories
	if len(dirs) > 0 && (dirs[i] == dirID("down") || dirs[i] == records.DirectoryLost) {
		return false
	}
	return slices.ContainsFunc(c.brokers, func(b *records.RegisterBroker) bool {
		return b.BrokerID == id && (id == c.moving.returning || !b.Fenced && !b.InControlledShutdown)
	})
}

// reference returns the partition after the election, by a simple and slow method. Each replica
// gets a rank, and the lowest one wins.
func (c electionCase) reference() image.Partition {
	old := c.partition

	var isr, elr []int32
	for _, id := range old.ISR {
		if id != c.moving.leaving && id != c.moving.lost {
			isr = append(isr, id)
		}
	}
	if c.elr && len(isr) < c.minISR {
		// An ISR that was large enough may have acknowledged records that the old ELR lacks.
		oldELRIsComplete := len(old.ISR) < c.minISR
		for id := int32(1); id <= 5; id++ {
			had := slices.Contains(old.ISR, id) || oldELRIsComplete && slices.Contains(old.EligibleLeaderReplicas, id)
			if had && !slices.Contains(isr, id) && id != c.moving.lost {
				elr = append(elr, id)
			}
		}
	}

	const never = math.MaxInt
	best, leader := never, records.NoLeader
	for i, id := range old.Replicas {
		if !c.online(i) {
			continue
		}
		complete := slices.Contains(isr, id) || len(isr) == 0 && slices.Contains(elr, id)
		rank := never
		switch {
		case complete && c.election == electPreferred && i == 0:
			rank = 0
		case complete && id == old.Leader:
			rank = 1
		case complete:
			rank = 10 + i
		case c.elr && len(isr)+len(elr) == 0 && len(old.LastKnownELR) == 1 && old.LastKnownELR[0] == id:
			rank = 1000
		case c.election == electUnclean:
			rank = 2000 + i
		}
		if rank < best {
			best, leader = rank, id
		}
	}

	out := image.Partition{
		Replicas: old.Replicas, Leader: leader, LeaderEpoch: old.LeaderEpoch, PartitionEpoch: old.PartitionEpoch,
		RecoveryState: old.LeaderRecoveryState, LastKnownELR: old.LastKnownELR,
	}
	if leader != old.Leader {
		out.LeaderEpoch++
		if best >= 1000 && leader != records.NoLeader { // unclean
			isr, elr, out.RecoveryState = []int32{leader}, nil, image.Recovering
		} else if i := slices.Index(elr, leader); i >= 0 {
			isr, elr = []int32{leader}, slices.Delete(elr, i, i+1)
			if c.minISR == 1 {
				elr = nil // The new leader alone acknowledges records that the others lack.
			}
		}
		switch {
		case !c.elr:
		case leader == records.NoLeader && len(old.LastKnownELR) == 0:
			out.LastKnownELR = []int32{old.Leader}
		case leader != records.NoLeader:
			out.LastKnownELR = nil
		}
	}
	// Somebody must be able to lead later: the broker that has just lost the last claim stands in as the last known leader.
	if c.elr && len(isr)+len(elr)+len(out.LastKnownELR) == 0 && len(old.ISR)+len(old.EligibleLeaderReplicas) > 0 {
		out.LastKnownELR = slices.Concat(old.ISR, old.EligibleLeaderReplicas)[:1]
	}
	if len(isr) == 0 && !c.elr {
		isr = old.ISR // without ELR the last member stays
	}
	out.ISR, out.ELR = isr, elr
	if leader == old.Leader && c.level < 12 && len(isr) < len(old.ISR) {
		out.LeaderEpoch++
	}
	oldELR := slices.Sorted(slices.Values(old.EligibleLeaderReplicas)) // its order has no meaning
	unchanged := leader == old.Leader && out.LeaderEpoch == old.LeaderEpoch &&
		slices.Equal(isr, old.ISR) && slices.Equal(elr, oldELR) &&
		out.RecoveryState == old.LeaderRecoveryState && len(out.LastKnownELR) == len(old.LastKnownELR)
	if !unchanged {
		out.PartitionEpoch++
	}
	return out
}

// image returns an image of the case. The partition is t-0.
func (c electionCase) image() *image.Image {
	topic := incarnation("t")
	edit := (&image.Image{}).Edit()
	recs := []records.Record{&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(c.level)}}
	if c.elr {
		recs = append(recs, &records.FeatureLevel{Name: records.FeatureELRVersion, Level: 1})
	}
	for _, b := range c.brokers {
		recs = append(recs, b)
	}
	p := *c.partition
	p.TopicID = topic
	for i, r := range append(recs, &records.Topic{Name: "t", TopicID: topic}, &p) {
		edit.Replay(r, int64(i))
	}
	return edit.Image()
}

func TestElectionsMatchTheReference(t *testing.T) {
	// This rare case has failed before: the last claim is lost, and the partition has no last known leader yet.
	electionCase{
		partition: &records.Partition{
			Replicas: []int32{1}, EligibleLeaderReplicas: []int32{1}, Leader: records.NoLeader, Directories: []records.UUID{dirID("up")},
		},
		moving: brokerLost(1), election: electOnline, minISR: 2, elr: true, level: 30,
	}.check(t)

	rapid.Check(t, func(t *rapid.T) { drawElectionCase(t).check(t) })
}

// check compares the election with the reference.
func (c electionCase) check(t rapid.TB) {
	v := &View{Image: c.image(), Settings: &Settings{}}
	topic, _ := v.Image.TopicByName("t")
	p, _ := topic.Partition(0)

	change := v.newPartitionChange(topic, 0, &p, topicRules{minISR: c.minISR})
	change.election, change.transition = c.election, c.moving
	change.isr = collections.Without(p.ISR, c.moving.leaving, c.moving.lost)
	got := p
	r := change.buildRecord()
	if r != nil {
		edit := v.Image.Edit()
		edit.Replay(r, v.Image.EndOffset())
		topic, _ := edit.Image().TopicByName("t")
		got, _ = topic.Partition(0)
		if r.ISR != nil && slices.Equal(r.ISR, p.ISR) ||
			r.LeaderRecoveryState == p.RecoveryState ||
			r.EligibleLeaderReplicas != nil && sameMembers(r.EligibleLeaderReplicas, p.ELR) ||
			r.LastKnownELR != nil && slices.Equal(r.LastKnownELR, p.LastKnownELR) {
			t.Fatalf("the record repeats an unchanged value: %+v", r)
		}
	}
	want := c.reference()
	if g, w := stateText(got), stateText(want); g != w {
		t.Fatalf("before %s\ngot    %s\nwant   %s\nrecord %+v", stateText(p), g, w, r)
	}
}

// stateText returns the whole state of a partition, with a sorted ELR.
func stateText(p image.Partition) string {
	p.ELR = slices.Sorted(slices.Values(p.ELR))
	return fmt.Sprint(partitionText(&p), p.RecoveryState)
}

func TestReassignmentCompletesWhenItsReplicasAreInSync(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		replicas := rapid.Permutation([]int32{1, 2, 3, 4, 5}).Draw(t, "replicas")[:rapid.IntRange(2, 5).Draw(t, "n")]
		var isr, adding, removing, target []int32
		for _, id := range replicas {
			switch rapid.IntRange(0, 3).Draw(t, "role") {
			case 0:
				adding = append(adding, id)
				target = append(target, id)
			case 1:
				removing = append(removing, id)
			default:
				target = append(target, id)
			}
			if rapid.IntRange(0, 2).Draw(t, "in sync") > 0 {
				isr = append(isr, id)
			}
		}
		c := partitionChange{
			view: &View{Image: new(image.Image)}, old: &image.Partition{Leader: 1},
			replicas: replicas, isr: isr, adding: adding, removing: removing,
		}
		c.completeReassignment()
		done := len(c.adding)+len(c.removing) == 0

		left := 0 // members of the ISR that stay
		complete := len(adding)+len(removing) > 0 && len(target) > 0
		for _, id := range target {
			in := slices.Contains(isr, id)
			if in {
				left++
			}
			if !in && (slices.Contains(adding, id) || len(adding) < len(removing)) {
				complete = false
			}
		}
		if len(removing) > 0 && left == 0 {
			complete = false
		}
		if len(adding)+len(removing) == 0 {
			return
		}
		if done != complete {
			t.Fatalf("replicas %v isr %v adding %v removing %v: complete is %v", replicas, isr, adding, removing, done)
		}
		if done && (!slices.Equal(c.replicas, target) || !sameMembers(c.isr, collections.Without(isr, removing...))) {
			t.Fatalf("completed to %v, ISR %v", c.replicas, c.isr)
		}
	})
}

// TestOnlyAnOperatorChoosesTheWinnerOfAnUncleanElection prevents a loss of records by a plan, such as the balancer's, that
// names a leader without having seen the logs. Broker 2 is the last known leader, and broker 3 may lack any record.
func TestOnlyAnOperatorChoosesTheWinnerOfAnUncleanElection(t *testing.T) {
	s := withOrders(t, records.Partition{Replicas: idList(1, 2, 3), Leader: records.NoLeader, LastKnownELR: idList(2)})
	orders, _ := s.image.Topic(ordersID)

	for operatorDecides, want := range map[bool]int32{false: 2, true: 3} {
		v := s.view()
		c := v.newPartitionChange(orders, 0, s.orders(0), v.topicRules(orders))
		c.chosenLeader = 3
		c.operatorDecides = operatorDecides

		if r := c.buildRecord(); r == nil || r.Leader != want {
			t.Errorf("an operator decides: %v; the change is %+v, want leader %d", operatorDecides, r, want)
		}
	}
}

func TestUncleanElectionTakesNoBrokerWhoseFencingHasBegun(t *testing.T) {
	for departing, want := range map[int32]int32{1: records.NoLeader, 2: 1} {
		s := withOrders(t, records.Partition{Replicas: idList(9, 1), ISR: idList(9), Leader: records.NoLeader})
		s.settings.UncleanElection = true
		s.doAll(func(v *View) { v.Departing = func(id int32) bool { return id == departing } }, ElectLeaderless)
		if p := s.orders(0); p.Leader != want {
			t.Errorf("while broker %d departs, the partition is %s", departing, partitionText(p))
		}
	}
}
