package node

// This file lets a node test its own access to the brokers' logs, whether it is active or not.

import (
	"context"
	"time"

	"yakt/cmd/internal/connect/peers"
)

// logAccessPollInterval is how soon a check follows a change of the brokers or the ACLs.
const logAccessPollInterval = 500 * time.Millisecond

// checkLogAccess runs the checks until ctx ends.
func (n *Node) checkLogAccess(ctx context.Context) {
	defer n.logAccess.Wait()
	for peers.Pause(ctx, logAccessPollInterval) {
		// An old image may have brokers and addresses that are long gone.
		if n.settings.UncleanRecovery && n.log.Replayed() {
			n.logAccess.Poll(ctx, n.controller.Image(), time.Now())
		}
	}
}
