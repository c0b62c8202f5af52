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

func TestReplacedDiskLeadsToAnUncleanElection(t *testing.T) {
	for _, elr := range []bool{false, true} {
		w := newWorld(elr)
		pair := allThree[:2]
		w.add(pair, pair)
		w.setMinISR(image.ConfigTopic, "t", 1)
		w.fence(true, 101, 102)
		expectSteps := func(want string) {
			t.Helper()
			checks := w.Status(w.img).Checks
			offline := slices.IndexFunc(checks, func(c Check) bool { return c.Code == "PARTITIONS_OFFLINE" })
			if why := w.why(); fmt.Sprint(why.Steps) != want || fmt.Sprint(checks[offline].Steps) != want {
				t.Errorf("ELR %v: why says %v and status %v, expected %s", elr, why.Steps, checks[offline].Steps, want)
			}
		}

		// Until the broker reports its replica, its disk may only have failed.
		replacement := records.UUID{9, 9}
		w.replay(&records.BrokerRegistrationChange{BrokerID: 102, LogDirs: []records.UUID{replacement}})
		w.fence(false, 102)
		expectSteps("[{repair-disk broker [102]}]")

		w.Members[0].Node.Brokers[102] = report.BrokerStatus{Condition: report.Serving, NewDirectory: true}
		expectSteps("[{return-disk broker [102]} {start broker [101]} {elect-unclean  []}]")
		if why := w.why(); !strings.HasPrefix(numbersIn(why.UncleanElection), "102") || !strings.Contains(why.UncleanElection, "empty") {
			t.Errorf("ELR %v: expected a warning of the empty replica in %q", elr, why.UncleanElection)
		}

		w.fence(false, 101)
		expectSteps("[{return-disk broker [102]} {elect-unclean  []}]")
		why := w.why()
		stop := w.CanStop(w.img, 102)
		harm := stop.Checks[0]
		if !strings.HasPrefix(firstSteps(stop.Checks), "[{return-disk broker [102]}") || !strings.Contains(fmt.Sprint(harm.Objects), "old disk") {
			t.Errorf("ELR %v: can-stop leads away from the restart with the old disk: %+v", elr, harm)
		}
		if !strings.Contains(why.Reason, replacement.String()) || len(why.WaitsFor) > 0 {
			t.Errorf("ELR %v: expected the new directory, and no broker to wait for, in %+v", elr, why)
		}
		if !strings.HasPrefix(numbersIn(why.UncleanElection), "101") {
			t.Errorf("ELR %v: expected broker 101 in %q", elr, why.UncleanElection)
		}
		if b := w.Status(w.img).Brokers[1]; b.Reason == failedDisk {
			t.Errorf("ELR %v: the broker with the new disk is shown as %+v", elr, b)
		}
	}
}

// TestReplicaThatCannotLeadIsNoSuccessor has a replica in the ISR whose partition names a lost directory, as an older
// release or Apache's controller may leave it. The controller's own election says what a stop does.
func TestReplicaThatCannotLeadIsNoSuccessor(t *testing.T) {
	for _, lost := range []bool{false, true} {
		w := newWorld(true)
		pair := allThree[:2]
		w.add(pair, pair)
		w.setMinISR(image.ConfigTopic, "t", 1)
		if lost {
			w.replay(&records.BrokerRegistrationChange{BrokerID: 102, LogDirs: []records.UUID{{9, 9}}})
		}

		status, why := w.Status(w.img), w.why()
		canStop, brief := w.CanStop(w.img, 101), w.Stops(w.img)[101]
		canStopOther := w.CanStop(w.img, 102)
		w.fence(true, 101)
		if goesOffline := w.img.NumLeaderless() > 0; goesOffline != lost {
			t.Fatalf("lost %v: the partition goes offline: %v", lost, goesOffline)
		}

		if (canStop.Answer == Yes) == lost || brief.Answer != canStop.Answer {
			t.Errorf("lost %v: can-stop says %v, and in brief %v", lost, canStop.Answer, brief.Answer)
		}
		if canStopOther.Answer != Yes {
			t.Errorf("lost %v: the follower's restart is the remedy, but can-stop says %+v", lost, canStopOther)
		}
		if (status.Verdict == OK) == lost || strings.Contains(codes(status.Checks), "NEXT_BROKER_FAILURE") != lost {
			t.Errorf("lost %v: the status is %v, with %s", lost, status.Verdict, codes(status.Checks))
		}
		if (why.State == Uncertain && slices.Contains(why.WaitsFor, 102)) != lost {
			t.Errorf("lost %v: why says %+v", lost, why)
		}
	}
}
