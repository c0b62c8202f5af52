package node

// This file is the part of a survey that finds out on which data directory each voter runs. A node on an empty or an
// earlier directory has the voter's id and address, but not its vote.

import (
	"context"
	"fmt"
	"time"

	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/observe/survey"
	"yakt/raftlog"
	"yakt/records"
	"yakt/records/sleep"
)

// hasEmptyDirectory reports whether a node with this id runs at an address, and belongs to no cluster yet. Such a
// node answers only the handshake between controllers.
func (n *Node) hasEmptyDirectory(ctx context.Context, id int32, addr string) bool {
	// The request that the node has left unanswered may have used up the survey's time.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), peers.ShortTimeout)
	defer cancel()

	conn, err := n.security.Dial(ctx, addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	stopClosing := context.AfterFunc(ctx, func() { conn.Close() })
	defer stopClosing()

	identity, err := raftlog.Identify(conn)
	return err == nil && identity.ID == id && identity.ClusterID == ""
}

// expectDirectories compares the directories of the nodes that have answered with those of the voters.
func (n *Node) expectDirectories(found survey.Survey) {
	if found.Quorum == nil {
		n.expectOwnVoters(found.Replies)
		return
	}
	for _, voter := range found.Quorum.Voters() {
		if !voter.Leads {
			expectDirectory(found.Replies[voter.ID], voter.DirectoryID)
		}
	}
}

// expectOwnVoters compares the directories with those in this node's log, for a survey without a leader. It leaves out
// the nodes with longer logs. This node may be the one on an old volume, and must not advise giving up the present ones.
func (n *Node) expectOwnVoters(replies map[int32]*survey.Reply) {
	ownEnd := n.log.Metrics().EndOffset
	for _, voter := range n.log.LatestVoters() {
		reply := replies[voter.ID]
		if reply != nil && reply.Member.Node != nil && reply.Member.Node.EndOffset <= ownEnd {
			expectDirectory(reply, voter.DirectoryID)
		}
	}
}

// expectDirectory takes back the answer of a node that runs on another directory than the voter's. Its report is that
// of a node outside the quorum, which would blame the members for refusing it.
func expectDirectory(r *survey.Reply, expected records.UUID) {
	facts := r.Member.Node
	if facts == nil || facts.Directory == "" || facts.Directory == expected.String() {
		return
	}
	if facts.SetAside != "" { // That says more, and has its own remedy.
		return
	}

	r.Member.OtherDirectory = true
	r.Member.Reachable = false
	r.Member.Node = nil
	r.Member.Silence = fmt.Sprintf("it runs with directory id %.40s, but the quorum expects directory id %s", facts.Directory, expected)
}

// If the settings name no advertised address, package config has to derive one. The next part stores it in the data
// directory, so that later starts use the same.

// admissionPollInterval is how often a node checks whether the quorum has accepted its address.
const admissionPollInterval = 200 * time.Millisecond

// rememberAddress stores the advertised address once this node is ready there, and the quorum has accepted that
// address. Until then a restart can still correct a bad choice.
func (n *Node) rememberAddress(ctx context.Context) {
	// Moving says that the quorum still knows this node under another address.
	for n.Ready() != nil || n.log.Standing().Moving {
		if !sleep.For(ctx, admissionPollInterval) {
			return
		}
	}

	if err := n.settings.RememberAddress(); err != nil {
		n.logger.Warn("cannot store the advertised address; the next start derives it from the settings again", "err", err)
	}
}
