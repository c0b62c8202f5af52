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

func TestRemedyNamesAllBrokersThatAnElectionMayAwait(t *testing.T) {
	w := newWorld(true)
	w.add(allThree, allThree)
	w.fence(true, allThree...)
	if remedy := w.why().Remedy; strings.Contains(remedy, "101") {
		t.Errorf("broker 101 is out of sync, and no logs are compared: %s", remedy)
	}

	w.Members[0].Node.Recoveries = new(query.Recoveries)
	if remedy := w.why().Remedy; !strings.Contains(remedy, "start broker 101 too") {
		t.Errorf("the election would wait for broker 101: %s", remedy)
	}
}

func TestRemedySavesTheLogThatAnUncleanElectionHasPassedOver(t *testing.T) {
	w := newWorld(true)
	w.add(allThree, allThree)
	w.fence(true, 101)

	for unclean, cause := range map[bool]*events.Event{
		true:  {Time: now, Type: events.PartitionsUnclean, Count: 1},
		false: {Time: now, Type: events.PartitionsChanged},
	} {
		w.History = past{cause}
		for _, remedy := range []string{w.why().Remedy, w.Status(w.img).Checks[0].Remedy} {
			if !strings.Contains(remedy, "Start broker 101") || strings.Contains(remedy, "copy its log directories") != unclean {
				t.Errorf("after %s: %s", cause.Type, remedy)
			}
		}
	}
}
