package plan

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
)

// withDemotions is withOrders with the policy demote.after.
func withDemotions(t *testing.T, partitions ...records.Partition) *story {
	s := withOrders(t, partitions...)
	s.write(goals.DemoteAfter.Record(60_000))
	return s
}

func onThree(leader int32, isr ...int32) records.Partition {
	return records.Partition{Replicas: idList(1, 2, 3), ISR: isr, Leader: leader}
}

func leaderAndISR(p *image.Partition) string { return fmt.Sprint(p.Leader, " ", p.ISR) }

// Broker 1 is sick.
func TestSickBrokerGivesUpOnlyWhatHealthyReplicasCanTake(t *testing.T) {
	stalled, unreachable := stored.Demotion{Broker: 1, Cause: stored.Stalled}, stored.Demotion{Broker: 1, Cause: stored.Unreachable}
	silent := func(v *View) { v.Impaired = func(id int32) bool { return id == 2 } }
	strictFiles := func(v *View) { v.StaticMinISR = func(int32) int { return 3 } }
	withDisk := func(dir records.UUID) records.Partition {
		p := onThree(1, 1, 2, 3)
		p.Directories = []records.UUID{dirID("d1"), dir}
		return p
	}
	failedDisk := func(v *View) { v.AnyDirectoryFailed = func(id int32, _ int64) bool { return id == 2 } }
	for name, test := range map[string]struct {
		partition   records.Partition
		demotion    stored.Demotion
		takesWrites bool
		evidence    func(*View)
		want        string
	}{
		"enough remain":                  {onThree(1, 1, 2, 3), stalled, false, noEvidence, "2 [2 3]"},
		"enough remain, it takes writes": {onThree(1, 1, 2, 3), stalled, true, noEvidence, "2 [2 3]"},
		"the topic's minimum counts":     {onThree(1, 1, 2, 3), stalled, false, strictFiles, "2 [2 3]"},
		"too few remain":                 {onThree(1, 1, 3), stalled, false, noEvidence, "3 [1 3]"},
		"too few, and it takes writes":   {onThree(1, 1, 3), stalled, true, noEvidence, "1 [1 3]"},
		"it is alone":                    {onThree(1, 1), stalled, false, noEvidence, "1 [1]"},
		"a follower is silent":           {onThree(1, 1, 2, 3), stalled, false, silent, "3 [1 2 3]"},
		"a follower has lost its disk":   {withDisk(records.DirectoryLost), stalled, false, noEvidence, "3 [1 2 3]"},
		"a follower may have":            {withDisk(records.DirectoryUnassigned), stalled, false, failedDisk, "3 [1 2 3]"},
		"it follows, and is stalled":     {onThree(3, 1, 2, 3), stalled, false, noEvidence, "3 [2 3]"},
		"it follows, and is needed":      {onThree(3, 1, 3), stalled, false, noEvidence, "3 [1 3]"},
		"it follows, and is unreachable": {onThree(3, 1, 2, 3), unreachable, false, noEvidence, "3 [1 2 3]"},
		"nobody leads":                   {onThree(records.NoLeader, 1, 2, 3), stalled, false, noEvidence, "-1 [1 2 3]"},
	} {
		s := withDemotions(t, slices.Repeat([]records.Partition{test.partition}, 5)...)
		s.settings.StepRecords = 2
		s.doAll(test.evidence, func(v *View) Result { return DemoteSickBroker(v, test.demotion, test.takesWrites) })
		present, _ := stored.SickBroker.Get(s.image)
		if first, last := leaderAndISR(s.orders(0)), leaderAndISR(s.orders(4)); first != test.want || last != test.want || !present.HandedOver {
			t.Errorf("%s: the partitions are %s and %s, expected %s; the demotion is %+v", name, first, last, test.want, present)
		}
	}
}

func TestOvertakenDecisionAboutADemotionChangesNothing(t *testing.T) {
	demote := func(v *View) Result {
		return DemoteSickBroker(v, stored.Demotion{Broker: 1, Cause: stored.Stalled}, false)
	}
	end := func(v *View) Result { return EndDemotion(v, 1) }
	another := stored.Demotion{Broker: 2, Cause: stored.Stalled}.Record()
	for name, test := range map[string]struct {
		meanwhile records.Record
		plan      func(*View) Result
	}{
		"the policy is off":         {goals.DemoteAfter.Record(0), demote},
		"another broker is demoted": {another, demote},
		"the end of another's":      {another, end},
		"the end of none":           {&records.NoOp{}, func(v *View) Result { return EndDemotion(v, 0) }},
		"the rest of none":          {&records.NoOp{}, func(v *View) Result { return HandOverRemainingLeaders(v, false) }},
	} {
		s := withDemotions(t, onThree(1, 1, 2, 3), records.Partition{Replicas: idList(0, 2), ISR: idList(0, 2), Leader: 0})
		s.write(test.meanwhile)
		if r := s.do(test.plan); len(r.Records) > 0 {
			t.Errorf("%s: the plan writes %s", name, s.result(r))
		}
	}
}

func TestLeadersReturnAfterADemotionUnlessAnOperatorHasDemotedTheBroker(t *testing.T) {
	for name, test := range map[string]struct {
		meanwhile func(*story)
		returns   bool
	}{
		"nothing happens":    {func(*story) {}, true},
		"an operator has":    {func(s *story) { s.write(goals.State{Demote: map[int32]bool{1: true}}.Records(s.image)...) }, false},
		"it is unregistered": {func(s *story) { s.unregister(1) }, false},
	} {
		s := withDemotions(t)
		s.write(stored.Demotion{Broker: 1, Cause: stored.Stalled}.Record())
		test.meanwhile(s)
		request(s, EndDemotion, 1)
		_, isDemoted := stored.SickBroker.Get(s.image)
		if goals.Read(s.image).Return[1] != test.returns || isDemoted || stored.DemotionCounts.Read(s.image)[1] != 1 {
			t.Errorf("%s: the goals are %+v, and demoted is %v", name, goals.Read(s.image), isDemoted)
		}
	}
}

// proposeISR returns the plan with which broker 1 changes the ISR of orders-0.
func (s *story) proposeISR(isr ...int32) func(*View) Result {
	req := &kmsg.AlterPartitionRequest{Version: 2, BrokerID: 1, BrokerEpoch: s.epoch(1), Topics: []kmsg.AlterPartitionRequestTopic{
		{TopicID: ordersID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{{NewISR: isr}}},
	}}
	return func(v *View) Result { return AlterPartition(v, req) }
}

// Broker 1 leads, and asks to shrink its ISR.
func TestLeaderThatLosesSeveralFollowersIsReplacedOnlyIfItIsAtFault(t *testing.T) {
	demoted := func(broker int32, handedOver bool) []records.Record {
		return []records.Record{stored.Demotion{Broker: broker, Cause: stored.Unreachable, HandedOver: handedOver}.Record()}
	}
	for name, test := range map[string]struct {
		isr, proposed []int32
		stored        []records.Record
		unreachable   bool
		want          string
		demoted       int32
	}{
		"it is unreachable":       {idList(1, 2, 3), idList(1), nil, true, "2 [2 3]", 1},
		"it is reachable":         {idList(1, 2, 3), idList(1), nil, false, "1 [1]", 0},
		"writes go on":            {idList(1, 2, 3), idList(1, 3), demoted(1, false), true, "1 [1 3]", 1},
		"it loses one follower":   {idList(1, 2), idList(1), nil, true, "1 [1]", 0},
		"it is being demoted":     {idList(1, 2), idList(1), demoted(1, false), false, "2 [1 2]", 1},
		"its demotion is over":    {idList(1, 2), idList(1), demoted(1, true), false, "1 [1]", 1},
		"another is being":        {idList(1, 2), idList(1), demoted(3, false), false, "1 [1]", 3},
		"another keeps its turn":  {idList(1, 2, 3), idList(1), demoted(3, false), true, "2 [2 3]", 3},
		"another's turn is over":  {idList(1, 2, 3), idList(1), demoted(3, true), true, "2 [2 3]", 1},
		"the policy has been off": {idList(1, 2, 3), idList(1), []records.Record{goals.DemoteAfter.Record(0)}, true, "1 [1]", 0},
	} {
		s := withDemotions(t, onThree(1, test.isr...))
		s.write(test.stored...)
		evidence := func(v *View) {
			v.LeaderUnreachable = func(*image.Image, int32, []int32) bool { return test.unreachable }
		}
		s.doAll(evidence, s.proposeISR(test.proposed...))
		if present, _ := stored.SickBroker.Get(s.image); leaderAndISR(s.orders(0)) != test.want || present.Broker != test.demoted {
			t.Errorf("%s: the partition is %s, and the demotion %+v", name, leaderAndISR(s.orders(0)), present)
		}
	}
}

// Without ELR and without a dynamic config, only the brokers' own files say how many replicas a write needs.
func TestSickBrokerStaysInAnISRThatTheBrokersFilesNeed(t *testing.T) {
	for inFiles, want := range map[int]string{0: "2 [2 3]", 2: "2 [2 3]", 3: "2 [1 2 3]"} {
		s := withDemotions(t, onThree(1, 1, 2, 3))
		s.write(&records.FeatureLevel{Name: records.FeatureELRVersion},
			&records.Config{ResourceType: image.ConfigTopic, ResourceName: "orders", Name: "min.insync.replicas"},
			&records.Config{ResourceType: image.ConfigBroker, Name: "min.insync.replicas"})
		evidence := noEvidence
		if inFiles > 0 {
			evidence = func(v *View) { v.StaticMinISR = func(int32) int { return inFiles } }
		}
		s.doAll(evidence, func(v *View) Result {
			return DemoteSickBroker(v, stored.Demotion{Broker: 1, Cause: stored.Stalled}, false)
		})
		if got := leaderAndISR(s.orders(0)); got != want {
			t.Errorf("with %d in the files, the partition is %s", inFiles, got)
		}
	}
}

// Its partition takes no writes with acks=all in any case, so a leader with current metadata is the better one.
func TestSickBrokerThatTakesWritesGivesUpAPartitionBelowItsMinimum(t *testing.T) {
	s := withDemotions(t, onThree(1, 1, 3))
	s.write(&records.Config{ResourceType: image.ConfigTopic, ResourceName: "orders", Name: "min.insync.replicas", Value: new("3")})
	s.do(func(v *View) Result {
		return DemoteSickBroker(v, stored.Demotion{Broker: 1, Cause: stored.Stalled}, true)
	})
	if got := leaderAndISR(s.orders(0)); got != "3 [1 3]" {
		t.Errorf("the partition is %s", got)
	}
}

// A demotion would take all other partitions from the only broker that is known to work.
func TestLeaderIsNotDemotedWithoutAVerdictAndAHealthySuccessor(t *testing.T) {
	for name, evidence := range map[string]func(*View){
		"nobody has a verdict": noEvidence,
		"the followers are silent": func(v *View) {
			v.LeaderUnreachable = func(*image.Image, int32, []int32) bool { return true }
			v.Impaired = func(id int32) bool { return id != 1 }
		},
	} {
		s := withDemotions(t, onThree(1, 1, 2, 3))
		s.doAll(evidence, s.proposeISR(1))
		if _, demoted := stored.SickBroker.Get(s.image); demoted || leaderAndISR(s.orders(0)) != "1 [1]" {
			t.Errorf("%s: the partition is %s, and demoted is %v", name, leaderAndISR(s.orders(0)), demoted)
		}
	}
}

// A change of another policy must not return the leaders to a sick broker.
func TestDemotionIsKeptWhileItsPolicyIsOn(t *testing.T) {
	s := withDemotions(t)
	s.write(stored.Demotion{Broker: 1, Cause: stored.Stalled}.Record())
	if recs := s.view().forgetDemotions(); recs != nil {
		t.Errorf("the plan writes %s", s.result(Result{Records: recs}))
	}
}
