package controller

// These tests combine a crash of all brokers with a second event. task_recovery_test.go has their set-up.

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// syncOnlyAnAddedReplica drains the leader. Both followers die while broker 14 copies, so the move cannot make its second
// step, and only the brokers 11 and 14 acknowledge records.
func (o *blackout) syncOnlyAnAddedReplica() {
	b := o.newBroker(14, "")
	b.registration.LogDirs = b.registration.LogDirs[:1]
	o.brokers[14] = b
	o.boot(14, 0)
	o.wait(5)
	if refusal := changeGoals(o.t, o.c, access.Caller{Internal: true}, draining(11)); refusal != nil {
		o.t.Fatal(refusal)
	}
	o.wait(20)
	o.kill(12, 13)
	o.expandISR(11, 14)
	o.wait(20)
	if p := o.partition(); !slices.Equal(p.ISR, []int32{11, 14}) || len(p.Replicas) != 4 || p.Reassigning() {
		o.t.Fatalf("the partition is %+v, expected a move between its steps", p)
	}
}

func TestAddedReplicaThatWasInSyncTakesPartInTheElection(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.syncOnlyAnAddedReplica()
		o.kill(14, 11)
		o.boot(14, 100)
		o.boot(12, 40)
		o.boot(13, 50)
		o.boot(11, 80)
		o.wantMarked(11, 14)
		o.wantLeaderAfter(2, 14)
	})
}

func TestBalancerKeepsAnAddedReplicaThatHasTheSecondCopy(t *testing.T) {
	tier.Gate(t)
	inBlackout(t, nil, func(o *blackout) {
		o.syncOnlyAnAddedReplica()
		o.kill(14)
		o.wait(longOutage)
		if p := o.partition(); !slices.Contains(p.ELR, 14) {
			t.Errorf("the partition is %+v, expected broker 14 in its ELR", p)
		}

		if refusal := changeGoals(o.t, o.c, access.Caller{Internal: true}, draining(14)); refusal != nil {
			o.t.Fatal(refusal)
		}
		o.wait(10)
		if p := o.partition(); p.HasReplica(14) {
			t.Errorf("the partition is %+v, expected that the drain has removed broker 14", p)
		}
	})
}

func TestUnchangedMinimumKeepsTheWaitForAnEligibleReplica(t *testing.T) {
	setDefault := func(o *blackout, value string) {
		resp := handle[*kmsg.IncrementalAlterConfigsResponse](o.t, o.c, &kmsg.IncrementalAlterConfigsRequest{
			Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeBroker,
				Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "min.insync.replicas", Value: &value}},
			}},
		})
		if code := resp.Resources[0].ErrorCode; code != 0 {
			o.t.Fatalf("setting the default failed with the code %d", code)
		}
	}
	nothing := func(*blackout) {}
	pinTopic := func(o *blackout) { o.setTopicConfig("min.insync.replicas", "2") }

	for name, test := range map[string]struct{ before, during func(*blackout) }{
		"no request":                       {nothing, nothing},
		"the default is set again":         {nothing, func(o *blackout) { setDefault(o, "2") }},
		"the topic gets the same value":    {nothing, pinTopic},
		"a default that the topic ignores": {pinTopic, func(o *blackout) { setDefault(o, "3") }},
	} {
		t.Run(name, func(t *testing.T) {
			inBlackout(t, nil, func(o *blackout) {
				test.before(o)
				o.kill(13, 12)
				test.during(o)
				o.kill(11)
				o.boot(11, 80)
				o.wantLeaderAfter(120, records.NoLeader)
			})
		})
	}
}

func TestReplicaThatHasMovedCleanlyIsAwaited(t *testing.T) {
	for name, leave := range map[string]func(*blackout){
		"after a crash":      func(o *blackout) { o.kill(12) },
		"after a clean stop": func(o *blackout) { o.stop(12) },
	} {
		t.Run(name, func(t *testing.T) {
			inBlackout(t, nil, func(o *blackout) {
				o.kill(13)
				leave(o)
				o.bootOnNewDisk(12, 100) // The operator has copied its files.
				o.kill(12, 11)
				o.boot(11, 80)
				o.wantLeaderAfter(120, records.NoLeader)
			})
		})
	}
}

func TestFailoverWithinTheReturnOfAnUnregisteredReplicaElectsNobody(t *testing.T) {
	inBlackout(t, func(cfg *Config) { cfg.Settings.StepRecords = 1 }, func(o *blackout) {
		handle[*kmsg.CreateTopicsResponse](o.t, o.c, &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic: "payments", NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{11, 12, 13}}},
		}}})
		o.loseLeadersTail()
		o.boot(13, 50)
		handle[*kmsg.UnregisterBrokerResponse](o.t, o.c, &kmsg.UnregisterBrokerRequest{BrokerID: 12})
		o.wantLeaderAfter(120, records.NoLeader)

		// Only the first step of the registration is committed. A batch has room for one step.
		lostLeadership := errors.New("leadership was lost")
		o.l.hook(func(records.Batch) error {
			if len(o.partition().ELR) == 0 {
				return lostLeadership
			}
			return nil
		}, nil)
		o.brokers[12].registration.IncarnationID[0]++
		o.c.Submit(access.Caller{Internal: true}, o.brokers[12].registration, func(kmsg.Response) {})
		synctest.Wait()
		o.l.hook(nil, nil)
		o.failOver()
		if _, registered := o.c.Image().Broker(12); registered {
			t.Fatal("the registration is complete, so this test shows nothing")
		}
		o.wantMarked(11, 12)
		o.wantLeaderAfter(3, records.NoLeader)
	})
}

func TestBrokerWithoutItsDiskIsAwaitedUntilItSaysThatTheLogIsGone(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.fail(context.DeadlineExceeded, 11, 12, 13) // A firewall has always been in the way.
		o.kill(13, 12, 11)
		o.failOver()
		o.brokers[12].registration.LogDirs = [][16]byte{{9, 12}}
		o.boot(12, 0)
		o.boot(13, 50)
		o.boot(11, 100)
		o.wantLeaderAfter(longOutage, records.NoLeader) // Its files may be on the other disk.
		o.fail(kerr.NotLeaderForPartition, 12)
		o.fail(nil, 11, 13)
		o.wantLeaderAfter(31, 11)
	})
}

func TestWaitBesideAMovedReplicaIsReportedAsUnlimited(t *testing.T) {
	tier.Gate(t)
	inBlackout(t, nil, func(o *blackout) {
		o.kill(13, 12, 11)
		o.fail(context.DeadlineExceeded, 13)
		o.boot(13, 50)
		o.bootOnNewDisk(12, 100)
		o.boot(11, 80)
		o.wait(longOutage)
		if report := o.c.Recoveries(); report.Required[13] != 1 {
			t.Errorf("the report is %+v, expected a wait without a limit for broker 13", report)
		}
	})
}

func TestShortLimitLeavesTheTimeoutToRunningBrokers(t *testing.T) {
	inBlackout(t, func(cfg *Config) { cfg.RecoveryStartupTimeout = 5 * time.Second }, func(o *blackout) {
		o.kill(13, 12, 11)
		o.register(12)
		o.fail(syscall.ECONNREFUSED, 13) // It opens its listeners late.
		o.boot(13, 100)
		o.boot(11, 80)
		o.wantLeaderAfter(10, records.NoLeader)
		o.fail(nil, 13)
		o.wantLeaderAfter(55, 13)
	})
}

func TestNoTimerElectsASilentLeaderWhileARequiredReplicaIsDown(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.kill(13, 12, 11)
		o.fail(context.DeadlineExceeded, 11)
		o.boot(12, 100)
		o.boot(11, 80)
		o.wait(5)
		o.kill(12)
		o.wantLeaderAfter(120, records.NoLeader)
	})
}
