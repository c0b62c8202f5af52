// Package handback hands a running quorum back to Apache's controllers.
//
//	question.go  what the command and the nodes ask each other
//	command.go   the command: it finds the leader, and waits for each node
//	running.go   a node with a log: it rehearses, and the leader commits the last entry
//	check.go     the rehearsal on one node, and the oldest Kafka that reads the log
//	watch.go     a node without a leader asks its peers whether it has missed that entry
//	stopped.go   a node that knows of the entry: it writes Apache's directory, and reports
//
// Combined nodes get no directories, but the entry's batch; see package combined. raftlog commits the entry,
// and raftlog/migrate has the steps on disk.
package handback

import (
	"errors"
	"fmt"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/raftlog"
	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
)

// Feature is in the registration of each controller whose release can hand back. It tells that of
// a node that is down.
const Feature = "yakt.hand.back"

// Begun returns the hand-back that has begun on a node, or nil.
func Begun(s config.Settings) (*migrate.HandBack, error) {
	h, err := migrate.ReadHandBack(s.DataDir, apacheDir(s))
	if h != nil && h.Node != s.NodeID {
		return nil, fmt.Errorf("%s belongs to node %d, which has handed back, not to node %d; correct the node id "+
			"or the directory", s.DataDir, h.Node, s.NodeID)
	}
	return h, err
}

// Retire clears the sealed data directory of a hand-back after which Apache has run. The node may
// then take over again.
func Retire(dataDir, apacheDir string) error {
	h, err := migrate.ReadHandBack(dataDir, apacheDir)
	if h == nil || !h.ApacheHasRun() {
		return err
	}
	if err = h.Clear(); errors.Is(err, raftlog.ErrInUse) {
		err = fmt.Errorf("%w; this node has handed back, so stop Apache's controller to take over again", err)
	}
	return err
}

// apacheDir returns where a node hands back, or nothing for its data directory. Kafka's default is
// a temporary folder, so it only counts if Apache has used it.
func apacheDir(s config.Settings) string {
	named := s.TakeOver || s.Properties["metadata.log.dir"]+s.Properties["log.dirs"]+s.Properties["log.dir"] != ""
	if s.Beside != nil || !named && !datadir.Exists(s.ApacheDir, store.MetaFile) {
		return ""
	}
	return s.ApacheDir
}
