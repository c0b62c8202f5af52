package brokergate

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/wire/minrate"
)

func (w *world) reachability() brokerinfo.Reachability { return w.gate().Reachability(w.broker()) }

func TestSlowBrokerIsMeasuredAndIsNotHung(t *testing.T) {
	for latency, want := range map[time.Duration]time.Duration{
		100 * time.Millisecond: 0, 1100 * time.Millisecond: 1100 * time.Millisecond,
		10 * time.Second: 10 * time.Second, 25 * time.Second: 25 * time.Second,
	} {
		inWorld(t, func(w *world) {
			w.sick.Set(faults{Latency: latency})
			w.pass(10 * time.Minute)
			w.wantStates(20*time.Minute, "healthy")
			if got := w.gate().Evidence(w.broker()).ResponseTime; got != want {
				w.Errorf("a broker that takes %v is reported with %v", latency, got)
			}

			w.sick.Set(faults{})
			w.pass(5 * time.Minute)
			if got := w.gate().Evidence(w.broker()).ResponseTime; got != 0 {
				w.Errorf("a broker that is quick again is reported with %v", got)
			}
		})
	}
}

func TestOnePauseMakesNoBrokerSlow(t *testing.T) {
	inWorldThat(t, false, func(w *world) {
		w.wantResult(w.gate().Routine(), onHealthyDisk, "answered")
		w.sick.Set(faults{Latency: 3 * time.Second})
		w.wantResult(w.gate().Routine(), onHealthyDisk, "pending")
		w.pass(5 * time.Second)
		if got := w.gate().Evidence(w.broker()).ResponseTime; got != 0 {
			w.Errorf("the broker is reported with %v", got)
		}
	})
}

func TestOldResponseTimeIsNotReported(t *testing.T) {
	inWorldThat(t, false, func(w *world) {
		w.sick.Set(faults{Latency: 600 * time.Millisecond})
		w.wantResult(w.gate().Routine(), onHealthyDisk, "answered")
		w.wantResult(w.gate().Routine(), onHealthyDisk, "answered")
		recent := w.gate().Evidence(w.broker()).ResponseTime
		w.pass(maxMeasurementAge)
		if old := w.gate().Evidence(w.broker()).ResponseTime; recent == 0 || old != 0 {
			w.Errorf("the broker is reported with %v, and later with %v", recent, old)
		}
	})
}

func TestTimeoutsStopGrowingAtTheirLimit(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sick.Set(faults{Latency: 25 * time.Second})
		w.pass(10 * time.Minute)
		for sent := w.sick.Requests(); w.sick.Requests() == sent; {
			w.pass(time.Second)
		}
		w.pass(30 * time.Second) // That probe ends, so the next one is the first to hang.
		w.sick.Set(faults{Latency: 25 * time.Second, DiskHangs: true})
		for w.sick.Blocked() == 0 {
			w.pass(time.Second)
		}
		w.wantStateAfter(2*brokerinfo.MaxAnswerTimeout+2*followUpInterval, "hung+marked")
		w.pass(time.Hour)
		w.wantBlocked(2)
	})
}

func TestEndOfAHangLengthensNoTimeout(t *testing.T) {
	inWorld(t, func(w *world) {
		w.hang()
		w.sick.Set(faults{})
		w.pass(time.Second)
		if got := w.reachability().AnswerTimeout(); got != brokerinfo.MinAnswerTimeout {
			w.Errorf("the timeout is %v", got)
		}
	})
}

func TestCallerWaitsNoLongerThanUntilItsRequestIsOverdue(t *testing.T) {
	inWorldThat(t, false, func(w *world) {
		w.sick.Set(faults{DiskHangs: true})
		began := time.Now()
		_, err := w.gate().Routine().DescribeReplicas(w.Context(), w.broker())
		if waited := time.Since(began); !brokerinfo.IsPending(err) || waited != brokerinfo.MinAnswerTimeout { // virtual
			w.Errorf("after %v, the error is %v", waited, err)
		}
	})
}

func TestEachRoundTripOfANewConnectionGetsTheWholeTimeout(t *testing.T) {
	inWorldThat(t, false, func(w *world) {
		_, err := w.gate().send(w.Context(), w.broker(), []laneID{routineLane}, func(ctx context.Context) (any, error) {
			for range 5 {
				<-time.After(10 * time.Second)
				minrate.Progress(ctx, 100)
			}
			return nil, ctx.Err()
		})
		if got := w.reachability().ResponseTime(); err != nil || got != 10*time.Second {
			w.Errorf("the error is %v, and the response time %v", err, got)
		}
	})
}

func TestThrottleOfAResponseIsReported(t *testing.T) {
	inWorldThat(t, false, func(w *world) {
		w.stub().Offsets = func(context.Context, *image.Broker, *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
			return &kmsg.ListOffsetsResponse{ThrottleMillis: 900}, nil
		}
		w.wantResult(w.gate().Routine(), onHealthyDisk, "answered")
		if got := w.gate().Evidence(w.broker()).Throttle; got != 900*time.Millisecond || w.reachability().Allowance() == 0 {
			w.Errorf("the throttle is %v, and callers wait %v longer", got, w.reachability().Allowance())
		}
	})
}

// Handovers go by a steady ISR once a broker cannot be asked, so a wrong verdict can cost records.
func TestOnlyLastingFailuresRuleOutAnswers(t *testing.T) {
	for name, test := range map[string]struct {
		faults faults
		// requests are sent one after the other, and the last one decides.
		requests int
		ruledOut bool
	}{
		"a closed port":              {faults{ConnectError: syscall.ECONNREFUSED}, 1, true},
		"one timeout":                {faults{NetworkDown: true}, 1, false},
		"two timeouts":               {faults{NetworkDown: true}, 2, true},
		"it accepts connections":     {faults{AtConnectionLimit: true}, 20, false},
		"and never answers on them":  {faults{AtConnectionLimit: true}, 40, true},
		"it answers after its turns": {faults{Latency: 10 * time.Second}, 40, false},
	} {
		inWorldThat(t, false, func(w *world) {
			w.sick.Set(test.faults)
			var err error
			for range test.requests {
				ctx, cancel := context.WithTimeout(w.Context(), time.Second)
				req := &kmsg.ListOffsetsRequest{Topics: []kmsg.ListOffsetsRequestTopic{{Topic: onHealthyDisk}}}
				_, err = w.gate().Routine().ListOffsets(ctx, w.broker(), req)
				cancel()
			}
			if got := w.reachability().RulesOutAnswers(err); got != test.ruledOut {
				w.Errorf("%s: after %v, answers are ruled out: %v", name, err, got)
			}
		})
	}
}

func TestLateAnswerIsNoFailureToConnect(t *testing.T) {
	inWorldThat(t, false, func(w *world) {
		began := time.Now()
		w.sick.Set(faults{AtConnectionLimit: true})
		w.wantResult(w.gate().Routine(), onHealthyDisk, "cannot be queried")
		if r := w.reachability(); r.Reached || r.FailedAt.Before(began) {
			w.Fatalf("the failure is not recorded: %+v", w.reachability())
		}

		w.pass(10 * time.Second)
		w.sick.Set(faults{})
		w.pass(time.Second)
		if r := w.reachability(); !r.Reached || r.IsFailing() || r.LastErr != nil {
			w.Errorf("after the late answer to a ping, the record is %+v", r)
		}
	})
}

func TestNewTermBelievesNoEarlierFailure(t *testing.T) {
	inWorldThat(t, false, func(w *world) {
		w.sick.Set(faults{ConnectError: syscall.ECONNREFUSED})
		w.wantResult(w.gate().Routine(), onHealthyDisk, "cannot be queried")
		for range w.nodes {
			w.transfer()
		}
		if r := w.reachability(); r.IsFailing() || r.LastErr != nil {
			w.Errorf("the record is %+v", r)
		}
	})
}
