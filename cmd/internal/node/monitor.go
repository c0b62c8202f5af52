package node

// This file lets a node run the health checks by itself, for its metrics and its log. Each node does so, and not only
// the active controller, because the worst failures leave none.

import (
	"context"
	"time"

	"yakt/cmd/internal/connect/peers"
	"yakt/httpapi/health"
)

const (
	// firstReportTimeout is how long the first report waits for the node to be ready.
	firstReportTimeout = 10 * time.Second
	// readyPollInterval is how often the node checks during that wait.
	readyPollInterval = 20 * time.Millisecond
)

// monitorHealth runs the checks until ctx ends. It first gives the node time to find a leader. Otherwise each ordinary
// start would log a lost quorum.
func (n *Node) monitorHealth(ctx context.Context) {
	began := time.Now()
	for n.Ready() != nil && time.Since(began) < firstReportTimeout {
		if !peers.Pause(ctx, readyPollInterval) {
			return
		}
	}
	n.monitor.Run(ctx)
}

// healthReport returns what /v1/health would answer. It has a survey of its own: while a voter is silent, a shared one
// would make an operator's request wait twice as long.
func (n *Node) healthReport(ctx context.Context) (health.Report, error) {
	facts := n.survey(ctx)
	if err := ctx.Err(); err != nil {
		return health.Report{}, err
	}
	return n.httpServer.Health(ctx, facts), nil
}
