package brokerinfo

// This file reads which log directories a broker has, and what they hold. DescribeLogDirs names a directory by its path, and the
// metadata by its id (KIP-858). No response pairs the two, so they are matched through the replicas that both know.

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// Directory is a log directory of a broker.
type Directory struct {
	Path string
	// ID is its id in the metadata. It is zero if that is unknown, as for two empty directories.
	ID records.UUID
	// Failed says that the broker cannot use the directory. The fields below are then zero.
	Failed bool
	// Cordoned says that it gets no new replicas (KIP-1066).
	Cordoned bool
	// MayBeCordoned says that the broker has a cordon which cannot be matched with a path.
	MayBeCordoned bool

	// Total is the size of the file system that the directory is on.
	Total int64
	// Free is the bytes of that file system that the broker can still use.
	Free int64
	// Held is the bytes of all logs in the directory.
	Held int64

	// NumReplicas counts the logs that the metadata assigns to the broker. Sizes.ReplicasIn names them.
	NumReplicas int
	// NumStrays counts the other logs, apart from the copies. The broker has yet to delete them, or they are newer than the metadata.
	NumStrays int
	// Futures has the unfinished copies of replicas that move here from another directory of the broker (KIP-113).
	Futures []FutureReplica
	// Abandoned has the partitions whose copies are here, although their moves cannot end. Futures lacks those.
	Abandoned []image.PartitionKey
}

// FutureReplica is the unfinished copy of a replica that moves between two directories of a broker.
type FutureReplica struct {
	image.PartitionKey
	Size int64
	// OffsetLag counts the offsets that the copy lacks.
	OffsetLag int64
}

// Directories returns all log directories of a broker, with the failed ones, sorted by path. It returns nil if the broker has not
// answered. The caller must not change the result.
func (s *Sizes) Directories(broker int32) []Directory { return s.allDirs[broker] }

// LastKnownDirectories is Directories, but for a broker that has not answered it returns those of its latest answer, if any.
func (s *Sizes) LastKnownDirectories(broker int32) []Directory { return s.lastKnown[broker].dirs }

// ReplicasIn returns the replicas that a broker has reported in a directory, without the future ones.
func (s *Sizes) ReplicasIn(broker int32, path string) (replicas []image.PartitionKey) {
	if len(s.allDirs[broker]) == 0 {
		return nil
	}
	s.image.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		if at := (image.PartitionKey{Topic: t.ID, ID: id}); p.HasReplica(broker) && s.PathOf(at, broker) == path {
			replicas = append(replicas, at)
		}
		return true
	})
	return replicas
}

// knownDirs has the log directories in the latest answer of a broker, which may be from an earlier collection.
type knownDirs struct {
	// epoch is the broker epoch of the process that has answered.
	epoch int64
	dirs  []Directory
}

// addDirectories records the log directories in the answer of a broker, with their replicas.
func (s *Sizes) addDirectories(b *image.Broker, answers []kmsg.DescribeLogDirsResponseDir) {
	if len(answers) > maxDirs {
		answers = answers[:maxDirs]
		s.lacksDirs[b.ID] = true
	}
	answers = slices.SortedStableFunc(slices.Values(answers), func(a, b kmsg.DescribeLogDirsResponseDir) int {
		return cmp.Compare(a.Dir, b.Dir)
	})

	// During a move between directories, the metadata may name either of them.
	dirs := make([]Directory, len(answers))
	moving := map[image.PartitionKey]bool{}
	abandoned := FindAbandonedCopies(answers)
	for i := range answers {
		dirs[i] = s.readDirectory(&answers[i], abandoned)
		for _, future := range dirs[i].Futures {
			moving[future.PartitionKey] = true
		}
	}
	for i := range answers {
		if !dirs[i].Failed {
			s.addReplicas(b, &dirs[i], uint8(i), answers[i].Topics, moving)
		}
	}
	completeIDs(b, dirs, s.lastKnown[b.ID])
	markCordons(dirs, s.image, b, s.configs)

	s.allDirs[b.ID] = dirs
	s.lastKnown[b.ID] = knownDirs{epoch: b.Epoch, dirs: dirs}
	for _, d := range dirs {
		if d.Failed {
			s.lacksDirs[b.ID] = true
		} else if d.HasSize() && !d.Cordoned {
			s.usableDirs[b.ID] = append(s.usableDirs[b.ID], d)
		}
	}
}

// readDirectory returns a directory of an answer, within the limits. It leaves the id and the counts to addReplicas.
func (s *Sizes) readDirectory(answer *kmsg.DescribeLogDirsResponseDir, abandoned AbandonedCopies) Directory {
	if answer.ErrorCode != 0 {
		return Directory{Path: pathOf(answer), Failed: true}
	}

	d := Directory{
		Path:     pathOf(answer),
		Cordoned: answer.IsCordoned,
		Total:    min(answer.TotalBytes, maxBytes),
		Free:     min(answer.UsableBytes, maxBytes),
		Held:     replicaBytesIn(answer),
	}
	for _, topic := range answer.Topics {
		for _, log := range topic.Partitions {
			if !log.IsFuture {
				continue
			}
			t := s.topicNamed(topic.Topic)
			if t == nil || t.reportsOf(log.Partition) == nil {
				continue
			}

			at := image.PartitionKey{Topic: t.id, ID: log.Partition}
			if _, isAbandoned := abandoned[image.Place{Topic: topic.Topic, Partition: log.Partition}]; isAbandoned {
				d.Abandoned = append(d.Abandoned, at)
			} else {
				d.Futures = append(d.Futures, FutureReplica{at, clampReplicaSize(log.Size), max(log.OffsetLag, 0)})
			}
		}
	}
	return d
}

// addReplicas records the replicas in the directory at an index, and counts them. It believes a broker only about the replicas that
// the metadata gives it. The directory gets the id that the metadata has for them, if they agree on one.
func (s *Sizes) addReplicas(
	b *image.Broker, d *Directory, index uint8, topics []kmsg.DescribeLogDirsResponseDirTopic, moving map[image.PartitionKey]bool,
) {
	var ids []records.UUID
	for _, topic := range topics {
		t := s.topicNamed(topic.Topic)
		for _, log := range topic.Partitions {
			if log.IsFuture {
				continue
			}
			if t == nil || !t.add(log.Partition, b.ID, index, clampReplicaSize(log.Size)) {
				d.NumStrays++
				continue
			}

			d.NumReplicas++
			if len(ids) == len(b.LogDirs) {
				continue // No further replica can show another id.
			}
			at := image.PartitionKey{Topic: t.id, ID: log.Partition}
			p, _ := t.topic.Partition(log.Partition)
			if id, _ := p.Directory(b.ID); !slices.Contains(ids, id) && slices.Contains(b.LogDirs, id) && !moving[at] {
				ids = append(ids, id)
			}
		}
	}
	if len(ids) == 1 {
		d.ID = ids[0]
	}
}

// completeIDs takes back each id that the replicas have given to several directories, and finds those that no replica has shown.
func completeIDs(b *image.Broker, dirs []Directory, earlier knownDirs) {
	claims := map[records.UUID]int{}
	for _, d := range dirs {
		claims[d.ID]++
	}
	for i := range dirs {
		if claims[dirs[i].ID] > 1 {
			dirs[i].ID = records.ZeroUUID
		}
	}
	isTaken := func(id records.UUID) bool {
		return slices.ContainsFunc(dirs, func(d Directory) bool { return d.ID == id })
	}

	// While a process runs, its paths keep their ids. That covers a directory that has been emptied, or has failed.
	var unmatched []*Directory
	for i := range dirs {
		d := &dirs[i]
		if before := earlier.find(d.Path); d.ID == records.ZeroUUID && earlier.epoch == b.Epoch && !isTaken(before.ID) {
			d.ID = before.ID
		}
		if d.ID == records.ZeroUUID {
			unmatched = append(unmatched, d)
		}
	}

	// The registration has the ids of the working directories. It may still have that of one which has just failed, but then
	// more than one is left.
	unmatched = slices.DeleteFunc(unmatched, func(d *Directory) bool { return d.Failed })
	if left := slices.DeleteFunc(slices.Clone(b.LogDirs), isTaken); len(unmatched) == 1 && len(left) == 1 {
		unmatched[0].ID = left[0]
	}
}

// lastDirectoriesOf returns the directories that the process of a broker has listed for the latest collection, if any.
func (c *Collector) lastDirectoriesOf(b *image.Broker) knownDirs {
	if latest := c.latestCollection(); latest != nil && latest.sizes.lastKnown[b.ID].epoch == b.Epoch {
		return latest.sizes.lastKnown[b.ID]
	}
	return knownDirs{}
}

// find returns the directory with a path, or the zero value.
func (k knownDirs) find(path string) Directory {
	if i := slices.IndexFunc(k.dirs, func(d Directory) bool { return d.Path == path }); i >= 0 {
		return k.dirs[i]
	}
	return Directory{}
}

// knownDirsIn returns lastKnown for a later collection, without the brokers that its image lacks.
func (s *Sizes) knownDirsIn(img *image.Image) map[int32]knownDirs {
	known := map[int32]knownDirs{}
	for b := range img.Brokers() {
		if dirs, answered := s.lastKnown[b.ID]; answered {
			known[b.ID] = dirs
		}
	}
	return known
}
