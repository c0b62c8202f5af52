package controller

// This file serves AddRaftVoter and RemoveRaftVoter (KIP-853). Package membership makes the changes.

import (
	"context"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/records"
)

const (
	// maxVoterWait limits the time to the response to AddRaftVoter, whatever timeout the request names.
	// Clients and brokers give up after 30 s.
	maxVoterWait = 25 * time.Second
	// removeVoterWait limits the time to the response to RemoveRaftVoter, which has no timeout of its own.
	removeVoterWait = 15 * time.Second
)

// addVoter serves AddRaftVoter v0–1.
func addVoter(c *Controller, ctx context.Context, from access.Caller, req *kmsg.AddRaftVoterRequest) (answer, error) {
	requestedTimeout := time.Duration(req.TimeoutMillis) * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, min(requestedTimeout, maxVoterWait))
	defer cancel()

	key := records.ReplicaKey{ID: req.VoterID, DirectoryID: req.VoterDirectoryID}
	refusal := c.quorum.Add(ctx, req)
	return voterAnswer(c.logger, from, req, key, refusal), nil
}

// removeVoter serves RemoveRaftVoter v0.
func removeVoter(
	c *Controller, ctx context.Context, from access.Caller, req *kmsg.RemoveRaftVoterRequest,
) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, removeVoterWait)
	defer cancel()

	key := records.ReplicaKey{ID: req.VoterID, DirectoryID: req.VoterDirectoryID}
	refusal := c.quorum.Remove(ctx, req)
	return voterAnswer(c.logger, from, req, key, refusal), nil
}

// voterAnswer logs and answers a request to change the quorum. refusal is nil after a success.
func voterAnswer(
	logger *slog.Logger, from access.Caller, req kmsg.Request, key records.ReplicaKey, refusal *plan.Refusal,
) answer {
	operation := kmsg.NameForKey(req.Key()) + " by " + from.Principal
	logger = logger.With("operation", operation, "voter", key.String())
	if refusal == nil {
		logger.Info("quorum changed")
		return answer{response: req.ResponseKind()}
	}

	logger.Info("request refused", "err", refusal)
	return answer{
		response: refuseRequest(req, refusal),
		// These APIs say NOT_LEADER_OR_FOLLOWER where others say NOT_CONTROLLER.
		notController: refusal.Err == kerr.NotLeaderForPartition,
	}
}
