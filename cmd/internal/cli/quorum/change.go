package quorum

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/client"
)

// change asks the leader for a change of the quorum and returns when done is true. If leadership
// moves meanwhile, it asks the next leader. After a lost response it checks the quorum again,
// because the change may have happened.
func change(
	ctx context.Context, cluster *client.Client, done func(*client.Quorum) bool,
	newRequest func(*client.Quorum) kmsg.Request,
) error {
	var lost error
	for {
		q, err := cluster.Describe(ctx)
		if err != nil {
			return errors.Join(lost, err)
		}
		if done(q) {
			return nil
		}
		refused, message, err := requestChange(ctx, cluster, q.LeaderAddr, newRequest(q))
		switch {
		case err != nil:
			lost = err
		case refused == nil:
			return nil
		case refused != kerr.NotLeaderForPartition:
			if q, err := cluster.Describe(ctx); err == nil && done(q) {
				return nil
			}
			return fmt.Errorf("node %d, the leader, refused: %s: %s", q.Leader, refused.Message, message)
		}
		if err := client.Pause(ctx); err != nil {
			return errors.Join(lost, err)
		}
	}
}

// requestChange sends AddRaftVoter or RemoveRaftVoter. It returns the refusal apart from a failed
// connection, after which the outcome is unknown.
func requestChange(
	ctx context.Context, cluster *client.Client, addr string, req kmsg.Request,
) (refused *kerr.Error, message string, err error) {
	resp, err := cluster.Request(ctx, addr, req)
	if err != nil {
		return nil, "", err
	}
	var code int16
	var text *string
	switch resp := resp.(type) {
	case *kmsg.AddRaftVoterResponse:
		code = resp.ErrorCode
		text = resp.ErrorMessage
	case *kmsg.RemoveRaftVoterResponse:
		code = resp.ErrorCode
		text = resp.ErrorMessage
	}
	if text != nil {
		message = *text
	}
	return kerr.TypedErrorForCode(code), message, nil
}
