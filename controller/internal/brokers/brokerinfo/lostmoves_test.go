package brokerinfo

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
)

func TestOnlyALaterStateWithANewReplicaIsALostMove(t *testing.T) {
	backup := &image.Partition{Replicas: []int32{1, 2}, LeaderEpoch: 5}
	for name, test := range map[string]struct {
		replicas []int32
		epoch    int32
		want     bool
	}{
		"all have moved":            {[]int32{3, 4}, 6, true},
		"one was added":             {[]int32{1, 2, 3}, 5, true},
		"the replicas are the same": {[]int32{2, 1}, 6, false},
		"the broker is behind":      {[]int32{1, 2, 3}, 4, false},
		"a broker is named twice":   {[]int32{3, 3}, 6, false},
		"an id is negative":         {[]int32{3, -1}, 6, false},
	} {
		reported := &kmsg.MetadataResponseTopicPartition{Replicas: test.replicas, LeaderEpoch: test.epoch}
		if got := hasGainedReplicas(backup, reported); got != test.want {
			t.Errorf("%s: got %v, expected %v", name, got, test.want)
		}
	}
}

func TestLatestStateOfAnyAnsweringBrokerNamesTheLostReplicas(t *testing.T) {
	runner := &logBroker{logs: []storedLog{{}}}
	img, partitions := runner.metadata()
	at := partitions[0]
	epochs := map[int32]int32{7: 71, 8: 73, 9: 72}
	describe := func(_ context.Context, b *image.Broker) (*kmsg.MetadataResponse, error) {
		epoch, runs := epochs[b.ID]
		if !runs {
			return nil, errors.New("it is starting")
		}
		p := []kmsg.MetadataResponseTopicPartition{{Partition: at.ID, LeaderEpoch: epoch, Replicas: []int32{b.ID}}}
		unknown := kmsg.MetadataResponseTopic{TopicID: [16]byte{99}, Partitions: p}
		return &kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{{TopicID: at.Topic, Partitions: p}, unknown}}, nil
	}

	var brokers []*image.Broker
	for _, id := range []int32{1, 2, 3, 7, 8, 9} {
		brokers = append(brokers, &image.Broker{ID: id})
	}
	moves := (&Collector{Runner: runner}).LostMoves(img, brokers, describe)
	if len(moves) != 1 || !slices.Equal(moves[at], []int32{8}) {
		t.Errorf("the moves are %v, expected one of %v to broker 8", moves, at)
	}
}
