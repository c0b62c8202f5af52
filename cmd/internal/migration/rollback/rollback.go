// Package rollback hands a running quorum back to Apache's controllers.
//
// The leader first rehearses on all nodes. It then commits one last entry, which names Apache's voters, and after which
// YAKt commits nothing. Each node that learns of that entry closes its log, and writes a directory on which Apache's
// controller can start. See docs/design/migration.md#a-last-entry-starts-the-rollback.
//
//	rpc.go       what the command and the nodes ask each other
//	command.go   the command: it finds the leader, and asks it to rehearse and to commit
//	await.go     the command then waits for each node
//	running.go   a node with a log: it answers, and the leader commits the last entry
//	plan.go      the leader's rehearsal for the whole cluster
//	check.go     the rehearsal on one node, and the oldest Kafka that reads the log
//	watch.go     a node without a leader asks its peers whether it has missed that entry
//	stopped.go   a node that knows of the entry: it writes Apache's directory, and reports
//
// Combined nodes get no directories, but the entry's batch; see package combined. raftlog commits the entry,
// and raftlog/migrate has the steps on disk.
package rollback

import (
	"errors"
	"fmt"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/raftlog"
	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
)

// Feature is in the registration of each controller whose release can hand back. So the leader knows that
// even of a node that is down.
const Feature = "yakt.hand.back"

// Begun returns the rollback that has begun on a node, or nil.
func Begun(s config.Settings) (*migrate.Rollback, error) {
	steps, err := migrate.ReadRollback(s.DataDir, apacheDir(s))
	if steps != nil && steps.Node != s.NodeID {
		return nil, fmt.Errorf("%s belongs to node %d, which has rolled back, but this is node %d; correct the node id or the directory",
			s.DataDir, steps.Node, s.NodeID)
	}
	return steps, err
}

// Retire clears the sealed data directory of a rollback after which Apache has run, so that the node may take over
// again. It leaves any other directory as it is.
func Retire(dataDir, apacheDir string) error {
	steps, err := migrate.ReadRollback(dataDir, apacheDir)
	if steps == nil || !steps.ApacheHasRun() {
		return err
	}

	err = steps.Clear()
	if errors.Is(err, raftlog.ErrInUse) {
		return fmt.Errorf("%w; this node has rolled back. Only if you want to migrate to YAKt again, stop Apache's controller first", err)
	}
	return err
}

// apacheDir returns the directory that a node writes for Apache's controller. It is empty if the node hands back in its
// data directory.
func apacheDir(s config.Settings) string {
	// The properties of a node beside combined nodes name a broker's directory, which YAKt never touches.
	if s.Beside != nil {
		return ""
	}

	// Kafka's default is a temporary folder, so it only counts if Apache has used it.
	inProperties := s.Properties["metadata.log.dir"] != "" || s.Properties["log.dirs"] != "" || s.Properties["log.dir"] != ""
	if s.TakeOver || inProperties || datadir.Exists(s.ApacheDir, store.MetaFile) {
		return s.ApacheDir
	}
	return ""
}
