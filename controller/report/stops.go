package report

// This file works out what the stop of brokers would do to each partition: whether it loses its leader, or falls below
// min.insync.replicas and so refuses writes with acks=all.
//
// Package minisr resolves that value. If it is unknown, that is reported as a possible harm, and never as none.

import (
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/rules/minisr"
)

// StopRisksTag is YAKt's own tagged field of DescribeQuorum. If a request has it, the active
// controller adds it to the response, with the result of StopRisks as JSON. Others ignore it.
const StopRisksTag = 0x59414b // "YAK"

// StopRisk counts the partitions that would suffer if a broker stopped. None is counted twice.
type StopRisk struct {
	Broker   int32 `json:"id"`
	Fenced   bool  `json:"fenced"`
	Stopping bool  `json:"inControlledShutdown"`
	// Manual is set if the broker was registered over HTTP.
	Manual bool `json:"manual"`

	// Offline counts the partitions that no other replica could lead.
	Offline int `json:"offline"`
	// BelowMinISR counts the partitions that would keep too few in-sync replicas for acks=all.
	BelowMinISR int `json:"belowMinIsr"`
	// Unknown counts the partitions for which that is unknown, because a broker has not reported the
	// min.insync.replicas in its file.
	Unknown int `json:"unknownMinIsr"`
}

// BrokerFaults has what a stop depends on in the brokers, and the metadata does not show.
type BrokerFaults struct {
	// Gone has the brokers that count as stopped already, although they may still be in an ISR.
	Gone map[int32]bool
	// FailedDirectory has the brokers with a failed log directory. Their replicas count only if their directories are known.
	FailedDirectory map[int32]bool
	// StaticMinISR returns the min.insync.replicas in a broker's file, or 0 if that is unknown. It may be nil.
	StaticMinISR func(broker int32) int
}

// FaultsOf returns the faults in the brokers' statuses. isGone is the predicate by which a broker counts as stopped.
func FaultsOf(statuses map[int32]BrokerStatus, isGone func(BrokerStatus) bool, staticMinISR func(broker int32) int) BrokerFaults {
	faults := BrokerFaults{Gone: map[int32]bool{}, FailedDirectory: map[int32]bool{}, StaticMinISR: staticMinISR}
	for id, status := range statuses {
		faults.Gone[id] = isGone(status)
		faults.FailedDirectory[id] = status.FailedDirs > 0
	}
	return faults
}

// StopRisks returns the risk of stopping each registered broker, in the order of their ids.
func (faults BrokerFaults) StopRisks(img *image.Image) []StopRisk {
	risks := make([]StopRisk, 0, img.NumBrokers())
	indexOf := map[int32]int{} // the position of each broker in risks
	for b := range img.Brokers() {
		indexOf[b.ID] = len(risks)
		risks = append(risks,
			StopRisk{Broker: b.ID, Fenced: b.Fenced, Stopping: b.InControlledShutdown, Manual: b.Manual()})
	}

	marginOf := faults.Margins(img)
	img.EachPartition(func(t *image.Topic, _ int32, p *image.Partition) bool {
		margin := marginOf(t, p)
		for _, id := range p.Replicas {
			harm := margin.Harm(p, id)
			if harm == Harmless {
				continue
			}
			if i, registered := indexOf[id]; registered {
				risks[i].Add(harm)
			}
		}
		return true
	})
	return risks
}

// Add counts a partition that would suffer this harm.
func (r *StopRisk) Add(harm Harm) {
	switch harm {
	case GoesOffline:
		r.Offline++
	case FallsBelowMinISR:
		r.BelowMinISR++
	case MayFallBelowMinISR:
		r.Unknown++
	}
}

// Harm is what a stop of brokers does to a partition.
type Harm int8

// The harms, from the least to the worst.
const (
	// Harmless means that the stop takes none of the partition's replicas, or leaves it enough in-sync ones.
	Harmless Harm = iota
	// MayFallBelowMinISR means that in-sync replicas remain, but that it is unknown how many the partition needs.
	MayFallBelowMinISR
	// FallsBelowMinISR means that the partition keeps too few in-sync replicas for acks=all.
	FallsBelowMinISR
	// GoesOffline means that the partition keeps no in-sync replica that could lead it.
	GoesOffline
)

// Margin compares the in-sync replicas of a partition with those that it needs.
type Margin struct {
	// Serving has the members of the ISR that run and could be elected. It is valid only until the margin of the next
	// partition is found.
	Serving []int32
	// Needed is min.insync.replicas, whichever replica leads. Brokers never demand more than all replicas.
	Needed int
	// Known is set if Needed is certain. Otherwise the brokers' own files may have a higher value.
	Known bool
	// NeededByLeader is the value that the present leader applies, or 0 if that is unknown. It decides whether writes fail now.
	NeededByLeader int
}

// Margins returns a function that finds the margin of a partition, for one goroutine. It is quickest topic by topic.
func (faults BrokerFaults) Margins(img *image.Image) func(*image.Topic, *image.Partition) Margin {
	finder := &marginFinder{img: img, brokers: map[int32]marginBroker{}}
	resolver := minisr.Resolver{Image: img, Static: faults.StaticMinISR}
	for b := range img.Brokers() {
		minISR, _ := resolver.Broker(b.ID)
		finder.brokers[b.ID] = marginBroker{
			id:              b.ID,
			registration:    b,
			serves:          b.Active() && !faults.Gone[b.ID],
			failedDirectory: faults.FailedDirectory[b.ID],
			minISR:          minISR,
		}
	}
	return finder.margin
}

// marginFinder finds the margins of many partitions. It keeps what it has looked up for one, because the next one
// probably needs the same.
type marginFinder struct {
	img *image.Image
	// brokers has the registered brokers by id.
	brokers map[int32]marginBroker
	// recent is a cache of brokers, indexed by the lowest byte of the id. It is much quicker than the map.
	recent [256]marginBroker

	// topic is the topic of the previous partition.
	topic *image.Topic
	// topicMinISR is the min.insync.replicas that is set for that topic, or 0.
	topicMinISR int
	// serving is the memory of Margin.Serving, which each partition uses again.
	serving []int32
}

// marginBroker is what a margin depends on in a broker. The zero value stands for one that is not registered.
type marginBroker struct {
	id           int32
	registration *image.Broker
	// serves is set if the broker is neither fenced nor shutting down, and does not count as stopped.
	serves bool
	// failedDirectory is set if one of the broker's log directories has failed.
	failedDirectory bool
	// minISR is the min.insync.replicas that the broker applies, or 0 if that is unknown.
	minISR int
}

// margin returns the margin of a partition of the topic t.
func (f *marginFinder) margin(t *image.Topic, p *image.Partition) Margin {
	if t != f.topic {
		f.topic = t
		f.topicMinISR = minisr.OfTopic(f.img, t.Name)
	}

	f.serving = f.serving[:0]
	for _, id := range p.Replicas {
		// No election takes a replica in a directory that its broker lacks, even if it is in sync.
		b := f.broker(id)
		dir, _ := p.Directory(id)
		if !b.serves || !p.InISR(id) || !b.registration.HasOnlineDir(dir) {
			continue
		}

		// A replica on a failed disk stays in the ISR until its leader misses it, which an idle leader may never do.
		hasFailedDir := func(int32) bool { return b.failedDirectory }
		if !p.MayBeOnFailedDisk(id, hasFailedDir) {
			f.serving = append(f.serving, id)
		}
	}

	// A broker that is down cannot report its file. It cannot take over either, so it leaves no doubt while others can.
	successors := f.serving
	if len(successors) == 0 {
		successors = p.Replicas
	}
	highest := f.minISR(p.Replicas...)
	return Margin{
		Serving:        f.serving,
		Needed:         min(highest.Needed, len(p.Replicas)),
		Known:          highest.Known || f.minISR(successors...).Known,
		NeededByLeader: min(f.minISR(p.Leader).Needed, len(p.Replicas)),
	}
}

// minISR returns the value for a partition of the current topic that any of some brokers may lead.
func (f *marginFinder) minISR(brokers ...int32) minisr.Value {
	return minisr.Of(f.topicMinISR, brokers, func(id int32) (needed int, known bool) {
		b := f.broker(id)
		return b.minISR, b.minISR != 0 || b.registration == nil // One that is not registered cannot lead.
	})
}

// broker returns a broker through the cache. The result is valid until the next call.
func (f *marginFinder) broker(id int32) *marginBroker {
	cached := &f.recent[byte(id)]
	if cached.id != id || cached.registration == nil {
		*cached = f.brokers[id]
	}
	return cached
}

// Harm returns what happens to the partition if these brokers stop together. One that has too
// few in-sync replicas already suffers from the stop of any replica, because it waits for them.
func (m Margin) Harm(p *image.Partition, stopping ...int32) Harm {
	remaining := len(m.Serving)
	stopsReplica := false
	for _, id := range stopping {
		if slices.Contains(m.Serving, id) {
			remaining--
		}
		stopsReplica = stopsReplica || slices.Contains(p.Replicas, id)
	}

	switch {
	case !stopsReplica:
		return Harmless
	case remaining == 0:
		return GoesOffline
	case remaining < m.Needed:
		return FallsBelowMinISR
	case !m.Known:
		return MayFallBelowMinISR
	}
	return Harmless
}
