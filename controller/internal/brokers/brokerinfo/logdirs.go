package brokerinfo

// This file reads the log directories in an answer to DescribeLogDirs. A broker can claim anything, so each
// number and text has a limit.

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// describeTimeout limits how far the answers to DescribeLogDirs may fall behind the minimum rate.
	describeTimeout = 10 * time.Second

	// maxDirs limits the log directories of one broker. Further ones are ignored.
	maxDirs = 128
	// maxPathLength limits the bytes of a directory's path. A longer one is cut.
	maxPathLength = 1024
	// maxBytes limits the size of a file system, and any estimate of bytes, so that sums do not overflow.
	maxBytes = 1 << 58
	// maxReplicaBytes limits the size of one replica, so that sums do not overflow.
	maxReplicaBytes = 1 << 44
)

var errNoWorkingDir = errors.New("the broker reports no working log directory with its free space")

// HasSize reports whether the broker has told the size and the free space of the file system.
func (d Directory) HasSize() bool { return d.Total > 0 && d.Free >= 0 }

// Percent returns how full the file system is.
func (d Directory) Percent() int { return percentUsed(d.Total, d.Free) }

// RoomBelow returns the bytes that the directory can take until its file system is full to a percentage. The result
// is negative if it is fuller already.
func (d Directory) RoomBelow(percent int) int64 {
	mustStayFree := d.Total / 100 * int64(100-percent)
	return d.Free - mustStayFree
}

// Room returns the bytes that moves may bring to the directory under a disk limit.
func (d Directory) Room(limitPercent int) int64 {
	// A disk that is shared, such as that of a laptop, may be beyond the limit for other reasons than Kafka. So
	// the replicas may always take a hundredth of what other files leave free.
	leftByOthers := d.Free + d.Held
	roomOnSharedDisk := leftByOthers/100 - d.Held
	return max(d.RoomBelow(limitPercent), roomOnSharedDisk)
}

// Used returns the bytes of the file system that are in use or reserved.
func (d Directory) Used() int64 { return d.Total - d.Free }

// BytesAt returns what Used is when the file system is full to a percentage.
func (d Directory) BytesAt(percent int) int64 { return d.Used() + d.RoomBelow(percent) }

// MayShareFileSystem reports whether two directories may be on one file system or storage pool. No broker says so. But
// their free space would then differ by at most a twentieth, from the writes between the two answers.
func (d Directory) MayShareFileSystem(other Directory) bool {
	larger := max(d.Free, other.Free)
	smaller := min(d.Free, other.Free)
	if larger-smaller > larger/20 {
		return false
	}

	// Equal disks that are evenly filled look alike. They are not one if that could not hold the replicas of both.
	holdsBoth := d.Used() >= (d.Held+other.Held)/10*9
	return d.Total != other.Total || holdsBoth
}

// percentUsed returns how full a file system is. What it reserves for other users counts as used.
func percentUsed(total, free int64) int { return int(float64(total-free) * 100 / float64(total)) }

// pathOf returns the path of a directory as valid text of a limited length.
func pathOf(dir *kmsg.DescribeLogDirsResponseDir) string {
	length := min(len(dir.Dir), maxPathLength)
	return strings.ToValidUTF8(dir.Dir[:length], "")
}

// clampReplicaSize returns the size that a broker claims for a replica, within the limits.
func clampReplicaSize(size int64) int64 { return min(max(size, 0), maxReplicaBytes) }

// replicaBytesIn returns the bytes of all replicas that a directory lists.
func replicaBytesIn(dir *kmsg.DescribeLogDirsResponseDir) (bytes int64) {
	for _, topic := range dir.Topics {
		for _, log := range topic.Partitions {
			bytes += clampReplicaSize(log.Size)
		}
	}
	return bytes
}

// workingDirs takes the result of a request, and returns those directories that have a size, sorted by path and each
// once. It fails if the request has failed, or if there is no such directory.
func workingDirs(resp *kmsg.DescribeLogDirsResponse, err error) ([]kmsg.DescribeLogDirsResponseDir, error) {
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}

	byPath := map[string]kmsg.DescribeLogDirsResponseDir{}
	for _, dir := range resp.Dirs {
		works := dir.ErrorCode == 0 && dir.TotalBytes > 0 && dir.UsableBytes >= 0
		if works && len(byPath) < maxDirs {
			dir.Dir = pathOf(&dir)
			byPath[dir.Dir] = dir
		}
	}
	if len(byPath) == 0 {
		return nil, errNoWorkingDir
	}

	var dirs []kmsg.DescribeLogDirsResponseDir
	for _, path := range slices.Sorted(maps.Keys(byPath)) {
		dirs = append(dirs, byPath[path])
	}
	return dirs, nil
}

// failedDirs returns the paths of the directories that an answer calls failed, sorted.
func failedDirs(resp *kmsg.DescribeLogDirsResponse) (paths []string) {
	for _, dir := range resp.Dirs {
		if dir.ErrorCode == kerr.KafkaStorageError.Code && len(paths) < maxDirs {
			paths = append(paths, pathOf(&dir))
		}
	}
	slices.Sort(paths)
	return paths
}
