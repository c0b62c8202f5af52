package plan

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
)

// crashOfBroker1 returns the evidence that broker 1 has crashed, and that some others were alive after that.
func (s *story) crashOfBroker1(survivors ...int32) func(*View) {
	epochs := map[int32]int64{}
	for _, id := range survivors {
		epochs[id] = s.epoch(id)
	}
	return func(v *View) {
		v.Crashed = func(id int32, _ int64) bool { return id == 1 }
		v.Survivors = func(int32, int64) map[int32]int64 { return epochs }
	}
}

func fenceBroker1Early(v *View) Result { return FenceEarly(v, 1) }

func (s *story) isFenced(id int32) bool {
	b, _ := s.image.Broker(id)
	return b.Fenced
}

// inSyncOn returns a partition whose replicas are all in sync. The first one leads.
func inSyncOn(replicas ...int32) records.Partition {
	return records.Partition{Replicas: replicas, ISR: replicas, Leader: replicas[0]}
}

// Broker 1 has crashed, and all others but broker 0 have survived. The second partition can always do without broker 1.
func TestEachPartitionDecidesWhetherACrashedBrokerLeavesIt(t *testing.T) {
	type partition = records.Partition
	secondIsLost := []records.UUID{dirID("d1"), records.DirectoryLost}
	for name, test := range map[string]struct {
		partition partition
		retains   bool
		awaited   []int32
	}{
		"two survivors remain":             {inSyncOn(1, 2, 3), false, nil},
		"one survivor remains":             {inSyncOn(1, 2), true, nil},
		"it follows the only survivor":     {inSyncOn(2, 1), true, nil},
		"the only successor has no proof":  {inSyncOn(1, 0), true, nil},
		"the third replica is out of sync": {partition{Replicas: idList(1, 2, 3), ISR: idList(1, 2), Leader: 1}, true, nil},
		"one of two has no proof":          {inSyncOn(1, 2, 0), true, idList(0)},
		"one of three has no proof":        {inSyncOn(1, 2, 3, 0), true, idList(0)},
		"a survivor has lost its disk": {
			partition{Replicas: idList(1, 2, 3), ISR: idList(1, 2, 3), Leader: 1, Directories: secondIsLost}, true, idList(2),
		},
		"it has the only replica": {inSyncOn(1), false, nil},
		"an eligible replica would take over": {
			partition{Replicas: idList(1, 2, 3), ISR: idList(1), EligibleLeaderReplicas: idList(2, 3), Leader: 1}, true, nil,
		},
		"the eligible replica has lost its disk": {
			partition{Replicas: idList(1, 2), ISR: idList(1), EligibleLeaderReplicas: idList(2), Leader: 1, Directories: secondIsLost}, false, nil,
		},
		"it is the only eligible replica": {
			partition{Replicas: idList(1, 2), EligibleLeaderReplicas: idList(1), Leader: records.NoLeader}, false, nil,
		},
		"it is eligible beside a survivor": {
			partition{Replicas: idList(1, 2), ISR: idList(2), EligibleLeaderReplicas: idList(1), Leader: 2}, false, nil,
		},
		"it is eligible beside a silent leader": {
			partition{Replicas: idList(1, 0), ISR: idList(0), EligibleLeaderReplicas: idList(1), Leader: 0}, true, idList(0),
		},
		"its departure would end a reassignment": {
			partition{Replicas: idList(1, 2, 3), ISR: idList(1, 2, 3), AddingReplicas: idList(2), RemovingReplicas: idList(3), Leader: 1}, true, nil,
		},
		"a reassignment is still copying": {
			partition{Replicas: idList(1, 2, 0, 3), ISR: idList(1, 2, 3), AddingReplicas: idList(0), RemovingReplicas: idList(3), Leader: 1}, false, nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := withOrders(t, test.partition, inSyncOn(2, 1, 3))
			crash := s.crashOfBroker1(2, 3)
			v := s.view()
			crash(v)
			if got, _ := AwaitedSuccessors(v, 1, image.Place{}); !slices.Equal(got, test.awaited) {
				t.Errorf("%v are awaited, expected %v", got, test.awaited)
			}

			r := s.doAll(crash, fenceBroker1Early)
			first, second := s.orders(0), s.orders(1)
			if s.isFenced(1) == test.retains || (r.Session == nil) != test.retains {
				t.Errorf("broker 1 is fenced: %v, and the session changes by %+v", s.isFenced(1), r.Session)
			}
			if test.retains && first.PartitionEpoch != 0 || !test.retains && first.InISR(1) {
				t.Errorf("the partition is %s", partitionText(first))
			}

			// The leader would go on waiting for an unfenced follower in its old epoch.
			if second.InISR(1) || second.Leader != 2 || (second.LeaderEpoch == 1) != test.retains {
				t.Errorf("the other partition is %s", partitionText(second))
			}

			v = s.view()
			crash(v)
			if test.retains && CanFenceEarly(v, 1) {
				t.Error("a second fencing would have an effect")
			}
		})
	}
}

// The partition with one replica must not go offline while its broker is unfenced, or the next search would elect it again.
func TestPartialFencingLeavesAPartitionWithoutSuccessorsAlone(t *testing.T) {
	s := withOrders(t, inSyncOn(1), inSyncOn(1, 2), inSyncOn(1, 2, 3))
	s.doAll(s.crashOfBroker1(2, 3), fenceBroker1Early)
	if s.orders(0).Leader != 1 || s.orders(1).Leader != 1 || s.orders(2).Leader != 2 {
		t.Errorf("the leaders are %d, %d and %d, expected 1, 1 and 2", s.orders(0).Leader, s.orders(1).Leader, s.orders(2).Leader)
	}
}

func TestPartitionThatShrinksBetweenTheStepsRetainsTheCrashedBroker(t *testing.T) {
	s := withOrders(t, inSyncOn(2, 1, 3), inSyncOn(2, 1, 3), inSyncOn(2, 1, 3))
	s.settings.StepRecords = 1
	crash := s.crashOfBroker1(2, 3)
	first := s.do(func(v *View) Result { crash(v); return FenceEarly(v, 1) })

	shrink := records.NewPartitionChange(ordersID, 1)
	shrink.ISR = idList(2, 1)
	s.write(shrink)
	s.doAll(noEvidence, first.Rest) // The proofs of the first step still count.
	if !s.orders(1).InISR(1) || s.orders(2).InISR(1) || s.isFenced(1) {
		t.Errorf("broker 1 is fenced: %v, with %s and %s", s.isFenced(1), partitionText(s.orders(1)), partitionText(s.orders(2)))
	}
}

// The broker still leads the partition with one replica, which a partial fencing leaves alone. So it must not be fenced.
func TestPartialFencingStaysPartialIfAnISRGrowsBetweenTheSteps(t *testing.T) {
	s := withOrders(t, inSyncOn(2, 1, 3), inSyncOn(2, 1, 3), inSyncOn(1), records.Partition{Replicas: idList(2, 1, 3), ISR: idList(2, 1), Leader: 2})
	s.settings.StepRecords = 1
	crash := s.crashOfBroker1(2, 3)
	first := s.do(func(v *View) Result { crash(v); return FenceEarly(v, 1) })

	grow := records.NewPartitionChange(ordersID, 3)
	grow.ISR = idList(2, 1, 3)
	s.write(grow)
	if s.doAll(crash, first.Rest); s.isFenced(1) {
		t.Fatalf("broker 1 is fenced beside %s", partitionText(s.orders(2)))
	}
	if s.doAll(crash, fenceBroker1Early); !s.isFenced(1) || s.orders(2).HasLeader() {
		t.Errorf("the next fencing is not complete: %s", partitionText(s.orders(2)))
	}
}

func TestEligibleReplicaThatCannotLeadDoesNotRetainTheCrashedBroker(t *testing.T) {
	s := withOrders(t, records.Partition{Replicas: idList(1, 2), ISR: idList(1), EligibleLeaderReplicas: idList(2), Leader: 1})
	request(s, FenceBroker, 2)
	if s.doAll(s.crashOfBroker1(), fenceBroker1Early); !s.isFenced(1) {
		t.Errorf("broker 1 is not fenced, and the partition is %s", partitionText(s.orders(0)))
	}
}

func TestSurvivorThatHasJustReportedAFailedDiskIsNoSuccessor(t *testing.T) {
	s := withOrders(t, inSyncOn(1, 2, 3))
	evidence := func(v *View) {
		s.crashOfBroker1(2, 3)(v)
		v.DirectoryFailed = func(id int32, _ int64, _ records.UUID) bool { return id == 3 }
	}
	if r := s.doAll(evidence, fenceBroker1Early); len(r.Records) > 0 {
		t.Errorf("the plan writes %s", s.result(r))
	}
}

func TestRestartedBrokerRegistersEarlyOnlyIfNoPartitionRetainsIt(t *testing.T) {
	for _, test := range []struct {
		partition records.Partition
		refused   bool
	}{{inSyncOn(1, 2, 3), false}, {inSyncOn(1, 2), true}, {inSyncOn(1, 2, 0), true}} {
		s := withOrders(t, test.partition)
		req := s.registration(1)
		req.IncarnationID = incarnation("next")
		r := s.doAll(s.crashOfBroker1(2, 3), func(v *View) Result { return RegisterBroker(v, req) })
		if refused := r.Refusal != nil && r.Refusal.Err == kerr.DuplicateBrokerRegistration; refused != test.refused {
			t.Errorf("with the ISR %v, the refusal is %v", test.partition.ISR, r.Refusal)
		}
	}
}

// No unclean election waits for a broker that was shutting down, so its next registration could elect an empty replica.
func TestBrokerThatCrashesInItsShutdownKeepsItsSessionIfAnotherReplicaCouldLead(t *testing.T) {
	lastInSync := records.Partition{Replicas: idList(1, 2), ISR: idList(1), Leader: records.NoLeader}
	for name, test := range map[string]struct {
		partition             records.Partition
		shuttingDown, refused bool
	}{
		"another replica runs":    {lastInSync, true, true},
		"it has the only replica": {inSyncOn(1), true, false},
		"it was not stopping":     {lastInSync, false, false},
	} {
		s := withOrders(t, test.partition)
		if test.shuttingDown {
			s.write(&records.BrokerRegistrationChange{BrokerID: 1, BrokerEpoch: s.epoch(1), InControlledShutdown: brokerFlagOn})
		}
		req := s.registration(1)
		req.IncarnationID = incarnation("next")
		r := s.doAll(s.crashOfBroker1(2, 3), func(v *View) Result { return RegisterBroker(v, req) })
		if refused := r.Refusal != nil && r.Refusal.Err == kerr.DuplicateBrokerRegistration; refused != test.refused {
			t.Errorf("%s: the refusal is %v", name, r.Refusal)
		}
	}
}

func TestProofCountsOnlyForTheRegisteredProcess(t *testing.T) {
	s := withOrders(t, records.Partition{Replicas: idList(1, 2, 3, 9), ISR: idList(1, 2, 3, 9), Leader: 1})
	v := s.view()
	v.DirectoryFailed = nil // A view need not know of failed directories.
	v.Crashed = func(id int32, _ int64) bool { return id == 1 }
	v.Survivors = func(int32, int64) map[int32]int64 { return map[int32]int64{2: s.epoch(2), 3: s.epoch(3) - 1, 9: 0} }
	if got, _ := AwaitedSuccessors(v, 1, image.Place{}); !slices.Equal(got, idList(3, 9)) {
		t.Errorf("%v are awaited, expected brokers 3 and 9", got)
	}
	if got, _ := AwaitedSuccessors(v, 9, image.Place{}); got != nil || CanFenceEarly(v, 9) || FenceEarly(v, 9).Records != nil {
		t.Errorf("an unregistered broker awaits %v, or can be fenced", got)
	}
}

// Without a leader nobody waits.
func TestFailedDiskInAnOfflinePartitionKeepsTheLeaderEpoch(t *testing.T) {
	s := withOrders(t, records.Partition{Replicas: idList(1, 2), ISR: idList(1), Leader: records.NoLeader})
	s.doAll(noEvidence, s.assignOrders(1, records.DirectoryLost))
	if p := s.orders(0); p.InISR(1) || p.LeaderEpoch != 0 {
		t.Errorf("the partition is %s", partitionText(p))
	}
}

// Broker 1 follows broker 2. Each way takes it out of the ISR.
func TestLeaderEpochRisesOnlyIfTheLeaderWouldWaitForTheFollower(t *testing.T) {
	beat := func(change func(*kmsg.BrokerHeartbeatRequest)) func(*story) {
		return func(s *story) { s.doAll(noEvidence, s.heartbeat(1, change)) }
	}
	failDisk := func(req *kmsg.BrokerHeartbeatRequest) { req.OfflineLogDirs = [][16]byte{dirID("d1")} }
	shutDown := func(req *kmsg.BrokerHeartbeatRequest) { req.WantShutdown = true }
	for name, test := range map[string]struct {
		leave func(*story)
		epoch int32
	}{
		"its disk fails":                  {beat(failDisk), 1},
		"it reports the replica as lost":  {func(s *story) { s.doAll(noEvidence, s.assignOrders(1, records.DirectoryLost)) }, 1},
		"its session ends":                {func(s *story) { request(s, FenceBroker, 1) }, 0},
		"it shuts down":                   {beat(shutDown), 0},
		"it shuts down for a failed disk": {beat(func(req *kmsg.BrokerHeartbeatRequest) { failDisk(req); shutDown(req) }), 0},
		"its disk fails during a shutdown": {func(s *story) {
			s.write(&records.BrokerRegistrationChange{BrokerID: 1, BrokerEpoch: s.epoch(1), InControlledShutdown: brokerFlagOn})
			s.doAll(noEvidence, s.assignOrders(1, records.DirectoryLost))
		}, 0},
		"the leader drops it": {func(s *story) {
			proposal := kmsg.AlterPartitionRequestTopicPartition{NewISR: idList(2, 3)}
			request(s, AlterPartition, &kmsg.AlterPartitionRequest{Version: 2, BrokerID: 2, BrokerEpoch: s.epoch(2),
				Topics: []kmsg.AlterPartitionRequestTopic{{TopicID: ordersID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{proposal}}},
			})
		}, 0},
	} {
		s := withOrders(t, inSyncOn(2, 1, 3))
		test.leave(s)
		if p := s.orders(0); p.InISR(1) || p.Leader != 2 || p.LeaderEpoch != test.epoch {
			t.Errorf("%s: the partition is %s, expected leader epoch %d", name, partitionText(p), test.epoch)
		}
	}
}

// The disk of broker 1 fails, which leaves brokers 2 and 3 in sync. Broker 2 leads.
func TestLeaderEpochRisesOnlyIfTheRestOfTheISRTakesWrites(t *testing.T) {
	for name, test := range map[string]struct {
		ofTopic      string
		ofController int32
		inFiles      map[int32]int
		epoch        int32
	}{
		"the topic needs two":                      {ofTopic: "2", ofController: 3, epoch: 1},
		"the topic needs three":                    {ofTopic: "3", ofController: 1},
		"the leader's file needs three":            {ofController: 1, inFiles: map[int32]int{2: 3, 3: 1}},
		"only a follower's file needs three":       {ofController: 1, inFiles: map[int32]int{2: 1, 3: 3}, epoch: 1},
		"only the controller's file needs three":   {ofController: 3, inFiles: map[int32]int{2: 1, 3: 1}, epoch: 1},
		"that one does, and the others are unread": {ofController: 3},
	} {
		s := withOrders(t, inSyncOn(2, 1, 3))
		s.write(setConfig(image.ConfigBroker, "", configs.MinISR, ""), setConfig(image.ConfigTopic, "orders", configs.MinISR, test.ofTopic))
		s.doAll(func(v *View) {
			v.Settings.MinISR = test.ofController
			v.StaticMinISR = func(broker int32) int { return test.inFiles[broker] }
		}, s.assignOrders(1, records.DirectoryLost))
		if p := s.orders(0); p.InISR(1) || p.LeaderEpoch != test.epoch {
			t.Errorf("%s: the partition is %s, expected leader epoch %d", name, partitionText(p), test.epoch)
		}
	}
}
