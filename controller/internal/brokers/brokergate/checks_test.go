package brokergate

import (
	"context"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/integration/harness/handlerpool"
	"yakt/records"
)

// countChecks lets time pass, and counts the probes and pings that the active controller attempts for broker 1.
func (w *world) countChecks(d time.Duration) int32 {
	var checks atomic.Int32
	count := func(b *image.Broker) {
		if b.ID == 1 {
			checks.Add(1)
		}
	}

	stub := w.stub()
	original := *stub
	stub.LogDirs = func(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
		count(b)
		return original.LogDirs(ctx, b)
	}
	stub.Versions = func(ctx context.Context, b *image.Broker) error {
		count(b)
		return original.Versions(ctx, b)
	}
	w.pass(d)
	return checks.Load()
}

func TestChecksDoNotFloodABroker(t *testing.T) {
	for name, test := range map[string]struct {
		prepare         func(*world)
		maxInTenMinutes int32
	}{
		"healthy":       {func(*world) {}, 60},
		"suspended":     {(*world).hang, 60},
		"a closed port": {func(w *world) { w.sick.Set(faults{ConnectError: syscall.ECONNREFUSED}) }, 20},
		"fenced":        {func(w *world) { w.write(&records.FenceBroker{ID: 1, Epoch: w.broker().Epoch}) }, 0},
		"suspended, with a closed port": {func(w *world) {
			w.hang()
			w.sick.Set(faults{DiskHangs: true, ConnectError: syscall.ECONNREFUSED})
		}, 60},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				test.prepare(w)
				if n := w.countChecks(10 * time.Minute); n > test.maxInTenMinutes {
					w.Errorf("the broker has got %d checks", n)
				}
			})
		})
	}
}

func TestGateThatDoesNotWatchFollowsUpOnATimeoutOnce(t *testing.T) {
	inWorldThat(t, false, func(w *world) {
		w.wantResult(w.gate().Routine(), onHealthyDisk, "answered")
		w.sick.Set(faults{NetworkDown: true})
		w.wantResult(w.gate().Routine(), onHealthyDisk, "pending")
		w.sick.Set(faults{})
		if n := w.countChecks(10 * time.Minute); n != 1 {
			w.Errorf("the broker has got %d checks", n)
		}
		if w.gate().Routine().CanDescribeDisks() {
			w.Error("the disks would be polled")
		}
	})
}

func TestManualBrokerIsNeitherCheckedNorAwaited(t *testing.T) {
	inWorld(t, func(w *world) {
		w.write(&records.RegisterBroker{BrokerID: 1, BrokerEpoch: w.img.EndOffset()})
		w.transfer()
		w.wantStates(0, "healthy")
		if n := w.countChecks(time.Minute); n > 0 {
			w.Errorf("the broker has got %d checks", n)
		}
	})
}

func TestBackoffOfAnOutageDoesNotHideALaterHang(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sick.Set(faults{ConnectError: syscall.ECONNREFUSED})
		w.pass(time.Hour)
		for w.countChecks(time.Second) == 0 { // The longest backoff begins with the next probe.
		}

		w.sick.Set(faults{})
		w.wantResult(w.gate().Routine(), onHealthyDisk, "answered")
		w.pass(5 * time.Second)
		w.hang()
	})
}

func TestProbeDoesNotJoinARequestThatIsUnderWay(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sick.Set(faults{DiskHangs: true})
		w.transfer()
		w.wantResult(w.gate().Routine(), onSickDisk, "pending")
		w.pass(10 * time.Second)
		w.wantBlocked(1)
	})
}

func TestOnlyAProbeConfirmsABrokerAfterAFailover(t *testing.T) {
	inWorld(t, func(w *world) {
		// The repeat of a request about the healthy disk is answered before the first probe gets its turn.
		w.sick.Set(faults{DiskHangs: true, LostRequests: 1})
		w.transfer()
		w.wantResult(w.gate().Routine(), onHealthyDisk, "pending")
		w.wantStates(time.Minute, "pending hung hung+marked")
	})
}

func TestProbeOfAnEarlierTermConfirmsNothing(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sick.Set(faults{NetworkDown: true})
		w.transfer()
		w.pass(time.Second)
		for range w.nodes {
			w.transfer()
		}
		w.pass(brokerinfo.MinAnswerTimeout - time.Second)

		w.sick.Set(faults{DiskHangs: true})
		w.wantStates(time.Minute, "pending hung hung+marked")
	})
}

func TestControllerThatLeadsBeforeItsFirstTickKnowsTheMark(t *testing.T) {
	inWorld(t, func(w *world) {
		w.hang()
		for range w.nodes {
			w.crash()
		}
		w.wantResult(w.gate().Routine(), onSickDisk, "withheld")
		w.wantBlocked(2)
	})
}

func TestOneSilentCheckIsNoVerdict(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sick.Set(faults{BlockedByClients: handlerpool.Size})
		w.transfer()
		w.wantStates(2*brokerinfo.MinAnswerTimeout-time.Second, "pending")
		w.wantStateAfter(5*time.Second, "unresponsive")

		w.sick.Set(faults{BlockedByClients: handlerpool.Size, ConnectError: syscall.ECONNREFUSED}) // It no longer accepts connections.
		w.wantStateAfter(time.Minute, "healthy")
	})
}

func TestSickBrokerIsNoticedAlthoughNoOtherAnswers(t *testing.T) {
	t.Run("by an established connection", func(t *testing.T) {
		inWorld(t, func(w *world) {
			w.other.Set(faults{NetworkDown: true})
			w.sick.Set(faults{BlockedByClients: handlerpool.Size})
			w.wantStateAfter(time.Minute, "hung")
		})
	})
	t.Run("by its mark", func(t *testing.T) {
		inWorld(t, func(w *world) {
			w.hang()
			w.other.Set(faults{NetworkDown: true})
			w.sick.Set(faults{DiskHangs: true, BlockedByClients: handlerpool.Size})
			w.crash()
			w.wantStateAfter(time.Minute, "unresponsive+marked")
		})
	})
}

func TestLastBrokerCanBeUnresponsiveWhileAnEarlierOneAnswers(t *testing.T) {
	inWorld(t, func(w *world) {
		last, _ := w.img.Broker(2)
		w.other.Set(faults{AtConnectionLimit: true})
		w.crash()
		w.pass(time.Minute)
		if !w.gate().Evidence(last).Unresponsive {
			w.Error("broker 2 is not unresponsive")
		}
	})
}

func TestSilenceMeansWaitOnlyWhileOthersAnswer(t *testing.T) {
	inWorld(t, func(w *world) {
		w.register(1) // No check has seen this process yet.
		w.sick.Set(faults{BlockedByClients: handlerpool.Size})
		w.wantResult(w.gate().Routine(), onHealthyDisk, "pending")

		w.crash()
		w.wantStateAfter(time.Minute, "unresponsive")
		w.other.Set(faults{NetworkDown: true})
		w.pass(time.Minute)
		w.wantResult(w.gate().Routine(), onHealthyDisk, "cannot be queried")
	})
}
