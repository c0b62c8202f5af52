package records

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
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

// ControlRecord is one control record of the metadata log: a pointer to one of the types below
// (KIP-595, KIP-630, KIP-853).
type ControlRecord interface {
	// ControlType returns Kafka's number for the record type.
	ControlType() ControlType
}

// LeaderChange is the first record of a leader's epoch. Brokers read only its schema version 0.
type LeaderChange struct {
	LeaderID       int32
	Voters         []int32
	GrantingVoters []int32
	Continues      *Continuation // nil unless this epoch continues the log of other controllers

	version int16 // in the body; writers use 0, but Apache's reader accepts others
}

// SnapshotHeader is the first record of a checkpoint file.
type SnapshotHeader struct {
	LastContainedLogTimestamp int64         // ms since the Unix epoch
	Continues                 *Continuation // the latest one in the log that the checkpoint replaces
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
	MinKRaft    int16 // the range of kraft.version that the voter supports
	MaxKRaft    int16
}

// Endpoint returns the voter's endpoint with this name. If there is none, it returns the first one,
// unless exact is set.
func (v *Voter) Endpoint(name string, exact bool) (VoterEndpoint, bool) {
	for _, e := range v.Endpoints {
		if e.Name == name {
			return e, true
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
	for _, v := range r.Voters {
		if v.ID == id && len(v.Endpoints) > 0 {
			first := v.Endpoints[0]
			return net.JoinHostPort(first.Host, strconv.Itoa(int(first.Port))), true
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
	name string               // as in Apache Kafka
	new  func() ControlRecord // nil: the metadata log does not have it
}{
	0:                     {"ABORT", nil},
	1:                     {"COMMIT", nil},
	ControlLeaderChange:   {"LEADER_CHANGE", func() ControlRecord { return new(LeaderChange) }},
	ControlSnapshotHeader: {"SNAPSHOT_HEADER", func() ControlRecord { return new(SnapshotHeader) }},
	ControlSnapshotFooter: {"SNAPSHOT_FOOTER", func() ControlRecord { return new(SnapshotFooter) }},
	ControlKRaftVersion:   {"KRAFT_VERSION", func() ControlRecord { return new(KRaftVersion) }},
	ControlKRaftVoters:    {"KRAFT_VOTERS", func() ControlRecord { return new(KRaftVoters) }},
}

// String returns Apache's name of the type.
func (t ControlType) String() string { return cmp.Or(controlTypes[t].name, "UNKNOWN") }

// newControlRecord returns an empty record. It fails for a type that the metadata log does not have.
func newControlRecord(t ControlType) (ControlRecord, error) {
	if create := controlTypes[t].new; create != nil {
		return create(), nil
	}
	return nil, fmt.Errorf("records: the metadata log has no control records of type %d (%v)", int16(t), t)
}

// Each body begins with its own schema version. Kafka 4.3.0 writes and reads only version 0.
// LeaderChange has a version 1 with directory ids, which Kafka does not use.

func (r *LeaderChange) fields(c *codec) {
	c.int16("version", &r.version)
	c.int32("leaderId", &r.LeaderID)
	c.voterIDs("voters", &r.Voters)
	c.voterIDs("grantingVoters", &r.GrantingVoters)
	c.continuations(&r.Continues)
	if r.version > 1 {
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

// voterFeature is the part of a Voter that is a separate struct on disk.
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

// voterRef is a voter in a LeaderChange on disk.
type voterRef struct{ id int32 }

func (v *voterRef) fields(c *codec) { c.int32("voterId", &v.id) }

// voterIDs codes a list of ids, which is a list of voterRefs on disk.
func (c *codec) voterIDs(name string, p *[]int32) {
	if c.mode == writingTags || c.mode == readingTags {
		return
	}
	var refs []voterRef
	for _, id := range *p {
		refs = append(refs, voterRef{id})
	}
	structs(c, name, &refs)
	if c.mode == reading || c.mode == parsing {
		*p = nil
		for _, v := range refs {
			*p = append(*p, v.id)
		}
	}
}

// bodyVersion codes the schema version at the start of a control record's body. Only 0 exists.
func (c *codec) bodyVersion() {
	var v int16
	c.int16("version", &v)
	if v > 0 {
		c.fail("version", "is %d; the highest known is 0", v)
	}
}

// controlKeySize is the size of a control record's key: int16 version 0, int16 type.
const controlKeySize = 4

// ParseControlKey returns the type in a control record's key. Like Apache's reader, it accepts
// later versions of the key and ignores bytes after it.
func ParseControlKey(key []byte) (ControlType, error) {
	if len(key) < controlKeySize {
		return 0, fmt.Errorf("records: a control record's key has %d bytes, not %d", len(key), controlKeySize)
	}
	if v := int16(binary.BigEndian.Uint16(key)); v < 0 {
		return 0, fmt.Errorf("records: a control record's key has version %d", v)
	}
	return ControlType(binary.BigEndian.Uint16(key[2:])), nil
}

// AppendControlKey appends the key of a control record.
func AppendControlKey(dst []byte, t ControlType) []byte {
	return binary.BigEndian.AppendUint16(append(dst, 0, 0), uint16(t))
}

// AppendControl appends the value of a control record. Unlike a metadata record, it has no frame.
func AppendControl(dst []byte, r ControlRecord) ([]byte, error) {
	c := newCodec()
	defer c.free()
	c.output = dst
	if err := c.appendControl(r); err != nil {
		return dst, err
	}
	return c.output, nil
}

func (c *codec) appendControl(r ControlRecord) error {
	f, ok := r.(fieldLister)
	if !ok {
		return fmt.Errorf("records: %T is not a control record", r)
	}
	c.begin(0)
	c.write(f)
	if c.err != nil {
		return fmt.Errorf("records: %v: %w", r.ControlType(), c.err)
	}
	return nil
}

// ReadControl reads a control record from its key and value, like Apache's raft reader. It fails
// for types that the metadata log does not have, and ignores bytes after the value.
func ReadControl(key, value []byte) (ControlRecord, error) {
	t, err := ParseControlKey(key)
	if err != nil {
		return nil, err
	}
	r, err := newControlRecord(t)
	if err != nil {
		return nil, err
	}
	c := newCodec()
	defer c.free()
	c.begin(0)
	c.input = value
	c.read(r.(fieldLister))
	if c.err != nil {
		return nil, fmt.Errorf("records: %v: %w", t, c.err)
	}
	return r, nil
}

// ReadControlStrict reads a control record. It fails if AppendControl would write it differently.
func ReadControlStrict(key, value []byte) (ControlRecord, error) {
	r, err := ReadControl(key, value)
	if err != nil {
		return nil, err
	}
	if lc, ok := r.(*LeaderChange); ok && lc.version != 0 {
		return nil, fmt.Errorf("records: LEADER_CHANGE has version %d, not 0", lc.version)
	}
	again, err := AppendControl(nil, r)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(again, value) || !bytes.Equal(AppendControlKey(nil, r.ControlType()), key) {
		return nil, fmt.Errorf("records: %v: %w", r.ControlType(), errNotCanonical)
	}
	return r, nil
}

var errNotCanonical = errors.New("the bytes differ from those of Kafka's writer")

// LeaderChange returns the LeaderChange record at the start of the batch, or nil.
func (b Batch) LeaderChange() *LeaderChange {
	if !b.Control() {
		return nil
	}
	all, err := b.DecodeControl()
	if err != nil || len(all) == 0 {
		return nil
	}
	c, _ := all[0].(*LeaderChange)
	return c
}

// KRaftVoters returns the last KRaftVoters record of the batch, or nil.
func (b Batch) KRaftVoters() (last *KRaftVoters) {
	if !b.Control() {
		return nil
	}
	all, _ := b.DecodeControl() // an unknown control record cannot be KRaftVoters
	for _, c := range all {
		if v, ok := c.(*KRaftVoters); ok {
			last = v
		}
	}
	return last
}
