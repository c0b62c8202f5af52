package brokerinfo

// This file answers questions about the sizes that the brokers have reported. The balancer needs them to estimate a
// move, and to keep moves from filling a disk. All sizes are in bytes.

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

// Sizes is what the brokers have answered at one time. It is immutable. The zero value knows nothing.
type Sizes struct {
	// collectedAt is when the brokers were asked.
	collectedAt time.Time
	// image is the metadata of that time. It is nil in the zero value.
	image *image.Image
	// configs has the cordons in the brokers' files. It may be nil.
	configs *ConfigCache
	// asked has the brokers that were asked, in the order of the image.
	asked []int32
	// failures has the error of each broker that was asked in vain.
	failures map[int32]error

	// topics has the sizes of the replicas, by the id of their topic.
	topics map[records.UUID]*topicSizes
	// topicsByName has the same while the answers of a collection arrive, since those have no ids. Otherwise it is nil.
	topicsByName map[string]*topicSizes
	// lastRead is the cache of topicOf, and the only field that changes.
	lastRead atomic.Pointer[topicSizes]
	// moveOffsets has the offsets of the moves that were copying.
	moveOffsets map[image.PartitionKey]*moveOffsets
	// allDirs has the log directories of each broker that has answered, sorted by path.
	allDirs map[int32][]Directory
	// usableDirs has those of allDirs that can get replicas: their free space is known, and they are not cordoned.
	usableDirs map[int32][]Directory
	// lacksDirs has the brokers that have not listed the replicas of some log directory, as after a disk has failed.
	lacksDirs map[int32]bool
	// alterErrors says for each broker with several directories why it would refuse AlterReplicaLogDirs, or has nil.
	alterErrors map[int32]error
	// lastKnown has allDirs, and for the other registered brokers their latest answers.
	lastKnown map[int32]knownDirs
}

// Collected reports whether brokers were asked at all, which is false for the zero value.
func (s *Sizes) Collected() bool { return s.image != nil }

// CollectedAt returns when the brokers were asked.
func (s *Sizes) CollectedAt() time.Time { return s.collectedAt }

// Complete reports whether all brokers that were asked have answered, and at least one can get replicas.
func (s *Sizes) Complete() bool { return len(s.usableDirs) > 0 && len(s.failures) == 0 }

// WhyIncomplete says why the sizes are not complete, as a part of a sentence.
func (s *Sizes) WhyIncomplete() string {
	if len(s.failures) == 0 {
		return "the controller has not collected disk usage from any broker"
	}
	first := slices.Min(slices.Collect(maps.Keys(s.failures)))
	return fmt.Sprintf("the controller cannot fetch the disk usage of broker %d (%v)", first, s.failures[first])
}

// report returns what a broker has reported for its replica of a partition, if anything.
func (s *Sizes) report(at image.PartitionKey, broker int32) (_ replicaReport, ok bool) {
	topic := s.topicOf(at)
	if topic == nil {
		return replicaReport{}, false
	}
	for _, report := range topic.reportsOf(at.ID) {
		if report.reported && report.broker == broker {
			return report, true
		}
	}
	return replicaReport{}, false
}

// ISR returns the ISR that a partition had when the brokers were asked.
func (s *Sizes) ISR(at image.PartitionKey) []int32 {
	if sizes := s.topicOf(at); sizes != nil {
		p, _ := sizes.topic.Partition(at.ID)
		return p.ISR
	}
	if s.image == nil {
		return nil
	}
	if _, p := at.Lookup(s.image); p != nil {
		return p.ISR
	}
	return nil
}

// Predates reports whether a partition was created after the brokers were asked. The next collection has its size.
func (s *Sizes) Predates(at image.PartitionKey) bool {
	if !s.Collected() {
		return false
	}
	_, p := at.Lookup(s.image)
	return p == nil
}

// wasInSync reports whether a replica was in the ISR when the brokers were asked.
func (s *Sizes) wasInSync(at image.PartitionKey, broker int32) bool {
	return slices.Contains(s.ISR(at), broker)
}

// CopySize returns what a new replica of a partition has to copy, or 0 if that is unknown.
func (s *Sizes) CopySize(at image.PartitionKey) int64 {
	topic := s.topicOf(at)
	if topic == nil {
		return 0
	}
	return topic.copySizes[at.ID]
}

// KnowsCopySize reports whether an in-sync replica has reported its size. Otherwise CopySize may be too low.
func (s *Sizes) KnowsCopySize(at image.PartitionKey, p *image.Partition) bool {
	return slices.ContainsFunc(p.ISR, func(broker int32) bool {
		_, reported := s.report(at, broker)
		return reported
	})
}

// SpaceNeeded returns the room that a new replica of a partition needs. If any disk is known, that is at least one
// byte, so that not even an empty partition fits a full disk.
func (s *Sizes) SpaceNeeded(at image.PartitionKey) int64 {
	if len(s.usableDirs) == 0 {
		return s.CopySize(at)
	}
	return max(s.CopySize(at), 1)
}

// ReplicaSize returns the size of a replica. One whose broker has not answered counts as a whole copy.
func (s *Sizes) ReplicaSize(at image.PartitionKey, broker int32) int64 {
	if report, ok := s.report(at, broker); ok {
		return report.size
	}
	return s.CopySize(at)
}

// SizeOnceInSync returns the size that a replica has if it is in sync, or that it will have then.
func (s *Sizes) SizeOnceInSync(at image.PartitionKey, broker int32) int64 {
	size := s.ReplicaSize(at, broker)
	copySize := s.CopySize(at)
	if size == copySize || s.wasInSync(at, broker) {
		return size
	}
	return copySize
}

// PathOf returns the path of the log directory in which a broker has reported its replica, or "" if it has not.
func (s *Sizes) PathOf(at image.PartitionKey, broker int32) string {
	report, reported := s.report(at, broker)
	if !reported {
		return ""
	}
	return s.allDirs[broker][report.dirIndex].Path
}

// Copied returns how much of a partition's CopySize a broker had.
func (s *Sizes) Copied(at image.PartitionKey, broker int32) int64 {
	if s.wasInSync(at, broker) {
		return s.CopySize(at)
	}
	report, reported := s.report(at, broker)
	if !reported {
		return 0
	}
	return s.CopySize(at) - s.sampleOf(at, report).bytesLeft()
}

// LeftToCopy returns how much of a partition's CopySize a broker lacked.
func (s *Sizes) LeftToCopy(at image.PartitionKey, broker int32) int64 {
	return s.CopySize(at) - s.Copied(at, broker)
}

// Sample returns how far a new replica was. ok is false unless it was outside the ISR, and both its broker and the leader have
// answered. Other brokers do not matter: one in a crash loop would keep the pace of each move from ever being measured.
func (s *Sizes) Sample(at image.PartitionKey, broker int32) (_ Sample, ok bool) {
	report, reported := s.report(at, broker)
	if !reported || s.wasInSync(at, broker) {
		return Sample{}, false
	}
	if _, p := at.Lookup(s.image); p == nil || !s.hasAnswerOf(broker) || !s.hasAnswerOf(p.Leader) {
		return Sample{}, false
	}
	return s.sampleOf(at, report), true
}

// hasAnswerOf reports whether the sizes of a broker are from this collection, and not kept from an earlier one.
func (s *Sizes) hasAnswerOf(broker int32) bool {
	return slices.Contains(s.asked, broker) && s.failures[broker] == nil
}

func (s *Sizes) sampleOf(at image.PartitionKey, report replicaReport) Sample {
	return Sample{LeaderSize: s.CopySize(at), Size: report.size, offsets: s.moveOffsets[at]}
}

// Directory returns the log directory of a broker with a path, if the broker has told its size.
func (s *Sizes) Directory(broker int32, path string) (_ Directory, ok bool) {
	for _, d := range s.allDirs[broker] {
		if d.Path == path && d.HasSize() {
			return d, true
		}
	}
	return Directory{}, false
}

// Disks returns the log directories whose size is known, as DiskMonitor reports them but without its judgements.
func (s *Sizes) Disks() (all []report.Disk) {
	for _, broker := range s.asked {
		for _, d := range s.allDirs[broker] {
			if d.HasSize() {
				all = append(all, report.Disk{Broker: broker, Path: d.Path, TotalBytes: d.Total, FreeBytes: d.Free, Percent: d.Percent()})
			}
		}
	}
	return all
}

// UsableDirs returns the log directories in which a broker may put a new replica. The caller must not change them.
func (s *Sizes) UsableDirs(broker int32) []Directory { return s.usableDirs[broker] }

// Room returns the bytes that a broker can take without filling a disk beyond a percentage. It goes by the directory
// with the least room, because the broker chooses the directory itself. If the room is not known, it is unlimited.
func (s *Sizes) Room(broker int32, limitPercent int) (bytes int64, known bool) {
	bytes = math.MaxInt64
	for _, d := range s.usableDirs[broker] {
		bytes = min(bytes, d.Room(limitPercent))
	}
	return bytes, len(s.usableDirs[broker]) > 0
}

// WhyNoRoom says why the Room of a broker is unknown, as a part of a sentence about that broker.
func (s *Sizes) WhyNoRoom(broker int32) string {
	if err := s.failures[broker]; err != nil {
		return fmt.Sprintf("the controller cannot fetch its disk usage (%v)", err)
	}
	return "the controller has not collected its disk usage"
}

// DescribeFullest describes the fullest directory of a broker whose room is known. The text begins with a space, so
// that it can follow another sentence.
func (s *Sizes) DescribeFullest(broker int32) string {
	dirs := s.usableDirs[broker]
	fullest := slices.MaxFunc(dirs, func(a, b Directory) int { return cmp.Compare(a.Percent(), b.Percent()) })

	text := fmt.Sprintf(" The log directory %.200q of broker %d is %d %% full.", fullest.Path, broker, fullest.Percent())
	if len(dirs) > 1 {
		text += " The broker may put a new replica in any of its log directories, so preview its relief with `yakt rebalance`, " +
			"or add it to the broker's cordoned.log.dirs."
	}
	return text
}
