package shadow

// This file decides what a shadow cannot know about the controllers. If the shadow cannot reach a controller, the fault may
// be its own, so that alone is no evidence of an outage.

import (
	"context"
	"errors"
	"syscall"

	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/observe/survey"
	"yakt/httpapi/health"
	"yakt/wire"
)

// askForLeaders notes in each reply which leader that voter knows. Apache's standbys do not say that in DescribeQuorum.
func (s *shadow) askForLeaders(ctx context.Context, found survey.Survey) {
	ctx, cancel := context.WithTimeout(ctx, survey.Timeout)
	defer cancel()

	var answering []*survey.Reply
	for _, reply := range found.Replies {
		if reply.Member.Reachable {
			answering = append(answering, reply)
		}
	}
	errs := peers.All(answering, func(reply *survey.Reply) error {
		conn, err := s.Cluster.Dial(ctx, reply.Member.Address)
		if err != nil {
			return err
		}
		defer conn.Close()
		reply.Leader, _, err = wire.AskLeader(ctx, conn)
		return err
	})
	for i, err := range errs {
		if err != nil {
			s.recordSilence(answering[i], err)
		}
	}
}

// provesQuorumLoss reports whether the replies show that no controller is active, and not just that the shadow has found none.
func provesQuorumLoss(replies map[int32]*survey.Reply) bool {
	answering := 0
	for _, reply := range replies {
		if isLasting(reply.Err) {
			return false // This voter is running and rejects the shadow, so it may be the active controller.
		}
		if reply.Member.Reachable {
			answering++
		}
	}

	for _, reply := range replies {
		if !reply.Member.Reachable || reply.Leader == noNode {
			continue
		}
		// A majority would replace a dead leader within seconds. A minority cannot, and may keep naming it. A closed
		// port then shows that the leader is dead, whereas a timeout or a failed lookup shows nothing.
		named, isVoter := replies[reply.Leader]
		if !isVoter {
			return false
		}
		isDead := errors.Is(named.Err, syscall.ECONNREFUSED) && answering <= len(replies)/2
		if !named.Member.Reachable && !isDead {
			return false
		}
	}
	return answering > 0
}

// markUnknown marks the quorum and the controllers whose state a survey leaves open.
func markUnknown(facts *health.Facts, found survey.Survey) {
	facts.QuorumUnknown = found.Quorum == nil && !provesQuorumLoss(found.Replies)
	for i := range facts.Members {
		m := &facts.Members[i]
		switch {
		case facts.QuorumUnknown && m.Reachable:
			m.WhyUnknown = "it answers, but the shadow cannot reach an active controller"
		case facts.QuorumUnknown:
			m.WhyUnknown = "the shadow gets no answer from " + m.Address + ": " + m.Silence
		case found.Quorum != nil && found.Quorum.AgesUnknown():
			m.WhyUnknown = "the active controller does not report which voters have caught up"
		case m.CaughtUp && !m.Reachable:
			m.WhyUnknown = "it has recently fetched from the active controller, " +
				"but the shadow gets no answer from " + m.Address + ": " + m.Silence
		}
	}
}
