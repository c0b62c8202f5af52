package node

import (
	"context"
	"time"

	"yakt/cmd/internal/peers"
)

// admissionPollInterval is how often a node checks whether the quorum has accepted its address.
const admissionPollInterval = 200 * time.Millisecond

// rememberAddress stores the advertised address once this node serves there.
func (n *Node) rememberAddress(ctx context.Context) {
	for n.Ready() != nil || n.log.Standing().Moving {
		if !peers.Pause(ctx, admissionPollInterval) {
			return
		}
	}

	err := n.settings.RememberAddress()
	if err != nil {
		n.logger.Warn("cannot store the advertised address; the next start derives it again", "err", err)
	}
}
