package controller

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/integration/harness/replay"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// fullRequest is the number of replicas in a full AssignReplicasToDirs request of Kafka's broker.
const fullRequest = 2250

// diskOutage has the topic "orders" with enough partitions for a full request. All are offline, and wait for the
// broker keeper, which is down. The broker replaced has returned with two new disks.
type diskOutage struct {
	*site
	keeper, replaced *brokerProcess
	topic            records.UUID
}

func inDiskOutage(t *testing.T, test func(*diskOutage)) {
	inSite(t, nil, func(s *site) {
		s.l.trusts.Store(true)
		o := &diskOutage{site: s, keeper: s.startBroker(11, ""), replaced: s.startBroker(12, "")}

		topic := kmsg.CreateTopicsRequestTopic{Topic: "orders", NumPartitions: fullRequest, ReplicationFactor: 2}
		create := &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
		o.topic = handle[*kmsg.CreateTopicsResponse](s.t, s.c, create).Topics[0].TopicID
		o.assignAll(o.keeper)
		o.assignAll(o.replaced)

		o.stop(o.replaced)
		o.stop(o.keeper)
		o.replaceDisks(3)
		test(o)
	})
}

// stop shuts a broker down, and lets its session end.
func (o *diskOutage) stop(b *brokerProcess) {
	b.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.WantFence, r.WantShutdown = true, true })
	b.crash()
}

// restart starts another process of a broker that has stopped cleanly.
func (o *diskOutage) restart(b *brokerProcess) {
	b.registration.IncarnationID[0]++
	b.registration.PreviousBrokerEpoch = b.epoch
	b.listen(nil)
	b.start()
}

// replaceDisks starts the broker replaced with two directories whose ids begin with a byte.
func (o *diskOutage) replaceDisks(id byte) {
	o.replaced.registration.LogDirs = [][16]byte{{id, 1}, {id, 2}}
	o.restart(o.replaced)
}

// assignAll reports all replicas of a broker in its second directory. It returns an error unless all are acknowledged.
func (o *diskOutage) assignAll(b *brokerProcess) error {
	topic := kmsg.AssignReplicasToDirsRequestDirectoryTopic{TopicID: o.topic}
	for id := range int32(fullRequest) {
		topic.Partitions = append(topic.Partitions, kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{Partition: id})
	}
	resp := handle[*kmsg.AssignReplicasToDirsResponse](o.t, o.c, &kmsg.AssignReplicasToDirsRequest{
		BrokerID: b.id, BrokerEpoch: b.epoch,
		Directories: []kmsg.AssignReplicasToDirsRequestDirectory{
			{ID: b.registration.LogDirs[1], Topics: []kmsg.AssignReplicasToDirsRequestDirectoryTopic{topic}},
		},
	})

	err := kerr.ErrorForCode(resp.ErrorCode)
	for _, dir := range resp.Directories {
		for _, p := range dir.Topics[0].Partitions {
			if p.ErrorCode != 0 {
				err = kerr.ErrorForCode(p.ErrorCode)
			}
		}
	}
	return err
}

// report lets the broker replaced report its new replicas once.
func (o *diskOutage) report() {
	o.t.Helper()
	if err := o.assignAll(o.replaced); err != nil {
		o.t.Fatal("the full request is refused:", err)
	}
}

// catchUp lets the broker keeper add the broker replaced to all ISRs.
func (o *diskOutage) catchUp() {
	topic := kmsg.AlterPartitionRequestTopic{TopicID: o.topic}
	o.c.Image().EachPartition(func(_ *image.Topic, id int32, p *image.Partition) bool {
		topic.Partitions = append(topic.Partitions, kmsg.AlterPartitionRequestTopicPartition{
			Partition: id, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, NewISR: []int32{11, 12},
		})
		return true
	})
	handle[*kmsg.AlterPartitionResponse](o.t, o.c, &kmsg.AlterPartitionRequest{
		Version: 2, BrokerID: o.keeper.id, BrokerEpoch: o.keeper.epoch, Topics: []kmsg.AlterPartitionRequestTopic{topic},
	})
}

// wantAll checks the leader of all partitions, and the directory that they name for the broker replaced.
func (o *diskOutage) wantAll(leader int32, dir records.UUID) {
	o.t.Helper()
	synctest.Wait()
	o.c.Image().EachPartition(func(_ *image.Topic, id int32, p *image.Partition) bool {
		if named, _ := p.Directory(o.replaced.id); p.Leader != leader || named != dir {
			o.t.Fatalf("partition %d is %+v, expected leader %d and directory %v", id, *p, leader, dir)
		}
		return true
	})
}

// oldDisk is the directory in which the broker replaced had its replicas at first.
var oldDisk = records.UUID{2, 12}

func TestAcknowledgedAssignmentsOutlastAFailover(t *testing.T) {
	inDiskOutage(t, func(o *diskOutage) {
		o.report()
		o.failOver()
		o.run(2*pruneInterval, o.replaced)
		o.wantAll(records.NoLeader, oldDisk)
		if !o.c.BrokerStatuses()[o.replaced.id].NewDirectory {
			t.Error("the new controller takes the new disk for a failed one")
		}

		o.restart(o.keeper)
		o.wantAll(o.keeper.id, records.UUID{3, 2})
		o.catchUp()
		o.stop(o.keeper)
		o.wantAll(o.replaced.id, records.UUID{3, 2})

		o.run(pruneInterval+time.Second, o.replaced)
		if left := o.c.Image().NumConfigs(image.ConfigBroker, stored.Resource); left > 0 {
			t.Errorf("%d configs are left", left)
		}
	})
}

func TestSecondNewDiskAfterAFailoverReplacesTheAssignments(t *testing.T) {
	inDiskOutage(t, func(o *diskOutage) {
		o.report()
		o.failOver()
		o.stop(o.replaced)
		o.replaceDisks(4)
		o.report()
		o.failOver()

		o.restart(o.keeper)
		o.wantAll(o.keeper.id, records.UUID{4, 2})
	})
}

func TestAssignmentsOfALostBatchAreNotAcknowledged(t *testing.T) {
	inDiskOutage(t, func(o *diskOutage) {
		setRefusal := func(refuse func(records.Batch) error) {
			o.l.mu.Lock()
			defer o.l.mu.Unlock()
			o.l.refuse = refuse
		}
		setRefusal(func(records.Batch) error { return errors.New("the batch is lost") })
		if o.assignAll(o.replaced) == nil {
			t.Fatal("the request is acknowledged")
		}

		setRefusal(nil)
		o.run(time.Second, o.replaced)
		o.report()
		o.failOver()
		o.restart(o.keeper)
		o.wantAll(o.keeper.id, records.UUID{3, 2})
	})
}

func TestUncleanElectionFollowsTheReportOfANewReplica(t *testing.T) {
	inDiskOutage(t, func(o *diskOutage) {
		o.write(&records.Config{
			ResourceType: image.ConfigTopic, ResourceName: "orders", Name: "unclean.leader.election.enable", Value: new("true"),
		})
		o.run(2*testSession, o.replaced)
		o.wantAll(records.NoLeader, oldDisk)

		o.report()
		o.wantAll(o.replaced.id, records.UUID{3, 2})
	})
}

// write writes records that no plan of this release would return.
func (o *diskOutage) write(recs ...records.Record) {
	decide := func(*plan.View) plan.Result { return plan.Result{Records: recs} }
	o.c.writer.Submit(&writer.Operation{Name: "test", Plan: decide})
	synctest.Wait()
}

// TestInSyncReplicasThatAnOlderReleaseHasForgottenCanLead begins where such a release has acknowledged the assignments,
// forgotten them, and admitted the replicas to the ISRs.
func TestInSyncReplicasThatAnOlderReleaseHasForgottenCanLead(t *testing.T) {
	for _, diskFails := range []bool{false, true} {
		inDiskOutage(t, func(o *diskOutage) {
			o.restart(o.keeper)
			var admissions []records.Record
			for id := range int32(fullRequest) {
				change := records.NewPartitionChange(o.topic, id)
				change.ISR = []int32{o.keeper.id, o.replaced.id}
				admissions = append(admissions, change)
			}
			o.write(admissions...)
			atRisk := func() int { return report.BrokerFaults{}.StopRisks(o.c.Image())[0].Offline }

			o.failOver()
			o.run(2*time.Second, o.keeper)
			if atRisk() != fullRequest {
				t.Fatalf("before the follower's heartbeat, the leader's stop risks %d partitions, expected all", atRisk())
			}

			o.replaced.beat(func(r *kmsg.BrokerHeartbeatRequest) {
				if diskFails {
					r.Version, r.OfflineLogDirs = 1, [][16]byte{{3, 2}}
				}
			})
			o.run(time.Second, o.keeper, o.replaced)
			predicted := atRisk()
			o.stop(o.keeper)
			if diskFails {
				o.wantAll(records.NoLeader, oldDisk)
			} else {
				o.wantAll(o.replaced.id, records.DirectoryUnassigned)
			}
			if offline := o.c.Image().NumLeaderless(); offline != predicted {
				t.Errorf("%d partitions are offline, but %d were at risk", offline, predicted)
			}
		})
	}
}

func TestDeferredAssignmentsAreNeitherConfigsNorEvents(t *testing.T) {
	inDiskOutage(t, func(o *diskOutage) {
		before := o.c.Image()
		o.report()
		img := o.c.Image()
		if img.NumConfigs(image.ConfigBroker, stored.Resource) == 0 {
			t.Fatal("nothing is stored")
		}

		for key, value := range img.Configs(image.ConfigBroker, stored.Resource) {
			r := &records.Config{ResourceType: image.ConfigBroker, ResourceName: stored.Resource, Name: key, Value: &value}
			event, hidesStored := events.OfBalancer(before, r, nil, "AssignReplicasToDirs")
			r.Value = nil
			deleted, hidesDeleted := events.OfBalancer(img, r, nil, "PruneDeferredAssignments")
			if event != nil || deleted != nil || !hidesStored || !hidesDeleted {
				t.Errorf("%s shows in the history: %+v, %+v", key, event, deleted)
			}
		}

		for _, name := range []string{"", "12", stored.Resource} {
			resp := handle[*kmsg.DescribeConfigsResponse](o.t, o.c, &kmsg.DescribeConfigsRequest{
				Version:   4,
				Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: name}},
			})
			for _, config := range resp.Resources[0].Configs {
				if stored.IsKey(config.Name) {
					t.Errorf("broker %q has the config %s", name, config.Name)
				}
			}
		}
	})
}

func TestKafkaReplaysDeferredAssignments(t *testing.T) {
	tier.Soak(t, "oracles")
	jvm := replay.Start(t)
	var logs []replay.Log
	inDiskOutage(t, func(o *diskOutage) {
		keepLog := func() {
			o.l.mu.Lock()
			defer o.l.mu.Unlock()
			var log replay.Log
			for _, batch := range o.l.batches {
				log.Batches = append(log.Batches, batch...)
			}
			logs = append(logs, log)
		}

		o.report()
		keepLog()
		o.restart(o.keeper)
		o.run(pruneInterval+time.Second, o.keeper, o.replaced)
		keepLog()
	})

	for _, log := range logs {
		for _, finding := range jvm.Replay(t, log, replay.Broker{ID: 12}) {
			t.Error(finding)
		}
	}
}
