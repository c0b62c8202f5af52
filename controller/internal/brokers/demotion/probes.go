package demotion

// This file chooses the partitions in which a follower is watched. A broker may follow a hundred thousand, most of them idle.
// So the partitions with traffic keep their places, and the others take turns.

import (
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored/goals"
)

const (
	// maxProbes limits the partitions in which one follower is watched.
	maxProbes = 256
	// maxProbesPerLeader limits those of one leader among them. The evidence is that the follower advances under another.
	maxProbesPerLeader = 64
	// maxCandidates limits the partitions of one follower at which a round looks to fill free places.
	maxCandidates = 2000
)

// probe is a partition in which a follower is watched.
type probe struct {
	link
	at          image.PartitionKey
	leaderEpoch int32
	// activeAt is when the probe was chosen, or last had records to copy.
	activeAt time.Time
}

func (p *probe) logOf(broker int32) logID {
	return logID{brokerinfo.ReplicaOf(p.at, broker), p.leaderEpoch}
}

// probeSet has the probes of one follower.
type probeSet struct {
	probes []*probe
	// next is where the search for further probes goes on.
	next image.Place
}

// chooseProbes updates the probes of all brokers that are expected to work, and returns them.
func (w *linkWatcher) chooseProbes(img *image.Image, now time.Time) (all []*probe) {
	earlier := w.followers
	w.followers = map[int32]*probeSet{}
	for b := range img.Brokers() {
		if !isWatched(b) {
			continue
		}
		set := earlier[b.ID]
		if set == nil {
			set = new(probeSet)
		}

		set.probes = slices.DeleteFunc(set.probes, func(p *probe) bool { return !p.isUseful(img, now) })
		set.fill(img, b.ID, now)
		w.followers[b.ID] = set
		all = append(all, set.probes...)
	}
	return all
}

// isUseful reports whether a probe keeps its place. It does so after its follower has left the ISR, because the link is no
// less broken then.
func (p *probe) isUseful(img *image.Image, now time.Time) bool {
	t, partition := p.at.Lookup(img)
	if partition == nil || partition.LeaderEpoch != p.leaderEpoch {
		return false
	}
	hasTraffic := now.Sub(p.activeAt).Abs() <= maxAdvanceAge
	return hasTraffic && canProbe(img, t, p.at.ID, partition, p.follower)
}

// canProbe reports whether a follower should keep up in a partition. A throttle may hold it back without any fault.
func canProbe(img *image.Image, t *image.Topic, id int32, p *image.Partition, follower int32) bool {
	leader, registered := img.Broker(p.Leader)
	follows := registered && isWatched(leader) && p.Leader != follower && p.HasReplica(follower)
	return follows && !goals.IsThrottled(img, t.Name, id, p.Leader, follower)
}

// fill adds probes from among the next partitions in which a follower is in sync.
func (s *probeSet) fill(img *image.Image, follower int32, now time.Time) {
	chosen := map[image.PartitionKey]bool{}
	perLeader := map[int32]int{}
	for _, p := range s.probes {
		chosen[p.at] = true
		perLeader[p.leader]++
	}

	candidates := 0
	img.EachPartitionOfBrokerFrom(s.next, follower, func(t *image.Topic, id int32, p *image.Partition) bool {
		candidates++
		if len(s.probes) == maxProbes || candidates > maxCandidates {
			return false
		}

		at := image.PartitionKey{Topic: t.ID, ID: id}
		hasPlace := !chosen[at] && perLeader[p.Leader] < maxProbesPerLeader
		if hasPlace && canProbe(img, t, id, p, follower) {
			s.probes = append(s.probes, &probe{link: link{follower, p.Leader}, at: at, leaderEpoch: p.LeaderEpoch, activeAt: now})
			perLeader[p.Leader]++
		}
		s.next = image.Place{Topic: t.Name, Partition: id}
		return true
	})
}
