package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

func TestRemedyOfALossBeginsWithWhatLosesTheLeast(t *testing.T) {
	newer := records.SnapshotID{EndOffset: 900, Epoch: 5}
	ahead := func(w *world, loss *image.Loss) {
		loss.Ahead, loss.Newest = []int32{101, 102}, &image.BrokerLog{Broker: 102, End: newer}
		w.Members[0].Node.WaitingBrokers = []int32{101}
	}
	change := func(w *world) {
		w.replay(&records.Config{ResourceType: image.ConfigBroker, Name: "max.connections", Value: new("5")})
	}
	for name, test := range map[string]struct {
		arrange          func(*world, *image.Loss)
		code, steps, has string
	}{
		"brokers are ahead": {
			arrange: ahead, code: "METADATA_LOST", steps: "[{restore-metadata broker [101 102]}]", has: "Broker 102 has shown the newest",
		},
		"others have followed": {
			arrange: func(w *world, loss *image.Loss) { ahead(w, loss); loss.Followed = true },
			code:    "METADATA_LOST", steps: "[{restore-metadata broker [101 102]}]", has: "`yakt accept-loss`",
		},
		"the controllers have accepted a change": {
			arrange: func(w *world, loss *image.Loss) { ahead(w, loss); change(w) },
			code:    "METADATA_LOST", steps: "[{restore-metadata broker [101 102]}]", has: "has changed since",
		},
		"the others have followed that change": {
			arrange: func(w *world, loss *image.Loss) { ahead(w, loss); change(w); loss.Followed = true },
			code:    "METADATA_LOST", steps: "[{accept-loss  []} {reset-metadata broker [101 102]}]", has: "`yakt restore",
		},
		"a broker has no log": {
			arrange: func(w *world, loss *image.Loss) {
				loss.Awaited, w.Members[0].Node.ShownLogs = []int32{101}, []report.ShownLog{{Broker: 101}}
			},
			code: "METADATA_LOST", steps: "[{return-metadata broker [101]}]", has: "`yakt accept-loss`",
		},
		"the loss is accepted": {
			arrange: func(w *world, loss *image.Loss) { ahead(w, loss); loss.Accepted = true },
			code:    "BROKER_KNOWS_LOST_RECORDS", steps: "[{reset-metadata broker [101 102]}]", has: "move only the folder",
		},
	} {
		w := newWorld(true)
		loss := w.img.NewLoss()
		test.arrange(w, loss)
		w.replay(loss.Record())

		status := w.Status(w.img)
		first := status.Checks[0]
		if status.Verdict != Failure || first.Code != test.code || fmt.Sprint(first.Steps) != test.steps || !strings.Contains(first.Remedy, test.has) {
			t.Errorf("%s: the first check is %+v, want %s with %s and %q", name, first, test.code, test.steps, test.has)
		}
	}
}

func TestClosedLossFailsNoCheck(t *testing.T) {
	w := newWorld(true)
	w.replay((&image.Loss{Followed: true}).Record())
	if checks := w.Status(w.img).Checks; slices.ContainsFunc(checks, func(c Check) bool { return c.Severity != Note }) {
		t.Errorf("the checks are %+v", checks)
	}
}
