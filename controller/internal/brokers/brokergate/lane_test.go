package brokergate

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/records"
)

// sendRoutine sends a request to broker 1, and waits for it without a timeout.
func (w *world) sendRoutine(req request) error {
	_, err := w.gate().send(w.Context(), w.broker(), []laneID{routineLane}, req)
	return err
}

func TestRequestIsNotRepeatedBeforeItIsOverdue(t *testing.T) {
	inWorldThat(t, false, func(w *world) {
		w.sick.Set(faults{Latency: brokerinfo.MinAnswerTimeout - time.Second})
		w.wantResult(w.gate().Routine(), onHealthyDisk, "pending")
		w.pass(time.Minute)
		if n := w.sick.Requests(); n != 1 {
			w.Errorf("the broker has got %d requests", n)
		}
	})
}

func TestCallerWaitsForALaneOnlyUntilItsTimeoutOrTheLaneIsStuck(t *testing.T) {
	inWorldThat(t, false, func(w *world) {
		w.sick.Set(faults{DiskHangs: true})
		w.wantResult(w.gate().Routine(), onSickDisk, "pending")
		w.wantResult(w.gate().Routine(), onHealthyDisk, "withheld")
		w.wantStates(0, "healthy") // The first request is not overdue yet.

		ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
		defer cancel()
		if _, err := w.gate().Routine().DescribeDisks(ctx, w.broker()); !brokerinfo.IsWithheld(err) || ctx.Err() != nil {
			w.Errorf("the error is %v, and that of the context is %v", err, ctx.Err())
		}
	})
}

func TestRequestOfAnEarlierTermMeansWait(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sick.Set(faults{DiskHangs: true})
		w.wantResult(w.gate().Routine(), onSickDisk, "pending")
		for range w.nodes {
			w.transfer()
		}
		w.wantResult(w.gate().Routine(), onHealthyDisk, "withheld")
	})
}

func TestFailedLoginOrClosedPortIsNoReasonToWait(t *testing.T) {
	inWorld(t, func(w *world) {
		for _, err := range []error{errors.New("wrong password"), syscall.ECONNREFUSED} {
			w.sick.Set(faults{ConnectError: err})
			w.wantResult(w.gate().Routine(), onHealthyDisk, "cannot be queried")
		}
	})
}

func TestLateErrorResponseClearsTheMark(t *testing.T) {
	inWorld(t, func(w *world) {
		thawed := make(chan struct{})
		go w.sendRoutine(func(ctx context.Context) (any, error) {
			Sending(ctx)
			<-thawed
			return nil, errors.New("the response has an error code")
		})
		w.wantStateAfter(time.Minute, "hung+marked")
		close(thawed)
		w.wantStateAfter(5*time.Second, "healthy")
	})
}

func TestHangThatEndedBeforeItsMarkDoesNotClearTheNextMark(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sick.Set(faults{DiskHangs: true})
		for w.state() != "hung" {
			w.pass(time.Second)
		}
		w.sick.Set(faults{})
		synctest.Wait()
		w.wantStates(time.Minute, "healthy")

		w.hang()
		w.wantBlocked(2)
	})
}

func TestAbandonedRequestIsClosedAndCannotFreeTheLaneOfAnother(t *testing.T) {
	for name, abandon := range map[string]func(*world){
		"the operator": func(w *world) { w.write(stored.Suspensions.Of(1).Delete()) },
		"a new epoch":  func(w *world) { w.register(1) },
		"an unregistration": func(w *world) {
			w.write(&records.UnregisterBroker{BrokerID: 1, BrokerEpoch: w.broker().Epoch})
			w.pass(time.Second)
			w.register(1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				connections := make(chan context.Context, 2)
				answered := make(chan struct{})
				go w.sendRoutine(func(ctx context.Context) (any, error) {
					connections <- Sending(ctx)
					<-answered
					return nil, nil
				})
				w.wantStateAfter(time.Minute, "hung+marked")

				abandon(w)
				w.hang()
				for range cap(connections) {
					if connection := <-connections; connection.Err() == nil {
						w.Error("a connection is still open")
					}
				}

				close(answered)
				w.wantStates(time.Minute, "hung+marked")
			})
		})
	}
}
