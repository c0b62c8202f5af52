package health

import (
	"slices"
	"testing"

	"yakt/records"
)

func TestPartitionsInOneOfSeveralRacksAreNoted(t *testing.T) {
	const confined = 3 * MaxListed
	for racks, want := range map[string]int{"aaabb": confined, "aaaaa": 0, "aabbb": 0} {
		w := newWorld(true)
		for i, rack := range racks {
			id := int32(101 + i)
			w.replay(&records.RegisterBroker{BrokerID: id, IncarnationID: records.UUID{1}, LogDirs: dirsOf(id), Rack: new(string(rack))})
		}
		w.add([]int32{101}, []int32{101})
		w.add([]int32{101, 102, 104}, []int32{101, 102, 104})
		for range confined {
			w.add(allThree, allThree)
		}

		var note Check
		report := Status(w.img, w.Facts, seesAll)
		if i := slices.IndexFunc(report.Checks, func(c Check) bool { return c.Code == "PARTITIONS_IN_ONE_RACK" }); i >= 0 {
			note = report.Checks[i]
		}
		if report.Verdict != OK || note.Total != want || len(note.Objects) != min(want, MaxListed) {
			t.Errorf("racks %s: %s with %+v, want a note on %d partitions", racks, report.Verdict, note, want)
		}
	}
}
