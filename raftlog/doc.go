// Package raftlog keeps Kafka's metadata log, __cluster_metadata, on hashicorp/raft and Pebble. It has the job of
// Kafka's KafkaRaftClient (KIP-595).
//
// The unit is a Kafka record batch. The same bytes are one raft entry, one value in Pebble and the
// payload of a Fetch. An offset counts records, the leader epoch is raft's term, and the high
// watermark is the end of the committed and applied log. Raft's indexes and terms stay inside.
//
// A committed batch "counts" if it becomes a part of the metadata log, and is "dropped" otherwise. records.Sequence
// has the rule. A node is "quarantined" if it keeps its data but takes no part in its quorum.
//
// The first word of a file's name is its family:
//
//	config    the settings, and the state machine that gets the log
//	open      the start; close.go stops, also after a failure
//	log       read, append, apply what is committed, and map offsets to raft entries
//	leader    which leader and epoch brokers may see, and the transfer of the leadership
//	member    the members, their addresses, and the calls between them
//	guard     keeps different logs apart: refuses a leader that lacks committed entries, and quarantines a clone
//	rpc       requests about the quorum on a connection, and their bytes
//	snapshot  when a snapshot is written, and when a leader's is installed
//	disk      a nearly full disk, and files that vanish while the node runs
//	metrics   values for metrics
//
// The packages below it:
//
//	store/          raft's log, term and vote on Pebble; the identity of the data directory
//	snapshot/       Kafka checkpoints as raft's snapshots
//	link/           the connections between controllers
//	quorum/         the members: bootstrap, join, add, remove, leadership transfer
//	internal/contact/  which process runs at a member's address, and whether it has the same log
//	internal/rpckind/  the numbers of the RPCs that the log answers
//	internal/windowsfs/  for tests: a file system that treats open files as Windows does
//	offline/        reads or recovers the directory of a stopped node
//	migrate/        migrates the log between Apache's directories and YAKt's
//
// Goroutines: raft has one for entries and votes, one that applies and one that writes snapshots.
// This package has the proposer, the settler, the verifier, the notifier, the maintenance and the
// watches for free space, for lost files and for other restored nodes.
// No callback runs inside the call that registers it, or under a lock.
//
// The process must end after Config.Fatal was called. Until then the log accepts nothing.
package raftlog
