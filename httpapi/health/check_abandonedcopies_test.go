package health

import (
	"slices"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/controller/report"
)

func TestAbandonedCopyIsNamedAndPreventsOnlyItsBrokersRestart(t *testing.T) {
	w := newWorld(true)
	w.setMinISR(image.ConfigBroker, "", 2)
	w.add(allThree, allThree)
	w.Members[0].Node.Watch = &report.Watch{}
	if status, stop := w.Status(w.img), w.CanStop(w.img, 102); status.Verdict != OK || stop.Answer != Yes {
		t.Fatalf("without a copy: %+v and %+v", status, stop)
	}

	w.Members[0].Node.Watch.AbandonedCopies = []report.AbandonedCopy{{Broker: 102, Topic: "orders", Partition: 3, Path: "/data/a"}}
	names := func(checks []Check, text string) bool {
		return slices.ContainsFunc(checks, func(c Check) bool {
			return slices.ContainsFunc(c.Objects, func(o Object) bool { return o.Name == "102" && strings.Contains(o.Detail, text) })
		})
	}
	const folder = "/data/a/orders-3.*-future"
	if status := w.Status(w.img); status.Verdict != Warning || !names(status.Checks, folder) {
		t.Errorf("the status is %+v", status)
	}
	if stop := w.CanStop(w.img, 102); stop.Answer != No || !names(stop.Checks, folder) {
		t.Errorf("for its broker: %+v", stop)
	}
	if stops := w.Stops(w.img); stops[101].Answer != Yes || stops[102].Answer != No {
		t.Errorf("for all brokers: %+v", stops)
	}

	blind := seesAll
	blind.Topic = func(string) bool { return false }
	if stop, _ := CanStop(w.img, w.Facts, blind, []int32{102}); stop.Answer != No || names(stop.Checks, "orders") {
		t.Errorf("without the permission for the topic: %+v", stop)
	}
}
