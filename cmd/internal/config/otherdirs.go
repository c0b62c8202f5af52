package config

// The settings can name several directories, of which a node uses one. An edit changes which one that is: somebody adds
// metadata.log.dir, or puts a new disk first in log.dirs. The node would find nothing there, and begin an empty cluster
// with the same id. This file looks for the node's log in the others, as Kafka's KafkaRaftServer does.

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"yakt/cmd/internal/datadir"
	"yakt/raftlog/migrate"
)

// OtherLogs returns the directories that the settings name but do not use, and that have a log of this node.
func (s *Settings) OtherLogs() (found []datadir.Directory) {
	names := []string{s.listedDataDir(), s.inputs.imageDir}
	names = append(names, SplitList(s.Properties["log.dirs"])...)
	names = append(names, SplitList(s.Properties["log.dir"])...)

	seen := []string{s.DataDir}
	if s.TakeOver || s.usesListedDir() {
		seen = append(seen, s.ApacheDir)
	}
	for _, name := range names {
		if name == "" {
			continue
		}
		other := datadir.InspectLayout(name)
		isOther := func(dir string) bool { return isSameDir(dir, other.Dir) || isSameDir(dir, other.Data) }
		if !other.HasLog || slices.ContainsFunc(seen, isOther) {
			continue
		}
		seen = append(seen, name)

		// Several nodes on one machine may share a file. A log whose owner is unknown may be this node's.
		id, _, err := migrate.ReadIdentity(other.Data)
		if err != nil || id.Node == s.NodeID {
			found = append(found, other)
		}
	}
	return found
}

// CheckOtherDirs refuses a start that would leave the node's log behind by mistake. If the node may start, it returns a
// warning for each unused log that could pass for the current one.
func (s *Settings) CheckOtherDirs() (warnings []string, err error) {
	for _, other := range s.OtherLogs() {
		if !s.findsLog() && !s.mayLeaveBehind(other) {
			return nil, s.Mask(s.leftBehindError(other))
		}
		if other.Kind != datadir.Sealed {
			warning := fmt.Errorf("node %d uses %s, and not its log in %s; keep that one until `yakt status` shows "+
				"a healthy cluster with all its topics", s.NodeID, s.DataDir, other.Data)
			warnings = append(warnings, s.Mask(warning).Error())
		}
	}
	return warnings, nil
}

// findsLog reports whether the node has a log to run on, or to take over.
func (s *Settings) findsLog() bool {
	takesOver := s.TakeOver && s.ApacheDir != "" && datadir.InspectLayout(s.ApacheDir).HasLog
	return takesOver || datadir.InspectLayout(s.DataDir).HasLog
}

// mayLeaveBehind reports whether a node without a log may start, although another directory has one of it.
func (s *Settings) mayLeaveBehind(other datadir.Directory) bool {
	hasPeers := len(s.ControllerAddrs()) > 0
	switch {
	case !s.usesListedDir():
		// With -d the operator has asked for another directory: to replace a disk, or for a trial beside Apache's files.
		return hasPeers || other.Kind == datadir.Apache || other.Kind == datadir.Sealed
	case other.Kind == datadir.Sealed:
		return hasPeers // They continue that log.
	case other.IsNested():
		// Strimzi moves the log to another volume by deleting Apache's folder, and does not know YAKt's. The node copies
		// the log from its peers. With --take-over it cannot begin a cluster, even if all of them have moved at once.
		return hasPeers && s.TakeOver
	}
	return false
}

// leftBehindError names the directory with the node's log, and the ways to go on with that log.
func (s *Settings) leftBehindError(other datadir.Directory) error {
	if other.Kind == datadir.Sealed {
		return fmt.Errorf("%s has no log, and that of node %d in %s is sealed; name the directory that continues it, "+
			"or join the other controllers with -e", s.DataDir, s.NodeID, other.Data)
	}

	dir, setting := s.DataDir, "-d"
	if s.usesListedDir() {
		dir, setting = s.ApacheDir, "metadata.log.dir"
	}
	return fmt.Errorf("the metadata log of node %d is in %s, but the settings now name %s, which has none; "+
		"set %s to %[2]s, or move all its files to %[3]s while the node is stopped", s.NodeID, other.Dir, dir, setting)
}

// usesListedDir reports whether the node's files are in the directory that the properties choose, and not one of -d.
func (s *Settings) usesListedDir() bool {
	return s.ApacheDir != "" && (s.DataDir == s.ApacheDir || s.DataDir == filepath.Join(s.ApacheDir, migrate.InnerFolder))
}

// isSameDir reports whether two paths lead to one existing directory.
func isSameDir(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}
