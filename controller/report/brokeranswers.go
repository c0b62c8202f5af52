package report

// This file has the types in which a controller passes on what only the brokers know: the sizes of their replicas, and the
// configs that they apply. Package brokerinfo asks the brokers and fills them. All of them are immutable.

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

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
}

// ConfigAnswers has the responses of some brokers to DescribeConfigs for their own configs.
type ConfigAnswers struct {
	// Configs has all configs of each broker that has answered.
	Configs map[int32][]kmsg.DescribeConfigsResponseResourceConfig
	// Failures says why a broker that was asked is missing from Configs.
	Failures map[int32]string
}
