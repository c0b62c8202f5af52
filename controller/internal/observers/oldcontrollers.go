package observers

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/records"
)

// An Apache controller that was forgotten in a migration keeps asking the addresses of the old
// voters. Brokers ignore it as long as its epoch is below that of YAKt. So no answer may raise it:
//
//   - It begins a new epoch whenever a voter does not support Vote. So YAKt offers that API to
//     Apache's nodes, and denies each vote.
//   - It adopts the epoch of any Fetch response. So it gets none with an epoch. That also leaves its
//     log as it is, in case the migration has to be done again from there.

// Vote serves Vote v0–2.
func (s *Server) Vote(from access.Caller, req *kmsg.VoteRequest) *kmsg.VoteResponse {
	if len(req.Topics) == 1 && len(req.Topics[0].Partitions) == 1 && IsKafkaNode(from) &&
		!s.wasSucceededBy(req.Topics[0].Partitions[0].CandidateEpoch) {
		asked := req.Topics[0].Partitions[0]
		s.logger.Warn("an old Apache controller asks for votes", "controller", asked.CandidateID, "host", from.Host,
			"step", "replace it with `yakt server --take-over`, or stop it and run `yakt migrate seal DIR` there")
		if asked.LastOffset > 0 {
			s.reportOlderCluster(fmt.Sprintf("the Apache controller %d at %s", asked.CandidateID, from.Host))
		}
	}
	return DenyVote(req)
}

// wasSucceededBy reports whether Apache's controllers in this epoch continue the log. This node has
// then missed a hand-back, and must not advise anyone to stop them.
func (s *Server) wasSucceededBy(epoch int32) bool {
	_, own := s.log.Leader()
	return !s.Unused() && epoch-own >= records.RestoredGap
}

// DenyVote returns a response that tells the candidate nothing new.
func DenyVote(req *kmsg.VoteRequest) *kmsg.VoteResponse {
	resp := req.ResponseKind().(*kmsg.VoteResponse)
	for _, t := range req.Topics {
		topic := kmsg.VoteResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			denied := kmsg.VoteResponseTopicPartition{Partition: p.Partition, LeaderID: -1, LeaderEpoch: p.CandidateEpoch}
			topic.Partitions = append(topic.Partitions, denied)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// A node with an empty directory and no peers starts a new cluster. It does so too if it has lost
// its disk, or was given the wrong directory. Then the nodes of the real cluster soon turn up. They
// are believed only while the new cluster is unused, so no client can stop a real one by posing as
// one of them.

// Unused reports whether this node leads, alone, a cluster that it has started and that holds nothing
// yet: no topic, no ACL and no broker in service.
func (s *Server) Unused() bool {
	img := s.node.Image()
	if !s.node.Active() || img.NumTopics() > 0 || img.ContinuationAfter(0) != nil || len(s.log.Voters()) > 1 {
		return false
	}
	for range img.ACLs() {
		return false
	}
	for b := range img.Brokers() {
		if !b.Fenced {
			return false
		}
	}
	return true
}

// reportOlderCluster tells Config.OlderCluster of a node that belongs to an older cluster, and
// reports whether this one is unused.
func (s *Server) reportOlderCluster(node string) bool {
	unused := s.Unused()
	if unused && s.olderCluster != nil {
		s.olderCluster(node)
	}
	return unused
}
