package node

// If the settings name no advertised address, package config has to derive one. This file stores it in the data
// directory, so that later starts use the same.

import (
	"context"
	"time"

	"yakt/cmd/internal/connect/peers"
)

// admissionPollInterval is how often a node checks whether the quorum has accepted its address.
const admissionPollInterval = 200 * time.Millisecond

// rememberAddress stores the advertised address once this node is ready there, and the quorum has accepted that
// address. Until then a restart can still correct a bad choice.
func (n *Node) rememberAddress(ctx context.Context) {
	// Moving says that the quorum still knows this node under another address.
	for n.Ready() != nil || n.log.Standing().Moving {
		if !peers.Pause(ctx, admissionPollInterval) {
			return
		}
	}

	if err := n.settings.RememberAddress(); err != nil {
		n.logger.Warn("cannot store the advertised address; the next start derives it from the settings again", "err", err)
	}
}
