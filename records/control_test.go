package records

import (
	"bytes"
	"encoding/hex"
	"reflect"
	"strings"
	"testing"
)

func TestOddControlKeysAreReadAsInApache(t *testing.T) {
	readVectors(t, "invalid.jsonl", func(line int, v invalidVector) {
		if v.Kind != "control-key" {
			return
		}
		typ, err := parseControlKey(v.Hex)
		if (err == nil) != v.Apache.Accepted {
			t.Errorf("line %d: %s: %v, Apache accepts: %v", line, v.Case, err, v.Apache.Accepted)
		} else if err == nil && typ.String() != v.Apache.Type {
			t.Errorf("line %d: %s: %v, want %s", line, v.Case, typ, v.Apache.Type)
		}
		if _, unknown := newControlRecord(typ); unknown != nil && err == nil {
			if _, err := ReadControl(v.Hex, []byte{0, 0, 0}); err == nil {
				t.Errorf("line %d: %s: accepted a value", line, v.Case)
			}
		}
	})
}

func TestOddControlValuesAreReadAsInApache(t *testing.T) {
	types := map[string]ControlType{}
	for t := ControlType(0); t < 10; t++ {
		types[t.String()] = t
	}
	readVectors(t, "invalid.jsonl", func(line int, v invalidVector) {
		name, ok := strings.CutPrefix(v.Kind, "control-value/")
		if !ok {
			return
		}
		r, err := ReadControl(appendControlKey(nil, types[name]), v.Hex)
		// Only Apache accepts a version above the highest known one.
		if want := v.Apache.Accepted && v.Case != "SnapshotHeader version 1"; (err == nil) != want {
			t.Errorf("line %d: %s: %v, Apache accepts: %v", line, v.Case, err, v.Apache.Accepted)
			return
		}
		if err != nil {
			return
		}
		if printed, err := AppendControlJSON(nil, r); err != nil || !sameJSON(t, printed, v.Apache.JSON) {
			t.Errorf("line %d: %s: %v %s, want %s", line, v.Case, err, printed, v.Apache.JSON)
		}
	})
}

func TestLeaderChangeOfVersionOneIsRefused(t *testing.T) {
	key := appendControlKey(nil, ControlLeaderChange)
	v0, _ := hex.DecodeString("00000000000102000000010002000000010000")
	r, err := ReadControl(key, v0)
	if err != nil || !reflect.DeepEqual(r, &LeaderChange{LeaderID: 1, Voters: []int32{1}, GrantingVoters: []int32{1}}) {
		t.Fatalf("%v, %v", r, err)
	}
	// Version 1 of the schema adds a directory id to each voter. Kafka never writes it.
	const id = "9f1c2d3e4f504a6b8c9daebfc0d1e2f3"
	v1, _ := hex.DecodeString("0001" + "00000001" + "0200000001" + id + "00" + "0200000001" + id + "00" + "00")
	if r, err := ReadControl(key, v1); err == nil {
		t.Errorf("accepted as %v", r)
	}
	inner, _ := hex.DecodeString("00010000000102000000010002000000010000")
	if _, err := readControlStrict(key, inner); err == nil {
		t.Error("the strict reader accepts an inner version of 1")
	}
	if _, err := readControlStrict(key, v0); err != nil {
		t.Error(err)
	}
}

func TestOnlyTheStrictReaderRefusesBytesAfterAControlValue(t *testing.T) {
	key := appendControlKey(nil, ControlKRaftVersion)
	value, err := appendControl(nil, &KRaftVersion{Version: 1})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ key, value []byte }{
		{key, append(bytes.Clone(value), 1, 2)},
		{append(bytes.Clone(key), 9), value},
		{[]byte{0, 1, 0, 5}, value},
	} {
		if r, err := ReadControl(c.key, c.value); err != nil || !reflect.DeepEqual(r, &KRaftVersion{Version: 1}) {
			t.Errorf("%x %x: %v, %v", c.key, c.value, r, err)
		}
		if _, err := readControlStrict(c.key, c.value); err == nil {
			t.Errorf("%x %x: accepted by the strict reader", c.key, c.value)
		}
	}
}
