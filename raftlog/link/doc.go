// Package link connects the controllers of a quorum.
//
//	connections.go  accepts and counts connections, and bounds the unidentified ones
//	dial.go         opens connections to where a server runs now, also to older releases
//	handshake.go    proves on each connection which server is at the other end
//	transport.go    raft's transport
//	progress.go     knows how far each follower is, from the responses to raft's entries
//	transfer.go     which announced change of leader a voter believes
//	detector.go     starts an election as soon as the leader's process ends
//	candidacy.go    keeps two voters with slow disks from standing at once
//	silence.go      starts one when a majority no longer hears the leader
//	undelivered.go  lets a leader fall silent if its entries do not get through
//	votes.go        works around hashicorp/raft 1.8.0, as do reach.go, stale.go and stalled.go
//	logger.go       passes raft's log lines to slog
//
// Goroutines: one accepts connections, one passes requests to raft, one is the detector, and one
// measures the leader's silence. Each new connection has one for its handshake.
package link
