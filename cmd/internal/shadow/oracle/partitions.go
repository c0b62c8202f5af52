package oracle

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// partitionCase is one partition in the three states of a comparison.
type partitionCase struct {
	*comparison
	place image.Place
	// old is the state before the decision. It has no replicas if the partition is new.
	old image.Partition
	// want starts as Apache's result. Each rule that applies changes it as YAKt is meant to.
	want image.Partition
	// got is YAKt's result.
	got image.Partition
}

func (c *comparison) partitionCase(place image.Place) *partitionCase {
	return &partitionCase{
		comparison: c, place: place,
		old: partitionAt(c.Before, place), want: partitionAt(c.apache, place), got: partitionAt(c.yakt, place),
	}
}

// comparePartitions compares the partitions that either controller has changed.
func (c *comparison) comparePartitions() []Difference {
	var differences []Difference
	seen := map[image.Place]bool{}
	for _, place := range c.touchedPartitions() {
		if seen[place] {
			continue
		}
		seen[place] = true

		p := c.partitionCase(place)
		// If one controller lacks the partition, the topics differ, and compareStates reports that.
		if p.want.Replicas == nil || p.got.Replicas == nil || p.same(p.want, p.got) {
			continue
		}
		d := Difference{Subject: placeSubject(place), Place: place, Apache: p.describe(p.want), YAKt: p.describe(p.got)}
		d.Rules = p.explain()
		if d.Rules == nil {
			d.Rules = p.followsFromRefusal()
		}
		differences = append(differences, d)
	}
	return differences
}

// followsFromRefusal returns the rule by which only one controller has accepted a change of the partition, or nil.
func (p *partitionCase) followsFromRefusal() []string {
	// Of the requests that only YAKt accepts, only a registration changes partitions: those with the broker in their ISR.
	registration, registers := p.Request.(*kmsg.BrokerRegistrationRequest)
	apacheKeeps := registers && p.old.InISR(registration.BrokerID) && p.same(p.want, p.old)

	// A change of configs can clear the ELR.
	return p.explainByRefusal(apacheKeeps && p.leavesISR(), p.same(p.got, p.old),
		placeSubject(p.place), topicSubject(p.place.Topic), configsSubject(image.ConfigBroker, ""))
}

// leavesISR reports whether YAKt has taken the registering broker out of the ISR, with no other effect than those that follow.
func (p partitionCase) leavesISR() bool {
	p.want = p.old
	p.want.ISR = p.requestedISR()
	p.deriveELR()
	p.deriveLeader()
	p.rememberLastCandidate()
	p.completeAfterElection()
	return p.same(p.want, p.got)
}

func (c *comparison) touchedPartitions() []image.Place {
	var places []image.Place
	for _, record := range c.written {
		switch r := record.(type) {
		case *records.Partition:
			places = append(places, image.Place{Topic: c.topicName(r.TopicID), Partition: r.PartitionID})
		case *records.PartitionChange:
			places = append(places, image.Place{Topic: c.topicName(r.TopicID), Partition: r.PartitionID})
		case *records.ClearELR:
			c.Before.EachPartitionFrom(image.Place{Topic: r.TopicName}, func(t *image.Topic, id int32, p *image.Partition) bool {
				if r.TopicName != "" && t.Name != r.TopicName {
					return false
				}
				if len(p.ELR) > 0 || len(p.LastKnownELR) > 0 {
					places = append(places, image.Place{Topic: t.Name, Partition: id})
				}
				return true
			})
		}
	}
	return places
}

// partitionAt returns a partition, or the zero value if the image lacks it.
func partitionAt(img *image.Image, place image.Place) image.Partition {
	t, ok := img.TopicByName(place.Topic)
	if !ok {
		return image.Partition{}
	}
	p, _ := t.Partition(place.Partition)
	return p
}

// same reports whether two results mean the same. Most are identical, which is quicker to see.
func (p *partitionCase) same(a, b image.Partition) bool {
	return reflect.DeepEqual(&a, &b) || p.describe(a) == p.describe(b)
}

// describe returns all of a result that has a meaning. The order of the ELR has none. The epochs count records, so it
// only matters whether the leader epoch rises; the partition epoch does so with any change.
func (p *partitionCase) describe(state image.Partition) string {
	return fmt.Sprintf("leader %d, new leader epoch %t, recovering %t, ISR %v, ELR %v, last known leader %v, "+
		"replicas %v, adding %v, removing %v, directories %v",
		state.Leader, state.LeaderEpoch > p.old.LeaderEpoch, state.RecoveryState == image.Recovering,
		state.ISR, slices.Sorted(slices.Values(state.ELR)), state.LastKnownELR,
		state.Replicas, state.Adding, state.Removing, state.Directories)
}
