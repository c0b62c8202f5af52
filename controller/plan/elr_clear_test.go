package plan

import (
	"maps"
	"slices"
	"testing"

	"yakt/controller/image"
	"yakt/records"
)

// Without a mark, an election after a power failure would not wait for a broker that may have the only copy.
func TestClearedELRCostsClaimsOnlyInItsTopicsAndWhereThereIsALeader(t *testing.T) {
	eligible := func(broker int32) records.Partition {
		p := onThree(1, 1)
		p.EligibleLeaderReplicas = idList(broker)
		return p
	}
	s := withOrders(t, onThree(1, 1, 2), offline(), eligible(2))
	other := records.Partition{TopicID: incarnation("other"), Replicas: idList(1, 0), ISR: idList(1), Leader: 1}
	other.EligibleLeaderReplicas, other.Directories = idList(0), []records.UUID{dirID("d1"), dirID("d0")}
	s.write(&records.Topic{Name: "other", TopicID: other.TopicID}, &other)

	for topic, want := range map[string][]int32{"orders": idList(2), "other": idList(0), "": idList(0, 2)} {
		lost := s.view().clearedClaims([]records.Record{&records.ClearELR{TopicName: topic}})
		if got := slices.Sorted(maps.Keys(lost)); !slices.Equal(got, want) {
			t.Errorf("a record for %q costs the claims of %v, expected %v", topic, got, want)
		}
	}
}

// Without its ELR the partition would stay offline. In another topic, the record would only void the brokers' answers.
func TestOfflineClaimsAreRestoredOnlyWhereTheyWereCleared(t *testing.T) {
	onlyEligible := offline()
	onlyEligible.LastKnownELR = nil
	s := withOrders(t, onlyEligible)
	for topic, want := range map[string]int{"orders": 2, "other": 1} {
		if recs, _ := s.view().keepOfflineClaims([]records.Record{&records.ClearELR{TopicName: topic}}); len(recs) != want {
			t.Errorf("for %s the plan writes %s", topic, s.result(Result{Records: recs}))
		}
	}
}

// A topic can have a broker's id as its name, and must not lose its eligible replicas to a change of that broker.
func TestOnlyTheMinISROfATopicOrOfAllBrokersClearsAnELR(t *testing.T) {
	recs := []records.Record{
		&records.NoOp{},
		&records.Config{ResourceType: image.ConfigBroker, ResourceName: "1", Name: "min.insync.replicas"},
	}
	if cleared := withOrders(t).view().clearELR(recs); cleared != nil {
		t.Errorf("the plan writes %+v", cleared[0])
	}
}
