// Package migrate moves a metadata log between the directories of Apache Kafka and those of YAKt.
//
// Both sides have the same batches at the same offsets, because brokers know them. The new side
// starts in a much higher epoch, so that no broker follows an old controller any more. The old directory is
// sealed, so that no controller starts on it again. docs/design/formats.md describes all files.
//
// From Apache's controllers to YAKt:
//
//	apache.go    reads the directory of a stopped Apache process
//	copy.go      copies the log of a running quorum to a directory like Apache's
//	capture.go   copies the log in a node's directory, also while a broker runs there
//	in.go        writes a directory from which YAKt continues that log
//	draft.go     that directory while its log grows
//	takeover.go  the same steps for a node that was started with --take-over
//	broker.go    lets a node that was broker and controller start as a broker
//	unjoined.go  empties the directory of a node that never joined a quorum
//
// From YAKt to Apache's controllers:
//
//	export.go           writes the files of Apache's log
//	out.go              writes directories from which Apache's controllers continue the log of a stopped node
//	rollback.go         does that on each node of a running quorum
//	rollback_finish.go  the steps of that rollback on disk; rollback_check.go rehearses them
//
// In both directions:
//
//	move.go       replaces one side by the other, so that at most one of them can start
//	place.go      gives the new directory its name, also in a mount point
//	seal.go       prevents a process from starting on the old directory
//	lock.go       keeps other processes away from both directories meanwhile
//	segments.go   reads and writes the files of a log in Apache's layout
//	backup.go     writes a directory in that layout into one file; unpack.go reads it
//	owner.go      gives new files to the user of Apache's process
//	statefile.go  small files that a migration leaves for later
//	files.go      durable operations on files
//
// Many exported functions only call an unexported one with the real file system. Tests pass another vfs.FS, on which
// they let each operation fail or crash.
//
// The package starts no lasting goroutine.
package migrate
