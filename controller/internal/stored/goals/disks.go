package goals

// This file has the goals for single log directories, and the cordons and local moves with which the balancer reaches them.

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
	"yakt/records/collections"
)

const (
	// LocalRateConfig is the config with the bytes a second that a broker's local moves share. The balancer sets it as the default
	// of all brokers.
	LocalRateConfig = "replica.alter.log.dirs.io.max.bytes.per.second"
	// CordonConfig is the config of a broker that lists the log directories which get no new replicas (KIP-1066).
	CordonConfig = "cordoned.log.dirs"
	// AllLogDirs stands for all directories in that list. A broker refuses any other entry beside it.
	AllLogDirs = "*"
)

// Cordoned returns the entries of a broker's stored CordonConfig, and whether it has that config.
func Cordoned(img *image.Image, broker int32) (paths []string, isSet bool) {
	list, isSet := img.Config(image.ConfigBroker, strconv.Itoa(int(broker)), CordonConfig)
	return SplitPaths(list), isSet
}

// SplitPaths returns the entries of a config that lists directories.
func SplitPaths(list string) (paths []string) {
	for path := range strings.SplitSeq(list, ",") {
		if path = configs.Trim(path); path != "" {
			paths = append(paths, path)
		}
	}
	return paths
}

// DrainedDisks returns the keys of DiskDrains, sorted.
func (s State) DrainedDisks() []stored.Disk {
	return slices.SortedFunc(maps.Keys(s.DiskDrains), stored.Disk.Compare)
}

// DrainsDisk reports whether a directory is being drained, under its path or under its id.
func (s State) DrainsDisk(broker int32, path string, id records.UUID) bool {
	for disk, drain := range s.DiskDrains {
		if disk.Broker == broker && (disk.Path == path || (drain.HasID() && drain.ID == id)) {
			return true
		}
	}
	return false
}

// IsEmptyingDisk reports whether a broker has a directory that is being drained, and is not empty yet.
func (s State) IsEmptyingDisk(broker int32) bool {
	for disk, drain := range s.DiskDrains {
		if disk.Broker == broker && !drain.Emptied {
			return true
		}
	}
	return false
}

// HasLocalMove reports whether any local move matches.
func (s State) HasLocalMove(matches func(stored.LocalMove) bool) bool {
	for _, m := range s.LocalMoves {
		if matches(m) {
			return true
		}
	}
	return false
}

// OpenDirs returns the directories from which the controller chooses for a broker's new replicas, so that they avoid the drained
// ones. Without any, the broker chooses.
func OpenDirs(img *image.Image, b *image.Broker) []records.UUID {
	if len(b.LogDirs) < 2 {
		return nil
	}
	drained := drainedDirIDs(img, b.ID)
	if len(drained) == 0 {
		return nil
	}
	return collections.Without(b.LogDirs, append(drained, b.CordonedLogDirs...)...)
}

// DrainsAllDirs reports whether each working directory of a broker is being drained, as after the failure of the others.
func DrainsAllDirs(img *image.Image, b *image.Broker) bool {
	drained := drainedDirIDs(img, b.ID)
	return len(drained) > 0 && len(collections.Without(b.LogDirs, drained...)) == 0
}

// drainedDirIDs returns the known ids of a broker's directories that are being drained.
func drainedDirIDs(img *image.Image, broker int32) (ids []records.UUID) {
	for name, text := range stored.WithPrefix(img, stored.DiskDrains.Prefix) {
		if disk, drain, ok := stored.DiskDrains.Decode(name, text); ok && disk.Broker == broker && drain.HasID() {
			ids = append(ids, drain.ID)
		}
	}
	return ids
}
