package observers

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

// maxFetchWait is shorter than the 2 s after which observers give up.
const maxFetchWait = 1500 * time.Millisecond

// FetchWait returns how long the response to a Fetch may wait for records or for a new leader.
func FetchWait(req *kmsg.FetchRequest) time.Duration {
	return max(0, min(time.Duration(req.MaxWaitMillis)*time.Millisecond, maxFetchWait))
}

// OnlyPartition returns the partition of a Fetch that asks for exactly one, and nil otherwise.
func OnlyPartition(req *kmsg.FetchRequest) *kmsg.FetchRequestTopicPartition {
	if len(req.Topics) != 1 || len(req.Topics[0].Partitions) != 1 {
		return nil
	}
	return &req.Topics[0].Partitions[0]
}

// Redirect answers a Fetch as a node without a log would: it names the leader, and has neither
// records nor a high watermark. leader is -1 if none is known.
func Redirect(
	req *kmsg.FetchRequest, clusterID string, leader, epoch int32, endpoint records.VoterEndpoint,
) *kmsg.FetchResponse {
	resp := req.ResponseKind().(*kmsg.FetchResponse)
	resp.ErrorCode = checkFetch(req, clusterID)
	if resp.ErrorCode == 0 {
		partitions := noRecords(leader, epoch)
		partitions[0].ErrorCode = redirectCode(epoch, OnlyPartition(req).CurrentLeaderEpoch)
		completeFetch(resp, partitions, endpoint, leader >= 0)
	}
	return resp
}

// checkFetch returns the error code for a request that is not for the metadata log of this cluster.
// The request must name the one partition by topic id (v13).
func checkFetch(req *kmsg.FetchRequest, cluster string) int16 {
	switch asked := OnlyPartition(req); {
	case req.ClusterID != nil && *req.ClusterID != cluster:
		return kerr.InconsistentClusterID.Code
	case asked == nil || req.Topics[0].TopicID != records.MetadataTopicID || asked.Partition != 0:
		return kerr.InvalidRequest.Code
	}
	return 0
}

// ReplicaID returns the node id of the sender of a Fetch, or -1 for a consumer.
func ReplicaID(req *kmsg.FetchRequest) int32 {
	if req.Version >= 15 {
		return req.ReplicaState.ID
	}
	return req.ReplicaID
}

// noRecords returns the response for the one partition without records and without a high
// watermark. The slice has one element.
func noRecords(leader, epoch int32) []kmsg.FetchResponseTopicPartition {
	out := kmsg.NewFetchResponseTopicPartition()
	out.HighWatermark, out.LastStableOffset, out.LogStartOffset = -1, -1, -1
	out.AbortedTransactions = []kmsg.FetchResponseTopicPartitionAbortedTransaction{}
	out.PreferredReadReplica = -1
	out.RecordBatches = []byte{}
	out.CurrentLeader.LeaderID, out.CurrentLeader.LeaderEpoch = leader, epoch
	return []kmsg.FetchResponseTopicPartition{out}
}

// validPosition reports whether an observer can have this position.
func validPosition(maxWaitMs int32, asked *kmsg.FetchRequestTopicPartition) bool {
	return maxWaitMs >= 0 && asked.FetchOffset >= 0 && asked.LastFetchedEpoch >= 0 &&
		(asked.CurrentLeaderEpoch < 0 || asked.LastFetchedEpoch <= asked.CurrentLeaderEpoch)
}

// redirectCode returns the error code of a node that does not lead, in Apache's order.
func redirectCode(epoch, currentEpoch int32) int16 {
	switch {
	case currentEpoch < epoch:
		return kerr.FencedLeaderEpoch.Code
	case currentEpoch > epoch:
		return kerr.UnknownLeaderEpoch.Code
	}
	return kerr.NotLeaderForPartition.Code
}

// completeFetch adds the partition to the response, and the leader's endpoint since version 17.
//
// Apache's brokers stop if they learn of a leader without an endpoint, and keep a wrong one for the
// whole epoch. So without an endpoint on the listener of the broker, no leader is known there yet.
func completeFetch(
	resp *kmsg.FetchResponse, partitions []kmsg.FetchResponseTopicPartition, endpoint records.VoterEndpoint, known bool,
) {
	resp.Topics = []kmsg.FetchResponseTopic{{TopicID: records.MetadataTopicID, Partitions: partitions}}
	if resp.Version < 17 {
		return
	}
	leader := &partitions[0].CurrentLeader.LeaderID
	if !known {
		*leader = -1
		return
	}
	resp.Brokers = []kmsg.FetchResponseBroker{{NodeID: *leader, Host: endpoint.Host, Port: int32(endpoint.Port)}}
}
