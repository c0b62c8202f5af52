package brokerinfo

// This file asks brokers for the metadata that a restore has lost. A running broker still has it, and answers Metadata from it.

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/scheduler"
	"yakt/records/collections"
)

const (
	// firstAskedBrokers is small, because each response has all partitions.
	firstAskedBrokers = 3

	// A response to Metadata gets this long, and more for each partition.
	metadataTimeout             = 5 * time.Second
	metadataTimeoutPerPartition = 10 * time.Microsecond
)

// DescribeTopics sends Metadata for all topics to a broker.
type DescribeTopics func(context.Context, *image.Broker) (*kmsg.MetadataResponse, error)

// LostMoves returns the latest replicas of the partitions that have gained one since the time of a restored image. It asks the
// first few of some brokers, and the others only if none of those answers.
func (c *Collector) LostMoves(img *image.Image, brokers []*image.Broker, describe DescribeTopics) map[image.PartitionKey][]int32 {
	first := min(len(brokers), firstAskedBrokers)
	responses := c.askForTopics(img, brokers[:first], describe)
	if len(responses) == 0 {
		responses = c.askForTopics(img, brokers[first:], describe)
	}
	return lostMovesIn(img, responses)
}

// askForTopics returns the responses of some brokers. It gives up on the others once it has firstAskedBrokers of them.
func (c *Collector) askForTopics(img *image.Image, brokers []*image.Broker, describe DescribeTopics) (responses []*kmsg.MetadataResponse) {
	timeout := metadataTimeout + time.Duration(img.NumPartitions())*metadataTimeoutPerPartition
	ctx, cancel := c.Tasks().WithTimeout(c.Runner.Context(), timeout)
	defer cancel()

	var mu sync.Mutex
	scheduler.ForEach(c.Tasks(), brokers, func(b *image.Broker) {
		resp, err := describe(ctx, b)
		if err != nil {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		responses = append(responses, resp)
		if len(responses) == firstAskedBrokers {
			cancel()
		}
	})
	return responses
}

// lostMovesIn is LostMoves for the responses. The latest state of a partition counts.
func lostMovesIn(img *image.Image, responses []*kmsg.MetadataResponse) map[image.PartitionKey][]int32 {
	latest := map[image.PartitionKey]*kmsg.MetadataResponseTopicPartition{}
	for _, resp := range responses {
		for _, topic := range resp.Topics {
			for i := range topic.Partitions {
				reported := &topic.Partitions[i]
				at := image.PartitionKey{Topic: topic.TopicID, ID: reported.Partition}
				if known := latest[at]; known == nil || isLater(reported, known.LeaderEpoch, known.Replicas) {
					latest[at] = reported
				}
			}
		}
	}

	moves := map[image.PartitionKey][]int32{}
	for at, reported := range latest {
		if _, p := at.Lookup(img); p != nil && hasGainedReplicas(p, reported) {
			moves[at] = reported.Replicas
		}
	}
	return moves
}

// hasGainedReplicas reports whether a partition has got a replica since the backup. That may have the only copy of some records,
// even if one of the backup's was in sync too: a loss of power can have shortened that log since.
func hasGainedReplicas(backup *image.Partition, reported *kmsg.MetadataResponseTopicPartition) bool {
	hasNew := len(collections.Without(reported.Replicas, backup.Replicas...)) > 0
	return hasNew && isAssignment(reported.Replicas) && isLater(reported, backup.LeaderEpoch, backup.Replicas)
}

// isLater reports whether a reported state is later than another. The removal of a replica raises the leader epoch, and an
// addition does not.
func isLater(reported *kmsg.MetadataResponseTopicPartition, leaderEpoch int32, replicas []int32) bool {
	return cmp.Or(cmp.Compare(reported.LeaderEpoch, leaderEpoch), cmp.Compare(len(reported.Replicas), len(replicas))) > 0
}

// isAssignment reports whether a list could be the replicas of a partition.
func isAssignment(replicas []int32) bool {
	distinct := slices.Compact(slices.Sorted(slices.Values(replicas)))
	return len(distinct) > 0 && len(distinct) == len(replicas) && distinct[0] >= 0
}
