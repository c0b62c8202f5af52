package records

// This file has the metadata records about topics and partitions. Each type is Kafka's record of the same name, such
// as PartitionChangeRecord.
//
// Each method fields lists a type's fields in the order of Kafka's schema, and the codec of codec.go walks that list
// to write, read, print or parse the record. A call whose name begins with "tag" is for a tagged field, which is left
// out if it has its default value. Unknown keeps the tagged fields of a newer Kafka.

import "encoding/binary"

// Topic creates a topic without partitions.
type Topic struct {
	Name    string
	TopicID UUID

	Unknown []UnknownTag
}

// RemoveTopic removes a topic, its partitions and its configs.
type RemoveTopic struct {
	TopicID UUID

	Unknown []UnknownTag
}

// Partition sets the full state of one partition. Controllers write it for a new partition and in
// snapshots. Version 1 adds Directories (KIP-858), version 2 the eligible leader replicas (KIP-966).
type Partition struct {
	PartitionID int32
	TopicID     UUID
	// Replicas has the brokers that store the partition. The first one is the preferred leader.
	Replicas []int32
	// ISR has the replicas that are in sync with the leader.
	ISR []int32
	// RemovingReplicas has the replicas that a running reassignment removes.
	RemovingReplicas []int32
	// AddingReplicas has the replicas that a running reassignment adds.
	AddingReplicas []int32
	// Leader is the id of a broker, or NoLeader.
	Leader int32
	// LeaderRecoveryState is 1 while the leader recovers from an unclean election, and 0 otherwise.
	LeaderRecoveryState int8
	// LeaderEpoch rises with each change that names a leader.
	LeaderEpoch int32
	// PartitionEpoch rises with each change of the partition.
	PartitionEpoch int32
	// Directories has the log directory of each replica, in the order of Replicas.
	Directories []UUID
	// EligibleLeaderReplicas has the replicas that have left the ISR, but still have all records that were acknowledged
	// with acks=all. nil and empty both mean none. Write nil, as Apache does.
	EligibleLeaderReplicas []int32
	// LastKnownELR has the broker that led the partition before it went offline.
	LastKnownELR []int32

	Unknown []UnknownTag
}

// These values have a special meaning in a PartitionChange.
const (
	// LeaderUnchanged is the Leader of a change that keeps the leader and the leader epoch.
	LeaderUnchanged int32 = -2
	// RecoveryStateUnchanged is the LeaderRecoveryState of a change that keeps that state.
	RecoveryStateUnchanged int8 = -1
	// NoLeader is the Leader of a partition that has none.
	NoLeader int32 = -1
)

// These are the values of a partition's LeaderRecoveryState.
const (
	leaderRecovered  = 0
	leaderRecovering = 1
)

// PartitionChange changes one partition. Create it with NewPartitionChange, because its zero value
// changes the leader. Each change raises the partition epoch by one. It also raises the leader
// epoch if Leader is set, even to the same id. Version 1 adds Directories (KIP-858), version 2 the
// eligible leader replicas (KIP-966).
//
// Its fields replace those of the same name in Partition. In all lists, nil means unchanged and empty means none.
type PartitionChange struct {
	PartitionID int32
	TopicID     UUID
	ISR         []int32
	// Leader is the id of a broker, NoLeader or LeaderUnchanged.
	Leader           int32
	Replicas         []int32
	RemovingReplicas []int32
	AddingReplicas   []int32
	// LeaderRecoveryState is 0 for recovered, 1 for recovering, or RecoveryStateUnchanged.
	LeaderRecoveryState    int8
	Directories            []UUID
	EligibleLeaderReplicas []int32
	LastKnownELR           []int32

	Unknown []UnknownTag
}

// NewPartitionChange returns a change of the partition that leaves all fields unchanged.
func NewPartitionChange(topic UUID, partition int32) *PartitionChange {
	return &PartitionChange{
		PartitionID:         partition,
		TopicID:             topic,
		Leader:              LeaderUnchanged,
		LeaderRecoveryState: RecoveryStateUnchanged,
	}
}

// ClearELR removes the eligible leader replicas of one topic or of all topics (KIP-966).
type ClearELR struct {
	// TopicName is empty for all topics.
	TopicName string

	Unknown []UnknownTag
}

// APIKey implements Record.
func (*Topic) APIKey() Key { return KeyTopic }

// APIKey implements Record.
func (*RemoveTopic) APIKey() Key { return KeyRemoveTopic }

// APIKey implements Record.
func (*Partition) APIKey() Key { return KeyPartition }

// APIKey implements Record.
func (*PartitionChange) APIKey() Key { return KeyPartitionChange }

// APIKey implements Record.
func (*ClearELR) APIKey() Key { return KeyClearELR }

func (r *Topic) fields(c *codec) {
	c.string("name", &r.Name)
	c.uuid("topicId", &r.TopicID)
	c.unknownTags(&r.Unknown)
}

func (r *RemoveTopic) fields(c *codec) {
	c.uuid("topicId", &r.TopicID)
	c.unknownTags(&r.Unknown)
}

func (r *Partition) fields(c *codec) {
	c.int32("partitionId", &r.PartitionID)
	c.uuid("topicId", &r.TopicID)
	c.int32s("replicas", &r.Replicas)
	c.int32s("isr", &r.ISR)
	c.int32s("removingReplicas", &r.RemovingReplicas)
	c.int32s("addingReplicas", &r.AddingReplicas)
	c.int32("leader", &r.Leader)
	c.tagInt8(tagNumber(0), sinceVersion(0), "leaderRecoveryState", &r.LeaderRecoveryState, leaderRecovered)
	c.int32("leaderEpoch", &r.LeaderEpoch)
	c.int32("partitionEpoch", &r.PartitionEpoch)
	c.uuidsSince(sinceVersion(1), "directories", &r.Directories)
	c.tagInt32sOrNull(tagNumber(1), sinceVersion(2), "eligibleLeaderReplicas", &r.EligibleLeaderReplicas)
	c.tagInt32sOrNull(tagNumber(2), sinceVersion(2), "lastKnownElr", &r.LastKnownELR)
	c.unknownTags(&r.Unknown)
}

func (r *PartitionChange) fields(c *codec) {
	c.int32("partitionId", &r.PartitionID)
	c.uuid("topicId", &r.TopicID)
	c.tagInt32sOrNull(tagNumber(0), sinceVersion(0), "isr", &r.ISR)
	c.tagInt32(tagNumber(1), sinceVersion(0), "leader", &r.Leader, LeaderUnchanged)
	c.tagInt32sOrNull(tagNumber(2), sinceVersion(0), "replicas", &r.Replicas)
	c.tagInt32sOrNull(tagNumber(3), sinceVersion(0), "removingReplicas", &r.RemovingReplicas)
	c.tagInt32sOrNull(tagNumber(4), sinceVersion(0), "addingReplicas", &r.AddingReplicas)
	c.tagInt8(tagNumber(5), sinceVersion(0), "leaderRecoveryState", &r.LeaderRecoveryState, RecoveryStateUnchanged)
	c.tagUUIDsOrNull(tagNumber(8), sinceVersion(1), "directories", &r.Directories)
	c.tagInt32sOrNull(tagNumber(6), sinceVersion(2), "eligibleLeaderReplicas", &r.EligibleLeaderReplicas)
	c.tagInt32sOrNull(tagNumber(7), sinceVersion(2), "lastKnownElr", &r.LastKnownELR)
	c.unknownTags(&r.Unknown)
}

func (r *ClearELR) fields(c *codec) {
	c.string("topicName", &r.TopicName)
	c.unknownTags(&r.Unknown)
}

// readIfOnlyISR fills the record from its body if that changes nothing but the ISR, and reports whether it does.
// Otherwise it leaves the record as it is, for the codec. Most records of a busy cluster are such changes, and this is
// several times as fast as a walk over all tags. Their body is:
//
//	 0  int32     partition id
//	 4  16 bytes  topic id
//	20  byte      number of tagged fields: 1
//	21  byte      tag of the ISR: 0
//	22  byte      size of the rest
//	23  byte      number of replicas in the ISR, plus one
//	24  int32 …   those replicas
func (r *PartitionChange) readIfOnlyISR(body []byte) bool {
	const (
		atTopicID  = 4
		atTags     = 20
		atReplicas = 24
		// maxReplicas is the longest ISR whose size still fits into a varint of one byte.
		maxReplicas = 31
	)

	count := (len(body) - atReplicas) / int32Size
	if count < 1 || count > maxReplicas {
		return false
	}
	if len(body) != atReplicas+int32Size*count {
		return false
	}

	// These are the bytes 20 to 23 in the table above.
	expected := [4]byte{1, 0, byte(1 + int32Size*count), byte(count + 1)}
	if [4]byte(body[atTags:]) != expected {
		return false
	}

	r.PartitionID = int32(binary.BigEndian.Uint32(body))
	r.TopicID = UUID(body[atTopicID:])
	r.ISR = make([]int32, count)
	for i := range r.ISR {
		r.ISR[i] = int32(binary.BigEndian.Uint32(body[atReplicas+int32Size*i:]))
	}
	return true
}
