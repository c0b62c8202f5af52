package node

// This file connects a node to its history, which stores the events that `yakt events` prints. The history derives
// them from the committed log, and asks the other voters for those that it has missed. The settings can turn it
// off. Node.history is then nil, and the functions here do nothing.

import (
	"slices"

	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/observe/history"
	"yakt/controller/events"
	"yakt/raftlog"
)

// createHistory prepares the history, unless the settings give it no space.
func (n *Node) createHistory() {
	if n.settings.HistoryBytes <= 0 {
		return
	}
	n.history = history.New(n.historyConfig())
}

// historyConfig returns the config of the history.
func (n *Node) historyConfig() history.Config {
	return history.Config{
		DataDir:  n.settings.DataDir,
		Fresh:    n.newDir,
		MaxAge:   n.settings.HistoryAge,
		MaxBytes: n.settings.HistoryBytes,
		Image:    n.controller.Image,
		Logger:   n.logger,
		OnTask:   n.tasks.Report,
	}
}

// History returns the node's events, or nil if it keeps none.
func (n *Node) History() events.History {
	if n.history == nil {
		return nil // A nil pointer inside the interface would not compare equal to nil.
	}
	return n.history
}

// withHistory extends the config of the log, so that the history gets the committed batches and the RPCs of the
// other nodes' histories.
func (n *Node) withHistory(cfg raftlog.Config) raftlog.Config {
	if n.history != nil {
		cfg.Committed = n.history.Committed
		cfg.RPCHandlers[history.RPCKind] = n.history.Answer
	}
	return cfg
}

// startHistory lets the history follow the log, which must be open.
func (n *Node) startHistory() {
	if n.history != nil {
		n.history.Start(n.log, history.Peers{Addresses: n.peerAddresses, Dial: n.security.Dial})
	}
}

func (n *Node) closeHistory() {
	if n.history != nil {
		n.history.Close()
	}
}

// peerAddresses returns the addresses of the voters without this node.
//
// The voters of the newest entry count too. A snapshot opens a gap in the history before its voters count as committed, and
// a restarted node has no committed voters until then. It would ask nobody, and give the gap up.
func (n *Node) peerAddresses() []string {
	var addresses []string
	for _, voter := range slices.Concat(n.log.Voters(), n.log.LatestVoters()) {
		if len(voter.Endpoints) > 0 && voter.DirectoryID != n.log.DirectoryID() {
			addresses = append(addresses, peers.AddrOf(voter))
		}
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}
