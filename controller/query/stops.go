package query

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/configs"
	"yakt/controller/image"
)

// StopRisksTag is YAKt's own tagged field of DescribeQuorum. If a request has it, the active
// controller adds it to the response, with the result of StopRisks as JSON. Others ignore it.
const StopRisksTag = 0x59414b // "YAK"

// StopRisk counts the partitions that would suffer if a broker stopped. None is counted twice.
type StopRisk struct {
	Broker   int32 `json:"id"`
	Fenced   bool  `json:"fenced"`
	Stopping bool  `json:"inControlledShutdown"`
	Manual   bool  `json:"manual"` // registered over HTTP

	Offline     int `json:"offline"`       // no other replica could lead
	BelowMinISR int `json:"belowMinIsr"`   // too few in-sync replicas would remain for acks=all
	Unknown     int `json:"unknownMinIsr"` // only the brokers' own files have min.insync.replicas
}

// StopRisks returns the risk of stopping each registered broker, in the order of their ids. The
// brokers in gone count as stopped already, although they may still be in an ISR.
func StopRisks(img *image.Image, gone map[int32]bool) []StopRisk {
	risks := make([]StopRisk, 0, img.NumBrokers())
	at := map[int32]int{}
	for b := range img.Brokers() {
		at[b.ID] = len(risks)
		risks = append(risks,
			StopRisk{Broker: b.ID, Fenced: b.Fenced, Stopping: b.InControlledShutdown, Manual: b.Manual()})
	}
	marginOf := Margins(img, gone)
	img.EachPartition(func(t *image.Topic, _ int32, p *image.Partition) bool {
		margin := marginOf(t, p)
		for _, id := range p.Replicas {
			if harm := margin.Harm(p, id); harm != Harmless {
				if i, registered := at[id]; registered {
					risks[i].Add(harm)
				}
			}
		}
		return true
	})
	return risks
}

// Add counts a partition.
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

// The harms, as StopRisk counts them.
const (
	Harmless Harm = iota
	MayFallBelowMinISR
	FallsBelowMinISR
	GoesOffline
)

// Margin compares the in-sync replicas of a partition with those that it needs.
type Margin struct {
	Serving []int32 // the members of the ISR that run; valid until the next partition
	// Needed is min.insync.replicas, whichever replica leads. Brokers never demand more than all
	// replicas. Unless it is Known, the brokers' own files may have a higher value.
	Needed int
	Known  bool
}

// Margins returns a function that finds the margin of a partition, for one goroutine. It is
// quickest topic by topic. The brokers in gone count as stopped.
func Margins(img *image.Image, gone map[int32]bool) func(*image.Topic, *image.Partition) Margin {
	type broker struct {
		id                 int32
		registered, serves bool
		minISR             int
	}
	brokers, cluster := map[int32]broker{}, minISR(img, image.ConfigBroker, "")
	for b := range img.Brokers() {
		own := minISR(img, image.ConfigBroker, strconv.Itoa(int(b.ID)))
		brokers[b.ID] = broker{b.ID, true, b.Active() && !gone[b.ID], cmp.Or(own, cluster)}
	}
	var topic *image.Topic
	var own int
	var serving []int32
	var recent [256]broker // by the id's lowest byte; much quicker than the map
	return func(t *image.Topic, p *image.Partition) Margin {
		if t != topic {
			topic, own = t, minISR(img, image.ConfigTopic, t.Name)
		}
		serving = serving[:0]
		needed, known := own, true
		for _, id := range p.Replicas {
			b := &recent[byte(id)]
			if b.id != id || !b.registered {
				*b = brokers[id]
			}
			if b.serves && p.InISR(id) {
				serving = append(serving, id)
			}
			if own == 0 && b.registered {
				needed, known = max(needed, b.minISR), known && b.minISR > 0
			}
		}
		return Margin{serving, min(needed, len(p.Replicas)), known}
	}
}

// Harm returns what happens to the partition if these brokers stop together. One that has too
// few in-sync replicas already suffers from the stop of any replica, because it waits for them.
func (m Margin) Harm(p *image.Partition, stopping ...int32) Harm {
	left, involved := len(m.Serving), false
	for _, id := range stopping {
		if slices.Contains(m.Serving, id) {
			left--
		}
		involved = involved || slices.Contains(p.Replicas, id)
	}
	switch {
	case !involved:
		return Harmless
	case left == 0:
		return GoesOffline
	case left < m.Needed:
		return FallsBelowMinISR
	case !m.Known:
		return MayFallBelowMinISR
	}
	return Harmless
}

// minISR returns the min.insync.replicas that is set for a resource, or 0.
func minISR(img *image.Image, kind int8, name string) int {
	text, _ := img.Config(kind, name, configs.MinISR)
	n, _ := strconv.Atoi(strings.TrimSpace(text))
	return max(n, 0)
}
