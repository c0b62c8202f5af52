package config

// The settings can name several directories, of which a node uses one. An edit changes which one that is: somebody adds
// metadata.log.dir, or puts a new disk first in log.dirs. The node would find nothing there, and begin an empty cluster
// with the same id. This file looks for the node's log in the others, as Kafka's KafkaRaftServer does.

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"yakt/cmd/internal/datadir"
	"yakt/raftlog/migrate"
	"yakt/records/text/shell"
)

// knownDirs returns the directories that the settings name, and the defaults that may have applied before an edit.
func (s *Settings) knownDirs() []string {
	dirs := slices.Concat(SplitList(s.Properties["log.dirs"]), SplitList(s.Properties["log.dir"]))

	// A plain `yakt server` never uses Kafka's default, so a log there is not its own.
	if s.inputs.inImage {
		dirs = append(dirs, imageVolume, kafkaDataDir)
	} else if len(dirs) == 0 && s.TakeOver {
		dirs = append(dirs, kafkaDataDir)
	}
	if listed := s.listedDataDir(); listed != "" {
		dirs = append(dirs, listed)
	}
	return dirs
}

// OtherLogs returns the known directories that the node does not use, and that have a log of it or cannot be read.
func (s *Settings) OtherLogs() (found []datadir.Directory) {
	seen := []string{s.DataDir}
	if s.TakeOver || s.usesListedDir() {
		seen = append(seen, s.ApacheDir)
	}
	for _, name := range s.knownDirs() {
		other := datadir.InspectLayout(name)
		isOther := func(dir string) bool { return isSameDir(dir, other.Dir) || isSameDir(dir, other.Data) }
		// With -d, the file's directories are usually those of Kafka's user.
		mayHideLog := other.Kind == datadir.Unreadable && s.usesListedDir()
		mayHaveLog := other.HasLog || mayHideLog
		if !mayHaveLog || slices.ContainsFunc(seen, isOther) {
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
	if err := s.checkNeighborDirs(); err != nil {
		return nil, s.Mask(err)
	}
	for _, other := range s.OtherLogs() {
		if !s.findsLog() && !s.mayLeaveBehind(other) {
			return nil, s.Mask(s.leftBehindError(other))
		}
		if other.Kind == datadir.Unreadable {
			warnings = append(warnings, s.Mask(other.Problem).Error())
		} else if other.Kind != datadir.Sealed {
			warning := fmt.Errorf("node %d uses %s, and ignores its other metadata log in %s; "+
				"keep the unused log until `yakt status` shows "+
				"a healthy cluster with all its topics", s.NodeID, s.DataDir, other.Data)
			warnings = append(warnings, s.Mask(warning).Error())
		}
	}
	return warnings, nil
}

// neighborDirs returns the directories that differ from the node's only in whether they end in a node id, or in which one.
// A restore or an earlier start with other flags may have written one of them.
func (s *Settings) neighborDirs() []string {
	if filepath.Clean(s.DataDir) != s.defaultDataDir() {
		return []string{filepath.Join(s.DataDir, strconv.Itoa(int(s.NodeID)))}
	}

	parent := filepath.Dir(s.defaultDataDir())
	dirs := []string{parent}
	entries, _ := os.ReadDir(parent) // It need not exist.
	for _, entry := range entries {
		if _, err := strconv.Atoi(entry.Name()); err == nil {
			dirs = append(dirs, filepath.Join(parent, entry.Name()))
		}
	}
	return dirs
}

// checkNeighborDirs refuses to begin an empty cluster beside the data of an old one. Its brokers would find no topics there.
func (s *Settings) checkNeighborDirs() error {
	if s.findsLog() || s.Wait {
		return nil
	}

	for _, name := range s.neighborDirs() {
		other := datadir.InspectLayout(name)
		id, _, err := migrate.ReadIdentity(other.Data)
		if err != nil || other.Kind != datadir.Whole || !other.HasLog {
			continue
		}
		// The listed voters of one machine start side by side.
		mayBePeer := id.Node != s.NodeID && len(s.ControllerAddrs()) > 0
		if !mayBePeer && !s.onlyJoins() {
			return fmt.Errorf("%s has the metadata log of node %d, and this node would start an empty cluster in %s; "+
				"to continue that log, add -i %[2]d -d %[4]s. To join running controllers, add -e (--peers), "+
				"or choose a directory elsewhere for a new cluster", other.Dir, id.Node, s.DataDir, shell.Word(other.Dir))
		}
	}
	return nil
}

// onlyJoins reports whether a node without a log waits for a running cluster. Listed voters would begin an empty cluster
// together, if one rollout has changed the settings of all.
func (s *Settings) onlyJoins() bool {
	return len(s.ControllerAddrs()) > 0 && (s.TakeOver || len(s.Voters) == 0 && !s.Standalone)
}

// findsLog reports whether the node has a log to run on, or to take over.
func (s *Settings) findsLog() bool {
	takesOver := s.TakeOver && s.ApacheDir != "" && datadir.InspectLayout(s.ApacheDir).HasLog
	return takesOver || datadir.InspectLayout(s.DataDir).HasLog
}

// mayLeaveBehind reports whether a node without a log may start, although another directory has one of it.
func (s *Settings) mayLeaveBehind(other datadir.Directory) bool {
	hasPeers := len(s.ControllerAddrs()) > 0
	onlyJoins := s.onlyJoins()

	switch {
	case !s.usesListedDir():
		// With -d the operator has asked for another directory: to replace a disk, or for a trial beside Apache's files.
		return onlyJoins || s.Wait || other.Kind == datadir.Apache || other.Kind == datadir.Sealed
	case other.Kind == datadir.Unreadable:
		return onlyJoins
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
	switch other.Kind {
	case datadir.Unreadable:
		return fmt.Errorf("%s has no metadata log, and the log of node %d may be in %s: %w; make that directory readable, "+
			"or remove it from log.dirs if it never had the log", s.DataDir, s.NodeID, other.Dir, other.Problem)
	case datadir.Sealed:
		return fmt.Errorf("%s has no metadata log, and the log of node %d in %s is sealed (locked by a migration); "+
			"specify the directory that it was migrated to, "+
			"or join the other controllers with -e (--peers)", s.DataDir, s.NodeID, other.Data)
	}

	if !s.usesListedDir() {
		return fmt.Errorf("the metadata log of node %d is in %s, but -d is %s, which has none; correct -d, "+
			"or list the running controllers with -e (--peers) and omit --standalone", s.NodeID, other.Dir, s.DataDir)
	}
	return fmt.Errorf("the metadata log of node %d is in %s, but the configured directory is %s, which has none; "+
		"set metadata.log.dir to %[2]s, or move all its files to %[3]s while the node is stopped",
		s.NodeID, other.Dir, s.ApacheDir)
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
