package controller

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
)

// failDisk reports the broker's second log directory as failed. The brokers of a site assign no replica to a directory.
func (b *brokerProcess) failDisk() {
	b.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.Version, r.OfflineLogDirs = 1, b.registration.LogDirs[1:] })
	synctest.Wait()
}

func TestUnassignedLeaderIsReplacedAfterADiskFailure(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a, b := s.startFollower(11, ""), s.startFollower(12, "")
		createOn(s.t, s.c, "orders", 11, 12)
		s.run(2*failedDiskInterval, a, b)
		s.wantLeader(11)

		a.failDisk()
		s.run(2*failedDiskInterval, a, b)
		s.wantLeader(12)
	})
}

func TestStopRisksCountNoUnassignedReplicaAfterADiskFailure(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a, b := s.startFollower(11, ""), s.startFollower(12, "")
		createOn(s.t, s.c, "orders", 11, 12)
		s.run(time.Second, a, b)
		offlineWithoutLeader := func() int {
			req := kmsg.NewPtrDescribeQuorumRequest()
			req.Topics = []kmsg.DescribeQuorumRequestTopic{
				{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
			}
			req.UnknownTags.Set(report.StopRisksTag, nil)
			var risks []report.StopRisk
			handle[*kmsg.DescribeQuorumResponse](s.t, s.c, req).UnknownTags.Each(func(_ uint32, value []byte) {
				if err := json.Unmarshal(value, &risks); err != nil {
					s.t.Fatal(err)
				}
			})
			return risks[0].Offline
		}

		before := offlineWithoutLeader()
		b.failDisk()
		if after := offlineWithoutLeader(); before != 0 || after != s.c.Image().NumPartitions() {
			s.t.Errorf("the leader's stop risks %d partitions, and %d after the failure; expected none and all", before, after)
		}
	})
}

// An early fencing would leave the partition to a replica that may be dead.
func TestUnassignedReplicaAfterADiskFailureAllowsNoEarlyFencing(t *testing.T) {
	for _, diskFails := range []bool{false, true} {
		inSite(t, nil, func(s *site) {
			a, b, c := s.startFollower(11, ""), s.startFollower(12, ""), s.startFollower(13, "")
			createOn(s.t, s.c, "orders", 11, 12, 13)
			s.run(time.Second, a, b, c)
			if diskFails {
				b.failDisk()
			}
			a.crash()
			s.run(testSession/2, b, c)
			a.wantFenced(!diskFails)
		})
	}
}

func TestOnlyReplicaOfAStrandedPartitionLeadsAfterAnUpgrade(t *testing.T) {
	inSite(t, nil, func(s *site) {
		a := s.startFollower(11, "")
		createOn(s.t, s.c, "orders", 11)
		topic, _ := s.c.Image().TopicByName("orders")
		strand := records.NewPartitionChange(topic.ID, 0)
		strand.Leader, strand.ISR = records.NoLeader, []int32{}
		decide := func(*plan.View) plan.Result { return plan.Result{Records: []records.Record{strand}} }
		s.c.writer.Submit(&writer.Operation{Name: "test", Plan: decide})
		synctest.Wait()
		s.wantLeader(records.NoLeader)

		s.failOver()
		s.run(time.Second, a)
		s.wantLeader(11)
	})
}
