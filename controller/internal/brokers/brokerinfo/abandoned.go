package brokerinfo

// This file finds abandoned copies. A move between a broker's disks copies a replica into a second folder, which then replaces it.
// That cannot happen once the replica's disk has failed, nor after the broker has created the replica again beside its copy.

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/report"
)

// AbandonedCopies has the abandoned copies in one answer to DescribeLogDirs.
type AbandonedCopies map[image.Place]abandonedCopy

type abandonedCopy struct {
	// path is that of the copy's log directory.
	path string
	// besideReplica says that the replica is in that directory too. Otherwise it is in a failed one.
	besideReplica bool
}

// FindAbandonedCopies returns the abandoned copies in the directories of an answer.
func FindAbandonedCopies(dirs []kmsg.DescribeLogDirsResponseDir) AbandonedCopies {
	copies := AbandonedCopies{}
	eachLog(dirs, func(path string, place image.Place, isFuture bool) {
		if isFuture {
			copies[place] = abandonedCopy{path: path}
		}
	})
	if len(copies) == 0 {
		return nil
	}

	eachLog(dirs, func(path string, place image.Place, isFuture bool) {
		switch future, hasCopy := copies[place]; {
		case isFuture || !hasCopy:
		case future.path == path:
			copies[place] = abandonedCopy{path: path, besideReplica: true}
		default:
			delete(copies, place) // Its move is running.
		}
	})

	// Unless a directory has failed, a copy without its replica is about to be deleted too.
	if !slices.ContainsFunc(dirs, func(dir kmsg.DescribeLogDirsResponseDir) bool { return dir.ErrorCode != 0 }) {
		maps.DeleteFunc(copies, func(_ image.Place, c abandonedCopy) bool { return !c.besideReplica })
	}
	return copies
}

// eachLog calls yield for each log that some directories list.
func eachLog(dirs []kmsg.DescribeLogDirsResponseDir, yield func(path string, place image.Place, isFuture bool)) {
	for i := range dirs {
		path := pathOf(&dirs[i])
		for _, topic := range dirs[i].Topics {
			for _, log := range topic.Partitions {
				yield(path, image.Place{Topic: topic.Topic, Partition: log.Partition}, log.IsFuture)
			}
		}
	}
}

// ToRemove returns those of a broker's abandoned copies that an operator has to remove, sorted.
func (copies AbandonedCopies) ToRemove(img *image.Image, b *image.Broker) (found []report.AbandonedCopy) {
	for place, c := range copies {
		t, exists := img.TopicByName(place.Topic)
		if !exists {
			continue
		}
		p, _ := t.Partition(place.Partition)
		assigned, hasReplica := p.Directory(b.ID)

		// If the disk has failed just before the swap, the metadata names the copy's directory. The broker then starts with that copy,
		// and would be left with an empty replica without it.
		becomesReplica := !c.besideReplica && slices.Contains(b.LogDirs, assigned)
		if hasReplica && !becomesReplica {
			found = append(found, report.AbandonedCopy{Broker: b.ID, Topic: t.Name, Partition: place.Partition, Path: c.path})
		}
	}
	slices.SortFunc(found, func(a, b report.AbandonedCopy) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return found
}

// HasAbandonedCopy reports whether a broker has listed an abandoned copy of its replica.
func (s *Sizes) HasAbandonedCopy(at image.PartitionKey, broker int32) bool {
	return slices.ContainsFunc(s.allDirs[broker], func(dir Directory) bool { return slices.Contains(dir.Abandoned, at) })
}
