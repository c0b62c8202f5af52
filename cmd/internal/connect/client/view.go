package client

// This file builds the request DescribeQuorum (KIP-595), and reads its response. YAKt extends both with tagged fields:
// an empty field in the request asks for the field with the same tag in the response, whose value is JSON. Apache's
// controllers ignore such a field, as does a release that lacks it, so the answer may always be missing.

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/peers"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

// NewDescribeQuorum returns a request for the state of the metadata log, which asks for these tagged fields. ViewOf
// and Quorum.Fill read its response.
func NewDescribeQuorum(tags ...uint32) *kmsg.DescribeQuorumRequest {
	topic := kmsg.NewDescribeQuorumRequestTopic()
	topic.Topic = image.MetadataTopic
	topic.Partitions = []kmsg.DescribeQuorumRequestTopicPartition{kmsg.NewDescribeQuorumRequestTopicPartition()}

	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Version = 2 // This is the first version with directory ids and endpoints (KIP-853).
	req.Topics = []kmsg.DescribeQuorumRequestTopic{topic}
	for _, tag := range tags {
		req.UnknownTags.Set(tag, nil)
	}
	return req
}

// A View is what one controller, which need not lead, says about its quorum.
type View struct {
	// Leader is the node id of the leader, or -1 if the controller knows none.
	Leader int32
	// Quorum is the whole state. It is nil unless the controller leads.
	Quorum *Quorum
	// Refusal is the Kafka error with which the controller has refused the whole request, or nil.
	Refusal error

	// tags are the tagged fields of the response. Field reads them.
	tags kmsg.Tags
}

// ViewOf reads the response to a request from NewDescribeQuorum. It takes both results of the call that has sent the
// request, and passes its error on.
func ViewOf(response kmsg.Response, err error) (View, error) {
	view := View{Leader: unknown}
	if err != nil {
		return view, err
	}

	resp := response.(*kmsg.DescribeQuorumResponse)
	view.Refusal = kerr.ErrorForCode(resp.ErrorCode)
	view.tags = resp.UnknownTags
	if len(resp.Topics) > 0 && len(resp.Topics[0].Partitions) > 0 {
		view.Leader = resp.Topics[0].Partitions[0].LeaderID
	}

	// Fill fails for the response of a follower, which is no error here.
	q := new(Quorum)
	if err := q.Fill(resp); err == nil {
		view.Quorum = q
	}
	return view, nil
}

// Field decodes the JSON in one of YAKt's tagged fields. It returns the zero value if the field is missing or invalid.
func Field[T any](view View, tag uint32) T {
	var value T
	if err := json.Unmarshal(taggedField(&view.tags, tag), &value); err != nil {
		var zero T // Unmarshal may have filled a part of value.
		return zero
	}
	return value
}

// taggedField returns the bytes of a tagged field, or nil if it is missing.
func taggedField(tags *kmsg.Tags, wanted uint32) []byte {
	var found []byte
	tags.Each(func(tag uint32, value []byte) {
		if tag == wanted {
			found = value
		}
	})
	return found
}

// Fill copies the leader's response into q. It returns an error for the response of any other controller.
func (q *Quorum) Fill(resp *kmsg.DescribeQuorumResponse) error {
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return errors.New("the DescribeQuorum response is missing the metadata partition")
	}
	partition := &resp.Topics[0].Partitions[0]
	err := kerr.ErrorForCode(partition.ErrorCode)
	if err == kerr.NotLeaderForPartition {
		if err := errorOfSnapshotSender(q.LeaderAddr, resp); err != nil {
			return err
		}
		return fmt.Errorf("%w; %s has just lost leadership", errNoLeader, q.LeaderAddr)
	}
	if err != nil {
		return err
	}

	q.Leader = partition.LeaderID
	q.Epoch = partition.LeaderEpoch
	q.End = partition.HighWatermark
	q.fillListenerName(resp.Nodes)
	q.fillMembers(partition, endpointsByNode(resp.Nodes))

	view := View{tags: resp.UnknownTags}
	q.fillSnapshots(view)
	q.stops = Field[nodeStops](view, StopsTag)
	if risks := taggedField(&resp.UnknownTags, report.StopRisksTag); risks != nil {
		if err := json.Unmarshal(risks, &q.Brokers); err != nil {
			return fmt.Errorf("the response to DescribeQuorum has an invalid list of brokers: %w", err)
		}
	}

	q.Assess()
	return nil
}

// fillListenerName sets Listener to the name of the controllers' listener. If they list several, the last one counts.
func (q *Quorum) fillListenerName(nodes []kmsg.DescribeQuorumResponseNode) {
	for _, node := range nodes {
		for _, listener := range node.Listeners {
			q.Listener = listener.Name
		}
	}
}

// endpointsByNode returns the listeners of each controller as NAME://HOST:PORT, by node id.
func endpointsByNode(nodes []kmsg.DescribeQuorumResponseNode) map[int32][]string {
	endpoints := map[int32][]string{}
	for _, node := range nodes {
		for _, listener := range node.Listeners {
			endpoint := listener.Name + "://" + peers.Addr(listener.Host, listener.Port)
			endpoints[node.NodeID] = append(endpoints[node.NodeID], endpoint)
		}
	}
	return endpoints
}

// fillMembers appends the voters and the observers to Members. Leader and End must be set already.
func (q *Quorum) fillMembers(partition *kmsg.DescribeQuorumResponseTopicPartition, endpoints map[int32][]string) {
	// All timestamps come from the leader's clock, which may differ from the one here. The leader reports the present
	// as its own last fetch, so ages are measured from that. One that is leaving the quorum may be among the observers, beside
	// an older entry with its id. Without any entry the ages are unknown, since a guess could make a dead node look alive.
	var leaderNow int64 = unknown
	for _, replica := range slices.Concat(partition.CurrentVoters, partition.Observers) {
		if replica.ReplicaID == q.Leader {
			leaderNow = max(leaderNow, replica.LastFetchTimestamp)
		}
	}

	for _, replica := range partition.CurrentVoters {
		m := q.newMember(replica, leaderNow)
		m.Votes = true
		m.Leads = m.ID == q.Leader
		m.Endpoints = endpoints[m.ID]
		q.Members = append(q.Members, m)
	}

	for _, replica := range partition.Observers {
		m := q.newMember(replica, leaderNow)
		// An observer that fetches, but has no position in this log, knows records that the log has lost.
		m.Lost = m.End < 0 && !m.silent()
		q.Members = append(q.Members, m)
	}
}

// newMember returns a member with the fields that voters and observers have in common.
func (q *Quorum) newMember(replica kmsg.DescribeQuorumResponseTopicPartitionReplicaState, leaderNow int64) Member {
	directory := records.UUID(replica.ReplicaDirectoryID)
	m := Member{
		ID:          replica.ReplicaID,
		Directory:   directory.String(),
		DirectoryID: directory,
		End:         replica.LogEndOffset,
		Lag:         unknown,
		HeardAgo:    millisSince(replica.LastFetchTimestamp, leaderNow),
		CaughtAgo:   millisSince(replica.LastCaughtUpTimestamp, leaderNow),
		AgesUnknown: leaderNow == unknown,
	}

	// A silent member gets no lag: in an idle cluster it would be 0, and make a dead node look healthy.
	if m.End >= 0 && !m.silent() {
		m.Lag = max(q.End-m.End, 0) // A log may extend beyond the high watermark.
	}
	return m
}

// millisSince returns the milliseconds from a timestamp until now, or -1 if either is unknown.
func millisSince(timestamp, now int64) int64 {
	if timestamp < 0 || now < 0 {
		return unknown
	}
	return max(now-timestamp, 0)
}
