package httpapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/httpapi/api"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// with returns an image with further records.
func with(img *image.Image, recs ...records.Record) *image.Image {
	e := img.Edit()
	for i, r := range recs {
		e.Replay(r, img.EndOffset()+int64(i))
	}
	return e.Image()
}

func topicID(name string) (id records.UUID) {
	copy(id[:], name)
	return id
}

// topicOn returns the records of a topic whose partitions all have these replicas. The first leads.
func topicOn(name string, partitions int32, replicas ...int32) []records.Record {
	recs := []records.Record{&records.Topic{Name: name, TopicID: topicID(name)}}
	for id := range partitions {
		recs = append(recs, &records.Partition{
			TopicID: topicID(name), PartitionID: id, Leader: replicas[0], Replicas: replicas, ISR: replicas,
		})
	}
	return recs
}

func brokerIn(id int32, rack string) records.Record {
	return &records.RegisterBroker{
		BrokerID: id, Rack: &rack, EndPoints: []records.Endpoint{{Name: "L", Host: "10.0.0." + idText(id), Port: 1}},
	}
}

// read returns the response to a GET that must succeed.
func read[T any](t testing.TB, s *Server, path string) (v T) {
	t.Helper()
	if w := get(s, path); w.Code != 200 || json.Unmarshal(w.Body.Bytes(), &v) != nil {
		t.Fatalf("%s: %d %s", path, w.Code, w.Body)
	}
	return v
}

func namesOf(p api.TopicPage) (all []string) {
	for _, t := range p.Topics {
		all = append(all, t.Name)
	}
	return all
}

func TestV1Reads(t *testing.T) {
	const (
		noELR       = "eligible leader replicas (ELR) are off"
		fewReplicas = "a partition has only one replica, or fewer than min.insync.replicas"

		topic = `"name":"a<b","topicId":"EAAAAAAAAAAAAAAAAAAABQ","internal":false,"numPartitions":2,
			"replicationFactor":1,"offlinePartitions":1,"underReplicatedPartitions":1,
			"state":"offline","partitionsInState":1`
		broker = `"brokerId":101,"state":"fenced","rack":"left","numReplicas":2,"numLeaders":1,"draining":false,"demoted":false,
			"endpoints":[{"name":"PLAINTEXT","host":"127.0.0.1","port":9092,"securityProtocol":"PLAINTEXT"}]`
		brokers = `{"offset":17,"total":1,"next":null,"totalReplicas":2,"totalLeaders":1,"brokers":[{` + broker + `}]}`
		detail  = `{` + topic + `,"offset":17,"configs":{"retention.ms":"1000"},
			"guarantee":{"status":"outside",
				"summary":"One failure can lose acknowledged messages: ` + noELR + `; ` + fewReplicas + `.",
				"reasons":[{"condition":"elr","message":"` + noELR + `"},{"condition":"replicas","message":"` + fewReplicas + `"}]},
			"partitions":[{"state":"uncertain",` + partition0 + `},{"state":"offline",` + partition1 + `}]}`
	)
	s := serverOf(&fakeController{image: fullImage()})
	for path, want := range map[string]string{
		"/v1/topics?limit=1":  `{"offset":17,"total":2,"next":"a<b","totalPartitions":2,"topics":[{` + topic + `}]}`,
		"/v1/topics?search=z": `{"offset":17,"total":0,"next":null,"totalPartitions":0,"topics":[]}`,
		"/v1/topics/a%3Cb":    detail,
		"/v1/topics/a%3cb/":   detail,
		"/v1/brokers":         brokers,
		"/v1/brokers/?after=": brokers,
		"/v1/brokers/101": `{` + broker + `,"offset":17,"brokerEpoch":4,"incarnationId":"EAAAAAAAAAAAAAAAAAAAAw",
			"features":[{"name":"metadata.version","minSupportedVersion":7,"maxSupportedVersion":30}],
			"logDirs":["EAAAAAAAAAAAAAAAAAAABA"],"cordonedLogDirs":null,
			"configs":{"listener.name.internal.ssl.keystore.password":"redacted"}}`,
	} {
		t.Run(path, func(t *testing.T) { checkJSON(t, get(s, path), 200, want) })
	}
	for path, status := range map[string]int{
		"/v1/topics/none": 404, "/v1/topics/a%3Cb%2F": 404, "/v1/brokers/7": 404, "/v1/brokers/one": 400,
		"/v1/topics?limit=0": 400, "/v1/topics?limit=-1": 400, "/v1/topics?limit=": 400, "/v1/topics?page=2": 400,
		"/v1/topics?limit=99999999999999999999x": 400, "/v1/brokers?after=x": 400, "/get_metadata/": 404,
		"/v1/topics?state=": 400, "/v1/topics?state=ok,bad": 400, "/v1/topics?broker=-1": 400,
	} {
		t.Run(path, func(t *testing.T) { checkProblem(t, get(s, path), status) })
	}
}

func TestChangesBetweenPagesHideNoTopic(t *testing.T) {
	fake := new(fakeController)
	for _, name := range []string{"a", "b", "c", "d", "e", "f"} {
		fake.image = with(fake.Image(), topicOn(name, 1, 1)...)
	}
	s := serverOf(fake)
	page := read[api.TopicPage](t, s, "/v1/topics?limit=2")
	seen := namesOf(page)
	fake.image = with(fake.image,
		&records.RemoveTopic{TopicID: topicID("a")}, &records.RemoveTopic{TopicID: topicID("b")})
	for page.Next != nil {
		page = read[api.TopicPage](t, s, "/v1/topics?limit=2&after="+*page.Next)
		seen = append(append(seen, "|"), namesOf(page)...)
	}
	if got := strings.Join(seen, ""); got != "ab|cd|ef" || page.Total != 4 {
		t.Errorf("the pages are %s, and the total is %d", got, page.Total)
	}
}

// manyTopics returns an image with three brokers and topics that have replicas on all of them.
func manyTopics(topics int, partitions int32) *image.Image {
	recs := []records.Record{brokerIn(1, "a"), brokerIn(2, "b"), brokerIn(3, "c")}
	for i := range topics {
		recs = append(recs, topicOn(fmt.Sprintf("Topic-%06d", i), partitions, 1, 2, 3)...)
	}
	return with(emptyImage(), recs...)
}

func TestTopicsAreSearchedAndLimited(t *testing.T) {
	s := serverOf(&fakeController{image: manyTopics(1200, 2)})
	for query, want := range map[string][2]int{ // on the page, in total
		"":                                      {100, 1200},
		"limit=5000":                            {1000, 1200},
		"limit=99999999999999999999999":         {1000, 1200},
		"search=+tOPIC-00001+":                  {10, 10},
		"search=topic-00001&after=Topic-000016": {3, 10},
		"search=.*":                             {0, 0},
	} {
		page := read[api.TopicPage](t, s, "/v1/topics?"+query)
		if len(page.Topics) != want[0] || page.Total != want[1] || page.TotalPartitions != 2*want[1] {
			t.Errorf("%s: %d of %d topics, with %d partitions",
				query, len(page.Topics), page.Total, page.TotalPartitions)
		}
	}
}

func TestBrokersAreSearchedAndPaged(t *testing.T) {
	img := with(emptyImage(), brokerIn(0, "West"), brokerIn(2, "east"), brokerIn(10, "west"),
		&records.BrokerRegistrationChange{BrokerID: 2, InControlledShutdown: 1})
	s := serverOf(&fakeController{image: with(img, topicOn("t", 3, 10, 2, 77)...)})
	for query, want := range map[string]string{
		"":                "0 active 0/0, 2 stopping 0/3, 10 active 3/3, of 3 with 3/6",
		"limit=2":         "0 active 0/0, 2 stopping 0/3, of 3 with 3/6, next 2",
		"limit=2&after=2": "10 active 3/3, of 3 with 3/6",
		"search=wes":      "0 active 0/0, 10 active 3/3, of 2 with 3/3",
		"search=0":        "0 active 0/0, of 1 with 0/0",
		"search=0.0.2":    "2 stopping 0/3, of 1 with 0/3",
	} {
		page, got := read[api.BrokerPage](t, s, "/v1/brokers?"+query), ""
		for _, b := range page.Brokers {
			got += fmt.Sprintf("%d %s %d/%d, ", b.BrokerID, b.State, b.NumLeaders, b.NumReplicas)
		}
		got += fmt.Sprintf("of %d with %d/%d", page.Total, page.TotalLeaders, page.TotalReplicas)
		if page.Next != nil {
			got += ", next " + *page.Next
		}
		if got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
}

func TestReassignmentIsNoUnderReplication(t *testing.T) {
	img := with(emptyImage(), &records.Topic{Name: "t", TopicID: id(1)}, &records.Partition{
		TopicID: id(1), Leader: 1, Replicas: []int32{3, 1, 2}, ISR: []int32{1, 2},
		AddingReplicas: []int32{3}, RemovingReplicas: []int32{2},
	})
	got := read[api.TopicDetail](t, serverOf(&fakeController{image: img}), "/v1/topics/t")
	if got.ReplicationFactor != 2 || got.UnderReplicatedPartitions != 0 {
		t.Errorf("%+v", got.Topic)
	}
}

func TestV1ShowsOnlyWhatTheCallerMayDescribe(t *testing.T) {
	s := guarded(t, entry(access.Cluster, access.Describe), entry(access.Topic("orders"), access.Describe),
		entry(access.Topic("own"), access.All))
	fake := s.config.Controller.(*fakeController)
	fake.image = with(fake.image, slices.Concat(topicOn("own", 2, 101), topicOn("private", 5, 101), []records.Record{
		brokerIn(101, ""), brokerConfig("num.io.threads", "9"),
		topicConfig("orders", "retention.ms", "1"), topicConfig("own", "unknown.password", "hunter2"),
	})...)
	page := read[api.TopicPage](t, s, "/v1/topics?limit=2")
	if !slices.Equal(namesOf(page), []string{"orders", "own"}) || page.Total != 2 || page.TotalPartitions != 2 ||
		page.Next != nil {
		t.Errorf("topics: %+v", page)
	}
	if page := read[api.BrokerPage](t, s, "/v1/brokers"); page.TotalReplicas != 2 || page.TotalLeaders != 2 {
		t.Errorf("brokers: %+v", page)
	}
	if b := read[api.BrokerDetail](t, s, "/v1/brokers/101"); b.NumReplicas != 2 || b.Configs != nil {
		t.Errorf("broker: %+v", b)
	}
	for name, want := range map[string]map[string]string{"orders": nil, "own": {"unknown.password": "redacted"}} {
		if got := read[api.TopicDetail](t, s, "/v1/topics/"+name).Configs; !reflect.DeepEqual(got, want) {
			t.Errorf("the configs of %s are %v", name, got)
		}
	}
	checkProblem(t, get(s, "/v1/topics/private"), 403)
	checkProblem(t, get(s, "/v1/topics/absent"), 403)
}

func TestConfigValuesBecomeKafkasTexts(t *testing.T) {
	for value, want := range map[string]string{
		`"1000"`: "1000", `1000`: "1000", `-1`: "-1", `true`: "true", `0.5`: "0.5", `86400000.0`: "86400000",
		`8.64e7`: "86400000", `9223372036854775807`: "9223372036854775807", `1e999`: "1e999", `""`: "",
		`["compact", "delete"]`: "compact,delete", `[]`: "", `"null"`: "null",
	} {
		fake := new(fakeController)
		s := serverOf(fake)
		configs := `"configs": {"a": ` + value + `, "retention.ms": null}}`
		send(s, "PATCH", "/v1/topics/t/", "\ufeff{"+configs)
		change := plan.TopicChange{Name: "t", Configs: map[string]*string{"a": &want, "retention.ms": nil}}
		if !reflect.DeepEqual(fake.asked, change) {
			t.Errorf("PATCH with %s: the controller got %+v", value, fake.asked)
		}
		send(s, "POST", "/v1/topics/", `{"name": "t", `+configs)
		if got := fake.asked.(*kmsg.CreateTopicsRequest).Topics[0].Configs; len(got) != 1 || *got[0].Value != want {
			t.Errorf("POST with %s: the controller got %+v", value, got)
		}
	}
}

func TestInvalidPatchIsExplained(t *testing.T) {
	for body, message := range map[string]string{
		``:                          "numPartitions, configs",
		`{}`:                        "no change",
		`numPartitions=3`:           "not valid JSON; send a JSON object with numPartitions",
		`{"partitions":3}`:          `"partitions"`,
		`{"configs":["a=1"]}`:       "configs must be an object",
		`{"configs":{"a":1,"a":2}}`: "each name once",
		`{"configs":{"a":{}}}`:      `config "a"`,
		`{"configs":{"a":[null]}}`:  `config "a"`,
	} {
		fake := new(fakeController)
		detail := checkProblem(t, send(serverOf(fake), "PATCH", "/v1/topics/t", body), 400)
		if !strings.Contains(detail, message) || fake.asked != nil {
			t.Errorf("%s: %s; the controller got %v", body, detail, fake.asked)
		}
	}
}

// A script may delete "/v1/topics/$TOPIC" with an empty variable.
func TestDeleteWithoutANameDeletesNothing(t *testing.T) {
	fake := new(fakeController)
	w := send(serverOf(fake), "DELETE", "/v1/topics/", "")
	if checkProblem(t, w, 405); w.Header().Get("Allow") != "GET, POST" || fake.asked != nil {
		t.Errorf("%v; the controller got %v", w.Header(), fake.asked)
	}
}

func TestEachChangeObeysReadOnlyAndRefusesOtherSites(t *testing.T) {
	for _, name := range testServer(nil).Routes() {
		method, path, _ := strings.Cut(name, " ")
		if method == "GET" {
			continue
		}
		if isAlwaysPreview := strings.HasPrefix(path, "/v1/diff"); !isAlwaysPreview {
			checkProblem(t, send(testServer(func(c *Config) { c.ReadOnly = true }), method, path, `{"store":true}`), 403)
		}
		r, w := httptest.NewRequest(method, "http://localhost"+path, nil), httptest.NewRecorder()
		r.Header.Set("Sec-Fetch-Site", "cross-site")
		testServer(nil).ServeHTTP(w, r)
		if detail := checkProblem(t, w, 403); !strings.Contains(detail, "another site") {
			t.Errorf("%s: %s", name, detail)
		}
	}
}

// During an upgrade the leader may lack a route. A script would take its 404 for a deleted topic.
func TestOlderLeaderIsNotAMissingTopic(t *testing.T) {
	older := httptest.NewServer(http.HandlerFunc(notFound))
	defer older.Close()
	w := send(followerOf(t, older.Listener.Addr().String()), "DELETE", "/v1/topics/t", "")
	if detail := checkProblem(t, w, 503); !strings.Contains(detail, "Node 1, the active controller, runs an older version") {
		t.Error(detail)
	}
}

// BenchmarkLists has 100,000 topics with 1,000,000 partitions.
func BenchmarkLists(b *testing.B) {
	s := serverOf(&fakeController{image: manyTopics(tier.BenchmarkSize(100_000, 100), 10)})
	for _, path := range []string{"topics", "topics?search=99&limit=1000", "brokers"} {
		b.Run(path, func(b *testing.B) {
			for b.Loop() {
				if w := get(s, "/v1/"+path); w.Code != 200 {
					b.Fatal(w.Body)
				}
			}
		})
	}
}
