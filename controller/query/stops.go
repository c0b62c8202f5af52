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
	at, serves := map[int32]int{}, map[int32]bool{}
	for b := range img.Brokers() {
		at[b.ID], serves[b.ID] = len(risks), !b.Fenced && !b.InControlledShutdown && !gone[b.ID]
		risks = append(risks,
			StopRisk{Broker: b.ID, Fenced: b.Fenced, Stopping: b.InControlledShutdown, Manual: b.Manual()})
	}
	defaults := brokersMinISR(img)
	for t := range img.Topics() {
		own := minISR(img, image.ConfigTopic, t.Name)
		for _, p := range t.Partitions() {
			inSync := 0
			for _, id := range p.ISR {
				if serves[id] {
					inSync++
				}
			}
			needed, known := neededReplicas(own, defaults, p.Replicas)
			for _, id := range p.Replicas {
				i, registered := at[id]
				eligible := p.Leader < 0 && (slices.Contains(p.ELR, id) || slices.Contains(p.LastKnownELR, id))
				if !registered || !eligible && !slices.Contains(p.ISR, id) {
					continue
				}
				left := inSync
				if serves[id] && !eligible {
					left--
				}
				switch {
				case left == 0:
					risks[i].Offline++
				case left < needed:
					risks[i].BelowMinISR++
				case !known:
					risks[i].Unknown++
				}
			}
		}
	}
	return risks
}

// neededReplicas returns how many in-sync replicas a partition needs, whichever replica leads it.
// own is the topic's min.insync.replicas, or 0. Brokers never demand more than all replicas.
func neededReplicas(own int, defaults map[int32]int, replicas []int32) (needed int, known bool) {
	if own > 0 {
		return min(own, len(replicas)), true
	}
	known = true
	for _, id := range replicas {
		if n, registered := defaults[id]; registered {
			needed, known = max(needed, n), known && n > 0
		}
	}
	return min(needed, len(replicas)), known
}

// brokersMinISR returns the dynamic min.insync.replicas of each broker, or 0.
func brokersMinISR(img *image.Image) map[int32]int {
	all, cluster := map[int32]int{}, minISR(img, image.ConfigBroker, "")
	for b := range img.Brokers() {
		all[b.ID] = cmp.Or(minISR(img, image.ConfigBroker, strconv.Itoa(int(b.ID))), cluster)
	}
	return all
}

// minISR returns the min.insync.replicas that is set for a resource, or 0.
func minISR(img *image.Image, kind int8, name string) int {
	text, _ := img.Config(kind, name, configs.MinISR)
	n, _ := strconv.Atoi(strings.TrimSpace(text))
	return max(n, 0)
}
