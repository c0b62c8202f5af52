package stored

// This file is about the marks on brokers that decide for whom an unclean recovery waits
// (docs/design/elections.md#unclean-recovery-elects-the-best-log).
//
// In KIP-966, the last known ELR has the replicas that left the ISR or the ELR through an unclean restart, since the
// partition last had min.insync.replicas in sync. The metadata no longer vouches for their logs, but after a crash of all
// replicas one of them may have the only copy of acknowledged records.
//
// The field LastKnownElr of a partition cannot hold that set, because Apache's controller and older releases expect only the
// last leader there. RestartedMarks stores a superset instead. LeftMarks and CrashedMarks stand in for it where there is no ELR.

import (
	"maps"
	"slices"

	"yakt/controller/image"
)

// Departure is one of the LeftMarks. Its offset distinguishes it from each earlier one of its broker.
type Departure struct {
	Broker int32
	Offset int64
}

// Departures returns the LeftMarks of an image, in the order of their brokers.
func Departures(img *image.Image) (departures []Departure) {
	offsets := LeftMarks.Read(img)
	for _, id := range slices.Sorted(maps.Keys(offsets)) {
		departures = append(departures, Departure{Broker: id, Offset: offsets[id]})
	}
	return departures
}
