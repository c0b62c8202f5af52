package client

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/peers"
	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/records"
)

// NewDescribeQuorum returns the request whose response ViewOf and Fill take. It has the given tagged
// fields, without values.
func NewDescribeQuorum(tags ...uint32) *kmsg.DescribeQuorumRequest {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Version = 2
	topic := kmsg.NewDescribeQuorumRequestTopic()
	topic.Topic = image.MetadataTopic
	topic.Partitions = []kmsg.DescribeQuorumRequestTopicPartition{kmsg.NewDescribeQuorumRequestTopicPartition()}
	req.Topics = []kmsg.DescribeQuorumRequestTopic{topic}
	for _, tag := range tags {
		req.UnknownTags.Set(tag, nil)
	}
	return req
}

// tagged returns the value of a tagged field, or nil.
func tagged(tags *kmsg.Tags, wanted uint32) (found []byte) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == wanted {
			found = value
		}
	})
	return found
}

// A View is what one controller, which need not lead, says about its quorum.
type View struct {
	Leader  int32   // -1: it knows none
	Quorum  *Quorum // nil: it does not lead
	Refusal error   // of the whole request

	tags kmsg.Tags
}

// ViewOf reads the outcome of a request from NewDescribeQuorum.
func ViewOf(response kmsg.Response, err error) (View, error) {
	v := View{Leader: -1}
	if err != nil {
		return v, err
	}
	resp := response.(*kmsg.DescribeQuorumResponse)
	v.Refusal, v.tags = kerr.ErrorForCode(resp.ErrorCode), resp.UnknownTags
	if len(resp.Topics) > 0 && len(resp.Topics[0].Partitions) > 0 {
		v.Leader = resp.Topics[0].Partitions[0].LeaderID
	}
	if q := new(Quorum); q.Fill(resp) == nil {
		v.Quorum = q
	}
	return v, nil
}

// Field returns the JSON in one of YAKt's tagged fields. It is zero if that is missing or invalid.
func Field[T any](v View, tag uint32) T {
	var value, zero T
	if json.Unmarshal(tagged(&v.tags, tag), &value) != nil {
		return zero
	}
	return value
}

// Fill takes the leader's response.
func (q *Quorum) Fill(resp *kmsg.DescribeQuorumResponse) error {
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return errors.New("the response to DescribeQuorum does not describe the metadata log")
	}
	p := resp.Topics[0].Partitions[0]
	err := kerr.ErrorForCode(p.ErrorCode)
	if err == kerr.NotLeaderForPartition {
		return fmt.Errorf("%w; %s has just lost leadership", errNoLeader, q.LeaderAddr)
	}
	if err != nil {
		return err
	}
	q.Leader = p.LeaderID
	q.Epoch = p.LeaderEpoch
	q.End = p.HighWatermark
	endpoints := q.endpoints(resp.Nodes)
	var now int64 // on the leader's clock
	for _, v := range p.CurrentVoters {
		if v.ReplicaID == q.Leader {
			now = v.LastFetchTimestamp
		}
	}
	for _, replica := range p.CurrentVoters {
		m := q.newMember(replica, now)
		m.Votes = true
		m.Leads = m.ID == q.Leader
		m.Endpoints = endpoints[m.ID]
		q.Members = append(q.Members, m)
	}
	for _, replica := range p.Observers {
		m := q.newMember(replica, now)
		m.Lost = m.End < 0 && !m.silent() // it fetches, but has no position in this log
		q.Members = append(q.Members, m)
	}
	q.stops = Field[nodeStops](View{tags: resp.UnknownTags}, StopsTag)
	if risks := tagged(&resp.UnknownTags, query.StopRisksTag); risks != nil {
		if err := json.Unmarshal(risks, &q.Brokers); err != nil {
			return fmt.Errorf("the response to DescribeQuorum has an invalid list of brokers: %w", err)
		}
	}
	q.Assess()
	return nil
}

// endpoints returns the listeners of each controller, and remembers their name.
func (q *Quorum) endpoints(nodes []kmsg.DescribeQuorumResponseNode) map[int32][]string {
	all := map[int32][]string{}
	for _, node := range nodes {
		for _, l := range node.Listeners {
			addr := peers.Addr(l.Host, l.Port)
			all[node.NodeID] = append(all[node.NodeID], l.Name+"://"+addr)
			q.Listener = l.Name
		}
	}
	return all
}

func (q *Quorum) newMember(replica kmsg.DescribeQuorumResponseTopicPartitionReplicaState, now int64) Member {
	directory := records.UUID(replica.ReplicaDirectoryID)
	m := Member{
		ID:          replica.ReplicaID,
		Directory:   directory.String(),
		DirectoryID: directory,
		End:         replica.LogEndOffset,
		Lag:         -1,
		HeardAgo:    since(replica.LastFetchTimestamp, now),
		CaughtAgo:   since(replica.LastCaughtUpTimestamp, now),
	}
	if m.End >= 0 && !m.silent() {
		m.Lag = max(q.End-m.End, 0)
	}
	return m
}

// since returns the milliseconds from a timestamp until now, or -1 for an unknown timestamp.
func since(timestamp, now int64) int64 {
	if timestamp < 0 {
		return -1
	}
	return max(now-timestamp, 0)
}
