package observers

// This file deals with nodes that belong to an earlier life of the cluster.
//
// An Apache controller that was forgotten in a migration keeps asking the addresses of the old
// voters. Brokers ignore it as long as its epoch is below that of YAKt. So no answer may raise it:
//
//   - It begins a new epoch whenever a voter does not support Vote (KIP-595). So YAKt offers that API to
//     Apache's nodes, and denies each vote.
//   - It adopts the epoch of any Fetch response. So it gets none with an epoch. That also leaves its
//     log as it is, in case the migration has to be done again from there.
//
// A YAKt node with an empty directory and no peers starts a new cluster. It does so too if it has lost
// its disk, or was given the wrong directory. Then the nodes of the real, older cluster soon turn up, and
// this node stops for good. They are believed only while the new cluster is unused, so no client can stop
// a real one by posing as one of them.

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/rules/dummies"
	"yakt/records"
)

// Vote serves Vote v0–2. It denies the vote, and tells the operator if the candidate is a forgotten Apache controller.
func (s *Server) Vote(from access.Caller, req *kmsg.VoteRequest) *kmsg.VoteResponse {
	onePartition := len(req.Topics) == 1 && len(req.Topics[0].Partitions) == 1
	if onePartition && IsKafkaNode(from) {
		s.reportCandidate(from, &req.Topics[0].Partitions[0])
	}
	return DenyVote(req)
}

// reportCandidate logs that an Apache controller asks for votes. If it has a log, it may also show that this node has
// started a new cluster by mistake.
func (s *Server) reportCandidate(from access.Caller, asked *kmsg.VoteRequestTopicPartition) {
	if s.wasSucceededBy(asked.CandidateEpoch) {
		return
	}

	s.logger.Warn("an old Apache controller asks for votes; if its cluster was migrated to YAKt, it must not keep running",
		"controller", asked.CandidateID, "host", from.Host,
		"step", "replace it with `yakt server --take-over`, or stop it and run `yakt migrate seal DIR` on its metadata directory, "+
			"so that it cannot start again")
	if asked.LastOffset > 0 {
		s.reportOlderCluster(fmt.Sprintf("the Apache controller %d at %s", asked.CandidateID, from.Host))
	}
}

// wasSucceededBy reports whether Apache's controllers in this epoch continue the log, which a jump of the epoch shows.
// This node has then missed a rollback to them, and must not advise anyone to stop them.
func (s *Server) wasSucceededBy(epoch int32) bool {
	_, ownEpoch := s.log.Leader()
	return !s.Unused() && epoch-ownEpoch >= records.RestoredGap
}

// DenyVote returns a response that tells the candidate nothing new: it names no leader, and the candidate's own epoch.
func DenyVote(req *kmsg.VoteRequest) *kmsg.VoteResponse {
	resp := req.ResponseKind().(*kmsg.VoteResponse)
	resp.Topics = slices.Grow(resp.Topics, len(req.Topics))
	for _, askedTopic := range req.Topics {
		topic := kmsg.VoteResponseTopic{Topic: askedTopic.Topic}
		for _, asked := range askedTopic.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.VoteResponseTopicPartition{
				Partition:   asked.Partition,
				LeaderID:    -1,
				LeaderEpoch: asked.CandidateEpoch,
			})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// Unused reports whether this node leads, alone, a cluster that holds nothing yet.
func (s *Server) Unused() bool {
	if !s.node.Active() || !s.holdsNothing() {
		return false
	}
	hasPeers := len(s.log.Voters()) > 1
	return !hasPeers
}

// holdsNothing reports whether this cluster has begun with empty directories, and has no topic, no ACL and no broker
// in service.
func (s *Server) holdsNothing() bool {
	img := s.node.Image()
	continuesOlderLog := img.ContinuationAfter(0) != nil // It comes from a migration, a recovery or a restore.
	if continuesOlderLog || img.NumTopics() > 0 {
		return false
	}

	for range img.ACLs() {
		return false // There is at least one ACL.
	}
	for b := range img.Brokers() {
		if !b.Fenced && !dummies.IsHosted(b) { // A flag registers those, also on a directory that is empty by mistake.
			return false
		}
	}
	return true
}

// reportOlderCluster tells Config.OlderCluster of a node that belongs to an older cluster, but only while this one is
// unused. It reports whether this one is.
func (s *Server) reportOlderCluster(node string) (unused bool) {
	if !s.Unused() {
		return false
	}
	if s.olderCluster != nil {
		s.olderCluster(node)
	}
	return true
}
