package httpapi

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/records"
)

var rewrite = flag.Bool("rewrite", false, "write the golden file again")

func id(b byte) records.UUID { return records.UUID{0: 0x10, 15: b} }

func text(s string) *string { return &s }

// fullImage returns an image with an element in every part.
func fullImage() *image.Image {
	e := new(image.Image).Edit()
	e.ReplayControl(&records.LeaderChange{LeaderID: 1, Voters: []int32{1}, GrantingVoters: []int32{1}}, 0)
	e.ReplayControl(&records.KRaftVersion{Version: 1}, 1)
	e.ReplayControl(&records.KRaftVoters{Voters: []records.Voter{{
		ID: 1, DirectoryID: id(1), MaxKRaft: 1,
		Endpoints: []records.VoterEndpoint{{Name: "CONTROLLER", Host: "127.0.0.1", Port: 5010}},
	}}}, 2)
	offset := int64(3)
	for _, r := range []records.Record{
		&records.FeatureLevel{Name: "metadata.version", Level: 30},
		&records.RegisterController{
			ControllerID: 1, IncarnationID: id(2),
			EndPoints: []records.Endpoint{{Name: "CONTROLLER", Host: "127.0.0.1", Port: 5010}},
		},
		&records.RegisterBroker{
			BrokerID: 101, IncarnationID: id(3), BrokerEpoch: 4, Fenced: true, Rack: text("left"),
			LogDirs:   []records.UUID{id(4)},
			EndPoints: []records.Endpoint{{Name: "PLAINTEXT", Host: "127.0.0.1", Port: 9092}},
			Features:  []records.FeatureRange{{Name: "metadata.version", Min: 7, Max: 30}},
		},
		&records.Topic{Name: "a<b", TopicID: id(5)},
		&records.Partition{
			TopicID: id(5), Leader: 101, Replicas: []int32{101}, ISR: []int32{101}, Directories: []records.UUID{id(4)},
		},
		&records.Partition{
			TopicID: id(5), PartitionID: 1, Leader: records.NoLeader, LeaderEpoch: 3, PartitionEpoch: 7,
			Replicas: []int32{101, 102}, ISR: []int32{101}, EligibleLeaderReplicas: []int32{102},
			Directories: []records.UUID{id(4), id(6)},
		},
		&records.Topic{Name: "empty.topic", TopicID: id(7)},
		&records.ProducerIDs{BrokerID: 101, BrokerEpoch: 4, NextProducerID: 1000},
		topicConfig("a<b", "retention.ms", "1000"),
		brokerConfig("listener.name.internal.ssl.keystore.password", "hunter2"),
		&records.ClientQuota{Entity: []records.QuotaEntity{{Type: "user"}}, Key: "producer_byte_rate", Value: 1024},
		&records.AccessControlEntry{
			ID: id(8), ResourceType: 2, ResourceName: "a", PatternType: 3,
			Principal: "User:bob", Host: "*", Operation: 3, PermissionType: 3,
		},
		credential(),
		&records.DelegationToken{
			Owner: "User:bob", Requester: "User:bob", IssueTimestamp: 1, MaxTimestamp: 3, ExpirationTimestamp: 2,
			TokenID: "token",
		},
	} {
		e.Replay(r, offset)
		offset++
	}
	e.Advance(offset, 1, 1_700_000_000_000)
	return e.Image()
}

func topicConfig(topic, name, value string) *records.Config {
	return &records.Config{ResourceType: image.ConfigTopic, ResourceName: topic, Name: name, Value: &value}
}

func brokerConfig(name, value string) *records.Config {
	return &records.Config{ResourceType: image.ConfigBroker, ResourceName: "101", Name: name, Value: &value}
}

func credential() *records.UserScramCredential {
	return &records.UserScramCredential{
		Name: "bob", Mechanism: 1, Iterations: 4096,
		Salt: []byte("salt-hunter2"), StoredKey: []byte("stored-hunter2"), ServerKey: []byte("server-hunter2"),
	}
}

// secrets are parts of the secrets above, in plain text and in base64.
var secrets = []string{"hunter2", "aHVudGVyMg", "c2FsdC1odW50ZXIy", "LWh1bnRlcj", "1odW50ZXIy"}

func TestMetadataMatchesTheGoldenFile(t *testing.T) {
	w := get(serverOf(&fakeController{image: fullImage()}), "/get_metadata")
	if w.Code != 200 || w.Header().Get("Content-Type") != "application/json" {
		t.Fatalf("%d %s", w.Code, w.Header())
	}
	var got bytes.Buffer
	if err := json.Indent(&got, w.Body.Bytes(), "", "  "); err != nil {
		t.Fatalf("%v in %s", err, w.Body)
	}
	const golden = "testdata/get_metadata.json"
	if *rewrite {
		if err := os.WriteFile(golden, got.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got.Bytes(), want) {
		t.Errorf("the response differs from %s (go test -rewrite writes the file again):\n%s", golden, got.Bytes())
	}
}

// A checkpoint does not contain the leader. The log still knows it in the same epoch.
func TestMetadataNamesTheLeaderAfterACheckpoint(t *testing.T) {
	for epoch, want := range map[int32]string{1: `"controllerId":7`, 2: `"controllerId":-1`} {
		e := new(image.Image).Edit()
		e.Replay(&records.FeatureLevel{Name: "metadata.version", Level: 30}, 0)
		e.Advance(1, epoch, 1)
		s := serverOf(&fakeController{image: e.Image(), leader: 7}) // in epoch 1
		if body := get(s, "/get_metadata").Body.String(); !strings.Contains(body, want) {
			t.Errorf("epoch %d: %s", epoch, body)
		}
	}
}

func TestMetadataContainsNoSecrets(t *testing.T) {
	body := get(serverOf(&fakeController{image: fullImage()}), "/get_metadata").Body.String()
	for _, secret := range secrets {
		if strings.Contains(body, secret) {
			t.Errorf("the response contains %q", secret)
		}
	}
}

// Readers can loop over an empty list, but not over null.
func TestMetadataOfAnEmptyClusterHasEmptyLists(t *testing.T) {
	w := get(testServer(nil), "/get_metadata")
	var document map[string]any
	if err := json.Unmarshal(w.Body.Bytes(), &document); err != nil {
		t.Fatalf("%v in %s", err, w.Body)
	}
	for name, value := range document {
		if value == nil {
			t.Errorf("%s is null", name)
		}
	}
	if topics, ok := document["topics"].([]any); !ok || len(topics) != 0 {
		t.Errorf("topics: %v", document["topics"])
	}
}
