package peers

// This file numbers the RPCs that the parts of a node above the log answer on a connection between controllers.
//
// The kind is one byte at the start of each RPC, and selects the handler. Nodes of different releases call each other,
// so a released number never changes, and is never given to another RPC.
//
// The log takes its own kinds from the same 256 numbers, in raftlog/internal/protocol/rpckind, and has all those below 128. A
// handler from here would silently replace the log's handler of the same kind. docs/design/formats.md lists all kinds in one
// table. TestRPCKindsAreUniqueAndDocumented in package integration compares both files with that table, and fails if
// a number is used twice.

const (
	// KindHistory asks a node for the events in a gap of the caller's history.
	KindHistory = 129
	// KindRescue asks a node without a leader for its own copy of the metadata.
	KindRescue = 130
	// KindRelay asks a node to connect the caller to another voter.
	KindRelay = 131
	// KindIdentify asks a node which node runs at an address.
	KindIdentify = 132
	// KindStandby asks the active controller for the end of its log, or to answer the client of a dummy broker.
	KindStandby = 133
	// KindCallBack asks a node to send KindCalledBack to the caller, which learns from that where its connections come from.
	KindCallBack = 134
	// KindCalledBack returns the token of KindCallBack.
	KindCalledBack = 135
	// KindRollback asks a node for its state in a rollback to Apache's controllers, or to check, rehearse or commit one.
	KindRollback = 160
	// KindCombined asks a node that waits beside combined nodes to rehearse, check or begin a take-over.
	//
	// rpckind.Contact has the same number, and both are released. A node answers only one of them: this one while it
	// waits, and the other one once it has a log. So this kind must never be in raftlog.Config.RPCHandlers.
	KindCombined = 162
	// KindTakeOver asks a node how far it is in a take-over from Apache's controllers. Any authenticated caller may ask.
	// No node joins through a member that answers "replaying".
	KindTakeOver = 200
)
