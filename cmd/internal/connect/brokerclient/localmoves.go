package brokerclient

// This file has the requests for moves between the log directories of a broker.

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
)

// AlterReplicaLogDirs implements transport.Brokers.
func (bc *Client) AlterReplicaLogDirs(
	ctx context.Context, b *image.Broker, req *kmsg.AlterReplicaLogDirsRequest,
) (*kmsg.AlterReplicaLogDirsResponse, error) {
	resp, _, err := bc.request(ctx, b, req, anyVersion)
	if err != nil {
		return nil, err
	}
	return resp.(*kmsg.AlterReplicaLogDirsResponse), nil
}

// AskLogDirsOf implements transport.Brokers.
func (bc *Client) AskLogDirsOf(
	ctx context.Context, b *image.Broker, topics []kmsg.DescribeLogDirsRequestTopic,
) (*kmsg.DescribeLogDirsResponse, error) {
	return bc.describeLogDirs(ctx, b, topics)
}

// MayAlterCluster implements transport.Brokers. DescribeCluster lists the sender's permissions, with one bit for each operation.
func (bc *Client) MayAlterCluster(ctx context.Context, b *image.Broker) (bool, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	resp, _, err := bc.request(ctx, b, req, anyVersion)
	if err != nil {
		return false, err
	}

	cluster := resp.(*kmsg.DescribeClusterResponse)
	return cluster.ClusterAuthorizedOperations&(1<<kmsg.ACLOperationAlter) != 0, kerr.ErrorForCode(cluster.ErrorCode)
}
