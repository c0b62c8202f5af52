package records

import (
	"bytes"
	"reflect"
	"testing"
)

func TestApachesJSONIsParsedToApachesBytes(t *testing.T) {
	for i, v := range recordVectors(t) {
		parsed, err := UnmarshalJSON(v.APIKey, v.Version, v.JSON)
		if err != nil {
			t.Errorf("line %d: %v", i+1, err)
			continue
		}
		*unknownTagsOf(parsed) = v.unknown()
		if value, err := AppendRecord(nil, parsed, v.Version); err != nil || !bytes.Equal(value, v.Hex) {
			t.Errorf("line %d: %v\n got %.300x\nwant %.300x", i+1, err, value, v.Hex)
		}
		read, _, _ := ReadRecord(v.Hex)
		if !reflect.DeepEqual(parsed, read) && !bytes.Contains(v.JSON, []byte("NaN")) {
			t.Errorf("line %d: parsed %#v, read %#v", i+1, parsed, read)
		}
		if text, err := AppendJSON(nil, parsed, v.Version); err != nil || !sameJSON(t, text, v.JSON) {
			t.Errorf("line %d: %v\n got %.300s\nwant %.300s", i+1, err, text, v.JSON)
		}
	}
}

func TestControlRecordsAreParsedFromTheirJSON(t *testing.T) {
	voter := Voter{ID: 1, DirectoryID: UUID{3: 4}, Endpoints: []VoterEndpoint{{Name: "A", Host: "h", Port: 65535}}}
	for _, r := range []ControlRecord{
		&LeaderChange{LeaderID: 1, Voters: []int32{1, 2}, GrantingVoters: []int32{2}},
		&SnapshotHeader{LastContainedLogTimestamp: 1 << 60},
		&SnapshotFooter{},
		&KRaftVersion{Version: 1},
		&KRaftVoters{Voters: []Voter{voter}},
	} {
		text, err := AppendControlJSON(nil, r)
		if err != nil {
			t.Fatal(err)
		}
		if parsed, err := unmarshalControlJSON(r.ControlType(), text); err != nil || !reflect.DeepEqual(parsed, r) {
			t.Errorf("%s: %+v, %v", text, parsed, err)
		}
	}
}

func TestJSONOfTheWrongShapeIsRefused(t *testing.T) {
	topic := `{"name":"t","topicId":"AAAAAAAAAAAAAAAAAAAAAA"}`
	if _, err := UnmarshalJSON(KeyTopic, 0, []byte(" "+topic+"\n")); err != nil {
		t.Error(err)
	}
	controller := func(port string) string {
		return `{"controllerId":1,"incarnationId":"AAAAAAAAAAAAAAAAAAAAAA","zkMigrationReady":false,"features":[],` +
			`"endPoints":[{"name":"a","host":"b","port":` + port + `,"securityProtocol":0}]}`
	}
	if _, err := UnmarshalJSON(KeyRegisterController, 0, []byte(controller("65535"))); err != nil {
		t.Error(err)
	}
	for _, c := range []struct {
		k       Key
		version int16
		text    string
	}{
		{KeyTopic, 1, topic},
		{6, 0, `{}`},
		{KeyTopic, 0, topic + "x"},
		{KeyTopic, 0, ``},
		{KeyTopic, 0, `null`},
		{KeyTopic, 0, `[]`},
		{KeyTopic, 0, `{"name":"t"}`},
		{KeyTopic, 0, `{"name":null,"topicId":"AAAAAAAAAAAAAAAAAAAAAA"}`},
		{KeyTopic, 0, `{"name":1,"topicId":"AAAAAAAAAAAAAAAAAAAAAA"}`},
		{KeyTopic, 0, `{"name":"t","topicId":"AAAA"}`},
		{KeyTopic, 0, `{"name":"t","topicId":"AAAAAAAAAAAAAAAAAAAAAA","more":1}`},
		{KeyFeatureLevel, 0, `{"name":"f","featureLevel":32768}`},
		{KeyFeatureLevel, 0, `{"name":"f","featureLevel":1.5}`},
		{KeyFeatureLevel, 0, `{"name":"f","featureLevel":"1"}`},
		{KeyUnregisterBroker, 0, `{"brokerId":1,"brokerEpoch":9223372036854775808}`},
		{KeyClientQuota, 0, `{"entity":null,"key":"k","value":1,"remove":false}`},
		{KeyClientQuota, 0, `{"entity":[],"key":"k","value":"one","remove":false}`},
		{KeyClientQuota, 0, `{"entity":[],"key":"k","value":1,"remove":0}`},
		{KeyClientQuota, 0, `{"entity":[1],"key":"k","value":1,"remove":true}`},
		{KeyUserScramCredential, 0,
			`{"name":"u","mechanism":1,"salt":"_","storedKey":"","serverKey":"","iterations":1}`},
		{KeyBrokerRegistrationChange, 0, `{"brokerId":1,"brokerEpoch":1,"inControlledShutdown":1}`},
		{KeyBrokerRegistrationChange, 3, `{"brokerId":1,"brokerEpoch":1,"logDirs":null}`},
		{KeyRegisterController, 0, controller("65536")},
		{KeyRegisterController, 0, controller("-1")},
	} {
		if r, err := UnmarshalJSON(c.k, c.version, []byte(c.text)); err == nil {
			t.Errorf("%v version %d: %s: %+v", c.k, c.version, c.text, r)
		}
	}
	if _, err := unmarshalControlJSON(ControlKRaftVersion, []byte(`{"version":1,"kRaftVersion":1}`)); err == nil {
		t.Error("accepted a later version of a control record")
	}
	if _, err := unmarshalControlJSON(0, []byte(`{}`)); err == nil {
		t.Error("accepted ABORT")
	}
}

// FuzzUnmarshalJSON checks that no text causes a panic, and that an accepted one prints as a text
// that is accepted too.
func FuzzUnmarshalJSON(f *testing.F) {
	seen := map[[2]int16]bool{}
	for _, v := range recordVectors(f) {
		if id := [2]int16{int16(v.APIKey), v.Version}; !seen[id] && len(v.JSON) < 2000 {
			seen[id] = true
			f.Add(uint16(v.APIKey), v.Version, []byte(v.JSON))
		}
	}
	f.Fuzz(func(t *testing.T, key uint16, version int16, text []byte) {
		r, err := UnmarshalJSON(Key(key), version, text)
		if err != nil {
			return
		}
		printed, err := AppendJSON(nil, r, version)
		if err != nil {
			t.Fatal(err)
		}
		again, err := UnmarshalJSON(Key(key), version, printed)
		if err != nil {
			t.Fatal(err)
		}
		if second, err := AppendJSON(nil, again, version); err != nil || !bytes.Equal(second, printed) {
			t.Fatalf("%s becomes %s: %v", printed, second, err)
		}
	})
}

// unmarshalControlJSON reads what AppendControlJSON appends.
func unmarshalControlJSON(t ControlType, data []byte) (ControlRecord, error) {
	r, err := newControlRecord(t)
	if err != nil {
		return nil, err
	}
	if err := unmarshalJSON(r, t, controlVersion, data); err != nil {
		return nil, err
	}
	return r, nil
}
