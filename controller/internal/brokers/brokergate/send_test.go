package brokergate

import (
	"context"
	"sync"
	"syscall"
	"testing"
	"time"

	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/integration/harness/handlerpool"
	"yakt/wire/minrate"
)

// askEverywhere sends each kind of routine request through each controller at once.
func (w *world) askEverywhere() {
	ctx, cancel := context.WithTimeout(w.Context(), time.Second)
	defer cancel()
	var asking sync.WaitGroup
	for _, n := range w.nodes {
		asking.Go(func() { n.Routine().DescribeReplicas(ctx, w.broker()) })
		asking.Go(func() { n.Routine().DescribeDisks(ctx, w.broker()) })
		asking.Go(func() { w.ask(n.Routine(), onSickDisk) })
		asking.Go(func() { w.ask(n.Routine(), onHealthyDisk) })
	}
	asking.Wait()
}

func TestHungDiskCostsTwoHandlersWhoeverAsks(t *testing.T) {
	for _, closesAfter := range []time.Duration{2 * time.Second, 20 * time.Second, handlerpool.MaxIdle} {
		inWorld(t, func(w *world) {
			w.sick.Set(faults{DiskHangs: true, ClosesAfter: closesAfter})
			for _, failOver := range []func(){w.transfer, w.crash, w.transfer, w.crash, w.crash, w.transfer} {
				for range 60 {
					w.askEverywhere()
					w.pass(4 * time.Second)
				}
				w.wantBlocked(2)
				failOver()
			}
		})
	}
}

func TestFailoverBeforeTheMarkCostsAtMostFourHandlers(t *testing.T) {
	for seconds := range time.Duration(45) {
		inWorld(t, func(w *world) {
			w.sick.Set(faults{DiskHangs: true})
			w.pass(seconds * time.Second)
			for range 6 {
				w.transfer()
				for range 40 {
					if w.state() == "healthy" {
						w.Fatalf("a failover after %d s has made the broker healthy", seconds)
					}
					before := w.sick.Blocked()
					wasMarked := w.gate().Evidence(w.broker()).Suspended
					w.pass(time.Second)
					if wasMarked {
						w.wantBlocked(before)
					}
				}
			}
			if w.sick.Blocked() > 4 {
				w.Errorf("with a failover after %d s, %d handlers are blocked", seconds, w.sick.Blocked())
			}
		})
	}
}

func TestConcurrentCallersOfAHealthyBrokerAreAllAnswered(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sick.Set(faults{Latency: 10 * time.Millisecond})
		results := make(chan string)
		for range 50 {
			go func() { results <- w.ask(w.gate().Routine(), onSickDisk) }()
		}
		for range 50 {
			if result := <-results; result != "answered" {
				w.Errorf("a request is %q", result)
			}
		}
	})
}

func TestRequestsToASickBrokerMeanWait(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sick.Set(faults{DiskHangs: true})
		w.wantResult(w.gate().Routine(), onSickDisk, "pending")
		for range 40 {
			w.wantResult(w.gate().Routine(), onHealthyDisk, "withheld")
			w.pass(time.Second)
		}
		w.crash()
		w.wantResult(w.gate().Routine(), onHealthyDisk, "withheld")
	})

	inWorld(t, func(w *world) {
		w.sick.Set(faults{BlockedByClients: handlerpool.Size})
		for i := range 100 {
			if i == 50 {
				w.crash()
				w.pass(2 * time.Second)
			}
			if result := w.ask(w.gate().Routine(), onHealthyDisk); result == "cannot be queried" {
				w.Fatalf("request %d to a broker without free handlers lets an election go ahead", i)
			}
			w.pass(time.Second)
		}
	})

	inWorld(t, func(w *world) {
		w.sick.Set(faults{DiskHangs: true, ClosesAfter: 950 * time.Millisecond})
		w.wantResult(w.gate().Routine(), onSickDisk, "pending")
	})
}

func TestBrokerBehindAFirewallCannotBeQueried(t *testing.T) {
	for _, watches := range []bool{true, false} {
		inWorldThat(t, watches, func(w *world) {
			w.wantResult(w.gate().Routine(), onHealthyDisk, "answered")
			w.sick.Set(faults{NetworkDown: true})
			w.wantResult(w.gate().Routine(), onHealthyDisk, "pending")
			w.pass(20 * time.Second)
			for range 100 {
				w.wantResult(w.gate().Routine(), onHealthyDisk, "cannot be queried")
				w.wantStates(time.Second, "healthy")
			}
		})
	}
}

func TestUncleanRecoveryHasOneReservedRequest(t *testing.T) {
	inWorld(t, func(w *world) {
		w.hang()
		w.wantResult(w.nodes[1].Recovery(), onHealthyDisk, "withheld")

		recovery := w.gate().Recovery()
		w.wantResult(recovery, onHealthyDisk, "answered")
		w.wantResult(recovery, onSickDisk, "pending")
		for range 20 {
			w.wantResult(recovery, onSickDisk, "withheld")
			w.pass(time.Minute)
		}
		w.wantBlocked(3)
	})
}

func TestConfigsPassASuspensionButHaveTheSameLimit(t *testing.T) {
	describe := func(w *world, names ...string) error {
		ctx, cancel := context.WithTimeout(w.Context(), time.Second)
		defer cancel()
		_, err := w.gate().DescribeConfigs(ctx, w.broker(), names)
		return err
	}
	inWorld(t, func(w *world) {
		w.hang()
		if err := describe(w); err != nil {
			w.Error(err)
		}
	})
	inWorldThat(t, false, func(w *world) {
		w.sick.Set(faults{DiskHangs: true})
		for range 100 {
			describe(w, onSickDisk)
			w.pass(10 * time.Second)
		}
		w.wantBlocked(2)
	})
}

func TestOldRegistrationDoesNotBypassTheLimit(t *testing.T) {
	inWorld(t, func(w *world) {
		old := w.broker()
		w.register(1)
		w.hang()
		if _, err := w.gate().Routine().DescribeReplicas(w.Context(), old); !brokerinfo.IsWithheld(err) {
			w.Errorf("the error is %v", err)
		}
		w.wantBlocked(2)
	})
}

func TestResponseThatArrivesSlowlyIsNotOverdue(t *testing.T) {
	inWorld(t, func(w *world) {
		go w.gate().send(w.Context(), w.broker(), []laneID{routineLane}, func(ctx context.Context) (any, error) {
			ctx = Sending(ctx)
			for range 10 {
				<-time.After(10 * time.Second)
				minrate.Progress(ctx, 1000)
			}
			return nil, nil
		})
		w.wantStates(3*time.Minute, "healthy")
	})
}

func TestReservedLaneIsNotLostWithItsConnection(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sick.Set(faults{LostRequests: 2, ClosesAfter: time.Minute})
		w.wantResult(w.gate().Routine(), onHealthyDisk, "pending")
		w.wantResult(w.gate().Recovery(), onHealthyDisk, "pending")
		w.wantStateAfter(2*time.Minute, "healthy")

		w.hang()
		w.wantResult(w.gate().Recovery(), onHealthyDisk, "answered")
	})
}

func TestFailedProbeDoesNotFreeTheReservedLane(t *testing.T) {
	inWorld(t, func(w *world) {
		// The routine lane is busy for a moment. So a request takes the reserved one, blocks a handler, and loses its connection.
		w.sick.Set(faults{DiskHangs: true, Latency: 3 * time.Second, ClosesAfter: 5 * time.Second})
		w.wantResult(w.gate().Routine(), onHealthyDisk, "pending")
		w.wantResult(w.gate().Recovery(), onSickDisk, "pending")

		w.sick.Set(faults{DiskHangs: true, ConnectError: syscall.ECONNREFUSED})
		w.pass(time.Minute)
		w.wantBlocked(1)

		w.sick.Set(faults{DiskHangs: true})
		w.wantResult(w.gate().Routine(), onSickDisk, "pending")
		w.wantResult(w.gate().Recovery(), onSickDisk, "withheld")
		w.wantBlocked(2)
	})
}
