package agreement

// ApachePeer is one of Apache's controllers, which a node of YAKt finds at the address of a peer.
type ApachePeer struct {
	Epoch int32
	Leads bool // and has committed in its epoch
	// RunsOnHandedBack asks whether it has the directory id that one of the node's voters hands back.
	RunsOnHandedBack func() bool
}

// A Proof shows that the last entry was committed, and tells where to find Apache's voters. A node
// hands back if it is among them.
type Proof int

// The proofs.
const (
	OldController Proof = iota // none: the peer is from before the migration to YAKt
	NoProofYet
	OwnEntry      // the node has stored that very entry
	LeadersVoters // the peer names the voters
	OwnVoters     // they are those of the node, whose vote Apache's leader may need
)

// ProveHandBack returns what a peer proves to a node in this epoch. entryEpoch is that of Apache's
// controllers in a last entry that the node has stored, or 0.
func ProveHandBack(epoch, entryEpoch int32, peer ApachePeer) Proof {
	switch {
	case peer.Epoch <= epoch:
		return OldController
	case peer.Epoch == entryEpoch: // only a directory that was written from this entry starts in its epoch
		return OwnEntry
	case peer.Leads:
		return LeadersVoters
	case peer.RunsOnHandedBack():
		return OwnVoters
	}
	return NoProofYet
}
