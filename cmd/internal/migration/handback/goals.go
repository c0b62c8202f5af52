package handback

import (
	"context"
	"time"

	"yakt/cmd/internal/peers"
	"yakt/controller/query"
)

// settleTime lets the balancer finish a round, such as the one that cancels moves after an undo.
const settleTime = 3 * time.Second

// checkGoals returns a problem while the balancer has throttles, or may set some before the last
// entry. Apache's controller would leave them for ever.
//
// A move cannot be cancelled while its partition has no leader. So that there is always a way back,
// throttles are no problem once all goals are undone. The notes then say how to remove them.
func (m *Member) checkGoals(ctx context.Context) (problems []string) {
	ctx, cancel := context.WithTimeout(ctx, settleTime)
	defer cancel()
	for {
		p := m.controller.GoalProgress()
		if p == nil { // this node no longer leads, so it will commit nothing
			return nil
		}
		rests := p.State == query.GoalsReached || p.State == query.GoalsPaused
		switch {
		case rests && !query.Throttling(m.controller.Image()):
			return nil
		case peers.Pause(ctx, 50*time.Millisecond):
		case len(p.Goals) == 0:
			return nil
		default:
			return []string{"the balancer is not done, and Apache's controller would leave its throttles for ever; " +
				"run `yakt goals --pause`, and wait until `yakt goals` lists no running move. " +
				"To cancel the moves instead, remove each goal with --undo"}
		}
	}
}
