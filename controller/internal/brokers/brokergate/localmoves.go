package brokergate

// This file has the only request with which the controller changes a broker, and those that go with it.

import (
	"context"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
)

// AlterReplicaLogDirs sends that request in the routine lane, so a broker that leaves any request unanswered does not get it.
//
// Its handler holds the broker's lock for partition changes while it creates files. So the repeat of an overdue request names no
// partition. That touches no disk and moves nothing, and its answer still shows that the first handler has released the lock.
func (g *Gate) AlterReplicaLogDirs(
	ctx context.Context, b *image.Broker, req *kmsg.AlterReplicaLogDirsRequest,
) (*kmsg.AlterReplicaLogDirsResponse, error) {
	var isRepeat atomic.Bool
	return sendAs(ctx, client{g, []laneID{routineLane}}, b, func(ctx context.Context) (*kmsg.AlterReplicaLogDirsResponse, error) {
		if isRepeat.Swap(true) {
			return g.cfg.Brokers.AlterReplicaLogDirs(ctx, b, kmsg.NewPtrAlterReplicaLogDirsRequest())
		}
		return g.cfg.Brokers.AlterReplicaLogDirs(ctx, b, req)
	})
}

// DescribePartitions sends DescribeLogDirs for some partitions, in the lane of AlterReplicaLogDirs.
func (g *Gate) DescribePartitions(
	ctx context.Context, b *image.Broker, topics []kmsg.DescribeLogDirsRequestTopic,
) (*kmsg.DescribeLogDirsResponse, error) {
	return sendAs(ctx, client{g, []laneID{routineLane}}, b, func(ctx context.Context) (*kmsg.DescribeLogDirsResponse, error) {
		return g.cfg.Brokers.AskLogDirsOf(ctx, b, topics)
	})
}

// MayAlterCluster reports whether a broker grants the controller Alter on the cluster. A broker answers that from memory.
func (g *Gate) MayAlterCluster(ctx context.Context, b *image.Broker) (bool, error) {
	return sendAs(ctx, client{g, []laneID{configsLane}}, b, func(ctx context.Context) (bool, error) {
		return g.cfg.Brokers.MayAlterCluster(ctx, b)
	})
}
