// Package link connects the controllers of a quorum. It is the network below hashicorp/raft, which the comments
// call raft. They say "epoch" for a term whose leader is known; the number is the same.
//
// Connections:
//
//	connections.go  accepts connections, and keeps track of all that are open
//	limit.go        bounds the connections of callers that are not identified yet
//	dial.go         opens connections
//	handshake.go    proves on each connection which server is at the other end
//	addresses.go    knows where each server runs now
//	minrate.go      gives a large request the time that its bytes need
//	distance.go     measures how long a new connection takes
//	metrics.go      counts connections and bytes
//
// raft's messages:
//
//	transport.go    raft's transport, and the requests that it sends
//	pipeline.go     sends entries to a follower without waiting for its responses
//	unsynced.go     sends entries while the leader is still writing them
//	snapshot*.go    send and receive snapshots
//	notices.go      tells the followers of a commit
//	inbound.go      checks the requests of other nodes, and passes them to raft
//	compacted.go    handles entries that a snapshot has replaced here
//	progress.go     knows how far each follower is, from the responses to raft's entries
//	logger.go       passes raft's log lines to slog
//
// Changes of the leader:
//
//	transfer.go     decides which announced change of leader a voter believes
//	detector.go     starts an election as soon as the leader's process ends
//	silence.go      starts an election when a majority no longer hears the leader
//	election.go     lets only the best candidate stand
//	undelivered.go  lets a leader fall silent if its entries do not get through
//
// The files votes.go, reach.go, stale.go and snapshotreceiver.go work around hashicorp/raft 1.8.0.
//
// Goroutines: one accepts connections, one passes requests to raft, one is the detector, and one
// measures the leader's silence. Each new connection has one for its handshake.
package link
