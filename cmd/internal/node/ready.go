package node

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"yakt/cmd/internal/peers"
)

// A node answers HTTP from the moment its port is open. Opening the log comes later and has no time
// limit: a large snapshot takes a while, and a new node waits for its quorum.

// awaits notes what keeps the node from starting. Without a reason, that is its own disk.
func (n *Node) awaits(reason string) {
	err := errors.New(cmp.Or(reason, "this node is opening its data directory and loading its snapshot"))
	n.obstacle.Store(&err)
}

// starting returns what keeps the node from starting. Once it is nil, the node has a log.
func (n *Node) starting() error {
	if n.stopped != nil {
		return n.stopped.Reason()
	}
	if err := n.obstacle.Load(); err != nil {
		return *err
	}
	return nil
}

// otherVoters names the voters besides this node, as the end of a sentence.
func (n *Node) otherVoters() string {
	var names []string
	for _, v := range n.voters() {
		if v.ID != n.controller.NodeID() {
			names = append(names, fmt.Sprintf("%d/%s", v.ID, peers.AddrOf(v)))
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "; the other voters are " + strings.Join(names, ", ")
}

// Ready returns nil if this node can serve requests, or the reason for /readyz.
func (n *Node) Ready() error {
	if err := n.security.CheckCertificates(); err != nil {
		return err
	}
	if n.takeover != nil {
		// An automatic rolling update must go on, although this node has no log yet.
		if waits, err := n.takeover.Ready(); waits {
			return err
		}
	}
	if err := n.starting(); err != nil {
		return err
	}
	leader, _ := n.controller.Leader()
	switch {
	case n.log.Full():
		return errors.New("the disk of the data directory is nearly full; free some space")
	case !n.log.Member():
		return errors.New("this node is not in the quorum; add it with `yakt quorum add`")
	case n.isolated.Load():
		return errors.New("controllers that this node's settings name belong to another cluster; see `yakt status`")
	case leader < 0:
		return errors.New("no leader is known; an election is running or a majority of the voters is missing" +
			n.otherVoters())
	case leader == n.controller.NodeID() && !n.controller.Active():
		return errors.New("this node has won the election and is taking over")
	case !n.log.Replayed():
		return errors.New("this node is replaying its log")
	}
	if ids := n.controller.WaitingBrokers(); len(ids) > 0 {
		return fmt.Errorf("the brokers %v know records that are lost, and learn of no change; "+
			"see \"Brokers that know lost records\" in docs/operations.md", ids)
	}
	return nil
}
