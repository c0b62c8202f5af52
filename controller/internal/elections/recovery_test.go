package elections

// The tests of package controller cover whole outages. These control the clock, and what happens between a round and its plan.

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/internal/stored"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/controller/transport"
	"yakt/records"
)

// withoutRequests is the config of a controller that has no credentials for any broker.
var withoutRequests = RecoveryConfig{
	Timeout:   time.Minute,
	Collector: new(brokerinfo.Collector),
	Describe: func(*image.Broker, time.Time) report.BrokerStatus {
		return report.BrokerStatus{Condition: report.Serving}
	},
	CanAsk:   func(*image.Broker) error { return transport.ErrNotAsked },
	AccessTo: func(int32) transport.Access { return transport.Access{} },
}

func TestPlanElectsOnlyWithAnswersThatStillHold(t *testing.T) {
	topic := records.UUID{1}
	removal := []records.Record{&records.RemoveTopic{TopicID: topic}}
	for name, test := range map[string]struct {
		meanwhile []records.Record
		want      int32
	}{
		"nothing changes":            {nil, 2},
		"a broker restarts":          {[]records.Record{registration(2, 99)}, records.NoLeader},
		"the topic is deleted":       {removal, records.NoLeader},
		"the topic is created again": {append(removal, offlineTopic(records.UUID{2})...), records.NoLeader},
	} {
		t.Run(name, func(t *testing.T) {
			edit := new(image.Image).Edit()
			published := viewAfter(edit, append(offlineTopic(topic), registration(1, 1), registration(2, 2)))
			r := NewRecovery(withoutRequests, published.Now)
			answerWithBrokerIDs(r, published.Image, image.PartitionKey{Topic: topic})

			elections := r.Round(published)
			leader := records.NoLeader
			for _, record := range elections(viewAfter(edit, test.meanwhile)).Records {
				leader = record.(*records.PartitionChange).Leader
			}
			if leader != test.want {
				t.Errorf("the leader is %d, want %d", leader, test.want)
			}
		})
	}
}

func registration(broker int32, epoch int64) records.Record {
	return &records.RegisterBroker{BrokerID: broker, BrokerEpoch: epoch, IncarnationID: records.UUID{byte(epoch)}}
}

// offlineTopic returns a topic whose only in-sync replica is gone. The brokers 1 and 2 have the others.
func offlineTopic(id records.UUID) []records.Record {
	return []records.Record{
		&records.Topic{Name: "orders", TopicID: id},
		&records.Partition{TopicID: id, Replicas: []int32{1, 2, 3}, ISR: []int32{3}, Leader: records.NoLeader, LeaderEpoch: 1},
	}
}

// viewAfter replays some records, and returns a view with unclean elections in which all brokers run.
func viewAfter(edit *image.Edit, recs []records.Record) *plan.View {
	for _, record := range recs {
		edit.Replay(record, edit.View().EndOffset())
	}
	runs := func(*image.Broker) bestlog.BrokerStatus { return bestlog.BrokerStatus{Askable: true, Runs: true} }
	return &plan.View{
		Image:    edit.Image(),
		Now:      time.Now(),
		Settings: &plan.Settings{UncleanElection: true},
		Inquiry:  &bestlog.Inquiry{Status: runs},
	}
}

// answerWithBrokerIDs lets each broker say that its log is as long as its id.
func answerWithBrokerIDs(r *Recovery, img *image.Image, at image.PartitionKey) {
	_, p := at.Lookup(img)
	for b := range img.Brokers() {
		answer := bestlog.Answer{Broker: b.ID, BrokerEpoch: b.Epoch, PartitionEpoch: p.PartitionEpoch}
		answer.SetLog(bestlog.Log{End: int64(b.ID)})
		r.waitOf(outage{at, p.LeaderEpoch}).setAnswer(answer)
	}
}

// These keys and values are as 826f6e6c and 80a4d7ec have stored them: the start of a wait, a last call, and a starting broker.
// All their times are long past. b27433c3 has stored which brokers it has read.
func TestStoredWaitsOfEarlierReleasesEndNoWaitAndAreDeleted(t *testing.T) {
	topic := records.UUID{1}
	config := func(key, value string) records.Record {
		return &records.Config{ResourceType: image.ConfigBroker, ResourceName: stored.Resource, Name: key, Value: &value}
	}
	const ofLaterRelease = "yakt.balance.policy.recovery.unknown"
	edit := new(image.Image).Edit()
	v := viewAfter(edit, append(offlineTopic(topic), registration(1, 1), registration(2, 2),
		config("yakt.balance.policy.recovery.1700000000000.0", topic.String()+":0/1,1/1"),
		config("yakt.balance.policy.recovery.1700000900000.1", topic.String()+":0/1"),
		config("yakt.balance.policy.recovery.starting", "3/7/0 2/2/1700000010000"),
		config("yakt.balance.policy.recovery.read.2", "true"),
		config(ofLaterRelease, "true"),
	))

	r := newWithSilentBrokers(v)
	after := viewAfter(edit, r.Round(v)(v).Records).Image

	if listed := r.Report().Partitions; len(listed) != 1 || !listed[0].Until.Equal(v.Now.Add(time.Minute)) {
		t.Errorf("the report has %+v, expected a wait of one timeout", listed)
	}
	left := maps.Collect(after.Configs(image.ConfigBroker, stored.Resource))
	if len(left) != 1 || left[ofLaterRelease] == "" {
		t.Errorf("the configs are %v, expected only %s", left, ofLaterRelease)
	}
}

// newWithSilentBrokers returns a Recovery in which the brokers of a view have yet to answer.
func newWithSilentBrokers(v *plan.View) *Recovery {
	r := NewRecovery(withoutRequests, v.Now)
	for b := range v.Image.Brokers() {
		r.asking[processOf(b)] = true
	}
	return r
}

// runUntilPlan runs a round each second, and returns the first plan, or nil. It advances the time of the view.
func runUntilPlan(r *Recovery, v *plan.View, seconds int) func(*plan.View) plan.Result {
	for range seconds {
		v.Now = v.Now.Add(time.Second)
		if elections := r.Round(v); elections != nil {
			return elections
		}
	}
	return nil
}

func TestTimeWithoutRoundsDoesNotCount(t *testing.T) {
	for _, jump := range []time.Duration{time.Hour, -time.Hour} {
		v := viewAfter(new(image.Image).Edit(), append(offlineTopic(records.UUID{1}), registration(1, 1), registration(2, 2)))
		r := newWithSilentBrokers(v)
		r.Round(v)

		v.Now = v.Now.Add(jump)
		if runUntilPlan(r, v, 50) != nil {
			t.Errorf("a jump of %v has ended the wait", jump)
		}
		if runUntilPlan(r, v, 12) == nil {
			t.Errorf("a jump of %v has prolonged the wait", jump)
		}
	}
}

// crashedTopic returns a view in which the brokers 1 and 2 have restarted uncleanly, and broker 1 was the last leader.
func crashedTopic(edit *image.Edit, topic records.UUID, partitions int32) *plan.View {
	recs := []records.Record{
		&records.FeatureLevel{Name: "eligible.leader.replicas.version", Level: 1},
		&records.Topic{Name: "orders", TopicID: topic},
		registration(1, 1), registration(2, 2), stored.RestartedMarks.Of(1).Set(true), stored.RestartedMarks.Of(2).Set(true),
	}
	for id := range partitions {
		recs = append(recs, &records.Partition{
			TopicID: topic, PartitionID: id, Replicas: []int32{1, 2}, Leader: records.NoLeader, LeaderEpoch: 1, LastKnownELR: []int32{1},
		})
	}
	return withCleanElections(viewAfter(edit, recs))
}

// withOptionalRival is crashedTopic, but broker 2 was out of sync, so only the timeout waits for it.
func withOptionalRival(edit *image.Edit, topic records.UUID, partitions int32) *plan.View {
	crashedTopic(edit, topic, partitions)
	return withCleanElections(viewAfter(edit, []records.Record{stored.RestartedMarks.Of(2).Delete()}))
}

func withCleanElections(v *plan.View) *plan.View {
	v.Settings = &plan.Settings{MinISR: 2}
	return v
}

// A broker can restart and be unfenced without any round seeing it fenced.
func TestEachProcessOfTheDefaultCandidateGetsTheWholeTimeout(t *testing.T) {
	edit := new(image.Image).Edit()
	v := withOptionalRival(edit, records.UUID{1}, 1)
	r := newWithSilentBrokers(v)
	elections := runUntilPlan(r, v, 62)
	if elections == nil || len(elections(v).Records) != 1 {
		t.Fatal("the timeout has elected nobody")
	}

	restarted := withCleanElections(viewAfter(edit, []records.Record{registration(1, 99)}))
	restarted.Now = v.Now
	r.asking[process{1, 99}] = true
	if recs := elections(restarted).Records; len(recs) > 0 {
		t.Errorf("the plan from before the restart writes %+v, expected nothing", recs[0])
	}
	if runUntilPlan(r, restarted, 58) != nil {
		t.Error("the timeout has not started again")
	}
}

// The limit ends the wait for all brokers, so it must not pass while nobody can be asked, or just after their answers are void.
func TestLimitStartsAgainAfterABreak(t *testing.T) {
	topic := records.UUID{1}
	fence := func(broker int32, fenced int8) records.Record {
		return &records.BrokerRegistrationChange{BrokerID: broker, BrokerEpoch: int64(broker), Fenced: fenced}
	}
	for name, interruptions := range map[string][]records.Record{
		"the default candidate is fenced": {fence(1, 1), fence(1, -1)},
		"the partition changes":           {records.NewPartitionChange(topic, 0)},
	} {
		edit := new(image.Image).Edit()
		v := crashedTopic(edit, topic, 1)
		r := newWithSilentBrokers(v)
		r.cfg.Limit = 2 * time.Minute
		runAfter := func(record records.Record, seconds int) (elects bool) {
			v.Image = viewAfter(edit, []records.Record{record}).Image
			return runUntilPlan(r, v, seconds) != nil
		}

		elects := runAfter(fence(2, 1), 100)
		for _, record := range interruptions {
			elects = elects || runAfter(record, 1)
		}
		if elects || runUntilPlan(r, v, 110) != nil {
			t.Errorf("%s: the limit has not started again", name)
		}
		if runUntilPlan(r, v, 20) == nil {
			t.Errorf("%s: the limit does not end the wait", name)
		}
	}
}

func TestBrokerThatKeepsDescribingLogsIsNotSilent(t *testing.T) {
	topic := records.UUID{1}
	v := withOptionalRival(new(image.Image).Edit(), topic, 2)
	r := newWithSilentBrokers(v)
	r.Round(v)

	slow, _ := v.Image.Broker(2)
	reply := func(partition int32, answer brokerinfo.LogAnswer) {
		w := r.waits[image.PartitionKey{Topic: topic, ID: partition}]
		w.requestTo(slow, v.Now)

		// An error about another log in the same response must not hide the progress.
		query := r.queryFor(v.Image, slow, []subject{{wait: w}, {wait: new(wait)}})
		query.Progress([]int{0, 1}, []brokerinfo.LogAnswer{answer, timeout})
	}
	timesOut := func(seconds int) bool {
		for range seconds {
			runUntilPlan(r, v, 1)
		}
		waitsForSlow := func(e report.Recovery) bool { return slices.Contains(e.Awaited, slow.ID) }
		return !slices.ContainsFunc(r.Report().Partitions, waitsForSlow)
	}

	if timesOut(40) {
		t.Fatal("the wait has ended within the timeout")
	}
	reply(0, brokerinfo.LogAnswer{Log: bestlog.Log{End: 5}})
	for range 2 {
		if timesOut(25) {
			t.Fatal("the wait has ended, although the broker makes progress")
		}
		reply(1, brokerinfo.LogAnswer{Err: errors.New("not yet")})
	}
	if !timesOut(15) {
		t.Error("errors have prolonged the wait")
	}
}

func TestMarkStaysIfItsPartitionShrinksBeforeThePlan(t *testing.T) {
	topic := records.UUID{1}
	withISR := func(isr ...int32) []records.Record {
		change := records.NewPartitionChange(topic, 0)
		change.Leader, change.ISR = 1, isr
		return []records.Record{change}
	}
	edit := new(image.Image).Edit()
	crashedTopic(edit, topic, 1)
	healthy := withCleanElections(viewAfter(edit, withISR(1, 2)))
	prune := NewRecovery(withoutRequests, healthy.Now).Round(healthy)

	if recs := prune(healthy).Records; len(recs) != 2 {
		t.Errorf("the plan has %d records, expected that both marks are cleared", len(recs))
	}
	if recs := prune(withCleanElections(viewAfter(edit, withISR(1)))).Records; len(recs) != 0 {
		t.Errorf("the plan has %d records, expected that both marks stay", len(recs))
	}
}

// withMovedLastLeader returns a view of a crashedTopic in which broker 1 has reported its replica in another directory.
func withMovedLastLeader(edit *image.Edit) *plan.View {
	old, current := records.UUID{7}, records.UUID{8}
	crashedTopic(edit, askedPartition.Topic, 1)
	change := records.NewPartitionChange(askedPartition.Topic, 0)
	change.Directories = []records.UUID{old, records.DirectoryUnassigned}
	restart := &records.RegisterBroker{BrokerID: 1, BrokerEpoch: 1, IncarnationID: records.UUID{1}, LogDirs: []records.UUID{current}}

	img := viewAfter(edit, []records.Record{change, restart}).Image
	b, _ := img.Broker(1)
	assignments := stored.AssignmentsOf(img, b)
	assignments.Put(askedPartition, stored.Assignment{From: old, To: current})
	return withCleanElections(viewAfter(edit, assignments.Records()))
}

// The moved replica may be empty, so no timeout may elect it.
func TestMovedReplicaWaitsForTheOtherLogsWithoutADeadline(t *testing.T) {
	v := withMovedLastLeader(new(image.Image).Edit())
	r := newWithSilentBrokers(v)
	r.cfg.Limit = time.Minute
	if runUntilPlan(r, v, 70) != nil {
		t.Fatal("a timer has ended the wait")
	}
	listed := r.Report().Partitions
	if len(listed) != 1 || !slices.Equal(listed[0].Awaited, []int32{1, 2}) || !listed[0].Until.IsZero() {
		t.Errorf("the report has %+v, expected a wait for both brokers without a deadline", listed)
	}
}

func TestReportNamesTheReplicasWhoseLogsWillStayUnknown(t *testing.T) {
	edit := new(image.Image).Edit()
	v := withMovedLastLeader(edit)
	v.Image = viewAfter(edit, []records.Record{stored.RestartedMarks.Of(1).Delete(), stored.RestartedMarks.Of(2).Delete()}).Image
	v.Inquiry.Status = func(*image.Broker) bestlog.BrokerStatus { return bestlog.BrokerStatus{Runs: true} }
	r := newWithSilentBrokers(v)
	r.Round(v)
	if listed := r.Report().Partitions; len(listed) != 1 || !slices.Equal(listed[0].Skipped, []int32{1, 2}) {
		t.Errorf("the report has %+v, expected that both brokers are skipped", listed)
	}

	answerWithBrokerIDs(r, v.Image, askedPartition)
	r.Round(v)
	if listed := r.Report().Partitions; len(listed) != 1 || listed[0].Skipped != nil {
		t.Errorf("the report has %+v, expected that no broker with an answer is skipped", listed)
	}
}

func fenceChange(broker int32, fenced int8) []records.Record {
	return []records.Record{&records.BrokerRegistrationChange{BrokerID: broker, BrokerEpoch: int64(broker), Fenced: fenced}}
}

// Nobody could ask the broker while it was fenced.
func TestTimeoutStartsOnlyWhenTheDefaultCandidateIsBack(t *testing.T) {
	edit := new(image.Image).Edit()
	v := withOptionalRival(edit, records.UUID{1}, 1)
	r := newWithSilentBrokers(v)
	r.Round(v)

	v.Image = viewAfter(edit, fenceChange(1, 1)).Image
	whileFenced := runUntilPlan(r, v, 100)
	v.Image = viewAfter(edit, fenceChange(1, -1)).Image
	if whileFenced != nil || runUntilPlan(r, v, 58) != nil {
		t.Error("the time in which the broker was fenced has counted")
	}
	if runUntilPlan(r, v, 3) == nil {
		t.Error("the timeout does not end the wait after the return of the broker")
	}
}

// Without the wait, broker 2 would have led at once. Broker 1 comes first in the list, but may have been down for days.
func TestReplicaThatReturnsDuringTheWaitDoesNotWinWithoutProof(t *testing.T) {
	edit := new(image.Image).Edit()
	viewAfter(edit, append(offlineTopic(records.UUID{1}), registration(1, 1), registration(2, 2)))
	v := viewAfter(edit, fenceChange(1, 1))
	r := newWithSilentBrokers(v)
	r.Round(v)

	v.Image = viewAfter(edit, fenceChange(1, -1)).Image
	elections := runUntilPlan(r, v, 62)
	if elections == nil {
		t.Fatal("the timeout has elected nobody")
	}
	if leader := elections(v).Records[0].(*records.PartitionChange).Leader; leader != 2 {
		t.Errorf("the leader is %d, expected 2", leader)
	}
}
