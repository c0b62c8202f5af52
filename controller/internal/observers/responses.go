package observers

// This file has the parts of Fetch (KIP-595) that need no log: it reads and checks requests, and builds responses
// without records. A signpost uses them too. That is a process at an old controller's address, which only tells
// brokers where the active controller is.

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

const (
	// maxFetchWait limits the wait of a Fetch. It is shorter than the 2 s after which observers give up.
	maxFetchWait = 1500 * time.Millisecond

	// replicaStateVersion is the first version of Fetch that has the sender's id in the field ReplicaState.
	replicaStateVersion = 15
	// leaderEndpointVersion is the first version of Fetch for which the response gets the endpoint of the leader.
	leaderEndpointVersion = 17
)

// FetchWait returns how long the response to a Fetch may wait for records or for a new leader.
func FetchWait(req *kmsg.FetchRequest) time.Duration {
	if req.MaxWaitMillis < 0 {
		return 0
	}
	requested := time.Duration(req.MaxWaitMillis) * time.Millisecond
	return min(requested, maxFetchWait)
}

// OnlyPartition returns the partition of a Fetch that asks for exactly one, and nil otherwise.
func OnlyPartition(req *kmsg.FetchRequest) *kmsg.FetchRequestTopicPartition {
	if len(req.Topics) != 1 || len(req.Topics[0].Partitions) != 1 {
		return nil
	}
	return &req.Topics[0].Partitions[0]
}

// ReplicaID returns the node id of the sender of a Fetch, or -1 for a consumer.
func ReplicaID(req *kmsg.FetchRequest) int32 {
	if req.Version >= replicaStateVersion {
		return req.ReplicaState.ID
	}
	return req.ReplicaID
}

// Redirect answers a Fetch as a node without a log would: it names the leader, and has neither
// records nor a high watermark. leader is -1 if none is known.
func Redirect(
	req *kmsg.FetchRequest, clusterID string, leader, epoch int32, endpoint records.VoterEndpoint,
) *kmsg.FetchResponse {
	resp := req.ResponseKind().(*kmsg.FetchResponse)
	resp.ErrorCode = checkFetch(req, clusterID)
	if resp.ErrorCode != 0 {
		return resp
	}

	partitions := noRecords(leader, epoch)
	partitions[0].ErrorCode = redirectCode(epoch, OnlyPartition(req).CurrentLeaderEpoch)
	completeFetch(resp, partitions, endpoint, leader >= 0)
	return resp
}

// checkFetch returns the error code for a request that is not for the metadata log of this cluster, and otherwise 0.
// The request must name the one partition by topic id (v13).
func checkFetch(req *kmsg.FetchRequest, clusterID string) int16 {
	if req.ClusterID != nil && *req.ClusterID != clusterID {
		return kerr.InconsistentClusterID.Code
	}

	asked := OnlyPartition(req)
	if asked == nil || req.Topics[0].TopicID != records.MetadataTopicID || asked.Partition != 0 {
		return kerr.InvalidRequest.Code
	}
	return 0
}

// validPosition reports whether the numbers in a Fetch are ones that an observer can have.
func validPosition(maxWaitMs int32, asked *kmsg.FetchRequestTopicPartition) bool {
	if maxWaitMs < 0 || asked.FetchOffset < 0 || asked.LastFetchedEpoch < 0 {
		return false
	}

	// An observer cannot have records of a later epoch than the one that it takes for the present one.
	namesEpoch := asked.CurrentLeaderEpoch >= 0
	return !namesEpoch || asked.LastFetchedEpoch <= asked.CurrentLeaderEpoch
}

// redirectCode returns the error code of a node that is in an epoch, and cannot serve an observer as its leader.
// As in Apache's controller, a difference of the epochs comes first.
func redirectCode(epoch, observerEpoch int32) int16 {
	switch {
	case observerEpoch < epoch:
		return kerr.FencedLeaderEpoch.Code
	case observerEpoch > epoch:
		return kerr.UnknownLeaderEpoch.Code
	}
	return kerr.NotLeaderForPartition.Code
}

// noRecords returns the response for the one partition without records and without a high
// watermark. The slice has one element, so that it can go into a response as it is.
func noRecords(leader, epoch int32) []kmsg.FetchResponseTopicPartition {
	out := kmsg.NewFetchResponseTopicPartition()
	out.HighWatermark = -1
	out.LastStableOffset = -1
	out.LogStartOffset = -1
	out.AbortedTransactions = []kmsg.FetchResponseTopicPartitionAbortedTransaction{}
	out.PreferredReadReplica = -1
	out.RecordBatches = []byte{}
	out.CurrentLeader.LeaderID = leader
	out.CurrentLeader.LeaderEpoch = epoch
	return []kmsg.FetchResponseTopicPartition{out}
}

// completeFetch adds the partition to the response, and the leader's endpoint since leaderEndpointVersion.
func completeFetch(
	resp *kmsg.FetchResponse, partitions []kmsg.FetchResponseTopicPartition,
	endpoint records.VoterEndpoint, endpointKnown bool,
) {
	resp.Topics = []kmsg.FetchResponseTopic{{TopicID: records.MetadataTopicID, Partitions: partitions}}
	if resp.Version < leaderEndpointVersion {
		return
	}

	// Apache's brokers stop if they learn of a leader without an endpoint, and keep a wrong one for the
	// whole epoch. So without an endpoint on the listener of the broker, the response names no leader yet.
	leader := &partitions[0].CurrentLeader
	if !endpointKnown {
		leader.LeaderID = -1
		return
	}
	resp.Brokers = []kmsg.FetchResponseBroker{{NodeID: leader.LeaderID, Host: endpoint.Host, Port: int32(endpoint.Port)}}
}
