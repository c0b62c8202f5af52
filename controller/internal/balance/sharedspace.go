package balance

import (
	"fmt"
	"maps"
	"slices"

	"yakt/controller/internal/balance/workplan"
	"yakt/records/text/printed"
)

// notesOnSharedFileSystems warns if the plan would overfill log directories that appear to share a file system. The plan takes
// them for separate disks, because equal empty disks look the same.
func (v *previewer) notesOnSharedFileSystems() []string {
	incoming := map[int32]int64{}
	for _, c := range v.copies {
		incoming[c.To] += c.Bytes
	}

	var overfilled []string
	for _, broker := range slices.Sorted(maps.Keys(incoming)) {
		if free, mayShare := v.scan.Sizes.FreeIfShared(broker); mayShare && incoming[broker] > free {
			toCopy, room := printed.ComparedBytes(incoming[broker], free)
			overfilled = append(overfilled, fmt.Sprintf("%d (%s to copy, %s free)", broker, toCopy, room))
		}
	}
	if len(overfilled) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("The log directories of these brokers appear to share a file system. If they do, the moves can fill it, "+
		"which can halt the broker: %s.", workplan.JoinFirst(overfilled))}
}
