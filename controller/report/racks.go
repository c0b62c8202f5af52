package report

// This file finds partitions that the failure of one rack would take offline, for the health checks and for previews.

import "yakt/controller/image"

// Racks has the rack of each broker that has one. It is nil unless replicas can be spread over several racks.
type Racks map[int32]string

// RacksOf returns the racks of the registered brokers. A rack whose brokers are all drained is no alternative to the others.
func RacksOf(img *image.Image) Racks {
	drained := Drained(img)
	racks := Racks{}
	usable := map[string]bool{}
	for b := range img.Brokers() {
		if b.Rack == nil || *b.Rack == "" {
			continue
		}
		racks[b.ID] = *b.Rack
		if !drained[b.ID] {
			usable[*b.Rack] = true
		}
	}

	if len(usable) < 2 {
		return nil
	}
	return racks
}

// Confining returns the rack that contains all of several replicas, or "".
func (r Racks) Confining(replicas []int32) string {
	if r == nil || len(replicas) < 2 {
		return ""
	}
	rack := r[replicas[0]]
	for _, id := range replicas[1:] {
		if r[id] != rack {
			return ""
		}
	}
	return rack
}
