package contact

// This file has the two messages of a call between the members of a quorum: one request and one response, as JSON.
// Nodes of different releases exchange them, so the JSON names must stay. rpc.go sends them.
//
// The JSON follows 1,536 spaces, so a link that drops large packets fails the call. The checksum of a range adds up the 64-bit
// FNV-1a hashes of the first 21 bytes of each batch that begins in it.

import (
	"slices"

	"github.com/hashicorp/raft"
)

// A request is what the caller sends.
type request struct {
	// NoCallback forbids the receiver to call the caller before it answers. The receiver may itself be waiting for
	// the caller, and the two would otherwise go on calling each other.
	NoCallback bool `json:"back"`
	// Range has the offsets of the metadata log for which the caller wants a checksum.
	Range Range `json:"range"`
	// DroppedIndex is the last committed entry whose batch the caller has left out of its metadata log, for example
	// because it was of another term. All nodes must drop the same batches, so the receiver says whether it has kept it.
	DroppedIndex uint64 `json:"dropped"`
	// WantsLastBatch asks for response.LastBatch, which costs the receiver a read from its disk.
	WantsLastBatch bool `json:"wantsLastBatch,omitempty"`

	// ConfirmAddress is an address at which the caller has reached the receiver, although the receiver advertises
	// another one. The receiver checks whether it reaches itself there.
	ConfirmAddress string `json:"confirm,omitempty"`
}

// A response is the state of the receiver of a call, extended by what it has found out about the caller.
// All fields are on one level of the JSON object.
type response struct {
	NodeState

	// DuplicateSeen is set if the receiver refuses the caller because it reaches another process at the caller's
	// address. The finding can stem from an earlier call; see DuplicateSeenNow.
	DuplicateSeen bool `json:"twin"`
	// Refusal says why the caller does not count as a member. It is empty if the caller does.
	Refusal string `json:"refusal"`
	// CallbackErr says why the receiver's latest call to the caller has failed. It is empty after a success.
	CallbackErr string `json:"back"`

	// Checksum covers the part of request.Range that the receiver has committed.
	Checksum Checksum `json:"checksum"`
	// KeptBatch is set if the receiver's metadata log has the batch of request.DroppedIndex. The two
	// nodes then have different metadata; see compare.go.
	KeptBatch bool `json:"counts"`
	// LastBatch is the last batch in the receiver's log, committed or not, if the request has asked for it.
	LastBatch BatchID `json:"lastBatch,omitzero"`

	// AddressConfirmed is set if the receiver has reached its own process at request.ConfirmAddress.
	AddressConfirmed bool `json:"confirmed,omitempty"`
	// DuplicateSeenNow is set if the receiver has reached another process at the caller's address during this call.
	DuplicateSeenNow bool `json:"twinSeenNow,omitempty"`
	// Acknowledged is the last entry that the member with the caller's node id and directory id has stored.
	// Only a leader knows it.
	Acknowledged uint64 `json:"acknowledged,omitempty"`
}

// NodeState is what a node says about itself.
type NodeState struct {
	// Members has the members of the quorum as the node knows them, see Node.Members.
	Members []Member `json:"members"`
	// Leader is the node itself if it leads, or else a leader that it has just heard. It is empty without one.
	Leader raft.ServerID `json:"leader"`
	// Term is the newest term that the node knows.
	Term uint64 `json:"term"`
	// LastIndex is the index of the last entry of the node's log, committed or not.
	LastIndex uint64 `json:"index"`
	// LastTerm is the term of that entry.
	LastTerm uint64 `json:"lastTerm"`
	// Replayed is set once the node has applied all that was committed when it first heard a leader, or became one.
	Replayed bool `json:"replayed"`
	// DiskFull is set while the node's disk is nearly full.
	DiskFull bool `json:"full"`
	// UsedByBroker is set once a broker has used the node. It stays set while the node is the only member.
	UsedByBroker bool `json:"brokers"`
	// Restored ranks the node among those whose logs were restored. It is nil if its log was not.
	Restored *RestoreRank `json:"restored"`
	// ListedAddresses has the addresses of the other controllers in the node's settings.
	ListedAddresses []string `json:"listed"`
	// Superseded has the latest directories that the quorum has replaced.
	Superseded Superseded `json:"superseded,omitempty"`

	// CommitIndex is the last entry that the node knows to be committed, in Term or an earlier term.
	CommitIndex uint64 `json:"committed"`
	// Applied says how far the node has applied its log.
	Applied Extent `json:"applied"`

	// Starting is set while the node's log is not open. No field above has a value then, except that a node which
	// is Undecided sets Restored.
	Starting bool `json:"starting"`
	// Undecided is set while a restored node does not know whether it may lead, see Monitor.ResolveRestoreConflict.
	Undecided bool `json:"undecided"`
	// IsQuarantined is set if the node is quarantined, and so takes no part in the quorum.
	IsQuarantined bool `json:"aside"`
	// Connected is set if the node can call, and be called by, a majority of the voters that includes itself.
	Connected bool `json:"connected"`
}

// addressOf returns the address at which the node knows a member. It is empty if the node knows no such member.
func (s NodeState) addressOf(id raft.ServerID) string { return addressOf(s.Members, id) }

// hasNodeAt reports whether the node knows a member with a node id at an address.
func (s NodeState) hasNodeAt(node int32, address string) bool {
	return slices.ContainsFunc(s.Members, func(m Member) bool { return nodeID(m.ID) == node && sameAddress(m.Address, address) })
}

// hasLogAsNewAs reports whether the node's log is at least as new as another node's, by the rule of raft's elections.
func (s NodeState) hasLogAsNewAs(other NodeState) bool {
	if s.LastTerm != other.LastTerm {
		return s.LastTerm > other.LastTerm
	}
	return s.LastIndex >= other.LastIndex
}
