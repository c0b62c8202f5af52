package api

import (
	"yakt/httpapi/health"
	"yakt/httpapi/health/guarantee"
	"yakt/records"
)

// TopicPage is the response to GET /v1/topics.
type TopicPage struct {
	Page
	SizesOrigin
	TotalPartitions int            `json:"totalPartitions" doc:"The total partitions of the matching topics, across all pages."`
	Topics          []TopicSummary `json:"topics" doc:"The topics of this page."`
}

// TopicSummary is an entry of that list.
type TopicSummary struct {
	Topic
	Configs *ConfigsOrNull `json:"configs,omitempty" doc:"With include=configs: the configs set for it. Null if the caller lacks DescribeConfigs."`

	GuaranteeStatus guarantee.Status `json:"guaranteeStatus,omitempty" enum:"covered,outside,unknown" doc:"With the parameter guarantee: whether it is within the durability guarantee. It is unknown if the caller lacks DescribeConfigs."`
}

// ConfigsOrNull is null if the caller may not see the configs. Like NumberOrNull, it is missing unless the caller has asked for it.
type ConfigsOrNull = *map[string]string

// Topic is a topic with figures about its partitions instead of the partitions themselves.
type Topic struct {
	Name                      string       `json:"name"`
	TopicID                   records.UUID `json:"topicId"`
	Internal                  bool         `json:"internal" doc:"Whether Kafka itself uses the topic."`
	NumPartitions             int          `json:"numPartitions" doc:"The number of its partitions."`
	ReplicationFactor         int          `json:"replicationFactor" doc:"The replication factor of partition 0."`
	OfflinePartitions         int          `json:"offlinePartitions" doc:"The partitions without a leader."`
	UnderReplicatedPartitions int          `json:"underReplicatedPartitions" doc:"The number of under-replicated partitions."`

	State             health.State `json:"state" doc:"The state of its worst partition, as in /v1/why."`
	PartitionsInState int          `json:"partitionsInState" doc:"The number of its partitions that are in that state."`

	Size
}

// TopicDetail is the response to GET /v1/topics/{name}.
type TopicDetail struct {
	TopicHead
	Partitions []JudgedPartition `json:"partitions" doc:"All partitions of the topic, sorted by id."`
}

// TopicHead is all of that response but the partitions. It is small enough to be encoded in one piece.
type TopicHead struct {
	Topic
	Offset  int64             `json:"offset" doc:"The response shows the metadata up to this offset."`
	Configs map[string]string `json:"configs" nullable:"true" doc:"The configs set for it. Null if the caller lacks DescribeConfigs."`

	Owner string `json:"owner,omitempty" doc:"The owner whose apply has listed the topic. Missing if there is none."`

	Guarantee *guarantee.Report `json:"guarantee" doc:"Whether it is within the durability guarantee. Null if the caller lacks DescribeConfigs."`

	SizesOrigin
	AppliedConfigs
}

// JudgedPartition is a partition with its state.
type JudgedPartition struct {
	Partition
	State health.State `json:"state" doc:"The partition's state, as in /v1/why."`
	Size
	Disks []ReplicaDisk `json:"disks,omitempty" doc:"With include=disks: where each replica is stored, in the order of replicas."`
}

// Partition is the state of one partition.
type Partition struct {
	PartitionID            int32          `json:"partitionId"`
	Leader                 int32          `json:"leader" doc:"The broker that leads the partition, or -1 if none does."`
	LeaderEpoch            int32          `json:"leaderEpoch" doc:"The leader epoch. It increases with each change that sets the leader."`
	PartitionEpoch         int32          `json:"partitionEpoch" doc:"The partition epoch. It increases with each change to the partition."`
	Replicas               []int32        `json:"replicas" doc:"The brokers that hold the partition. The first is the preferred leader."`
	ISR                    []int32        `json:"isr" doc:"The replicas that are in sync with the leader."`
	AddingReplicas         []int32        `json:"addingReplicas" doc:"The replicas that a running reassignment adds."`
	RemovingReplicas       []int32        `json:"removingReplicas" doc:"The replicas that a running reassignment removes."`
	LeaderRecoveryState    int8           `json:"leaderRecoveryState" doc:"It is 1 from an unclean election until the leader has recovered its log, and otherwise 0."`
	Directories            []records.UUID `json:"directories" doc:"The id of each replica's log directory, in the order of replicas. Reserved ids, which begin with AAAAAAAA, mean unknown or lost."`
	EligibleLeaderReplicas []int32        `json:"eligibleLeaderReplicas" doc:"Replicas that have left the ISR, but still have all records that were acknowledged with acks=all."`
	LastKnownELR           []int32        `json:"lastKnownElr" doc:"The last leader of a partition that is offline, if Kafka's rules have recorded it."`
}

// CreateTopicRequest is the body of POST /v1/topics.
type CreateTopicRequest struct {
	Name              string       `json:"name"`
	NumPartitions     *int32       `json:"numPartitions" doc:"The default is the controller's num.partitions."`
	ReplicationFactor *int16       `json:"replicationFactor" doc:"The default is the controller's default.replication.factor."`
	Configs           ConfigValues `json:"configs" doc:"A config with the value null keeps its default."`
}

// CreatedTopic is the response to the creation of a topic.
type CreatedTopic struct {
	Name              string       `json:"name"`
	TopicID           records.UUID `json:"topicId" doc:"The id of the topic. After a mere validation it is the zero id."`
	NumPartitions     int32        `json:"numPartitions" doc:"-1 if the caller lacks DescribeConfigs, as in Kafka."`
	ReplicationFactor int16        `json:"replicationFactor" doc:"-1 if the caller lacks DescribeConfigs, as in Kafka."`
	GrowsTo           int          `json:"growsTo,omitempty" doc:"The replication factor that the topic gets automatically once the cluster has the brokers. Missing after a mere validation."`
	Offset            int64        `json:"offset" doc:"Responses whose offset is at least this value include the change."`
	Validation
}

// PatchTopicRequest is the body of PATCH /v1/topics/{name}.
type PatchTopicRequest struct {
	NumPartitions *int32       `json:"numPartitions" doc:"The new total number of partitions. It cannot shrink."`
	Configs       ConfigValues `json:"configs" doc:"Configs to set. The value null removes one, and all others stay."`
}

// ChangedTopic is the response to a change or the deletion of a topic.
type ChangedTopic struct {
	Name    string       `json:"name"`
	TopicID records.UUID `json:"topicId"`
	Offset  int64        `json:"offset" doc:"Responses whose offset is at least this value include the change."`

	Changed *bool         `json:"changed,omitempty" doc:"For a PATCH: false if the topic already was as requested. Missing if the caller may not describe what it changes."`
	Changes []TopicChange `json:"changes,omitzero" doc:"For a PATCH: what differs after it, or would. Missing whenever changed is."`
	Validation
}

// TopicChange is a property of a topic that a request changes.
type TopicChange struct {
	Name   string  `json:"name" doc:"The name of a config, or numPartitions."`
	Before *string `json:"before" doc:"The value before the change. Null if the topic did not set the config."`
	After  *string `json:"after" doc:"The value after the change, as it is stored. Null if the config is removed."`
}
