package health

import (
	"fmt"
	"strings"
	"testing"
)

func TestWaitingGrowthIsANoteThatRevealsOnlyWhatTheCallerMaySee(t *testing.T) {
	w := newWorld(true)
	w.Members[0].Node.PendingDefaults.Growth.Add("t", "its minimum is in the way")
	w.Members[0].Node.PendingDefaults.Growth.Add("secret", "it lacks room")

	report := w.Status(w.img)
	if report.Verdict != OK || codes(report.Checks) != "REPLICAS_PENDING" || report.Checks[0].Objects[1].Detail != "it lacks room" {
		t.Fatalf("want a note with the reasons, got %+v", report.Checks)
	}

	check := Status(w.img, w.Facts, Sight{Topic: func(topic string) bool { return topic == "t" }}).Checks[0]
	if check.Total != 2 || len(check.Objects) != 1 || strings.Contains(check.Objects[0].Detail, "minimum") {
		t.Errorf("want two topics, of which one is named without its reason, got %+v", check)
	}
}

func TestMinISRThatMayNotFallYetIsANote(t *testing.T) {
	w := newWorld(true)
	w.Members[0].Node.PendingDefaults.LowerMinISR = 1

	report := w.Status(w.img)
	if report.Verdict != OK || codes(report.Checks) != "MIN_ISR_PENDING" || numbersIn(report.Checks[0].Objects[0].Detail) != "1" {
		t.Fatalf("want a note with the value, got %+v", report.Checks)
	}
	if restricted := Status(w.img, w.Facts, Sight{Topic: seesAll.Topic}); !strings.Contains(fmt.Sprint(restricted.Checks), valuesHidden) {
		t.Errorf("want the note without its value, got %+v", restricted.Checks)
	}
}
