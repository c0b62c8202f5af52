package agreement

// A quorum of YAKt hands its log back to Apache's controllers by committing one last entry, which names them as the
// voters. A node that was down may miss that entry, and later find Apache's controllers at its peers' addresses. This
// file decides when that proves the commit. Without a proof the node must not hand back, because YAKt's quorum may
// still run. See docs/design/migration.md#a-last-entry-starts-the-rollback.

// ApachePeer is one of Apache's controllers, which a node of YAKt finds at the address of a peer.
type ApachePeer struct {
	// Epoch is the leader epoch that the controller knows.
	Epoch int32
	// Leads means that the controller leads, and has committed a record in its epoch.
	Leads bool
	// RunsOnHandedBack reports whether the controller has the directory id that one of the node's voters hands back.
	// It is a function because it sends requests, which are needed only if nothing else is a proof.
	RunsOnHandedBack func() bool
}

// A Proof shows that the last entry was committed, and tells where to find Apache's voters. A node
// hands back if it is among them.
type Proof int

// The results of ProveRollback. The first two are no proof.
const (
	// OldController means that the peer is from before the migration to YAKt, so it proves nothing.
	OldController Proof = iota
	// NoProofYet means that the peer is newer than the node, but nothing shows yet that it continues the node's log.
	NoProofYet
	// OwnEntry means that the node has stored the very entry that was committed, which names the voters.
	OwnEntry
	// LeadersVoters means that the peer leads Apache's quorum, and names the voters.
	LeadersVoters
	// OwnVoters means that Apache's voters are those in the node's own log. The node does not wait for Apache to have
	// a leader, because that may need its vote.
	OwnVoters
)

// ProveRollback returns what a peer proves to a node in this epoch. entryEpoch is that of Apache's
// controllers in a last entry that the node has stored, or 0.
func ProveRollback(epoch, entryEpoch int32, peer ApachePeer) Proof {
	switch {
	case peer.Epoch <= epoch:
		return OldController
	case peer.Epoch == entryEpoch:
		// Only a directory that was written from this entry starts in its epoch, and none is written before the commit.
		return OwnEntry
	case peer.Leads:
		return LeadersVoters
	case peer.RunsOnHandedBack():
		return OwnVoters
	}
	return NoProofYet
}
