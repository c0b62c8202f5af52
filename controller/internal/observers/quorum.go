package observers

// This file answers DescribeQuorum (KIP-595, KIP-836), which shows how far each voter and observer has followed the
// metadata log. The log knows that of the quorum's members. The positions of the other observers, such as brokers, come
// from their Fetches and are kept here.

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
	"yakt/records/text/errortext"
)

const (
	// maxObservers limits the observers that this node remembers, because a client can send any id.
	maxObservers = 10_000
	// observerTTL is how long an observer is listed after its last Fetch, as in Apache Kafka.
	observerTTL = 5 * time.Minute
	// nodesVersion is the first version of DescribeQuorum whose response has the endpoints of the voters.
	nodesVersion = 2
)

// observer is how far an observer has followed the log.
type observer struct {
	// end is the end offset of its log, or -1 if its records are not in this log.
	end       int64
	lastFetch time.Time
	// lastCaughtUp is the latest time of which it has all records. It is zero if it has never caught up.
	lastCaughtUp time.Time
	// highWatermarkAtFetch is where this log ended at lastFetch.
	highWatermarkAtFetch int64
	// epoch is the leader's epoch at lastFetch.
	epoch int32
}

// Count returns the number of observers that still fetch. It forgets the others.
func (s *Server) Count() int {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.expireObservers(s.clock())
	return len(s.observers)
}

// recordPosition keeps the position of an observer. The offset is -1 if its records are not in this log.
func (s *Server) recordPosition(id int32, directory records.UUID, offset int64) {
	if id < 0 { // A consumer is not listed.
		return
	}
	now := s.clock()
	highWatermark := s.log.EndOffset()
	_, epoch := s.log.Leader()

	s.mu.Lock()
	defer s.mu.Unlock()

	o := s.ensureObserver(records.ReplicaKey{ID: id, DirectoryID: directory}, now)
	if o == nil {
		return
	}

	// It has caught up if it has everything now, or everything that existed at its last Fetch.
	switch {
	case offset >= highWatermark:
		o.lastCaughtUp = now
	case offset >= o.highWatermarkAtFetch:
		o.lastCaughtUp = o.lastFetch
	}
	o.end = offset
	o.lastFetch = now
	o.epoch = epoch
	o.highWatermarkAtFetch = highWatermark
}

// ensureObserver returns the entry of an observer, and creates a missing one. It returns nil if there is no room.
// The caller holds mu.
func (s *Server) ensureObserver(key records.ReplicaKey, now time.Time) *observer {
	if o, ok := s.observers[key]; ok {
		return o
	}

	if len(s.observers) >= maxObservers {
		s.expireObservers(now)
	}
	if len(s.observers) >= maxObservers {
		return nil
	}

	o := &observer{}
	s.observers[key] = o
	return o
}

// expireObservers removes the observers that no longer fetch. The caller holds mu.
func (s *Server) expireObservers(now time.Time) {
	maps.DeleteFunc(s.observers, func(_ records.ReplicaKey, o *observer) bool {
		return now.Sub(o.lastFetch) > observerTTL
	})
}

// DescribeQuorum serves DescribeQuorum v0–2: the leader, the voters, the observers and their positions.
// notLeader reports that it refused because this node does not lead.
func (s *Server) DescribeQuorum(req *kmsg.DescribeQuorumRequest) (_ *kmsg.DescribeQuorumResponse, notLeader bool) {
	resp := req.ResponseKind().(*kmsg.DescribeQuorumResponse)
	resp.ErrorMessage = new("") // Apache Kafka has an empty text for no error here, not null.
	if !asksOnlyForMetadataLog(req) {
		resp.Topics = unknownPartitions(req)
		return resp, false
	}

	leader, epoch := s.log.Leader()
	out := kmsg.DescribeQuorumResponseTopicPartition{LeaderID: leader, LeaderEpoch: epoch, ErrorMessage: new("")}
	leads := s.leads(leader, epoch)
	if leads {
		now := s.clock()
		out.HighWatermark = s.log.EndOffset()
		s.addMembers(resp, &out, now)
		s.addObservers(&out, now)
	} else {
		out.ErrorCode = kerr.NotLeaderForPartition.Code
		out.ErrorMessage = kmsg.StringPtr(kerr.NotLeaderForPartition.Description)
	}

	topic := kmsg.DescribeQuorumResponseTopic{Topic: image.MetadataTopic}
	topic.Partitions = []kmsg.DescribeQuorumResponseTopicPartition{out}
	resp.Topics = []kmsg.DescribeQuorumResponseTopic{topic}
	return resp, !leads
}

// asksOnlyForMetadataLog reports whether a request names the one partition of the metadata log, and nothing else.
func asksOnlyForMetadataLog(req *kmsg.DescribeQuorumRequest) bool {
	if len(req.Topics) != 1 || req.Topics[0].Topic != image.MetadataTopic {
		return false
	}
	partitions := req.Topics[0].Partitions
	return len(partitions) == 1 && partitions[0].Partition == 0
}

// unknownPartitions answers each partition of a request with UNKNOWN_TOPIC_OR_PARTITION.
func unknownPartitions(req *kmsg.DescribeQuorumRequest) []kmsg.DescribeQuorumResponseTopic {
	message := kerr.UnknownTopicOrPartition.Description
	var messages errortext.Budget

	topics := make([]kmsg.DescribeQuorumResponseTopic, 0, len(req.Topics))
	for _, askedTopic := range req.Topics {
		topic := kmsg.DescribeQuorumResponseTopic{Topic: askedTopic.Topic}
		topic.Partitions = slices.Grow(topic.Partitions, len(askedTopic.Partitions))
		for _, asked := range askedTopic.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.DescribeQuorumResponseTopicPartition{
				Partition:    asked.Partition,
				ErrorCode:    kerr.UnknownTopicOrPartition.Code,
				ErrorMessage: messages.Keep(&message),
			})
		}
		topics = append(topics, topic)
	}
	return topics
}

// replicaState is the position of one voter or observer in a response.
type replicaState = kmsg.DescribeQuorumResponseTopicPartitionReplicaState

// stateOf returns the state of a replica. A zero time is unknown, and so is the end of a replica that has never
// fetched. The response has -1 for these.
func stateOf(id int32, directory records.UUID, end int64, fetched, caughtUp time.Time) replicaState {
	state := replicaState{
		ReplicaID:             id,
		ReplicaDirectoryID:    directory,
		LogEndOffset:          -1,
		LastFetchTimestamp:    -1,
		LastCaughtUpTimestamp: -1,
	}
	if !fetched.IsZero() {
		state.LogEndOffset = end
		state.LastFetchTimestamp = fetched.UnixMilli()
	}
	if !caughtUp.IsZero() {
		state.LastCaughtUpTimestamp = caughtUp.UnixMilli()
	}
	return state
}

// addMembers adds the members of the quorum to the response. A new member counts as an observer until it votes. One that
// replaces the directory of a voter is listed as that voter instead, and has not caught up until it votes: tools take
// that for the sign that the quorum can spare another one.
func (s *Server) addMembers(
	resp *kmsg.DescribeQuorumResponse, out *kmsg.DescribeQuorumResponseTopicPartition, now time.Time,
) {
	voters := s.node.Voters()
	members := map[int32]replicaState{}
	s.log.Progress(func(id int32, directory records.UUID, votes bool, end int64, answered, caughtUp time.Time) {
		recorded := slices.IndexFunc(voters, func(v records.Voter) bool { return v.ID == id })
		switch {
		case recorded >= 0 && votes && voters[recorded].DirectoryID == directory:
			members[id] = stateOf(id, directory, end, answered, caughtUp)
		case recorded >= 0:
			members[id] = stateOf(id, directory, end, answered, time.Time{})
		case !votes:
			out.Observers = append(out.Observers, stateOf(id, directory, end, answered, caughtUp))
		}
	})

	for _, voter := range voters {
		state, known := members[voter.ID]
		switch {
		case voter.ID == s.nodeID: // The leader always has the whole log.
			state = stateOf(voter.ID, voter.DirectoryID, out.HighWatermark, now, now)
		case !known:
			state = stateOf(voter.ID, voter.DirectoryID, -1, time.Time{}, time.Time{})
		}
		out.CurrentVoters = append(out.CurrentVoters, state)

		if resp.Version >= nodesVersion {
			resp.Nodes = append(resp.Nodes, nodeOf(voter))
		}
	}
}

// nodeOf returns the endpoints of a voter as a response has them.
func nodeOf(voter records.Voter) kmsg.DescribeQuorumResponseNode {
	node := kmsg.DescribeQuorumResponseNode{NodeID: voter.ID}
	for _, endpoint := range voter.Endpoints {
		listener := kmsg.DescribeQuorumResponseNodeListener{Name: endpoint.Name, Host: endpoint.Host, Port: endpoint.Port}
		node.Listeners = append(node.Listeners, listener)
	}
	return node
}

// addObservers adds the observers that still fetch to the response, and sorts all of its observers by id.
func (s *Server) addObservers(out *kmsg.DescribeQuorumResponseTopicPartition, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.expireObservers(now)
	for key, o := range s.observers {
		if o.epoch < out.LeaderEpoch {
			continue // It may have followed another leader since, so its position is unknown.
		}
		state := stateOf(key.ID, key.DirectoryID, o.end, o.lastFetch, o.lastCaughtUp)
		out.Observers = append(out.Observers, state)
	}
	slices.SortFunc(out.Observers, func(a, b replicaState) int { return cmp.Compare(a.ReplicaID, b.ReplicaID) })
}
