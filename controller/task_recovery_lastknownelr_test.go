package controller

// These tests are about the replicas for which an election waits without a limit. task_recovery_test.go has their set-up.

import (
	"context"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/stored"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// longOutage is far more seconds than any timeout of these tests.
const longOutage = 200

// register registers a new process of a broker, which stays fenced and sends nothing else.
func (o *blackout) register(id int32) {
	b := o.brokers[id]
	b.registration.IncarnationID[0]++
	if err := b.register(); err != nil {
		o.t.Fatal(err)
	}
	b.beats, b.endBeats = context.WithCancel(o.t.Context())
}

// beginRecovering is register for a broker that sends heartbeats while it recovers its logs.
func (o *blackout) beginRecovering(id int32) {
	o.register(id)
	o.recovering = append(o.recovering, o.brokers[id])
}

// endRecovering lets a registered broker be unfenced, with a log of some length.
func (o *blackout) endRecovering(id int32, end int64) {
	o.change(func() { o.ends[id] = end })
	o.recovering = nil
	o.brokers[id].listen(nil)
	o.brokers[id].connect()
	o.running = append(o.running, o.brokers[id])
}

// stop shuts a broker down, so that its next start is a clean one.
func (o *blackout) stop(id int32) {
	b := o.brokers[id]
	b.beat(func(req *kmsg.BrokerHeartbeatRequest) { req.WantShutdown = true })
	b.registration.PreviousBrokerEpoch = b.epoch
	o.kill(id)
}

// expandISR lets the leader report that some brokers are in sync.
func (o *blackout) expandISR(isr ...int32) {
	o.t.Helper()
	p := o.partition()
	topic, _ := o.c.Image().TopicByName("orders")
	change := kmsg.AlterPartitionRequestTopicPartition{LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, NewISR: isr}
	resp := handle[*kmsg.AlterPartitionResponse](o.t, o.c, &kmsg.AlterPartitionRequest{
		Version: 2, BrokerID: p.Leader, BrokerEpoch: o.brokers[p.Leader].epoch,
		Topics: []kmsg.AlterPartitionRequestTopic{{TopicID: topic.ID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{change}}},
	})
	if resp.ErrorCode != 0 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		o.t.Fatalf("AlterPartition failed: %+v", resp)
	}
}

// loseLeadersTail crashes all brokers. The last leader, broker 11, returns with a short log, and broker 13 was out of sync.
// So only broker 12, which is still down, has all 100 records.
func (o *blackout) loseLeadersTail() {
	o.kill(13, 12, 11)
	o.boot(11, 80)
}

func (o *blackout) wantMarked(want ...int32) {
	o.t.Helper()
	if got := slices.Sorted(stored.RestartedMarks.Subjects(o.c.Image())); !slices.Equal(got, want) {
		o.t.Errorf("the brokers %v are marked, expected %v", got, want)
	}
}

// wantWaitWithoutLimit checks that the partition stays offline for a broker, and that the report says so.
func (o *blackout) wantWaitWithoutLimit(id int32) {
	o.t.Helper()
	o.wantLeaderAfter(longOutage, records.NoLeader)
	report := o.c.Recoveries()
	if len(report.Partitions) != 1 {
		o.t.Fatalf("the report is %+v, expected one partition", report)
	}
	shown := report.Partitions[0]
	if !slices.Equal(shown.Required, []int32{id}) || !shown.Until.IsZero() || shown.ForStartup || report.Required[id] != 1 {
		o.t.Errorf("the report is %+v, expected a wait without a limit for broker %d", report, id)
	}
}

func TestNoTimerElectsWhileTheOnlyCopyIsAway(t *testing.T) {
	tier.Gate(t)
	for name, test := range map[string]struct{ leave, comeBack func(*blackout) }{
		"it recovers its logs": {
			func(o *blackout) { o.beginRecovering(12) },
			func(o *blackout) { o.endRecovering(12, 100) },
		},
		"it recovers its logs without heartbeats": {
			func(o *blackout) { o.register(12) },
			func(o *blackout) { o.endRecovering(12, 100) },
		},
		"it crashes again before it answers": {
			func(o *blackout) { o.fail(syscall.ECONNREFUSED, 12); o.boot(12, 100); o.wait(58); o.kill(12) },
			func(o *blackout) { o.fail(nil, 12); o.boot(12, 100) },
		},
		"it crashes again after its answer": {
			func(o *blackout) { o.boot(12, 100); o.wait(58); o.kill(12) },
			func(o *blackout) { o.boot(12, 100) },
		},
		"it restarts cleanly after its answer": {
			func(o *blackout) { o.boot(12, 100); o.wait(5); o.stop(12); o.register(12) },
			func(o *blackout) { o.endRecovering(12, 100) },
		},
		"it was unregistered": {
			func(o *blackout) {
				handle[*kmsg.UnregisterBrokerResponse](o.t, o.c, &kmsg.UnregisterBrokerRequest{BrokerID: 12})
				o.boot(13, 50)
				o.register(12)
			},
			func(o *blackout) { o.endRecovering(12, 100) },
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBlackout(t, nil, func(o *blackout) {
				o.loseLeadersTail()
				test.leave(o)
				o.wantWaitWithoutLimit(12)
				o.failOver()
				o.wantWaitWithoutLimit(12)

				test.comeBack(o)
				o.wantLeaderAfter(62, 12)
			})
		})
	}
}

func TestReturnOfAnUnregisteredReplicaElectsNobodyBlindly(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.loseLeadersTail()
		for _, id := range []int32{12, 13} {
			handle[*kmsg.UnregisterBrokerResponse](o.t, o.c, &kmsg.UnregisterBrokerRequest{BrokerID: id})
		}
		o.boot(12, 100)
		o.wantLeaderAfter(2, 12)
	})
}

func TestRequiredReplicaWithAWorseLogIsNotAwaitedAgain(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.loseLeadersTail()
		o.boot(12, 70)
		o.wait(2)
		o.kill(12)
		o.wantLeaderAfter(50, 11)
	})
}

func TestTimeoutStartsWhenTheRequiredReplicasAreBack(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.loseLeadersTail()
		o.register(12)
		o.wait(200)
		o.endRecovering(12, 100)
		o.wantLeaderAfter(50, records.NoLeader)

		// The same process is fenced for a while, and then gets the whole timeout again.
		o.running = o.running[:1]
		o.wait(15)
		o.running = append(o.running, o.brokers[12])
		o.wantLeaderAfter(58, records.NoLeader)
		o.wantLeaderAfter(5, 12)
	})
}

func TestElectionClearsNoMark(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.kill(13, 12, 11)
		o.boot(12, 100)
		o.boot(11, 100)
		o.wantLeaderAfter(61, 11)

		// The new leader loses power before broker 12 has joined its ISR.
		o.wait(5)
		o.stop(12)
		o.kill(11)
		o.boot(11, 80)
		o.boot(13, 50)
		o.wantWaitWithoutLimit(12)
		o.boot(12, 100)
		o.wantLeaderAfter(2, 12)
	})
}

func TestMarkOfAStoppedBrokerEndsWithAFullISR(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.loseLeadersTail()
		o.boot(12, 80)
		o.boot(13, 50)
		o.wantLeaderAfter(2, 11)
		o.kill(12)
		o.wantMarked(11, 12)
		o.expandISR(11, 13)
		o.wait(2)
		o.wantMarked()

		// Broker 12 lacks the records since then, so the next outage can do without it.
		o.kill(13, 11)
		o.boot(13, 200)
		o.boot(11, 150)
		o.wantLeaderAfter(61, 13)
	})
}

func TestOnlyTheLossOfAClaimBelowTheMinimumMarksABroker(t *testing.T) {
	restart := func(o *blackout, id int32) {
		o.kill(id)
		o.register(id)
	}
	for name, test := range map[string]struct {
		configure func(*Config)
		story     func(*blackout)
		marked    []int32
	}{
		"an eligible replica": {nil, func(o *blackout) { o.kill(13); restart(o, 12) }, []int32{12}},
		"a full ISR remains":  {nil, func(o *blackout) { restart(o, 12) }, nil},
		"a clean restart":     {nil, func(o *blackout) { o.kill(13); o.stop(12); o.register(12) }, nil},
		"ELR is off":          {withoutELR, func(o *blackout) { o.kill(13); restart(o, 12) }, nil},
		"an unclean election": {allowUnclean, func(o *blackout) { o.kill(13, 12, 11); o.boot(13, 50) }, nil},
		"a minimum of 1":      {withMinISR1, func(o *blackout) { o.kill(13, 12); restart(o, 11) }, nil},
		"recovery is off": {
			func(cfg *Config) { cfg.RecoveryTimeout = 0 }, func(o *blackout) { o.kill(13); restart(o, 12) }, nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBlackout(t, test.configure, func(o *blackout) {
				test.story(o)
				o.wantMarked(test.marked...)
			})
		})
	}
}

// withoutELR chooses metadata.version 4.0-IV3, at which a new cluster has no ELR.
func withoutELR(cfg *Config) { cfg.Settings.MetadataVersion = 25 }

func withMinISR1(cfg *Config) { cfg.Settings.MinISR = 1 }

// setTopicConfig sets a config of the topic "orders".
func (o *blackout) setTopicConfig(key, value string) {
	o.t.Helper()
	resp := handle[*kmsg.IncrementalAlterConfigsResponse](o.t, o.c, &kmsg.IncrementalAlterConfigsRequest{
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
		}},
	})
	if code := resp.Resources[0].ErrorCode; code != 0 {
		o.t.Fatalf("setting %s failed with the code %d", key, code)
	}
}

// keepMarks creates a second topic, whose outage keeps the mark of broker 12 whatever happens to "orders".
func (o *blackout) keepMarks() {
	handle[*kmsg.CreateTopicsResponse](o.t, o.c, &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: "other", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{12, 13}}},
	}}})
}

func TestEachWayOutOfTheWaitWorks(t *testing.T) {
	tier.Gate(t)
	for name, test := range map[string]struct {
		end     func(*blackout)
		seconds time.Duration
	}{
		"yakt elect":        {(*blackout).electUncleanly, 0},
		"Kafka's tool":      {func(o *blackout) { o.electAsKafkasTool() }, 16},
		"unclean elections": {func(o *blackout) { o.setTopicConfig("unclean.leader.election.enable", "true") }, 61},
	} {
		t.Run(name, func(t *testing.T) {
			inBlackout(t, nil, func(o *blackout) {
				o.keepMarks()
				o.loseLeadersTail()
				o.beginRecovering(12)
				o.wantWaitWithoutLimit(12)
				if name == "yakt elect" {
					o.recovering = nil // With a starting replica, the command would ask for --broker.
					o.wait(10)
				}

				test.end(o)
				o.wantLeaderAfter(test.seconds, 11)
				if !stored.RestartedMarks.Of(12).Exists(o.c.Image()) {
					o.t.Error("broker 12 has lost its mark, so this test shows nothing")
				}
			})
		})
	}
}

func TestOperatorsLimitEndsTheWaitDespiteACrashLoop(t *testing.T) {
	withLimit := func(cfg *Config) { cfg.RecoveryStartupTimeout = 5 * time.Minute }
	inBlackout(t, withLimit, func(o *blackout) {
		o.loseLeadersTail()
		o.boot(13, 90)
		deadline := time.Now().Add(5 * time.Minute)
		for range 10 {
			o.register(12)
			o.wantLeaderAfter(29, records.NoLeader)
			report := o.c.Recoveries()
			if shown := report.Partitions[0]; !report.Limited || !shown.ForStartup || shown.Until.Sub(deadline).Abs() > time.Second {
				t.Errorf("the report is %+v, expected a wait for a start until %v", report, deadline)
			}
		}
		o.wantLeaderAfter(12, 13)
	})
}
