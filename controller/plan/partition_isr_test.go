package plan

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// A follower knows the current epochs too, but not which replicas have the leader's records.
func TestOnlyTheLeaderChangesAnISR(t *testing.T) {
	s := withOrders(t, onThree(2, 2))
	if r := s.do(s.proposeISR(1, 2)); len(r.Records) > 0 {
		t.Errorf("the plan is %s", s.result(r))
	}
}

// An error or the wrong state would make the leader give up its recovery.
func TestRecoveringLeaderMayRepeatItsState(t *testing.T) {
	s := withOrders(t, records.Partition{Replicas: idList(1, 2), ISR: idList(1), Leader: 1, LeaderRecoveryState: image.Recovering})
	proposal := kmsg.AlterPartitionRequestTopicPartition{NewISR: idList(1), LeaderRecoveryState: image.Recovering}
	r := request(s, AlterPartition, &kmsg.AlterPartitionRequest{
		Version: 2, BrokerID: 1, BrokerEpoch: s.epoch(1),
		Topics: []kmsg.AlterPartitionRequestTopic{{TopicID: ordersID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{proposal}}},
	})
	answer := r.Response.(*kmsg.AlterPartitionResponse).Topics[0].Partitions[0]
	if answer.ErrorCode != 0 || answer.LeaderRecoveryState != image.Recovering {
		t.Errorf("the plan is %s", s.result(r))
	}
}
