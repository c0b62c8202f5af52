package client_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/client"
)

func TestAgesWhileTheLeaderLeavesTheQuorum(t *testing.T) {
	type state = kmsg.DescribeQuorumResponseTopicPartitionReplicaState
	heardAt := func(id int32, millis int64) state { return state{ReplicaID: id, LastFetchTimestamp: millis} }

	for name, test := range map[string]struct {
		observers []state
		want      int64
	}{
		"it is an observer":           {[]state{heardAt(1, 61_000)}, 60_000},
		"so is its earlier directory": {[]state{heardAt(1, 61_000), heardAt(1, 500)}, 60_000},
		"it is not listed":            {nil, -1},
	} {
		log := kmsg.DescribeQuorumResponseTopicPartition{LeaderID: 1, CurrentVoters: []state{heardAt(2, 1000)}, Observers: test.observers}
		topic := kmsg.DescribeQuorumResponseTopic{Partitions: []kmsg.DescribeQuorumResponseTopicPartition{log}}

		var q client.Quorum
		if err := q.Fill(&kmsg.DescribeQuorumResponse{Topics: []kmsg.DescribeQuorumResponseTopic{topic}}); err != nil {
			t.Fatal(err)
		}
		if got := q.Voters()[0].HeardAgo; got != test.want {
			t.Errorf("%s: the voter was heard %d ms ago, want %d", name, got, test.want)
		}
	}
}
