package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"yakt/controller/events"
	"yakt/controller/query"
)

func TestWhySaysWhatAnElectionAwaits(t *testing.T) {
	w := newWorld(true)
	w.add(allThree, allThree)
	w.fence(true, allThree...)
	topic, _ := w.img.TopicByName("t")

	for until, limit := range map[time.Time]string{time.Unix(60, 0): "until 1970-01-01T00:01:00Z", {}: "without a time limit"} {
		wait := query.Recovery{TopicID: topic.ID, Awaited: []int32{101}, Until: until, Logs: "that of broker 101 is unknown"}
		w.Members[0].Node.Recoveries = &query.Recoveries{Total: 1, Partitions: []query.Recovery{wait}}

		why := w.why()
		if !strings.Contains(why.Reason, "waits for broker 101 "+limit) || !strings.Contains(why.Reason, wait.Logs) {
			t.Errorf("expected the broker, %q and the logs in %q", limit, why.Reason)
		}
		if got := fmt.Sprint(why.WaitsFor, why.Steps); got != "[101] [{start broker [101]}]" {
			t.Errorf("expected a wait for broker 101 and its start, got %s", got)
		}
	}
}

func TestUncleanElectionFromAnEmptyISRExplainsTheMissingReplicas(t *testing.T) {
	for leader, counts := range map[int32]bool{101: false, 102: true} {
		change := events.Partition{
			Before: events.PartitionState{Leader: -1, ELR: []int32{101}},
			After:  events.PartitionState{Leader: leader, ISR: []int32{leader}},
		}
		if leadsToState[BelowMinISR](change) != counts {
			t.Errorf("the election of %d should be the cause: %t", leader, counts)
		}
	}
}
