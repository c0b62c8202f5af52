package records

// This file has the types of control records. They belong to KRaft itself and not to the cluster's metadata: they
// mark a new leader (KIP-595), the two ends of a snapshot (KIP-630), and the members of the quorum (KIP-853).
//
// Each method fields lists a type's fields in the order of Kafka's schema. The codec of codec.go walks that list to
// write, read, print or parse the record. controlcodec.go has the functions that begin such a walk.

import (
	"fmt"
	"net"
	"strconv"
)

// ControlType is the type of a control record. The record's key holds it.
type ControlType int16

// The control record types of the metadata log.
const (
	ControlLeaderChange   ControlType = 2
	ControlSnapshotHeader ControlType = 3
	ControlSnapshotFooter ControlType = 4
	ControlKRaftVersion   ControlType = 5
	ControlKRaftVoters    ControlType = 6
)

// These types end the transactions of producers in other topics. The metadata log does not have them.
const (
	controlAbort  ControlType = 0
	controlCommit ControlType = 1
)

// ControlRecord is one control record of the metadata log: a pointer to one of the types below
// (KIP-595, KIP-630, KIP-853).
type ControlRecord interface {
	// ControlType returns Kafka's number for the record type.
	ControlType() ControlType
	fieldLister
}

// LeaderChange is the first record of a leader's epoch. Brokers read only its schema version 0.
type LeaderChange struct {
	LeaderID int32
	// Voters has the node ids of all voters.
	Voters []int32
	// GrantingVoters has the node ids of those that have voted for the leader.
	GrantingVoters []int32
	// Continues is nil unless this epoch continues the log of other controllers. It is YAKt's addition to the schema.
	Continues *Continuation

	// version is the schema version at the start of the body. Writers use 0, but Apache's reader accepts others.
	version int16
}

// SnapshotHeader is the first record of a checkpoint file.
type SnapshotHeader struct {
	// LastContainedLogTimestamp is the time of the last batch that the checkpoint replaces, in milliseconds since
	// the Unix epoch.
	LastContainedLogTimestamp int64
	// Continues is the latest continuation in the log that the checkpoint replaces, or nil. It is YAKt's addition to
	// the schema.
	Continues *Continuation
}

// SnapshotFooter is the last record of a checkpoint file.
type SnapshotFooter struct{}

// KRaftVersion sets the finalized kraft.version.
type KRaftVersion struct {
	Version int16
}

// Voter is one member of the quorum.
type Voter struct {
	ID          int32
	DirectoryID UUID
	Endpoints   []VoterEndpoint
	// MinKRaft is the lowest kraft.version that the voter supports.
	MinKRaft int16
	// MaxKRaft is the highest kraft.version that the voter supports.
	MaxKRaft int16
}

// Endpoint returns the voter's endpoint with this name. If there is none, it returns the first one,
// unless exact is set.
func (v *Voter) Endpoint(name string, exact bool) (VoterEndpoint, bool) {
	for _, endpoint := range v.Endpoints {
		if endpoint.Name == name {
			return endpoint, true
		}
	}

	if exact || len(v.Endpoints) == 0 {
		return VoterEndpoint{}, false
	}
	return v.Endpoints[0], true
}

// VoterEndpoint is one listener of a voter.
type VoterEndpoint struct {
	Name string
	Host string
	Port uint16
}

// KRaftVoters sets the members of the quorum.
type KRaftVoters struct {
	Voters []Voter
}

// Address returns a voter's first endpoint as host:port. It returns false if the set has none for
// this id. The set can be nil.
func (r *KRaftVoters) Address(id int32) (string, bool) {
	if r == nil {
		return "", false
	}

	for _, voter := range r.Voters {
		if voter.ID == id && len(voter.Endpoints) > 0 {
			first := voter.Endpoints[0]
			port := strconv.Itoa(int(first.Port))
			return net.JoinHostPort(first.Host, port), true
		}
	}
	return "", false
}

// ControlType implements ControlRecord.
func (*LeaderChange) ControlType() ControlType { return ControlLeaderChange }

// ControlType implements ControlRecord.
func (*SnapshotHeader) ControlType() ControlType { return ControlSnapshotHeader }

// ControlType implements ControlRecord.
func (*SnapshotFooter) ControlType() ControlType { return ControlSnapshotFooter }

// ControlType implements ControlRecord.
func (*KRaftVersion) ControlType() ControlType { return ControlKRaftVersion }

// ControlType implements ControlRecord.
func (*KRaftVoters) ControlType() ControlType { return ControlKRaftVoters }

// controlTypes describes each type of control record.
var controlTypes = map[ControlType]struct {
	// name is the name of the type in Apache Kafka.
	name string
	// new returns an empty record. It is nil for a type that the metadata log does not have.
	new func() ControlRecord
}{
	controlAbort:          {"ABORT", nil},
	controlCommit:         {"COMMIT", nil},
	ControlLeaderChange:   {"LEADER_CHANGE", func() ControlRecord { return new(LeaderChange) }},
	ControlSnapshotHeader: {"SNAPSHOT_HEADER", func() ControlRecord { return new(SnapshotHeader) }},
	ControlSnapshotFooter: {"SNAPSHOT_FOOTER", func() ControlRecord { return new(SnapshotFooter) }},
	ControlKRaftVersion:   {"KRAFT_VERSION", func() ControlRecord { return new(KRaftVersion) }},
	ControlKRaftVoters:    {"KRAFT_VOTERS", func() ControlRecord { return new(KRaftVoters) }},
}

// String returns Apache's name of the type.
func (t ControlType) String() string {
	if description, ok := controlTypes[t]; ok {
		return description.name
	}
	return "UNKNOWN"
}

// newControlRecord returns an empty record. It fails for a type that the metadata log does not have.
func newControlRecord(t ControlType) (ControlRecord, error) {
	create := controlTypes[t].new
	if create == nil {
		return nil, fmt.Errorf("records: the metadata log has no control records of type %d (%v)", int16(t), t)
	}
	return create(), nil
}

// The body of each control record begins with its own schema version.
const (
	// controlVersion is the only version that Kafka 4.3.0 writes and reads.
	controlVersion = 0
	// highestLeaderChangeVersion is a version of LeaderChange with directory ids, which Kafka does not use.
	highestLeaderChangeVersion = 1
)

func (r *LeaderChange) fields(c *codec) {
	c.int16("version", &r.version)
	c.int32("leaderId", &r.LeaderID)
	c.voterIDs("voters", &r.Voters)
	c.voterIDs("grantingVoters", &r.GrantingVoters)
	c.continuations(&r.Continues)

	if r.version > highestLeaderChangeVersion {
		c.fail("version", "is %d; the highest known is 1", r.version)
	}
}

func (r *SnapshotHeader) fields(c *codec) {
	c.bodyVersion()
	c.int64("lastContainedLogTimestamp", &r.LastContainedLogTimestamp)
	c.continuations(&r.Continues)
}

func (r *SnapshotFooter) fields(c *codec) { c.bodyVersion() }

func (r *KRaftVersion) fields(c *codec) {
	c.bodyVersion()
	c.int16("kRaftVersion", &r.Version)
}

func (r *KRaftVoters) fields(c *codec) {
	c.bodyVersion()
	structs(c, "voters", &r.Voters)
}

func (v *Voter) fields(c *codec) {
	c.int32("voterId", &v.ID)
	c.uuid("voterDirectoryId", &v.DirectoryID)
	structs(c, "endpoints", &v.Endpoints)
	c.nestedStruct("kRaftVersionFeature", (*voterFeature)(v))
}

// voterFeature is a view of a Voter that lists only its range of kraft.version. That is a separate struct on disk.
type voterFeature Voter

func (v *voterFeature) fields(c *codec) {
	c.int16("minSupportedVersion", &v.MinKRaft)
	c.int16("maxSupportedVersion", &v.MaxKRaft)
}

func (e *VoterEndpoint) fields(c *codec) {
	c.string("name", &e.Name)
	c.string("host", &e.Host)
	c.uint16("port", &e.Port)
}

// voterRef is the struct in which a LeaderChange on disk wraps the id of each voter.
type voterRef struct{ id int32 }

func (v *voterRef) fields(c *codec) { c.int32("voterId", &v.id) }

// voterIDs codes a list of node ids, which is a list of voterRefs on disk.
func (c *codec) voterIDs(name string, field *[]int32) {
	// The list is no tagged field, so it has no part in the walks for those.
	if c.mode == writingTags || c.mode == readingTags {
		return
	}

	var refs []voterRef
	for _, id := range *field {
		refs = append(refs, voterRef{id: id})
	}
	structs(c, name, &refs)

	// Only these modes change the record. In the others, further goroutines may be reading it.
	if c.mode == reading {
		*field = nil
		for _, ref := range refs {
			*field = append(*field, ref.id)
		}
	}
}

// bodyVersion codes the schema version of a control record that has no other than controlVersion. It writes that
// one, and fails if it reads a later one.
func (c *codec) bodyVersion() {
	version := int16(controlVersion)
	c.int16("version", &version)
	if version > controlVersion {
		c.fail("version", "is %d; the highest known is 0", version)
	}
}
