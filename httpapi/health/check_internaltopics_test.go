package health

import (
	"strings"
	"testing"
)

func TestStatusNamesTheKeyOfBrokersThatSendTheirOwnFactor(t *testing.T) {
	w := newWorld(true)
	w.Members[0].Node.BrokersWithOwnDefaultFactor = []int32{102}

	report := w.Status(w.img)
	if report.Verdict != OK || codes(report.Checks) != "AUTO_TOPICS_UNREPLICATED" {
		t.Fatalf("want only a note, got %+v", report.Checks)
	}
	if remedy := report.Checks[0].Remedy; !strings.Contains(remedy, "broker 102, set default.replication.factor=3") {
		t.Errorf("the remedy is %q", remedy)
	}
	if checks := Status(w.img, w.Facts, Sight{Topic: seesAll.Topic}).Checks; len(checks) > 0 {
		t.Errorf("a caller that may not read the brokers' configs gets %+v", checks)
	}
}
