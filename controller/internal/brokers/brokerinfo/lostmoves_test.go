package brokerinfo

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
)

func TestOnlyAMoveThatLeftNoOldReplicaInSyncIsRepeated(t *testing.T) {
	backup := &image.Partition{Replicas: []int32{1, 2}, LeaderEpoch: 5}
	for name, test := range map[string]struct {
		replicas, isr []int32
		epoch         int32
		want          bool
	}{
		"all have moved":              {[]int32{3, 4}, []int32{3, 4}, 6, true},
		"only added ones are in sync": {[]int32{1, 2, 3}, []int32{3}, 6, true},
		"none is in sync":             {[]int32{1, 3}, nil, 6, true},
		"an old one is in sync":       {[]int32{1, 3}, []int32{1, 3}, 6, false},
		"the replicas are the same":   {[]int32{2, 1}, nil, 6, false},
		"the broker is behind":        {[]int32{3, 4}, []int32{3, 4}, 5, false},
		"a broker is named twice":     {[]int32{3, 3}, []int32{3}, 6, false},
		"an id is negative":           {[]int32{3, -1}, []int32{3}, 6, false},
	} {
		reported := &kmsg.MetadataResponseTopicPartition{Replicas: test.replicas, ISR: test.isr, LeaderEpoch: test.epoch}
		if got := hasLeftReplicas(backup, reported); got != test.want {
			t.Errorf("%s: got %v, expected %v", name, got, test.want)
		}
	}
}

func TestLatestLeaderEpochNamesTheLostReplicas(t *testing.T) {
	img, partitions := (&logBroker{logs: []storedLog{{}}}).metadata()
	at := partitions[0]
	naming := func(epoch, broker int32) *kmsg.MetadataResponse {
		p := kmsg.MetadataResponseTopicPartition{Partition: at.ID, LeaderEpoch: epoch, Replicas: []int32{broker}}
		unknown := kmsg.MetadataResponseTopic{TopicID: [16]byte{99}, Partitions: []kmsg.MetadataResponseTopicPartition{p}}
		known := kmsg.MetadataResponseTopic{TopicID: at.Topic, Partitions: unknown.Partitions}
		return &kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{known, unknown}}
	}

	moves := lostMovesIn(img, []*kmsg.MetadataResponse{naming(71, 7), nil, naming(73, 8), naming(72, 9)})
	if len(moves) != 1 || !slices.Equal(moves[at], []int32{8}) {
		t.Errorf("the moves are %v, expected one of %v to broker 8", moves, at)
	}
}
