package brokergate

import (
	"syscall"
	"testing"
	"time"

	"yakt/integration/harness/handlerpool"
	"yakt/records"
)

func TestHungDiskIsToldFromOtherFaults(t *testing.T) {
	for name, test := range map[string]struct {
		faults faults
		// The states that the controller sees when the fault begins, and those that its successor sees.
		before, afterFailover string
	}{
		"no fault":             {faults{}, "healthy", "pending healthy"},
		"a busy broker":        {faults{Latency: 14 * time.Second}, "healthy", "pending healthy"},
		"one dead connection":  {faults{LostRequests: 1}, "healthy pending healthy", "pending healthy"},
		"a firewall":           {faults{NetworkDown: true}, "healthy", "pending healthy"},
		"a closed port":        {faults{ConnectError: syscall.ECONNREFUSED}, "healthy", "pending healthy"},
		"a rejected request":   {faults{LostRequests: 1000, ClosesAfter: time.Millisecond}, "healthy", "pending healthy"},
		"a hung disk":          {faults{DiskHangs: true}, "healthy pending hung hung+marked", "suspended+marked"},
		"the connection limit": {faults{AtConnectionLimit: true}, "healthy", "pending unresponsive"},
		"no free handler":      {faults{BlockedByClients: handlerpool.Size}, "healthy pending hung", "pending unresponsive"},
		"the probe takes the last handler": {
			faults{DiskHangs: true, BlockedByClients: handlerpool.Size - 1}, "healthy pending hung", "pending unresponsive"},
		"the repeat takes the last handler": {
			faults{DiskHangs: true, BlockedByClients: handlerpool.Size - 2},
			"healthy pending hung hung+marked", "suspended+marked unresponsive+marked"},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.sick.Set(test.faults)
				w.wantStates(5*time.Minute, test.before)
				w.crash()
				w.wantStates(5*time.Minute, test.afterFailover)
			})
		})
	}
}

func TestProxyThatPassesNothingMakesNoBrokerSick(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sick.Set(faults{AtConnectionLimit: true})
		w.other.Set(faults{AtConnectionLimit: true})
		w.crash()
		for range 30 {
			w.wantResult(w.gate().Routine(), onHealthyDisk, "cannot be queried")
			w.wantStateAfter(time.Second, "healthy")
		}
		w.wantStates(5*time.Minute, "healthy")
	})
}

func TestSilenceEndsWithAnAnswerOrAFencing(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sick.Set(faults{AtConnectionLimit: true})
		w.crash()
		w.wantStateAfter(time.Hour, "unresponsive")
		w.sick.Set(faults{NetworkDown: true}) // Its listen backlog is full.
		w.wantStates(time.Minute, "unresponsive")
		w.wantStatesAfterRepair(5*time.Second, "unresponsive healthy")

		w.sick.Set(faults{BlockedByClients: handlerpool.Size})
		w.wantStateAfter(time.Minute, "hung")
		w.write(&records.FenceBroker{ID: 1, Epoch: w.broker().Epoch})
		w.pass(time.Minute)
		w.write(&records.UnfenceBroker{ID: 1, Epoch: w.broker().Epoch})
		w.wantStatesAfterRepair(time.Minute, "pending healthy")
	})
}

func TestRestartBetweenTwoTicksEndsTheEvidence(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sick.Set(faults{BlockedByClients: handlerpool.Size})
		w.wantStateAfter(time.Minute, "hung")

		w.sick.Set(faults{})
		w.register(1)
		w.wantStates(time.Minute, "healthy")
	})
}

func TestBrokerThatCreatesLogsIsNoticed(t *testing.T) {
	inWorld(t, func(w *world) {
		for _, logs := range []int32{0, 7, 0} {
			before := time.Now()
			w.logs.Add(logs)
			w.pass(20 * time.Second)
			if changed := w.gate().Evidence(w.broker()).LogsChangedAt; changed.Before(before) != (logs == 0) {
				w.Errorf("with %d new logs, the latest change was at %v", logs, changed)
			}
		}
	})
}

func TestGateThatDoesNotWatchSendsNothing(t *testing.T) {
	inWorldThat(t, false, func(w *world) {
		w.sick.Set(faults{DiskHangs: true})
		w.crash()
		w.wantStates(time.Hour, "healthy")
		if n := w.sick.Requests(); n > 0 {
			w.Errorf("the broker has got %d requests", n)
		}
	})
}
