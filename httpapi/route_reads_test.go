package httpapi

import (
	"encoding/json"
	"errors"
	"io"
	"iter"
	"net/http"
	"strings"
	"testing"

	"yakt/controller"
	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/integration/harness"
	"yakt/records"
)

// Parts of the responses for fullImage.
const (
	broker101 = `{"brokerId":101,"brokerEpoch":4,"incarnationId":"EAAAAAAAAAAAAAAAAAAAAw","fenced":true,
		"inControlledShutdown":false,"rack":"left",
		"endPoints":[{"name":"PLAINTEXT","host":"127.0.0.1","port":9092,"securityProtocol":0}],
		"features":[{"name":"metadata.version","minSupportedVersion":7,"maxSupportedVersion":30}],
		"logDirs":["EAAAAAAAAAAAAAAAAAAABA"],"cordonedLogDirs":null}`
	partition0 = `"partitionId":0,"leader":101,"leaderEpoch":0,"partitionEpoch":0,"replicas":[101],"isr":[101],
		"addingReplicas":[],"removingReplicas":[],"leaderRecoveryState":0,
		"directories":["EAAAAAAAAAAAAAAAAAAABA"],"eligibleLeaderReplicas":[],"lastKnownElr":[]`
	partition1 = `"partitionId":1,"leader":-1,"leaderEpoch":3,"partitionEpoch":7,"replicas":[101,102],"isr":[101],
		"addingReplicas":[],"removingReplicas":[],"leaderRecoveryState":0,
		"directories":["EAAAAAAAAAAAAAAAAAAABA","EAAAAAAAAAAAAAAAAAAABg"],
		"eligibleLeaderReplicas":[102],"lastKnownElr":[]`
	ofTopicAB = `"topicName":"a<b","topicId":"EAAAAAAAAAAAAAAAAAAABQ",`
	topicAB   = `{"name":"a<b","topicId":"EAAAAAAAAAAAAAAAAAAABQ",
		"partitions":[{` + partition0 + `},{` + partition1 + `}]}`
	emptyTopic = `{"name":"empty.topic","topicId":"EAAAAAAAAAAAAAAAAAAABw","partitions":[]}`
	// quorum starts the responses that contain changes.
	quorum = `"clusterId":"MkU3OEVBNTcwNTJENDM2Qk","controllerId":1,"epoch":1,
		"voters":[{"voterId":1,"voterDirectoryId":"EAAAAAAAAAAAAAAAAAAAAQ",
		"endpoints":[{"name":"CONTROLLER","host":"127.0.0.1","port":5010}]}],`
)

func TestReads(t *testing.T) {
	const (
		partitions = `{"offset":17,"partitions":[{` + ofTopicAB + partition0 + `},{` + ofTopicAB + partition1 + `}]}`
		blocks     = `[{"brokerId":101,"producerIdStart":0,"producerIdLen":1000}]`
	)
	s := serverOf(&fakeController{image: fullImage()})
	for path, want := range map[string]string{
		"/get_all_brokers":                  `{"offset":17,"brokers":[` + broker101 + `]}`,
		"/get_broker/101":                   broker101,
		"/get_topic/a%3cb":                  topicAB,
		"/get_topic/a<b":                    topicAB,
		"/get_topic/empty.topic":            emptyTopic,
		"/get_partitions":                   partitions,
		"/get_partitions?topic=a%3Cb":       partitions,
		"/get_partitions?topic=empty.topic": `{"offset":17,"partitions":[]}`,
		"/get_producer_ids":                 `{"offset":17,"nextProducerId":1000,"blocks":` + blocks + `}`,
	} {
		t.Run(path, func(t *testing.T) { checkJSON(t, get(s, path), 200, want) })
	}
}

func TestReadsOfAnEmptyCluster(t *testing.T) {
	for path, want := range map[string]string{
		"/get_all_brokers":  `{"offset":1,"brokers":[]}`,
		"/get_partitions":   `{"offset":1,"partitions":[]}`,
		"/get_producer_ids": `{"offset":1,"nextProducerId":0,"blocks":[]}`,
	} {
		checkJSON(t, get(testServer(nil), path), 200, want)
	}
}

// An empty response would look like an empty cluster.
func TestNodeWithoutMetadataRefusesReads(t *testing.T) {
	fake := &fakeController{image: new(image.Image), standby: true, leader: 3}
	for message, ready := range map[string]error{
		"node 3":                               nil,
		"no leader is known. Ask another node": errors.New("no leader is known"),
	} {
		s := testServer(func(c *Config) {
			c.Controller = fake
			c.Ready = func() error { return ready }
		})
		for _, route := range routes {
			if route.method != "GET" {
				continue
			}
			w := get(s, route.path)
			detail := checkProblem(t, w, 503)
			if !strings.Contains(detail, "no metadata yet") || !strings.Contains(detail, message) ||
				w.Header().Get("Retry-After") == "" {
				t.Errorf("%s: %q, %v", route.path, detail, w.Header())
			}
		}
	}
	if w := get(serverOf(fake), "/livez"); w.Code != 200 {
		t.Errorf("/livez returned %d", w.Code)
	}
}

func TestStandbyServesReads(t *testing.T) {
	s := serverOf(&fakeController{image: fullImage(), standby: true, leader: -1})
	for _, route := range routes {
		if w := get(s, route.path); route.method == "GET" && w.Code == 503 {
			t.Errorf("%s returned %s", route.path, w.Body)
		}
	}
}

func TestTimestampsAreNumbersOrRFC3339(t *testing.T) {
	for path, want := range map[string]changesRequest{
		"/broker_mgmt/0":                                           {0, 10_000},
		"/broker_mgmt/1784000000123":                               {1784000000123, 10_000},
		"/client_mgmt/1784000000123?limit=5":                       {1784000000123, 5},
		"/broker_mgmt/1784000000":                                  {1783999999999, 10_000},
		"/client_mgmt/1784000000.1255":                             {1784000000124, 10_000},
		"/broker_mgmt/999999999":                                   {999999999, 10_000},
		"/broker_mgmt/100000000000":                                {100000000000, 10_000},
		"/client_mgmt/2026-07-14T03:33:20Z":                        {1784000000000, 10_000},
		"/broker_mgmt/2026-07-14T03:33:20.123Z":                    {1784000000123, 10_000},
		"/broker_mgmt/2026-07-14T03:33:20.1239Z":                   {1784000000123, 10_000},
		"/broker_mgmt/2026-07-14T05:33:20.123+02:00":               {1784000000123, 10_000},
		"/broker_mgmt/2026-07-14T05%3A33%3A20%2B02:00?limit=10000": {1784000000000, 10_000},
	} {
		fake := new(fakeController)
		if w := get(serverOf(fake), path); w.Code != 200 || fake.asked != want {
			t.Errorf("%s: %d, the controller got %+v, want %+v", path, w.Code, fake.asked, want)
		}
	}
}

func TestOldTimestampGetsTheWholeImage(t *testing.T) {
	s := serverOf(&fakeController{
		image:   fullImage(),
		changes: controller.Changes{Image: fullImage(), All: yielding(nil), Next: 1_700_000_000_000},
	})
	var changes struct{ Full json.RawMessage }
	w := get(s, "/broker_mgmt/0")
	if err := json.Unmarshal(w.Body.Bytes(), &changes); err != nil {
		t.Fatalf("%v in %s", err, w.Body)
	}
	if got, want := string(changes.Full)+"\n", get(s, "/get_metadata").Body.String(); got != want {
		t.Errorf("full is %s, and the metadata %s", got, want)
	}
	checkJSON(t, get(s, "/client_mgmt/0"), 200, `{`+quorum+`
		"full":{"clusterId":"MkU3OEVBNTcwNTJENDM2Qk","controllerId":1,"offset":17,"epoch":1,
			"timestamp":1700000000000,"brokers":[],"topics":[`+topicAB+`,`+emptyTopic+`]},
		"changes":[],"timestamp":1700000000000,"more":false}`)
}

// someChanges returns records of all kinds that the responses treat in different ways.
func someChanges() []controller.Change {
	var all []controller.Change
	for i, r := range []records.Record{
		&records.Topic{Name: "t", TopicID: id(5)},
		&records.BrokerRegistrationChange{BrokerID: 101, BrokerEpoch: 4, Fenced: 1},
		&records.BrokerRegistrationChange{BrokerID: 102, BrokerEpoch: 5, Fenced: -1},
		&records.UnregisterBroker{BrokerID: 103, BrokerEpoch: 6},
		&records.UnfenceBroker{ID: 102, Epoch: 5},
		&records.FenceBroker{ID: 101, Epoch: 4},
		&records.ClearELR{},
		&records.NoOp{},
		topicConfig("t", "retention.ms", "1000"),
		brokerConfig("ssl.keystore.password", "hunter2"),
		&records.Config{ResourceType: image.ConfigBroker, ResourceName: "101", Name: "ssl.keystore.password"},
		credential(),
		&records.DelegationToken{Owner: "User:bob", Requester: "User:bob", TokenID: "token"},
		&records.FeatureLevel{Name: "group.version", Level: 1},
		&records.RemoveTopic{TopicID: id(5)},
		brokerConfig("my.plugin.token", "hunter2"),
	} {
		all = append(all, controller.Change{Offset: int64(20 + i), Timestamp: 1_700_000_000_001, Record: r})
	}
	all[1].Version = 1
	return all
}

// yielding returns the changes as a controller does.
func yielding(changes []controller.Change) iter.Seq2[controller.Change, error] {
	return func(yield func(controller.Change, error) bool) {
		for _, c := range changes {
			if !yield(c, nil) {
				return
			}
		}
	}
}

// changingController returns a controller with someChanges. Its image also has broker 102,
// unfenced.
func changingController() *fakeController {
	e := fullImage().Edit()
	e.Replay(&records.RegisterBroker{
		BrokerID: 102, BrokerEpoch: 5, EndPoints: []records.Endpoint{{Name: "PLAINTEXT", Host: "h", Port: 1}},
	}, 17)
	return &fakeController{
		image:   e.Image(),
		changes: controller.Changes{All: yielding(someChanges()), Next: 1_700_000_000_001, More: true},
	}
}

func TestBrokersGetAllChanges(t *testing.T) {
	fake, changes := changingController(), someChanges()
	var response struct {
		Full      any
		Changes   []changeJSON
		Timestamp int64
		More      bool
	}
	w := get(serverOf(fake), "/broker_mgmt/1")
	if err := json.Unmarshal(w.Body.Bytes(), &response); err != nil {
		t.Fatalf("%v in %s", err, w.Body)
	}
	if response.Full != nil || response.Timestamp != 1_700_000_000_001 || !response.More ||
		len(response.Changes) != len(changes) {
		t.Fatalf("response %+v", response)
	}
	for i, got := range response.Changes {
		change := changes[i]
		want := changeJSON{change.Offset, change.Timestamp, change.Record.APIKey().String(), change.Version, nil}
		data := got.Data
		got.Data = nil
		if got.Offset != want.Offset || got.Timestamp != want.Timestamp || got.Type != want.Type ||
			got.Version != want.Version {
			t.Errorf("change %+v became %+v", want, got)
		}
		if _, err := harness.ParseRecord(got.Type, got.Version, data); err != nil {
			t.Errorf("%s is not a record: %v", data, err)
		}
	}
	if w.Body.String() != get(serverOf(fake), "/broker_mgmt/1").Body.String() {
		t.Error("a second request got another response")
	}
}

func TestChangesContainNoSecrets(t *testing.T) {
	fake := changingController()
	fake.changes.Image = fullImage()
	for _, path := range []string{"/broker_mgmt/1", "/client_mgmt/1"} {
		body := get(serverOf(fake), path).Body.String()
		for _, secret := range secrets {
			if strings.Contains(body, secret) {
				t.Errorf("the response to %s contains %q", path, secret)
			}
		}
	}
	c := credential()
	if query.WithoutSecrets(c); string(c.Salt) != "salt-hunter2" {
		t.Error("WithoutSecrets has changed the record")
	}
}

func TestClientsGetChangesOfTopicsAndLiveBrokers(t *testing.T) {
	const (
		broker102 = `{"brokerId":102,"brokerEpoch":5,"incarnationId":"AAAAAAAAAAAAAAAAAAAAAA","fenced":false,
			"inControlledShutdown":false,"rack":null,
			"endPoints":[{"name":"PLAINTEXT","host":"h","port":1,"securityProtocol":0}],"features":[],"logDirs":[],
			"cordonedLogDirs":null}`
		at = `"timestamp":1700000000001,`
	)
	checkJSON(t, get(serverOf(changingController()), "/client_mgmt/1"), 200, `{`+quorum+`
		"full":null,"changes":[
		{"offset":20,`+at+`"type":"TopicRecord","version":0,"data":{"name":"t","topicId":"EAAAAAAAAAAAAAAAAAAABQ"}},
		{"offset":21,`+at+`"type":"BrokerRegistrationChangeRecord","version":1,
			"data":{"brokerId":101,"brokerEpoch":4,"fenced":1},"broker":null},
		{"offset":22,`+at+`"type":"BrokerRegistrationChangeRecord","version":0,
			"data":{"brokerId":102,"brokerEpoch":5,"fenced":-1},"broker":`+broker102+`},
		{"offset":23,`+at+`"type":"UnregisterBrokerRecord","version":0,
			"data":{"brokerId":103,"brokerEpoch":6},"broker":null},
		{"offset":24,`+at+`"type":"UnfenceBrokerRecord","version":0,"data":{"id":102,"epoch":5},"broker":`+broker102+`},
		{"offset":25,`+at+`"type":"FenceBrokerRecord","version":0,"data":{"id":101,"epoch":4},"broker":null},
		{"offset":26,`+at+`"type":"ClearElrRecord","version":0,"data":{"topicName":""}},
		{"offset":34,`+at+`"type":"RemoveTopicRecord","version":0,"data":{"topicId":"EAAAAAAAAAAAAAAAAAAABQ"}}],
		"timestamp":1700000000001,"more":true}`)
}

func TestUnreadableLogIsNotAnEmptyResponse(t *testing.T) {
	fake := &fakeController{err: errors.New("disk failure")}
	w := get(serverOf(fake), "/broker_mgmt/1")
	checkProblem(t, w, 503)
	if strings.Contains(w.Body.String(), "disk failure") {
		t.Errorf("the response contains the internal error: %s", w.Body)
	}
}

// TestLostChangesBreakTheResponse has a log that loses records while a client reads them. The
// client must not take the part that it has for the whole response.
func TestLostChangesBreakTheResponse(t *testing.T) {
	fake := changingController()
	fake.changes.All = func(yield func(controller.Change, error) bool) {
		_ = yield(someChanges()[0], nil) && yield(controller.Change{}, errors.New("disk failure"))
	}
	response, err := http.Get("http://" + serving(t, serverOf(fake)) + "/broker_mgmt/1")
	if err != nil {
		return // the response had not begun
	}
	defer response.Body.Close()
	if text, err := io.ReadAll(response.Body); err == nil {
		t.Errorf("the response ended without an error: %s", text)
	}
}

// TestSnapshotEndsTheChangesEarly has a snapshot that replaces the rest of the log while a client
// reads it. The response says where the client has to continue.
func TestSnapshotEndsTheChangesEarly(t *testing.T) {
	for received, next := range map[int]int64{0: 17, 1: someChanges()[0].Timestamp} {
		fake := changingController()
		fake.changes.Since = 17
		fake.changes.Next = 1_800_000_000_000
		fake.changes.More = false
		fake.changes.All = func(yield func(controller.Change, error) bool) {
			for _, c := range someChanges()[:received] {
				yield(c, nil)
			}
			yield(controller.Change{}, controller.ErrCompacted)
		}
		var response struct {
			Changes   []changeJSON
			Timestamp int64
			More      bool
		}
		w := get(serverOf(fake), "/broker_mgmt/17")
		if err := json.Unmarshal(w.Body.Bytes(), &response); err != nil {
			t.Fatalf("%v in %s", err, w.Body)
		}
		if len(response.Changes) != received || response.Timestamp != next || !response.More {
			t.Errorf("after %d changes: %+v", received, response)
		}
	}
}
