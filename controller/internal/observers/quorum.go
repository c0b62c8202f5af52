package observers

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

const (
	maxObservers = 10_000
	observerTTL  = 5 * time.Minute // as in Apache Kafka
)

// observer is how far an observer has followed the log.
type observer struct {
	end        int64 // of its log
	lastFetch  time.Time
	lastCaught time.Time // zero: it has never caught up
	endAtLast  int64     // the high watermark at its last fetch
}

// Count returns the number of observers that still fetch.
func (s *Server) Count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expire(s.clock())
	return len(s.observers)
}

// notePosition keeps the position of an observer. The offset is -1 if its records are not in this log.
func (s *Server) notePosition(id int32, directory records.UUID, offset int64) {
	if id < 0 {
		return
	}
	now, end := s.clock(), s.log.EndOffset()
	s.mu.Lock()
	defer s.mu.Unlock()
	key := records.ReplicaKey{ID: id, DirectoryID: directory}
	e := s.observers[key]
	if e == nil {
		if len(s.observers) >= maxObservers {
			s.expire(now)
			if len(s.observers) >= maxObservers {
				return
			}
		}
		e = &observer{}
		s.observers[key] = e
	}
	// It has everything now, or everything that existed at its last fetch.
	switch {
	case offset >= end:
		e.lastCaught = now
	case offset >= e.endAtLast:
		e.lastCaught = e.lastFetch
	}
	e.end, e.lastFetch, e.endAtLast = offset, now, end
}

// expire removes the observers that no longer fetch. The caller holds mu.
func (s *Server) expire(now time.Time) {
	maps.DeleteFunc(s.observers, func(_ records.ReplicaKey, e *observer) bool { return now.Sub(e.lastFetch) > observerTTL })
}

// DescribeQuorum serves DescribeQuorum v0–2 (KIP-595, KIP-836): the leader, the voters, the observers
// and their positions. notLeader reports that it refused because this node does not lead.
func (s *Server) DescribeQuorum(req *kmsg.DescribeQuorumRequest) (_ *kmsg.DescribeQuorumResponse, notLeader bool) {
	resp := req.ResponseKind().(*kmsg.DescribeQuorumResponse)
	resp.ErrorMessage = new("") // Apache Kafka has an empty text for no error here, not null
	if len(req.Topics) != 1 || req.Topics[0].Topic != image.MetadataTopic ||
		len(req.Topics[0].Partitions) != 1 || req.Topics[0].Partitions[0].Partition != 0 {
		message := kerr.UnknownTopicOrPartition.Description
		for _, t := range req.Topics {
			topic := kmsg.DescribeQuorumResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.DescribeQuorumResponseTopicPartition{
					Partition: p.Partition, ErrorCode: kerr.UnknownTopicOrPartition.Code, ErrorMessage: &message,
				})
			}
			resp.Topics = append(resp.Topics, topic)
		}
		return resp, false
	}
	leader, epoch := s.log.Leader()
	out := kmsg.DescribeQuorumResponseTopicPartition{LeaderID: leader, LeaderEpoch: epoch, ErrorMessage: new("")}
	leads := s.leads(leader, epoch)
	if !leads {
		out.ErrorCode = kerr.NotLeaderForPartition.Code
		out.ErrorMessage = kmsg.StringPtr(kerr.NotLeaderForPartition.Description)
	} else {
		s.quorumState(resp, &out)
	}
	topic := kmsg.DescribeQuorumResponseTopic{Topic: image.MetadataTopic}
	topic.Partitions = []kmsg.DescribeQuorumResponseTopicPartition{out}
	resp.Topics = []kmsg.DescribeQuorumResponseTopic{topic}
	return resp, !leads
}

type replicaState = kmsg.DescribeQuorumResponseTopicPartitionReplicaState

// stateOf returns the state of a replica. Its end is unknown if it has never fetched.
func stateOf(id int32, directory records.UUID, end int64, fetched, caughtUp time.Time) replicaState {
	state := replicaState{
		ReplicaID: id, ReplicaDirectoryID: directory, LogEndOffset: -1, LastFetchTimestamp: -1, LastCaughtUpTimestamp: -1,
	}
	if !fetched.IsZero() {
		state.LogEndOffset, state.LastFetchTimestamp = end, fetched.UnixMilli()
	}
	if !caughtUp.IsZero() {
		state.LastCaughtUpTimestamp = caughtUp.UnixMilli()
	}
	return state
}

// quorumState adds all voters and observers to the response.
func (s *Server) quorumState(resp *kmsg.DescribeQuorumResponse, out *kmsg.DescribeQuorumResponseTopicPartition) {
	now, end := s.clock(), s.log.EndOffset()
	out.HighWatermark = end
	members := map[records.ReplicaKey]replicaState{}
	s.log.Progress(func(id int32, directory records.UUID, voter bool, end int64, answered, caughtUp time.Time) {
		state := stateOf(id, directory, end, answered, caughtUp)
		members[records.ReplicaKey{ID: id, DirectoryID: directory}] = state
		if !voter {
			out.Observers = append(out.Observers, state)
		}
	})
	for _, v := range s.node.Voters() {
		state, ok := members[records.ReplicaKey{ID: v.ID, DirectoryID: v.DirectoryID}]
		switch {
		case v.ID == s.nodeID:
			state = stateOf(v.ID, v.DirectoryID, end, now, now)
		case !ok:
			state = stateOf(v.ID, v.DirectoryID, -1, time.Time{}, time.Time{})
		}
		out.CurrentVoters = append(out.CurrentVoters, state)
		if resp.Version < 2 {
			continue
		}
		node := kmsg.DescribeQuorumResponseNode{NodeID: v.ID}
		for _, e := range v.Endpoints {
			l := kmsg.DescribeQuorumResponseNodeListener{Name: e.Name, Host: e.Host, Port: e.Port}
			node.Listeners = append(node.Listeners, l)
		}
		resp.Nodes = append(resp.Nodes, node)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expire(now)
	for key, e := range s.observers {
		out.Observers = append(out.Observers, stateOf(key.ID, key.DirectoryID, e.end, e.lastFetch, e.lastCaught))
	}
	slices.SortFunc(out.Observers, func(a, b replicaState) int { return cmp.Compare(a.ReplicaID, b.ReplicaID) })
}
