package brokerinfo

// This file asks brokers for the metadata that a restore has lost. A running broker still has it, and answers Metadata from it.

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/scheduler"
)

const (
	// A response to Metadata gets this long, and more for each partition.
	metadataTimeout             = 5 * time.Second
	metadataTimeoutPerPartition = 10 * time.Microsecond
)

// DescribeTopics sends Metadata for all topics to a broker.
type DescribeTopics func(context.Context, *image.Broker) (*kmsg.MetadataResponse, error)

// LostMoves asks some brokers, and returns the partitions whose acknowledged records may be only on brokers that a restored image
// does not name, with their latest replicas. It ignores a broker that does not answer.
func (c *Collector) LostMoves(img *image.Image, brokers []*image.Broker, describe DescribeTopics) map[image.PartitionKey][]int32 {
	timeout := metadataTimeout + time.Duration(img.NumPartitions())*metadataTimeoutPerPartition
	ctx, cancel := c.Tasks().WithTimeout(c.Runner.Context(), timeout)
	defer cancel()

	responses := make([]*kmsg.MetadataResponse, len(brokers))
	scheduler.ForEach(c.Tasks(), brokers, func(b *image.Broker) {
		responses[slices.Index(brokers, b)], _ = describe(ctx, b)
	})
	return lostMovesIn(img, responses)
}

// lostMovesIn is LostMoves for the responses, of which any may be nil. The latest leader epoch of a partition counts.
func lostMovesIn(img *image.Image, responses []*kmsg.MetadataResponse) map[image.PartitionKey][]int32 {
	latest := map[image.PartitionKey]*kmsg.MetadataResponseTopicPartition{}
	for _, resp := range responses {
		if resp == nil {
			continue
		}
		for _, topic := range resp.Topics {
			for i := range topic.Partitions {
				reported := &topic.Partitions[i]
				at := image.PartitionKey{Topic: topic.TopicID, ID: reported.Partition}
				if known := latest[at]; known == nil || reported.LeaderEpoch > known.LeaderEpoch {
					latest[at] = reported
				}
			}
		}
	}

	moves := map[image.PartitionKey][]int32{}
	for at, reported := range latest {
		if _, p := at.Lookup(img); p != nil && hasLeftReplicas(p, reported) {
			moves[at] = reported.Replicas
		}
	}
	return moves
}

// hasLeftReplicas reports whether a partition has gained replicas since the backup, and none of the backup's was in sync any more.
func hasLeftReplicas(backup *image.Partition, reported *kmsg.MetadataResponseTopicPartition) bool {
	isLater := reported.LeaderEpoch > backup.LeaderEpoch // A broker that is behind the backup names earlier replicas.
	isNew := func(id int32) bool { return !backup.HasReplica(id) }
	return isLater && isAssignment(reported.Replicas) &&
		slices.ContainsFunc(reported.Replicas, isNew) && !slices.ContainsFunc(reported.ISR, backup.HasReplica)
}

// isAssignment reports whether a list could be the replicas of a partition.
func isAssignment(replicas []int32) bool {
	distinct := slices.Compact(slices.Sorted(slices.Values(replicas)))
	return len(distinct) > 0 && len(distinct) == len(replicas) && distinct[0] >= 0
}
