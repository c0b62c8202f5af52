package controller

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness/handlerpool"
)

// returnByDefault gives the automatic elections the settings that they have in the program.
func returnByDefault(cfg *Config) {
	cfg.Settings.LeaderImbalanceInterval = 5 * time.Minute
	cfg.Settings.EarlyLeaderReturn = true
}

// restartPreferred restarts broker 11 with a log of some length. The new leader, which has 100 records, adds it to the ISR.
func (o *blackout) restartPreferred(end int64) {
	o.wait(2)
	o.kill(11)
	o.boot(11, end)

	topic, _ := o.c.Image().TopicByName("orders")
	p := o.partition()
	change := kmsg.AlterPartitionRequestTopicPartition{LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, NewISR: p.Replicas}
	handle[*kmsg.AlterPartitionResponse](o.t, o.c, &kmsg.AlterPartitionRequest{
		Version: 2, BrokerID: 12, BrokerEpoch: o.brokers[12].epoch,
		Topics: []kmsg.AlterPartitionRequestTopic{{TopicID: topic.ID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{change}}},
	})
}

func TestRestartedBrokerLeadsAgainSoon(t *testing.T) {
	inBlackout(t, returnByDefault, func(o *blackout) {
		o.restartPreferred(100)
		o.wantLeaderAfter(5, 12)
		if report := o.c.LeaderReturns(); len(report) != 1 || report[0].Broker != 11 || report[0].Away != 1 {
			o.t.Errorf("the report is %+v", report)
		}
		o.wantLeaderAfter(15, 11)
	})
}

func TestNoLeaderReturnsWithoutAnInterval(t *testing.T) {
	inBlackout(t, func(cfg *Config) { cfg.Settings.EarlyLeaderReturn = true }, func(o *blackout) {
		o.restartPreferred(100)
		o.wantLeaderAfter(330, 12)
	})
}

func TestNoAutomaticElectionTakesAReplicaThatLacksRecords(t *testing.T) {
	inBlackout(t, returnByDefault, func(o *blackout) {
		o.restartPreferred(0)
		o.wantLeaderAfter(330, 12)
		o.failOver()
		o.wantLeaderAfter(60, 12)
		o.change(func() { o.ends[11] = 100 })
		o.wantLeaderAfter(5, 11)
	})
}

func TestFailoverHidesNoHungDiskFromAutomaticElections(t *testing.T) {
	for hung, leaderAfterTimer := range map[int32]int32{11: 12, 12: 12, 13: 11} {
		inPooledSite(t, true, returnByDefault, func(s pooledSite) {
			s.restartPreferred(100)
			s.pools[hung].Set(handlerpool.Faults{DiskHangs: true})
			s.failOver()
			s.wantLeaderAfter(60, 12)
			s.failOver()
			s.wantLeaderAfter(280, 12)
			s.wantLeaderAfter(60, leaderAfterTimer)
			s.wantBlocked(hung, 2)
		})
	}
}

func TestBrokerBehindAFirewallLeadsAgain(t *testing.T) {
	inPooledSite(t, true, returnByDefault, func(s pooledSite) {
		s.pools[11].Set(handlerpool.Faults{NetworkDown: true})
		s.restartPreferred(100)
		s.wantLeaderAfter(40, 12)
		s.wantLeaderAfter(50, 11)
	})
}
