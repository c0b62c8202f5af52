package records

// This file has the table of all types of metadata records, and reads and writes the value of one record. A value is
// a frame, which names the type and its schema version, followed by the body with the fields. Kafka's class for this
// is MetadataRecordSerde. The codec of codec.go handles the body.

import "fmt"

// Key is the API key of a metadata record type, as numbered by KIP-746.
type Key uint16

// The record types of Apache Kafka 4.4.0. Kafka retired keys 6, 13 and 16 and never reuses them.
const (
	KeyRegisterBroker            Key = 0
	KeyUnregisterBroker          Key = 1
	KeyTopic                     Key = 2
	KeyPartition                 Key = 3
	KeyConfig                    Key = 4
	KeyPartitionChange           Key = 5
	KeyFenceBroker               Key = 7
	KeyUnfenceBroker             Key = 8
	KeyRemoveTopic               Key = 9
	KeyDelegationToken           Key = 10
	KeyUserScramCredential       Key = 11
	KeyFeatureLevel              Key = 12
	KeyClientQuota               Key = 14
	KeyProducerIDs               Key = 15
	KeyBrokerRegistrationChange  Key = 17
	KeyAccessControlEntry        Key = 18
	KeyRemoveAccessControlEntry  Key = 19
	KeyNoOp                      Key = 20
	KeyZkMigrationState          Key = 21
	KeyRemoveUserScramCredential Key = 22
	KeyBeginTransaction          Key = 23
	KeyEndTransaction            Key = 24
	KeyAbortTransaction          Key = 25
	KeyRemoveDelegationToken     Key = 26
	KeyRegisterController        Key = 27
	KeyClearELR                  Key = 28
	KeyUnregisterController      Key = 29
)

// Record is one metadata record: a pointer to one of the types of this package. Any number of
// goroutines may read a record while no goroutine writes it.
type Record interface {
	// APIKey returns Kafka's number for the record type.
	APIKey() Key
	fieldLister
}

// UnknownTag is a tagged field that the schemas of this package do not have. Records keep it, so a
// record from a newer Kafka can be read and written without loss.
type UnknownTag struct {
	Tag  uint32
	Data []byte
}

// recordTypes describes each record type, by key. The entry of a retired key is zero.
var recordTypes = [...]struct {
	// name is the name of the type in Apache Kafka.
	name string
	// highest is the highest schema version. All types begin at version 0.
	highest int16
	// new returns an empty record of the type.
	new func() Record
}{
	KeyRegisterBroker:            {"RegisterBrokerRecord", 4, newEmpty[RegisterBroker]},
	KeyUnregisterBroker:          {"UnregisterBrokerRecord", 0, newEmpty[UnregisterBroker]},
	KeyTopic:                     {"TopicRecord", 0, newEmpty[Topic]},
	KeyPartition:                 {"PartitionRecord", 2, newEmpty[Partition]},
	KeyConfig:                    {"ConfigRecord", 0, newEmpty[Config]},
	KeyPartitionChange:           {"PartitionChangeRecord", 2, newEmptyPartitionChange},
	KeyFenceBroker:               {"FenceBrokerRecord", 0, newEmpty[FenceBroker]},
	KeyUnfenceBroker:             {"UnfenceBrokerRecord", 0, newEmpty[UnfenceBroker]},
	KeyRemoveTopic:               {"RemoveTopicRecord", 0, newEmpty[RemoveTopic]},
	KeyDelegationToken:           {"DelegationTokenRecord", 0, newEmpty[DelegationToken]},
	KeyUserScramCredential:       {"UserScramCredentialRecord", 0, newEmpty[UserScramCredential]},
	KeyFeatureLevel:              {"FeatureLevelRecord", 0, newEmpty[FeatureLevel]},
	KeyClientQuota:               {"ClientQuotaRecord", 0, newEmpty[ClientQuota]},
	KeyProducerIDs:               {"ProducerIdsRecord", 0, newEmpty[ProducerIDs]},
	KeyBrokerRegistrationChange:  {"BrokerRegistrationChangeRecord", 3, newEmpty[BrokerRegistrationChange]},
	KeyAccessControlEntry:        {"AccessControlEntryRecord", 0, newEmpty[AccessControlEntry]},
	KeyRemoveAccessControlEntry:  {"RemoveAccessControlEntryRecord", 0, newEmpty[RemoveAccessControlEntry]},
	KeyNoOp:                      {"NoOpRecord", 0, newEmpty[NoOp]},
	KeyZkMigrationState:          {"ZkMigrationStateRecord", 0, newEmpty[ZkMigrationState]},
	KeyRemoveUserScramCredential: {"RemoveUserScramCredentialRecord", 0, newEmpty[RemoveUserScramCredential]},
	KeyBeginTransaction:          {"BeginTransactionRecord", 0, newEmpty[BeginTransaction]},
	KeyEndTransaction:            {"EndTransactionRecord", 0, newEmpty[EndTransaction]},
	KeyAbortTransaction:          {"AbortTransactionRecord", 0, newEmpty[AbortTransaction]},
	KeyRemoveDelegationToken:     {"RemoveDelegationTokenRecord", 0, newEmpty[RemoveDelegationToken]},
	KeyRegisterController:        {"RegisterControllerRecord", 0, newEmpty[RegisterController]},
	KeyClearELR:                  {"ClearElrRecord", 0, newEmpty[ClearELR]},
	KeyUnregisterController:      {"UnregisterControllerRecord", 0, newEmpty[UnregisterController]},
}

// recordPointer is a pointer to a struct T that is a metadata record.
type recordPointer[T any] interface {
	*T
	Record
}

// newEmpty returns a record of type T in which all fields are zero.
func newEmpty[T any, Pointer recordPointer[T]]() Record { return Pointer(new(T)) }

// newEmptyPartitionChange returns a PartitionChange that changes nothing. Its zero value would change the leader.
func newEmptyPartitionChange() Record { return NewPartitionChange(UUID{}, 0) }

// known reports whether the key has a record type.
func (k Key) known() bool { return int(k) < len(recordTypes) && recordTypes[k].new != nil }

// String returns Apache's name of the type, such as RegisterBrokerRecord.
func (k Key) String() string {
	if !k.known() {
		return fmt.Sprintf("Key(%d)", uint16(k))
	}
	return recordTypes[k].name
}

// HighestVersion returns the highest version of the type in Kafka 4.4.0, or -1 for an unknown key.
func HighestVersion(k Key) int16 {
	if !k.known() {
		return -1
	}
	return recordTypes[k].highest
}

// frameVersion is the first byte of each record value. Only the preview in Kafka 2.8 wrote 0.
const frameVersion = 1

// noKey is a key that no record type has.
const noKey = ^Key(0)

// KeyOf returns the type of a record value, or an unused key if the value does not have one.
func KeyOf(value []byte) Key {
	// The value begins with the frame version and the key, which take one byte each.
	if len(value) < 2 || value[0] != frameVersion {
		return noKey
	}
	return Key(value[1])
}

// AppendRecord appends the record's value as the log holds it:
//
//	uvarint 1 (frame version) | uvarint api key | uvarint version | body
//
// It fails if the version does not exist, or if the version has no field for a value of the record.
// It also fails on strings that are not UTF-8 or have more than 32767 bytes. A record from a
// damaged log can have a negative version. AppendRecord writes it back unchanged.
func AppendRecord(dst []byte, r Record, version int16) ([]byte, error) {
	c := newCodec()
	c.output = dst
	err := c.appendRecord(r, version)
	if err == nil {
		dst = c.output
	}
	c.free()
	return dst, err
}

// appendRecord appends the record's frame and body to the codec's output. After an error, the output can end with a
// part of the record.
func (c *codec) appendRecord(r Record, version int16) error {
	key := r.APIKey()
	if version > recordTypes[key].highest {
		return errNoVersion(key, int32(version))
	}

	c.begin(version)
	// The frame version and the key are below 128, so each is its own varint.
	c.output = append(c.output, frameVersion, byte(key))
	// A negative version keeps its sign in 32 bits.
	c.output = appendUvarint(c.output, uint32(int32(version)))

	c.write(r)
	if c.err != nil {
		return fmt.Errorf("records: %v version %d: %w", key, version, c.err)
	}
	return nil
}

// errNoVersion returns the error for a version that a record type does not have.
func errNoVersion(k Key, version int32) error {
	return fmt.Errorf("records: %v has no version %d; the highest known is %d", k, version, HighestVersion(k))
}

// ReadRecord reads one record value as Apache's reader does, and returns the record and its
// version. The record does not refer to value.
//
// It fails in two cases in which Apache's reader goes on:
//   - The version is above the highest known one. Apache reads most types as if they had that one.
//   - The version is negative, and the record has a tagged field of its schema. No controller writes a
//     negative version.
func ReadRecord(value []byte) (Record, int16, error) {
	c := newCodec()
	r, version, err := c.readRecord(value)
	c.free()
	return r, version, err
}

// readRecord is ReadRecord with a codec that the caller can use for many records.
func (c *codec) readRecord(value []byte) (Record, int16, error) {
	key, err := c.readFrame(value)
	if err != nil {
		return nil, 0, err
	}

	// The caller of Batch.DecodeUsing may have supplied the memory for a PartitionChange.
	var r Record
	if key == KeyPartitionChange && len(c.spare) > 0 {
		c.spare[0] = *NewPartitionChange(UUID{}, 0)
		r = &c.spare[0]
		c.spare = c.spare[1:]
	} else {
		r = recordTypes[key].new()
	}

	// The most frequent record has a fast path. That does not check the version, so it gets no negative one.
	change, isPartitionChange := r.(*PartitionChange)
	if isPartitionChange && c.version >= 0 {
		if change.readIfOnlyISR(value[c.pos:]) {
			return r, c.version, nil
		}
	}

	c.read(r)
	if c.err == nil && c.pos < len(value) {
		c.fail("value", "has %d bytes too many", len(value)-c.pos)
	}
	if c.err != nil {
		return nil, 0, fmt.Errorf("records: %v version %d: %w", key, c.version, c.err)
	}
	return r, c.version, nil
}

// readFrame begins to read a record value, and returns the record's type. Afterwards the codec has the record's
// version, and is at the start of its body.
func (c *codec) readFrame(value []byte) (Key, error) {
	c.begin(0)
	c.mode = reading
	c.input = value

	frame := c.takeUvarint("frame version")
	if frame != frameVersion {
		c.fail("frame version", "is %d, not %d", frame, frameVersion)
	}

	// A Key has only 16 bits, so the whole number is checked too.
	rawKey := c.takeUvarint("api key")
	key := Key(rawKey)
	if rawKey >= uint32(len(recordTypes)) || !key.known() {
		c.fail("api key", "%d is unknown", rawKey)
	}

	rawVersion := int32(c.takeUvarint("version"))
	if c.err != nil {
		return 0, fmt.Errorf("records: %w", c.err)
	}

	// Apache's reader also drops the upper bits. That can turn a negative number into a high version, so both
	// numbers are checked.
	c.version = int16(rawVersion)
	highest := recordTypes[key].highest
	if rawVersion > int32(highest) || c.version > highest {
		return 0, errNoVersion(key, rawVersion)
	}
	return key, nil
}

// UnknownTags returns the record's own unknown tagged fields, without those of structs inside it.
func UnknownTags(r Record) []UnknownTag {
	if place := unknownTagsOf(r); place != nil {
		return *place
	}
	return nil
}

// unknownTagsOf returns a pointer to the record's field Unknown.
func unknownTagsOf(r Record) *[]UnknownTag {
	// Each list of fields ends by giving the codec that pointer. A walk for a tag that no field has reaches the end
	// of the list and does nothing else.
	c := codec{mode: writingTags, tag: noTag}
	r.fields(&c)
	return c.unknown
}
