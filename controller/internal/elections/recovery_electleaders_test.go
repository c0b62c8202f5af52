package elections

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// operator sends unclean ElectLeaders requests for a crashedTopic of three partitions, whose brokers are silent.
type operator struct {
	*Recovery
	view *plan.View
	// released has the plans of the requests that were held.
	released []func(*plan.View) plan.Result
}

func newOperator() *operator {
	v := crashedTopic(new(image.Image).Edit(), records.UUID{1}, 3)
	return &operator{Recovery: newWithSilentBrokers(v), view: v}
}

func uncleanRequest(topic string, partitions ...int32) *kmsg.ElectLeadersRequest {
	topics := []kmsg.ElectLeadersRequestTopic{{Topic: topic, Partitions: partitions}}
	return &kmsg.ElectLeadersRequest{ElectionType: uncleanElection, Topics: topics}
}

func (o *operator) send(req *kmsg.ElectLeadersRequest) (held bool) {
	return o.Hold(o.view, req, func(step func(*plan.View) plan.Result) { o.released = append(o.released, step) })
}

func TestOnlyARequestThatNeedsTheLogsIsHeld(t *testing.T) {
	for name, test := range map[string]struct {
		req  *kmsg.ElectLeadersRequest
		held bool
	}{
		"all partitions":     {&kmsg.ElectLeadersRequest{ElectionType: uncleanElection}, true},
		"an unsorted list":   {uncleanRequest("orders", 7, 8, 9, 0), true},
		"other partitions":   {uncleanRequest("orders", 7), false},
		"another topic":      {uncleanRequest("payments", 0), false},
		"a preferred leader": {&kmsg.ElectLeadersRequest{}, false},
	} {
		if held := newOperator().send(test.req); held != test.held {
			t.Errorf("%s: held is %v", name, held)
		}
	}
}

func TestHeldRequestElectsOnceWithTheAnswersOrAfterItsTime(t *testing.T) {
	for name, test := range map[string]struct {
		answers bool
		after   time.Duration
		leader  int32
	}{
		"the brokers answer": {true, time.Second, 2},
		"they stay silent":   {false, maxHold, 1},
	} {
		o := newOperator()
		o.send(uncleanRequest("orders", 0))
		if test.answers {
			answerWithBrokerIDs(o.Recovery, o.view.Image, image.PartitionKey{Topic: records.UUID{1}})
		}
		var waited time.Duration
		for ; len(o.released) == 0 && waited < time.Minute; waited += time.Second {
			runUntilPlan(o.Recovery, o.view, 1)
		}
		runUntilPlan(o.Recovery, o.view, 1)
		o.Close()

		if len(o.released) != 1 || waited != test.after {
			t.Fatalf("%s: %d releases after %v, expected one after %v", name, len(o.released), waited, test.after)
		}
		if recs := o.released[0](o.view).Records; len(recs) != 1 || recs[0].(*records.PartitionChange).Leader != test.leader {
			t.Errorf("%s: the plan writes %+v, expected the election of broker %d", name, recs, test.leader)
		}
	}
}

func TestEndOfTheTermReleasesEachHeldRequestOnceAndElectsNobody(t *testing.T) {
	o := newOperator()
	for range maxHeld + 1 {
		o.send(uncleanRequest("orders", 0))
	}
	inRound := o.held[0]
	o.Close()
	o.release(inRound, evidenceCopy{}, 0) // A round was running meanwhile.
	o.Close()

	if len(o.released) != maxHeld {
		t.Fatalf("%d releases, expected %d", len(o.released), maxHeld)
	}
	if recs := o.released[0](o.view).Records; len(recs) > 0 {
		t.Errorf("the plan writes %+v without any answer", recs[0])
	}
	if o.send(uncleanRequest("orders", 0)) {
		t.Error("a request is held after the end of the term, so nobody will answer it")
	}
}

func TestReportCountsAllElectionsAndListsTheFirst(t *testing.T) {
	edit := new(image.Image).Edit()
	v := crashedTopic(edit, records.UUID{1}, maxListed+1)
	v.Image = viewAfter(edit, []records.Record{&records.BrokerRegistrationChange{BrokerID: 2, BrokerEpoch: 2, Fenced: 1}}).Image
	for _, limit := range []time.Duration{0, time.Hour} {
		r := newWithSilentBrokers(v)
		r.cfg.Limit = limit
		r.Round(v)

		report := r.Report()
		if report.Total != maxListed+1 || report.Required[2] != maxListed+1 || len(report.Partitions) != maxListed {
			t.Fatalf("%d elections, %v required, %d listed", report.Total, report.Required, len(report.Partitions))
		}
		limited, first := limit > 0, report.Partitions[0]
		if report.Limited != limited || first.ForStartup != limited || first.Until.IsZero() == limited {
			t.Errorf("with a limit of %v, Limited is %v and the first election is %+v", limit, report.Limited, first)
		}
		if first.Best == nil || *first.Best != 1 || first.Skipped != nil {
			t.Errorf("the first election is %+v, expected that broker 1 would win and none is skipped", first)
		}
	}
}

// While broker 2 may only seem to have crashed, no answer can give the request a leader.
func TestRequestIsHeldForASessionButNotBeyondItsOwnLimit(t *testing.T) {
	edit := new(image.Image).Edit()
	v := withMovedLastLeader(edit)
	v.Image = viewAfter(edit, []records.Record{&records.BrokerRegistrationChange{BrokerID: 2, BrokerEpoch: 2, Fenced: 1}}).Image
	v.Awaited = func(broker int32) bool { return broker == 2 }
	o := &operator{Recovery: newWithSilentBrokers(v), view: v}
	if o.send(uncleanRequest("payments", 0)) || !o.send(uncleanRequest("orders", 0)) {
		t.Fatal("expected that only the request for the topic orders is held")
	}

	runUntilPlan(o.Recovery, v, int(maxHold/time.Second)-1)
	early := len(o.released)
	runUntilPlan(o.Recovery, v, 1)
	if early != 0 || len(o.released) != 1 || len(o.released[0](v).Records) > 0 {
		t.Errorf("%d releases before the limit and %d at it, expected one there that elects nobody", early, len(o.released))
	}
}

func TestRequestIsHeldIfAnyOfItsPartitionsNeedsTheLogs(t *testing.T) {
	edit := new(image.Image).Edit()
	v := crashedTopic(edit, records.UUID{1}, 1)
	withoutRival := &records.Partition{TopicID: records.UUID{1}, PartitionID: 1, Replicas: []int32{1, 9}, Leader: records.NoLeader}
	v.Image = viewAfter(edit, []records.Record{withoutRival}).Image
	o := &operator{Recovery: newWithSilentBrokers(v), view: v}
	if !o.send(uncleanRequest("orders", 0, 1)) {
		t.Error("the request is not held")
	}
}
