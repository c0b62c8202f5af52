package node

// This file decides what /readyz says about a node that serves. A node is ready if it works itself, has caught up
// with a leader, and is in contact with a majority of the voters. Several conditions often fail together, and the
// operator sees only the first. So their order matters: a cause comes before its symptoms.

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/raftlog"
	"yakt/records/text/shell"
)

// diskStuckTimeout is how long a write may block before the node counts as stuck.
const diskStuckTimeout = 5 * time.Second

// ready returns nil, or the first reason why the node is not ready.
func (s serving) ready() error {
	n := s.node
	leader, _ := n.controller.Leader()
	standing := n.log.Standing()

	if err := s.whyNoLog(); err != nil {
		return err
	}
	if err := n.checkOwnState(); err != nil {
		return err
	}
	if err := n.checkQuorum(leader, standing); err != nil {
		return err
	}

	waitingBrokers := n.controller.WaitingBrokers()
	if len(waitingBrokers) > 0 {
		return fmt.Errorf("the brokers %v get no metadata updates, because their metadata log is ahead of the quorum's; see \"A broker's "+
			"metadata log is ahead\" in docs/recover/disasters.md", waitingBrokers)
	}
	return nil
}

// checkOwnState returns an error if this node cannot do its work, or is no member of the intended cluster.
func (n *Node) checkOwnState() error {
	stuck := n.whyStuck()
	snapshot, getsSnapshot := n.log.IncomingSnapshot()
	switch {
	case n.log.LostFile() != "":
		return errors.New("this node has lost a file from its data directory, " +
			"and takes no part in its quorum: " + n.log.LostFile() + "; run `yakt backup FILE` " +
			"before you stop it, and see CONTROLLER_FILES_LOST in docs/health.md")
	case stuck != "":
		return errors.New("this node is stuck: " + stuck + n.snapshotsClause())
	case n.log.DiskLow():
		return errors.New("the data directory's disk is nearly full; free some space")
	case getsSnapshot: // A new member learns only from the snapshot that it is one.
		return errors.New("this node " + client.Snapshot(snapshot).Progress())
	case !n.log.Member():
		self := fmt.Sprint(n.settings.NodeID, "/", n.settings.Advertise)
		return fmt.Errorf("this node is not in the quorum; add it with `%s`", shell.Command("quorum add", []string{self}))
	case n.isolated.Load():
		return errors.New("some controllers in this node's settings belong to another cluster; see `yakt status`")
	}
	return nil
}

// checkQuorum returns an error unless this node has caught up with a leader, and is in contact with a majority.
// leader is negative if none is known. standing has what this node knows from its calls with the other members.
func (n *Node) checkQuorum(leader int32, standing raftlog.Standing) error {
	_, isElected := n.log.Leading()
	switch {
	case n.awaitsAdmission(leader, standing):
		return errors.New("this node's address has changed, and the active controller has not confirmed the new one yet; see `yakt " +
			"status`" + n.otherVotersClause())

	case !standing.Connected && len(standing.Unheard) > 0:
		cannotCallBack := slices.Sorted(maps.Keys(standing.Unheard))
		return fmt.Errorf("the controllers %v cannot reach this node at %s; check DNS, firewalls and credentials%s",
			cannotCallBack, n.settings.Advertise, n.loopbackClause())

	case isElected && !n.controller.Active():
		return errors.New("this node has won the election, but is not active yet" + n.snapshotsClause())

	// The id of a lost leader remains until the next election, and without a majority none begins. So raft has
	// to confirm that it still counts on one.
	case leader < 0 || !n.log.HasLeader():
		return errors.New("no leader is known; an election is running or a majority of the voters is missing" +
			n.otherVotersClause() + n.loopbackClause())

	case standing.Differing[leader] != "":
		return fmt.Errorf("this node's log has diverged from that of the active controller %d: %s; see LOGS_DIFFER in docs/health.md",
			leader, standing.Differing[leader])

	case !n.log.Replayed():
		return errors.New("this node is replaying its log")

	case !standing.Connected:
		return errors.New("this node cannot reach a majority of the voters; see `yakt status`")
	}
	return nil
}

// awaitsAdmission reports whether this node runs at a new address that the other voters have yet to admit, and
// knows no leader.
func (n *Node) awaitsAdmission(leader int32, standing raftlog.Standing) bool {
	return leader < 0 && standing.Moving && len(n.otherVoterNames()) > 0
}

// whyStuck names the work of this node that stands still. It returns "" if there is none.
func (n *Node) whyStuck() string {
	blocked := n.log.DiskBlocked()
	if blocked > diskStuckTimeout {
		return fmt.Sprintf("a disk write has been blocked for %v", blocked.Round(time.Second))
	}
	if n.controller.Stuck() {
		return "its metadata writes have not been committed for several seconds"
	}
	// The writer is not stuck if each of its writes fails at once.
	if failure, isFailing := n.tasks.Failing()[raftlog.CommitTask]; isFailing {
		return "its metadata writes have failed " + failure
	}
	return ""
}

// snapshotsClause returns the end of a sentence that names the snapshots which this node is sending, or "" if there are none.
// If the quorum needs their receivers, no change is committed until they have arrived.
func (n *Node) snapshotsClause() string {
	transfers := n.log.SnapshotTransfers()
	if len(transfers) == 0 {
		return ""
	}
	return "; " + client.DescribeSnapshots(transfers)
}

// otherVotersClause returns the end of a sentence that lists the voters besides this node, or "" if there are none.
func (n *Node) otherVotersClause() string {
	names := n.otherVoterNames()
	if len(names) == 0 {
		return ""
	}
	return "; the other voters are " + strings.Join(names, ", ")
}

// otherVoterNames returns ID/HOST:PORT for each voter besides this node.
func (n *Node) otherVoterNames() []string {
	var names []string
	for _, voter := range n.voters() {
		if voter.ID != n.controller.NodeID() {
			names = append(names, fmt.Sprintf("%d/%s", voter.ID, peers.AddrOf(voter)))
		}
	}
	return names
}
