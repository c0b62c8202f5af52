package report

// This file has the types in which a controller passes on what only the brokers know: the sizes of their replicas, and the
// configs that they apply. Package brokerinfo asks the brokers and fills them. All of them are immutable.

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// UnknownBytes is a size that is not known. A sum is unknown if any of its parts is.
const UnknownBytes = -1

// Size is the size of a partition or a topic. Each field may be UnknownBytes.
type Size struct {
	// OneCopy is the bytes of the leader's log, or else of the largest in-sync replica.
	OneCopy int64
	// AllReplicas is the bytes of all replicas together.
	AllReplicas int64
}

// TopicSizes has the sizes of a topic, and of the partitions that it had when the brokers were asked.
type TopicSizes struct {
	Name       string
	Total      Size
	Partitions []Size
}

// Sizes is what the brokers have reported about their disks at one time.
type Sizes struct {
	// CollectedAt is when the brokers were asked. It is zero if none was.
	CollectedAt time.Time
	// Topics has the topics of that time by their ids, so that a recreated topic does not inherit a size.
	Topics map[records.UUID]TopicSizes
	// Brokers has the bytes of all replicas on each broker that has reported all its log directories.
	Brokers map[int32]int64
	// Failures says why a broker that was asked is missing from Brokers.
	Failures map[int32]string

	// LogDirs has the log directories of each broker that has answered, sorted by path.
	LogDirs map[int32][]LogDir
	// Paths has the path of each log directory whose id is known, even if only from an earlier answer of its broker.
	Paths map[records.UUID]string
	// Replica returns what a broker has reported about its replica of a partition. It is nil if no broker was asked.
	Replica func(at image.PartitionKey, broker int32) (_ Replica, reported bool)
}

// LogDir is a log directory as its broker has reported it.
type LogDir struct {
	Path string
	// ID is its id in the metadata, or zero if that is unknown.
	ID records.UUID
	// Failed says that the broker cannot use the directory. The fields below are then zero.
	Failed   bool
	Cordoned bool
	// TotalBytes and FreeBytes describe its file system, and Percent says how full that is. TotalBytes is 0 if they are unknown.
	TotalBytes, FreeBytes int64
	Percent               int
	// LogBytes is the bytes of all logs in the directory.
	LogBytes int64
	// NumReplicas counts its replicas, and NumFutureReplicas the unfinished copies from the broker's other directories.
	NumReplicas, NumFutureReplicas int
}

// Replica is a replica as its broker has reported it.
type Replica struct {
	// Path is that of its log directory.
	Path  string
	Bytes int64
}

// ConfigAnswers has the responses of some brokers to DescribeConfigs for their own configs.
type ConfigAnswers struct {
	// Configs has all configs of each broker that has answered.
	Configs map[int32][]kmsg.DescribeConfigsResponseResourceConfig
	// Failures says why a broker that was asked is missing from Configs.
	Failures map[int32]string
}
