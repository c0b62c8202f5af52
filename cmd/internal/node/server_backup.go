package node

// This file has what a node gives to `yakt backup` if no leader answers that command.

import (
	"errors"
	"fmt"

	"yakt/cmd/internal/datadir/rescue"
)

// ownMetadata returns the newest metadata that this node has, unless a leader can deliver a confirmed copy.
func (n *Node) ownMetadata() (rescue.Metadata, error) {
	if _, hasLog := n.currentPhase().(serving); !hasLog {
		return rescue.Metadata{}, errors.New("the controller has not opened its metadata log; its /readyz says why")
	}

	// If only the caller cannot reach the leader, its backups must fail, so that somebody repairs that.
	leader, _ := n.controller.Leader()
	if leader >= 0 && n.log.HasLeader() && n.log.Standing().Connected {
		return rescue.Metadata{}, rescue.ErrHasLeader
	}

	self := fmt.Sprintf("controller %d, which has no leader", n.controller.NodeID())
	switch {
	case n.log.LostFile() != "":
		self = fmt.Sprintf("controller %d, which has lost a file: %s", n.controller.NodeID(), n.log.LostFile())
	case n.log.QuarantineReason() != "":
		// Its log may not be the cluster's, and never changes again.
		return rescue.Metadata{}, errors.New("the controller is quarantined (excluded from the quorum); to back up its log anyway, " +
			"use --dir on its machine")
	}
	inMemory := rescue.Metadata{Cluster: n.log.ClusterID(), Image: n.controller.Image(), Source: "the memory of " + self}

	// The memory has only what this process has seen committed. After a restart without a majority that is the last
	// snapshot, and a follower may have stored an acknowledged change without hearing of its commit.
	onDisk, err := rescue.FromDirectory(n.settings.DataDir)
	if err == nil && onDisk.Cluster == inMemory.Cluster && onDisk.Image.EndOffset() > inMemory.Image.EndOffset() {
		onDisk.Source = self + "; it has read " + onDisk.Source
		return onDisk, nil
	}
	if inMemory.Image.EndOffset() == 0 {
		return rescue.Metadata{}, errors.Join(errors.New("it has no metadata"), err)
	}
	if err != nil && n.log.LostFile() == "" {
		inMemory.Source += fmt.Sprintf("; its files may have more records, but cannot be read: %v", err)
	}
	return inMemory, nil
}
