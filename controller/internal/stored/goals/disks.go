package goals

// This file has the goals for single log directories, and what the balancer stores while it works on them. A *local move* takes a
// replica to another directory of the same broker (KIP-113). The broker copies it, and the partition keeps its list of replicas.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/stored/ownstate"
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

// Disk names a log directory.
type Disk struct {
	Broker int32
	// Path is the path that the broker reports. It is the directory's id if the broker could not be asked for its paths.
	Path string
}

// Compare orders disks by broker, and then by path.
func (d Disk) Compare(other Disk) int {
	return cmp.Or(cmp.Compare(d.Broker, other.Broker), cmp.Compare(d.Path, other.Path))
}

// LocalMoveRule says when the drain of a disk uses the broker's other disks.
type LocalMoveRule string

const (
	// LocalIfSafe uses them first, unless the broker's release has known bugs in local moves.
	LocalIfSafe LocalMoveRule = ""
	// LocalAccepted also uses them on such a broker, for the replicas that no other broker can take.
	LocalAccepted LocalMoveRule = "accept"
	// LocalNever sends all replicas to other brokers.
	LocalNever LocalMoveRule = "never"
)

// DiskDrain is the goal that a log directory has no replicas.
type DiskDrain struct {
	// ID is the directory's id in the metadata. It is zero while that is unknown, and records.DirectoryLost for a failed directory
	// whose id no replica shows.
	ID   records.UUID
	Rule LocalMoveRule
	// Emptied says that the broker has reported the directory as empty. That stays true while the broker is stopped for the
	// removal of the disk.
	Emptied bool
}

// HasID reports whether the metadata can show which replicas are in the directory.
func (d DiskDrain) HasID() bool { return d.ID != records.ZeroUUID }

// Replica names the replica of a partition on a broker.
type Replica struct {
	image.PartitionKey
	Broker int32
}

// Compare orders replicas by partition, and then by broker.
func (r Replica) Compare(other Replica) int {
	return cmp.Or(r.PartitionKey.Compare(other.PartitionKey), cmp.Compare(r.Broker, other.Broker))
}

// LocalMove takes the replica of a partition from one log directory of its broker to another. How far it is, is never stored,
// and the metadata does not show it either. Only the broker's DescribeLogDirs does.
type LocalMove struct {
	Broker   int32
	From, To string
	// Automatic says that a policy has asked for the move, and no operator.
	Automatic bool
	// Cancelled says that the broker is to discard its copy.
	Cancelled bool
}

// Source returns the directory that the replica leaves.
func (m LocalMove) Source() Disk { return Disk{m.Broker, m.From} }

// Target returns the directory that gets the replica.
func (m LocalMove) Target() Disk { return Disk{m.Broker, m.To} }

// Cordon is an entry that the balancer has added to a broker's CordonConfig.
type Cordon struct {
	// BrokerEpoch is that of the process which is known to have the directory. The next one may lack it.
	BrokerEpoch int64
	// Static is the CordonConfig in that process's properties file, which the stored config overrides and so has to repeat.
	Static string
}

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
func (s State) DrainedDisks() []Disk { return slices.SortedFunc(maps.Keys(s.DiskDrains), Disk.Compare) }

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
func (s State) HasLocalMove(matches func(LocalMove) bool) bool {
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

// drainedDirIDs returns the known ids of a broker's directories that are being drained. It is much quicker than Read.
func drainedDirIDs(img *image.Image, broker int32) (ids []records.UUID) {
	// The keys come in alphabetical order, and a slash follows a dot.
	const endOfDiskDrains = prefix + diskDrainKind + "/"

	for key, value := range img.Configs(image.ConfigBroker, ownstate.Resource) {
		if key >= endOfDiskDrains {
			break
		}
		subject, isDiskDrain := strings.CutPrefix(key, prefix+diskDrainKind+".")
		if !isDiskDrain {
			continue
		}
		disk, _ := decodeDisk(subject)
		if drain, ok := decodeDiskDrain(value); ok && disk.Broker == broker && drain.HasID() {
			ids = append(ids, drain.ID)
		}
	}
	return ids
}

// These are the first parts of this file's keys. A drain of a disk must not begin with "drain.", because an older release would
// take it for the drain of the whole broker.
const (
	diskDrainKind = "disk"
	cordonKind    = "cordon"
	localMoveKind = "local"
	placementKind = "place"

	// PlacementsKey is stored as long as there are placements. It stands for all of them as one goal.
	PlacementsKey    = prefix + placementsName
	placementsName   = "placements"
	localThrottleKey = "throttle.local"
)

// encodeDisks adds the goals, moves and cordons of this file to configs.
func (s State) encodeDisks(configs map[string]string) {
	for disk, drain := range s.DiskDrains {
		configs[diskKey(diskDrainKind, disk)] = fmt.Sprintf("%v %t %q", drain.ID, drain.Emptied, drain.Rule)
	}
	for disk, cordon := range s.Cordons {
		configs[diskKey(cordonKind, disk)] = fmt.Sprintf("%d %q", cordon.BrokerEpoch, cordon.Static)
	}
	for r, path := range s.Placements {
		configs[fmt.Sprintf("%s.%s.%d.%d", placementKind, r.Topic, r.ID, r.Broker)] = path
		configs[placementsName] = "true"
	}
	for at, m := range s.LocalMoves {
		key := fmt.Sprintf("%s.%s.%d", localMoveKind, at.Topic, at.ID)
		configs[key] = fmt.Sprintf("%d %q %q %t %t", m.Broker, m.From, m.To, m.Automatic, m.Cancelled)
	}
	if s.LocalThrottle.Ours != "" {
		configs[localThrottleKey] = s.LocalThrottle.Ours + " " + s.LocalThrottle.Previous
	}
}

func diskKey(kind string, disk Disk) string {
	return fmt.Sprintf("%s.%d.%s", kind, disk.Broker, disk.Path)
}

// decodeOfDisks adds a config that encodeDisks has written as KIND.SUBJECT.
func (s *State) decodeOfDisks(kind, subject, value string) {
	switch kind {
	case diskDrainKind:
		disk, isDisk := decodeDisk(subject)
		if drain, ok := decodeDiskDrain(value); ok && isDisk {
			collections.Put(&s.DiskDrains, disk, drain)
		}
	case cordonKind:
		var cordon Cordon
		if disk, ok := decodeDisk(subject); ok && scan(value, "%d %q", &cordon.BrokerEpoch, &cordon.Static) {
			collections.Put(&s.Cordons, disk, cordon)
		}
	case placementKind:
		var r Replica
		topic, numbers, _ := strings.Cut(subject, ".")
		r.Topic, _ = records.ParseUUID(topic)
		if scan(numbers, "%d.%d", &r.ID, &r.Broker) {
			collections.Put(&s.Placements, r, value)
		}
	case localMoveKind:
		var at image.PartitionKey
		var m LocalMove
		topic, number, _ := strings.Cut(subject, ".")
		at.Topic, _ = records.ParseUUID(topic)
		if scan(number, "%d", &at.ID) && scan(value, "%d %q %q %t %t", &m.Broker, &m.From, &m.To, &m.Automatic, &m.Cancelled) {
			collections.Put(&s.LocalMoves, at, m)
		}
	}
}

// decodeDisk reads BROKER.PATH.
func decodeDisk(subject string) (disk Disk, ok bool) {
	broker, path, _ := strings.Cut(subject, ".")
	id, err := strconv.ParseInt(broker, 10, 32)
	return Disk{Broker: int32(id), Path: path}, err == nil && path != ""
}

func decodeDiskDrain(value string) (drain DiskDrain, ok bool) {
	var id string
	if !scan(value, "%s %t %q", &id, &drain.Emptied, &drain.Rule) {
		return DiskDrain{}, false
	}
	drain.ID, _ = records.ParseUUID(id) // An invalid one counts as unknown.
	return drain, true
}
