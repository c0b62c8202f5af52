package dummies

// This file simulates replication between dummies, for --dummy-catch-up. It plays the partition leaders: it watches the
// committed metadata, and proposes a larger ISR with the AlterPartition request that a real leader would send.

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// maxProposals limits the partitions of one call of Due, so that their records fit into one operation.
const maxProposals = 5_000

// CatchUp tracks how long each dummy replica has been catching up. Only one goroutine may use it.
type CatchUp struct {
	// Delay is the time that a replica needs to catch up.
	Delay time.Duration

	// scanned is the image in which lagging was found.
	scanned *image.Image
	// lagging has the replicas that are catching up, in the order of their partitions.
	lagging []replica
	// since says when each of them began.
	since map[replica]time.Time
}

// replica is a replica on one registration of a broker. A broker that registers again starts over.
type replica struct {
	topic       records.UUID
	partition   int32
	broker      int32
	brokerEpoch int64
}

// Due returns the requests with which the leaders take the replicas that have caught up into their ISRs. It returns the same
// replicas again until an image shows them in sync.
//
// The image may be outdated by the time that the requests are planned. Whoever plans them must check again that no real
// broker is registered.
func (c *CatchUp) Due(img *image.Image, now time.Time) []*kmsg.AlterPartitionRequest {
	if img != c.scanned {
		c.scan(img, now)
	}

	byLeader := map[int32]*kmsg.AlterPartitionRequest{}
	proposals := 0
	for rest := c.lagging; len(rest) > 0 && proposals < maxProposals; {
		first := rest[0]
		var joining []int32
		for ; len(rest) > 0 && rest[0].topic == first.topic && rest[0].partition == first.partition; rest = rest[1:] {
			if now.Sub(c.since[rest[0]]) >= c.Delay {
				joining = append(joining, rest[0].broker)
			}
		}
		if len(joining) > 0 {
			propose(byLeader, img, first, joining)
			proposals++
		}
	}

	var requests []*kmsg.AlterPartitionRequest
	for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
		requests = append(requests, byLeader[leader])
	}
	return requests
}

// scan finds the replicas that are catching up in an image. Those that were doing so before keep their start time.
func (c *CatchUp) scan(img *image.Image, now time.Time) {
	before := c.since
	c.scanned, c.lagging, c.since = img, nil, map[replica]time.Time{}
	if _, hasReal := FirstReal(img); hasReal {
		return
	}

	img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		for _, brokerID := range p.Replicas {
			b, registered := img.Broker(brokerID)
			if !registered || !isCatchingUp(b, p) {
				continue
			}

			r := replica{topic: t.ID, partition: id, broker: b.ID, brokerEpoch: b.Epoch}
			began, known := before[r]
			if !known {
				began = now
			}
			c.lagging = append(c.lagging, r)
			c.since[r] = began
		}
		return true
	})
}

// isCatchingUp reports whether a real broker in the place of a dummy would be working on its replica of a partition: as a
// follower outside the ISR, or as the leader that recovers from an unclean election.
func isCatchingUp(b *image.Broker, p *image.Partition) bool {
	dir, _ := p.Directory(b.ID)
	if !p.HasLeader() || !b.Active() || !b.HasOnlineDir(dir) {
		return false
	}
	if p.RecoveryState == image.Recovering {
		return b.ID == p.Leader // Followers cannot fetch before the leader has recovered.
	}
	return !p.InISR(b.ID)
}

// propose adds the partition of a replica to the request of its leader, with further members in the ISR.
func propose(byLeader map[int32]*kmsg.AlterPartitionRequest, img *image.Image, of replica, joining []int32) {
	t, _ := img.Topic(of.topic)
	p, _ := t.Partition(of.partition)
	leader, registered := img.Broker(p.Leader)
	if !registered {
		return
	}

	isr := slices.Clone(p.ISR)
	for _, id := range joining {
		if !p.InISR(id) {
			isr = append(isr, id)
		}
	}

	req := byLeader[leader.ID]
	if req == nil {
		req = &kmsg.AlterPartitionRequest{Version: 2, BrokerID: leader.ID, BrokerEpoch: leader.Epoch}
		byLeader[leader.ID] = req
	}
	req.Topics = append(req.Topics, kmsg.AlterPartitionRequestTopic{
		TopicID: t.ID,
		Partitions: []kmsg.AlterPartitionRequestTopicPartition{{
			Partition:           of.partition,
			LeaderEpoch:         p.LeaderEpoch,
			PartitionEpoch:      p.PartitionEpoch,
			NewISR:              isr,
			LeaderRecoveryState: image.Recovered,
		}},
	})
}
