package brokergate

import (
	"syscall"
	"testing"
	"time"

	"yakt/controller/internal/stored"
	"yakt/integration/harness/handlerpool"
	"yakt/records"
)

func TestLateAnswerClearsTheMark(t *testing.T) {
	inWorld(t, func(w *world) {
		for range 2 { // The end of the first hang must not count for the second.
			w.hang()
			w.wantStates(5*time.Minute, "hung+marked")
			w.sick.Set(faults{})
			w.wantStateAfter(5*time.Second, "healthy")
		}
	})
}

func TestLateAnswerClearsAMarkThatIsStillBeingCommitted(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sick.Set(faults{DiskHangs: true})
		for w.state() != "hung" {
			w.pass(time.Second)
		}
		mark := w.markChanges()
		w.sick.Set(faults{})
		w.pass(2 * time.Second)
		w.write(mark...)
		w.wantStateAfter(5*time.Second, "healthy")
	})
}

func TestLateAnswerAtAStandbyDoesNotClearALaterMark(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sick.Set(faults{DiskHangs: true})
		for w.state() != "hung" {
			w.pass(time.Second)
		}
		w.transfer()
		w.sick.Set(faults{})
		w.wantStateAfter(time.Minute, "healthy")

		w.hang()
		w.transfer()
		w.transfer()
		w.wantStates(time.Minute, "suspended+marked")
	})
}

func TestOnlyASignOfRecoveryClearsTheMark(t *testing.T) {
	for name, sign := range map[string]func(*world){
		"a new epoch":  func(w *world) { w.register(1) },
		"the operator": func(w *world) { w.write(stored.Suspensions.Of(1).Delete()) },
		"metadata resumes": func(w *world) {
			w.stalled = true
			w.wantStates(time.Minute, "suspended+marked")
			w.stalled = false
		},
		"an unregistration": func(w *world) {
			w.write(&records.UnregisterBroker{BrokerID: 1, BrokerEpoch: w.broker().Epoch})
			w.pass(time.Second)
			if marks := stored.Suspensions.Read(w.img); len(marks) > 0 {
				w.Errorf("the marks are %v", marks)
			}
			w.register(1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.hang()
				w.wantStates(handlerpool.MaxIdle, "hung+marked suspended+marked")
				w.sick.Set(faults{})
				w.wantStates(time.Hour, "suspended+marked")

				sign(w)
				w.wantStateAfter(5*time.Second, "healthy")
				w.wantResult(w.gate().Routine(), onSickDisk, "answered")
			})
		})
	}
}

func TestMistakenOperatorDoesNotMakeAHungBrokerHealthy(t *testing.T) {
	for _, watches := range []bool{true, false} {
		inWorldThat(t, watches, func(w *world) {
			w.sick.Set(faults{DiskHangs: true})
			w.ask(w.gate().Routine(), onSickDisk)
			w.wantStateAfter(time.Minute, "hung+marked")

			w.write(stored.Suspensions.Of(1).Delete())
			w.wantStates(time.Minute, "hung pending hung hung+marked")
			w.wantBlocked(4)
		})
	}
}

func TestNetworkOutageLeavesNoMark(t *testing.T) {
	for _, outage := range []faults{{NetworkDown: true}, {NetworkDown: true, ConnectError: syscall.ECONNRESET}} {
		inWorld(t, func(w *world) {
			for range 3 {
				// The outage begins in the middle of a request, and outlasts its connection.
				w.sick.Set(faults{Latency: 2 * time.Second})
				w.wantResult(w.gate().Routine(), onSickDisk, "pending")
				w.sick.Set(outage)
				w.wantStates(2*handlerpool.MaxIdle, "healthy pending")

				w.wantStatesAfterRepair(time.Minute, "pending healthy")
			}
		})
	}
}

func TestEndOfAStallDoesNotOutweighRequestsThatStillHang(t *testing.T) {
	inWorld(t, func(w *world) {
		w.hang()
		for _, w.stalled = range []bool{true, false, true, false} {
			w.pass(time.Minute)
		}
		w.pass(handlerpool.MaxIdle)
		w.wantBlocked(2)
	})
}
