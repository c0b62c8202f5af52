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
//	config.go       the settings, and the state machine that gets the log
//	log.go          Log: read, wait
//	open.go         start; close.go stops, also after a failure
//	append.go       append a batch; proposals.go brings it through raft
//	overlap.go      lets the followers write while the leader does
//	fsm.go          committed entries: which batches count, and their delivery
//	replay.go       whether a node has caught up after its start
//	offsets.go      maps offsets to raft entries and epochs to offsets
//	leadership.go   which leader and epoch brokers may see
//	transfer.go     hands the leadership to another voter
//	members.go      the members, for the controller
//	controllers.go  the addresses at which callers count as controllers
//	localnode.go    this node as link and quorum see it
//	voters.go       the voters' addresses in records
//	contacts.go     the calls between members
//	quarantine.go   quarantines a directory, and stores the reason
//	readmit.go      ends the quarantine of a supposed clone, for an operator
//	committed.go    refuses a leader that lacks committed entries; terms.go lets a snapshot show that
//	fingerprint.go  refuses a leader that has another entry with the same index and term
//	requests.go     requests about the quorum on a connection; protocol.go has their bytes
//	origin.go       keeps nodes with different logs apart
//	rivals.go       lets several restored nodes agree on one log
//	install.go      whether a leader's snapshot is needed, and when it is installed
//	maintenance.go  snapshots by size and age
//	disk.go         a nearly full disk
//	lostfiles.go    files that vanish while the node runs
//	handback.go     the last entry, after which Apache's controllers continue the log
//	metrics.go      values for metrics
//
//	store/          raft's log, term and vote on Pebble; the identity of the data directory
//	snapshot/       Kafka checkpoints as raft's snapshots
//	link/           the connections between controllers
//	quorum/         the members: bootstrap, join, add, remove, leadership transfer
//	internal/contact/  which process runs at a member's address, and whether it has the same log
//	internal/rpckind/  the numbers of the RPCs that the log answers
//	offline/        reads or recovers the directory of a stopped node
//	migrate/        migrates the log between Apache's directories and YAKt's
//
// Goroutines: raft has one for entries and votes, one that applies and one that writes snapshots.
// This package has the proposer, the settler, the verifier, the notifier, the maintenance and the
// watches for lost files and for other restored nodes. No callback runs inside the call that registers it, or under a lock.
//
// The process must end after Config.Fatal was called. Until then the log accepts nothing.
package raftlog
