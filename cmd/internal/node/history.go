package node

import (
	"yakt/cmd/internal/history"
	"yakt/cmd/internal/peers"
	"yakt/controller/events"
	"yakt/raftlog"
)

// newHistory prepares the history, unless the settings turn it off.
func (n *Node) newHistory() {
	if s := n.settings; s.HistoryBytes > 0 {
		n.history = history.New(history.Config{
			DataDir: s.DataDir, Fresh: n.newDir, MaxAge: s.HistoryAge, MaxBytes: s.HistoryBytes,
			Image: n.controller.Image, Logger: n.logger,
		})
	}
}

// History returns the node's events, or nil if it keeps none.
func (n *Node) History() events.History {
	if n.history == nil {
		return nil
	}
	return n.history
}

// withHistory lets the log pass its batches, and the questions of peers, to the history.
func (n *Node) withHistory(c raftlog.Config) raftlog.Config {
	if n.history != nil {
		c.Committed, c.Questions[history.Question] = n.history.Committed, n.history.Answer
	}
	return c
}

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
func (n *Node) peerAddresses() (addresses []string) {
	for _, v := range n.log.Voters() {
		if len(v.Endpoints) > 0 && v.DirectoryID != n.log.DirectoryID() {
			addresses = append(addresses, peers.AddrOf(v))
		}
	}
	return addresses
}
