// Package rpckind numbers the RPCs that the log itself answers on a connection between controllers.
//
// The kind is one byte at the start of each RPC, and selects the handler. Nodes of different releases call each other,
// so a released number never changes, and is never given to another RPC.
//
// The other parts of a node take their kinds from the same 256 numbers, in cmd/internal/connect/peers/kinds.go.
// docs/design/formats.md lists all of them in one table. TestRPCKindsAreUniqueAndDocumented in package integration compares
// both files with that table, and fails if a number is used twice.
package rpckind

// The requests about the quorum have kinds below 128. Package quorum exports them, and says more about each.
const (
	// MayJoin asks whether the quorum would admit the caller.
	MayJoin = 1
	// Join asks to add the caller, whose log is empty.
	Join = 2
	// Rejoin asks to add the caller, which has a part of the log.
	Rejoin = 3
	// Bootstrap asks a node with an empty directory whether the caller may start a new quorum.
	Bootstrap = 4
	// Moved announces the new address of a member.
	Moved = 5
	// Transfer asks the leader to let another voter lead.
	Transfer = 6
	// AmIMember asks whether the caller is still a member. It counts as removed only if the refusal ends with
	// "is not a member of the quorum".
	AmIMember = 7
	// Readmit asks a node that has quarantined itself as a copy to take part again. The request's address is empty.
	Readmit = 8
)

// All other RPCs, called "questions", have kinds from 128 on.
const (
	// Origin asks a node for the origin of its log, before the leader adds it. The answer is a records.Origin.
	Origin = 161
	// Contact is the call that each member makes of each other one, see package contact.
	//
	// peers.KindCombined has the same number, and both are released. A node answers only one of them: this one if it
	// has a log, and the other one while it waits beside combined nodes.
	Contact = 162
)
