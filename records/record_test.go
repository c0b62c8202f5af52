package records

import (
	"bytes"
	"cmp"
	"math"
	"reflect"
	"strings"
	"testing"

	"yakt/integration/harness/tier"
)

func TestWriterRefusesValuesThatTheVersionHasNoFieldFor(t *testing.T) {
	for _, c := range []struct {
		r     Record
		since int16
	}{
		{&RegisterBroker{InControlledShutdown: true}, 1},
		{&RegisterBroker{IsMigratingZkBroker: true}, 2},
		{&RegisterBroker{LogDirs: make([]UUID, 1)}, 3},
		{&RegisterBroker{CordonedLogDirs: []UUID{}}, 4},
		{&Partition{Directories: make([]UUID, 1)}, 1},
		{&Partition{EligibleLeaderReplicas: []int32{1}}, 2},
		{&Partition{LastKnownELR: []int32{}}, 2},
		{&PartitionChange{Directories: []UUID{}}, 1},
		{&PartitionChange{EligibleLeaderReplicas: []int32{}}, 2},
		{&PartitionChange{LastKnownELR: []int32{1}}, 2},
		{&BrokerRegistrationChange{InControlledShutdown: 1}, 1},
		{&BrokerRegistrationChange{LogDirs: make([]UUID, 1)}, 2},
		{&BrokerRegistrationChange{CordonedLogDirs: []UUID{}}, 3},
	} {
		highest := HighestVersion(c.r.APIKey())
		for v := range highest + 2 {
			dst := []byte("kept")
			got, err := AppendRecord(dst, c.r, v)
			if want := v >= c.since && v <= highest; (err == nil) != want {
				t.Errorf("%v %+v version %d: %v", c.r.APIKey(), c.r, v, err)
			}
			if err != nil && string(got) != "kept" {
				t.Errorf("%q returned with an error", got)
			}
			if _, jsonErr := AppendJSON(nil, c.r, v); (jsonErr == nil) != (err == nil) {
				t.Errorf("%v %+v version %d to JSON: %v", c.r.APIKey(), c.r, v, jsonErr)
			}
		}
	}
}

func TestWriterRefusesStringsThatReadersWouldChange(t *testing.T) {
	long, broken := strings.Repeat("x", maxStringBytes+1), "caf\xe9"
	for _, r := range []Record{
		&Topic{Name: long},
		&Topic{Name: broken},
		&Config{Value: &long},
		&Config{Value: &broken},
		&BeginTransaction{Name: &broken},
		&DelegationToken{Renewers: []string{"ok", broken}},
		&RegisterController{EndPoints: []Endpoint{{Host: long}}},
	} {
		if _, err := AppendRecord(nil, r, 0); err == nil {
			t.Errorf("%v: written", r.APIKey())
		}
	}
	if _, err := AppendRecord(nil, &Topic{Name: long[1:]}, 0); err != nil {
		t.Error(err)
	}
}

func TestWriterRefusesUnknownTagsThatReadersWouldChange(t *testing.T) {
	for _, tags := range [][]UnknownTag{
		{{Tag: 5}, {Tag: 5}}, {{Tag: 6}, {Tag: 5}}, {{Tag: 1 << 31}}, {{Tag: math.MaxUint32}}, {{Tag: 2}},
	} {
		if _, err := AppendRecord(nil, &Partition{Unknown: tags}, 2); err == nil {
			t.Errorf("%v: written", tags)
		}
	}
	// Unknown tags between the known ones and after them.
	r := &PartitionChange{Leader: 3, LeaderRecoveryState: -1, LastKnownELR: []int32{1}, Directories: []UUID{},
		Unknown: []UnknownTag{{Tag: 9, Data: []byte{1}}, {Tag: 40, Data: []byte{}}}}
	value, err := AppendRecord(nil, r, 2)
	if err != nil {
		t.Fatal(err)
	}
	if again, _, err := ReadRecordStrict(value); err != nil || !reflect.DeepEqual(again, r) {
		t.Errorf("%+v, %v", again, err)
	}
}

func TestNestedUnknownTagsAreKept(t *testing.T) {
	r := &RegisterController{
		EndPoints: []Endpoint{{Name: "a", Unknown: []UnknownTag{{Tag: 7, Data: []byte{1, 2}}}}},
		Features:  []FeatureRange{{Name: "f"}},
		Unknown:   []UnknownTag{{Tag: 0, Data: []byte{3}}},
	}
	value, err := AppendRecord(nil, r, 0)
	if err != nil {
		t.Fatal(err)
	}
	again, _, err := ReadRecordStrict(value)
	if err != nil || !reflect.DeepEqual(again, r) {
		t.Errorf("%+v, %v", again, err)
	}
}

func TestRecordDoesNotReferToItsInput(t *testing.T) {
	for i, v := range recordVectors(t) {
		value := bytes.Clone(v.Hex)
		r, version, err := ReadRecord(value)
		if err != nil {
			t.Fatal(err)
		}
		for i := range value {
			value[i] = 0xaa
		}
		if again, err := AppendRecord(nil, r, version); err != nil || !bytes.Equal(again, v.Hex) {
			t.Errorf("line %d: changed with its input: %v", i+1, err)
		}
	}
}

func TestWritingAllocatesNothing(t *testing.T) {
	if raceEnabled {
		tier.Lacks(t, tier.Feature, "a build without the race detector, which drops objects from pools")
	}
	buf := make([]byte, 0, 4096)
	for name, r := range benchRecords() {
		version := VersionOf(r, LatestMetadataVersion)
		if n := testing.AllocsPerRun(100, func() {
			var err error
			if buf, err = AppendRecord(buf[:0], r, version); err != nil {
				t.Fatal(err)
			}
		}); n > 0 {
			t.Errorf("%s: %v allocations", name, n)
		}
	}
}

// allKeys returns the keys of all record types, in ascending order.
func allKeys() []Key {
	var keys []Key
	for k := range Key(len(recordTypes)) {
		if k.known() {
			keys = append(keys, k)
		}
	}
	return keys
}

func TestKeysAndNames(t *testing.T) {
	if len(allKeys()) != 27 {
		t.Errorf("%d types", len(allKeys()))
	}
	for _, k := range allKeys() {
		r := recordTypes[k].new()
		if r.APIKey() != k || !strings.HasSuffix(k.String(), "Record") {
			t.Errorf("%v: %v", k, r)
		}
	}
	for _, k := range []Key{6, 13, 16, 30, 65535} {
		if k.known() || HighestVersion(k) != -1 {
			t.Errorf("%d is known", k)
		}
	}
	if r := recordTypes[KeyPartitionChange].new(); !reflect.DeepEqual(r, NewPartitionChange(ZeroUUID, 0)) {
		t.Errorf("%+v", r)
	}
}

func TestUUIDText(t *testing.T) {
	for text, id := range map[string]UUID{
		"AAAAAAAAAAAAAAAAAAAAAA":   ZeroUUID,
		"AAAAAAAAAAAAAAAAAAAAAQ":   MetadataTopicID,
		"AAAAAAAAAAAAAAAAAAAAAg":   DirectoryLost,
		"AAAAAAAAAAAAAAAAAAAAAQ==": MetadataTopicID,
		"AAAAAAAAAAAAAAAAAAAAAR":   MetadataTopicID, // surplus bits are ignored
		"1GgEfXkLRLKbSvP2HECzhQ":   UUID([]byte("\xd4\x68\x04\x7d\x79\x0b\x44\xb2\x9b\x4a\xf3\xf6\x1c\x40\xb3\x85")),
		"_____________________w":   UUID(bytes.Repeat([]byte{0xff}, 16)),
	} {
		var u UUID
		if err := u.UnmarshalText([]byte(text)); err != nil || u != id {
			t.Errorf("%s: %v, %v", text, u, err)
		}
		if back, err := ParseUUID(id.String()); err != nil || back != id {
			t.Errorf("%s: %v, %v", id, back, err)
		}
	}
	for _, text := range []string{
		"", "AAAA",
		"AAAAAAAAAAAAAAAAAAAAA", "AAAAAAAAAAAAAAAAAAAAAAA", "AAAAAAAAAAAAAAAAAAAAAAAA",
		"AAAAAAAAAAAAAAAAAAAAAA=", "AAAAAAAAAAAAAAAAAAAAAA===", "AAAAAAAAAAAAAAAAAAAA==",
		"AAAAAAAAAAAAAAAAAAAA+A", "AAAAAAAAAAAAAAAAAAAA/A",
		"AAAAAAAAAAAAAAAAAAAA\nA", "AAAAAAAAAAAAAAAAAAAA\n\n",
	} {
		if u, err := ParseUUID(text); err == nil {
			t.Errorf("%q: %v", text, u)
		}
	}
}

// counting is a repeating source of bytes. Some of its ids would begin with '-'.
type counting byte

func (c *counting) Read(b []byte) (int, error) {
	for i := range b {
		*c += 37
		b[i] = byte(*c)
	}
	return len(b), nil
}

func TestRandomUUIDsAreUsable(t *testing.T) {
	var source counting
	for range 1000 {
		u := RandomUUID(&source)
		// Reserved ids have 0 in these bits, so the version also excludes them.
		if u.String()[0] == '-' || u[6]>>4 != 4 || u[8]>>6 != 2 {
			t.Fatal(u)
		}
	}
}

func TestUUIDsCompareAsSignedHalves(t *testing.T) {
	ordered := []UUID{{0: 0x80}, {0: 0xff}, {8: 0x80}, {8: 0xff}, {}, {15: 1}, {7: 1, 8: 0x80}, {7: 1}, {0: 0x7f}}
	for i, a := range ordered {
		for j, b := range ordered {
			if got := a.Compare(b); got != cmp.Compare(i, j) {
				t.Errorf("%x and %x: %d", a[:], b[:], got)
			}
		}
	}
}
