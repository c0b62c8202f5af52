package records

// This file writes and reads the key and the value of a control record; control.go has the types. The key names the
// type, as in Kafka's class ControlRecordType:
//
//	int16 version of the key, 0 | int16 type
//
// The value is just the record's fields, which the codec of codec.go handles.

import (
	"bytes"
	"encoding/binary"
	"fmt"
)

const (
	// atControlType is the position of the type in a control record's key.
	atControlType = 2
	// controlKeySize is the size of that key in bytes.
	controlKeySize = 4
)

// parseControlKey returns the type in a control record's key. Like Apache's reader, it accepts
// later versions of the key and ignores bytes after it.
func parseControlKey(key []byte) (ControlType, error) {
	if len(key) < controlKeySize {
		return 0, fmt.Errorf("records: a control record's key has %d bytes, not %d", len(key), controlKeySize)
	}

	version := int16(binary.BigEndian.Uint16(key))
	if version < 0 {
		return 0, fmt.Errorf("records: a control record's key has version %d", version)
	}
	return ControlType(binary.BigEndian.Uint16(key[atControlType:])), nil
}

// appendControlKey appends the key of a control record.
func appendControlKey(dst []byte, t ControlType) []byte {
	dst = append(dst, 0, 0) // These two bytes are the version of the key.
	return binary.BigEndian.AppendUint16(dst, uint16(t))
}

// appendControl appends the value of a control record. Unlike a metadata record, it has no frame.
func appendControl(dst []byte, r ControlRecord) ([]byte, error) {
	c := newCodec()
	defer c.free()

	c.output = dst
	if err := c.appendControl(r); err != nil {
		return dst, err
	}
	return c.output, nil
}

// appendControl appends the value of a control record to the codec's output. After an error, the output can end with
// a part of the value.
func (c *codec) appendControl(r ControlRecord) error {
	c.begin(controlVersion)
	c.write(r)
	if c.err != nil {
		return fmt.Errorf("records: %v: %w", r.ControlType(), c.err)
	}
	return nil
}

// ReadControl reads a control record from its key and value, like Apache's raft reader. It fails
// for types that the metadata log does not have, and ignores bytes after the value.
func ReadControl(key, value []byte) (ControlRecord, error) {
	controlType, err := parseControlKey(key)
	if err != nil {
		return nil, err
	}
	record, err := newControlRecord(controlType)
	if err != nil {
		return nil, err
	}

	c := newCodec()
	defer c.free()

	c.begin(controlVersion)
	c.input = value
	c.read(record)
	if c.err != nil {
		return nil, fmt.Errorf("records: %v: %w", controlType, c.err)
	}
	return record, nil
}

// readControlStrict reads a control record. It fails if appendControl would write it differently.
func readControlStrict(key, value []byte) (ControlRecord, error) {
	record, err := ReadControl(key, value)
	if err != nil {
		return nil, err
	}

	// A LeaderChange is written with the version that was read, so the comparison below would accept any.
	change, isLeaderChange := record.(*LeaderChange)
	if isLeaderChange && change.version != controlVersion {
		return nil, fmt.Errorf("records: LEADER_CHANGE has version %d, not 0", change.version)
	}

	canonicalValue, err := appendControl(nil, record)
	if err != nil {
		return nil, err
	}
	canonicalKey := appendControlKey(nil, record.ControlType())
	if !bytes.Equal(canonicalValue, value) || !bytes.Equal(canonicalKey, key) {
		return nil, fmt.Errorf("records: %v: %w", record.ControlType(), errNotCanonical)
	}
	return record, nil
}
