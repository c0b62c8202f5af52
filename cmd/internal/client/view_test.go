package client_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/client"
)

func TestDeadVoterIsNotCaughtUpWhileTheLeaderLeavesTheQuorum(t *testing.T) {
	dead := kmsg.DescribeQuorumResponseTopicPartitionReplicaState{ReplicaID: 2, LastFetchTimestamp: 1000, LastCaughtUpTimestamp: 1000}
	log := kmsg.DescribeQuorumResponseTopicPartition{LeaderID: 1}
	log.CurrentVoters = append(log.CurrentVoters, dead)
	topic := kmsg.DescribeQuorumResponseTopic{Partitions: []kmsg.DescribeQuorumResponseTopicPartition{log}}

	var q client.Quorum
	if err := q.Fill(&kmsg.DescribeQuorumResponse{Topics: []kmsg.DescribeQuorumResponseTopic{topic}}); err != nil {
		t.Fatal(err)
	}
	if voter := q.Members[0]; voter.CaughtUp() || voter.Lag != -1 {
		t.Errorf("the voter looks healthy: %+v", voter)
	}
}
