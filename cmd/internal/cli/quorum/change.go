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
	return client.Retry(ctx, func() (again bool, _ error) {
		q, err := cluster.Describe(ctx)
		if err != nil {
			return false, errors.Join(lost, err)
		}
		if done(q) {
			return false, nil
		}
		resp, err := cluster.Request(ctx, q.LeaderAddr, newRequest(q))
		if err != nil {
			lost = err
			return true, err
		}
		refused, message := refusalIn(resp)
		if refused == nil {
			return false, nil
		}
		if again = refused == kerr.NotLeaderForPartition; !again {
			if q, err := cluster.Describe(ctx); err == nil && done(q) {
				return false, nil
			}
		}
		return again, fmt.Errorf("node %d, the leader, refused: %s: %s", q.Leader, refused.Message, message)
	})
}

// refusalIn returns the error in a response to AddRaftVoter or RemoveRaftVoter, or nil.
func refusalIn(resp kmsg.Response) (refused *kerr.Error, message string) {
	var text *string
	switch resp := resp.(type) {
	case *kmsg.AddRaftVoterResponse:
		refused, text = kerr.TypedErrorForCode(resp.ErrorCode), resp.ErrorMessage
	case *kmsg.RemoveRaftVoterResponse:
		refused, text = kerr.TypedErrorForCode(resp.ErrorCode), resp.ErrorMessage
	}
	if text != nil {
		message = *text
	}
	return refused, message
}
