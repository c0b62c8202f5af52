package balance

import (
	"testing"
	"time"

	"yakt/controller/report"
)

// A goal of 0 bytes would read as if the plan deleted all data.
func TestPlanWithoutSizesShowsNoLossOfData(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", 100*mib, []int32{1, 2})
	w.mute = []int32{1, 2, 3}
	w.store(add(drain(2)))
	w.store(report.GoalChange{Pause: new(true)})
	w.pass(time.Minute)

	w.mute = nil
	w.now = w.now.Add(time.Minute) // No round makes a new plan meanwhile.
	w.balancer.Loads(w.cluster(), w.collector)
	w.settle()
	loads := w.balancer.Loads(w.cluster(), w.collector)
	if loads[0].Goal.Bytes != 100*mib || loads[1].Goal.Bytes != 0 || loads[2].Goal.Bytes != 100*mib {
		t.Errorf("the loads are %+v, expected that brokers 1 and 3 will have the data", loads)
	}
}
