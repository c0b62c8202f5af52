package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/httpapi/health"
	"yakt/httpapi/internal/rest"
	"yakt/records"
)

// askingController has fixed answers of brokers, and counts how often it is asked for them.
type askingController struct {
	fakeController
	sizes   *report.Sizes
	answers report.ConfigAnswers
	calls   int
}

func (c *askingController) ReplicaSizes(context.Context, *image.Topic) *report.Sizes {
	c.calls++
	return c.sizes
}

func (c *askingController) BrokerSize(ctx context.Context, _ int32) *report.Sizes {
	return c.ReplicaSizes(ctx, nil)
}

func (c *askingController) BrokerConfigs(context.Context, []int32) *report.ConfigAnswers {
	c.calls++
	return &c.answers
}

// newAskingController has the brokers 1 to 3, and the topics a to e with one partition on all of them.
func newAskingController() *askingController {
	img := emptyImage()
	for id := range int32(3) {
		img = with(img, &records.RegisterBroker{BrokerID: id + 1, IncarnationID: records.UUID{1}})
	}
	for _, name := range strings.Split("abcde", "") {
		img = with(img, topicOn(name, 1, 1, 2, 3)...)
	}
	c := &askingController{fakeController: fakeController{image: img}}
	c.measure(map[string]int64{"a": 20, "b": report.UnknownBytes, "c": 0, "d": 20, "e": 100})
	return c
}

// measure replaces the sizes. Broker 3 has not answered.
func (c *askingController) measure(bytes map[string]int64) {
	c.sizes = &report.Sizes{
		CollectedAt: time.Now(),
		Topics:      map[records.UUID]report.TopicSizes{},
		Brokers:     map[int32]int64{1: 140, 2: 0},
		Failures:    map[int32]string{3: "connection refused"},
	}
	for name, n := range bytes {
		size := report.Size{OneCopy: n, AllReplicas: report.UnknownBytes}
		c.sizes.Topics[topicID(name)] = report.TopicSizes{Name: name, Total: size, Partitions: []report.Size{size}}
	}
}

func wantInBody(t *testing.T, s *Server, path string, parts ...string) {
	t.Helper()
	body := get(s, path).Body.String()
	for _, part := range parts {
		if !strings.Contains(body, part) {
			t.Errorf("%s lacks %s: %s", path, part, body)
		}
	}
}

func TestSizesAreKnownOrNull(t *testing.T) {
	c := newAskingController()
	s := newServer(Config{Controller: c})
	for _, path := range []string{"/v1/topics", "/v1/topics?state=ok&sort=state", "/v1/topics/a", "/v1/brokers", "/v1/brokers/1"} {
		if w := get(s, path); w.Code != http.StatusOK || c.calls > 0 || strings.Contains(w.Body.String(), "Bytes") {
			t.Errorf("%s has asked the brokers: %s", path, w.Body)
		}
	}

	const why = `"whySizesUnknown":"Broker 3: connection refused."`
	wantInBody(t, s, "/v1/topics?include=sizes", `"sizeBytes":0,"diskBytes":null`, `"sizeBytes":null`, `"sizesAgeMs":`, why)
	wantInBody(t, s, "/v1/brokers?include=sizes", `"diskBytes":140`, `"diskBytes":0`, `"diskBytes":null`, why)
	wantInBody(t, s, "/v1/brokers/1?include=sizes", `"diskBytes":140`)

	// The sum of the measured partitions is not the size of a topic that has grown since.
	c.image = with(c.image, topicOn("e", 2, 1, 2, 3)[2])
	topic := read[api.TopicDetail](t, s, "/v1/topics/e?include=sizes")
	if topic.SizeBytes != nil || **topic.Partitions[0].SizeBytes != 100 || topic.Partitions[1].SizeBytes != nil {
		t.Errorf("got %s", rest.MustEncode(topic))
	}

	for _, path := range []string{"/v1/topics?include=effectiveConfigs", "/v1/topics/a?include=", "/v1/brokers/1?include=sizes,x"} {
		checkProblem(t, get(s, path), http.StatusBadRequest)
	}
}

func TestShadowSaysWhyAllIsUnknown(t *testing.T) {
	s := New(Config{Controller: &newAskingController().fakeController, Shadow: new(Shadow)})
	wantInBody(t, s, "/v1/topics?sort=size", `"sizesAgeMs":null,"whySizesUnknown":"A shadow`, `"name":"e"`)
	wantInBody(t, s, "/v1/brokers/1?include=effectiveConfigs", `"effectiveConfigs":[],"whyConfigsUnknown":"A shadow`)
}

func TestPagesBySizeUseTheSizesOfTheFirst(t *testing.T) {
	for parameters, want := range map[string]string{
		"sort=size": "cadebf", "sort=-size": "eadcbf", "sort=-size&broker=1": "eadcbf", "sort=-size&broker=1&totals=false": "eadcbf",
	} {
		c := newAskingController()
		s := newServer(Config{Controller: c})
		got := ""
		for after := new(""); after != nil && len(got) <= len(want); {
			page := read[api.TopicPage](t, s, "/v1/topics?limit=1&"+parameters+"&after="+*after)
			if got == "" {
				c.measure(map[string]int64{"a": 500, "b": 400, "c": 300, "d": 200, "e": 1})
				c.image = with(c.image, topicOn("f", 1, 1)...)
				checkProblem(t, get(newServer(Config{Controller: c}), "/v1/topics?"+parameters+"&after="+*page.Next), http.StatusConflict)
			}
			got += strings.Join(namesOf(page), "")
			after = page.Next
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", parameters, got, want)
		}
	}
}

func TestRankingOfAnAbandonedListIsDropped(t *testing.T) {
	c := newAskingController()
	s := newServer(Config{Controller: c})
	abandoned := *read[api.TopicPage](t, s, "/v1/topics?limit=1&sort=size").Next
	c.measure(nil)
	used := *read[api.TopicPage](t, s, "/v1/topics?limit=1&sort=size").Next
	checkProblem(t, get(s, "/v1/topics?sort=-size&after="+used), http.StatusConflict)

	for range maxRankings {
		c.measure(nil)
		read[api.TopicPage](t, s, "/v1/topics?sort=size")
		read[api.TopicPage](t, s, "/v1/topics?sort=size&after="+used)
	}
	checkProblem(t, get(s, "/v1/topics?sort=size&after="+abandoned), http.StatusConflict)
}

func TestPageWithoutTotalsLooksOnlyAtItsOwnTopics(t *testing.T) {
	v := viewer{image: newAskingController().image}
	asked := topicListRequest{
		pageRequest: pageRequest{after: "a", limit: 1},
		filter:      topicFilter{states: []string{string(health.Well)}},
		order:       topicOrder{column: "name"},
	}
	seen := map[string]bool{}
	page := v.topicPage(asked, func(t *image.Topic, _ int32, _ *image.Partition) health.State {
		seen[t.Name] = true
		return health.Well
	}, nil)
	if len(seen) != 2 || page.Total != 1 || *page.Next != "b" {
		t.Errorf("the page %s has looked at %v", rest.MustEncode(page), seen)
	}
}

func TestPagesByStateDoNotEachScanAllTopics(t *testing.T) {
	v := viewer{image: newAskingController().image}
	asked := topicListRequest{pageRequest: pageRequest{limit: 1}, order: topicOrder{column: "state"}}
	listed := ""
	fullScans := 0
	for next := new(""); next != nil; {
		asked.after = *next
		seen := map[string]bool{}
		page := v.topicPage(asked, func(t *image.Topic, _ int32, _ *image.Partition) health.State {
			seen[t.Name] = true
			if t.Name == "c" {
				return health.Offline
			}
			return health.Well
		}, nil)
		if len(seen) == v.image.NumTopics() {
			fullScans++
		}
		listed += strings.Join(namesOf(page), "")
		next = page.Next
	}
	if listed != "cabde" || fullScans != 3 {
		t.Errorf("listed %s with %d full scans, want cabde with one for the first page and one at the end of each state", listed, fullScans)
	}
}

func TestIncludeNeedsKafkasPermissions(t *testing.T) {
	ofTopic, ofCluster := entry(access.Topic("orders"), access.Describe), entry(access.Cluster, access.Describe)
	for _, c := range []struct {
		path        string
		has, needed records.AccessControlEntry
	}{
		{"/v1/topics?include=sizes", ofTopic, ofCluster},
		{"/v1/topics?sort=-size", ofTopic, ofCluster},
		{"/v1/topics/orders?include=sizes", ofTopic, ofCluster},
		{"/v1/topics/orders?include=effectiveConfigs", ofTopic, entry(access.Topic("orders"), access.DescribeConfigs)},
		{"/v1/brokers/1?include=effectiveConfigs", ofCluster, entry(access.Cluster, access.DescribeConfigs)},
	} {
		checkProblem(t, get(guarded(t, c.has), c.path), http.StatusForbidden)
		if w := get(guarded(t, c.has, c.needed), c.path); w.Code == http.StatusForbidden || strings.Contains(w.Body.String(), "secret") {
			t.Errorf("%s with the permission: %d %s", c.path, w.Code, w.Body)
		}
	}
}

func TestTenantDoesNotLearnWhyABrokerFails(t *testing.T) {
	s := guarded(t, entry(access.Topic("orders"), access.Describe), entry(access.Topic("orders"), access.DescribeConfigs))
	c := &askingController{answers: report.ConfigAnswers{Failures: map[int32]string{1: "10.0.0.1 refuses"}}}
	c.image = with(s.config.Controller.Image(), &records.Partition{TopicID: records.UUID{1}, Replicas: []int32{1}})
	s.config.Controller, s.config.Admin = c, c
	wantInBody(t, s, "/v1/topics/orders?include=effectiveConfigs", "The reason needs the permission Describe on the cluster.")
}

func configLines(all []api.AppliedConfig) (lines []string) {
	for _, c := range all {
		line := c.Name
		for _, v := range append([]api.AppliedValue{c.AppliedValue}, c.OtherValues...) {
			line += fmt.Sprint(" ", valueOr(v.Value, "null"), " ", v.Source, " ", v.Brokers)
		}
		if c.BrokersDisagree {
			line += " disagree"
		}
		lines = append(lines, line)
	}
	return lines
}

func TestEffectiveConfigsAreWhatBrokersAnswer(t *testing.T) {
	const static, byDefault = kmsg.ConfigSourceStaticBrokerConfig, kmsg.ConfigSourceDefaultConfig
	type entries = []kmsg.DescribeConfigsResponseResourceConfig
	stored := func(kind int8, resource, name, value string) records.Record {
		return &records.Config{ResourceType: kind, ResourceName: resource, Name: name, Value: &value}
	}
	c := newAskingController()
	c.image = with(c.image,
		stored(image.ConfigTopic, "a", "cleanup.policy", "compact"), stored(image.ConfigTopic, "a", "plugin.key", "hunter2"),
		stored(image.ConfigBroker, "", "message.max.bytes", "7"), stored(image.ConfigBroker, "", "log.segment.bytes", "2000000"),
		stored(image.ConfigBroker, "3", "log.segment.bytes", "3000000"), stored(image.ConfigBroker, "3", "ssl.key.password", "hunter2"))
	s := newServer(Config{Controller: c})
	want := func(path string, lines ...string) {
		t.Helper()
		body := get(s, path+"?include=effectiveConfigs").Body.String()
		var got api.AppliedConfigs
		if err := json.Unmarshal([]byte(body), &got); err != nil || strings.Contains(body, "hunter2") {
			t.Fatalf("%s: %v in %s", path, err, body)
		}
		for _, line := range lines {
			if all := configLines(got.EffectiveConfigs); !slices.Contains(all, line) {
				t.Errorf("%s lacks %q:\n%s", path, line, strings.Join(all, "\n"))
			}
		}
	}

	want("/v1/topics/a", "cleanup.policy compact DYNAMIC_TOPIC_CONFIG []", "plugin.key null DYNAMIC_TOPIC_CONFIG []",
		"retention.ms null UNKNOWN []", "max.message.bytes 7 DYNAMIC_DEFAULT_BROKER_CONFIG []", "segment.bytes null UNKNOWN []")
	want("/v1/brokers/3", "log.segment.bytes 3000000 DYNAMIC_BROKER_CONFIG []", "ssl.key.password null DYNAMIC_BROKER_CONFIG []")

	ofMost := entries{
		{Name: "log.retention.ms", Source: static},
		{Name: "log.retention.hours", Value: new("1"), Source: static},
		{Name: "log.cleanup.policy", Value: new("delete"), Source: byDefault},
		{Name: "message.max.bytes", Value: new("8"), Source: static},
		{Name: "ssl.key.password", Value: new("hunter2"), Source: static},
		{Name: "plugin.token", Value: new("hunter2"), Source: static, IsSensitive: true},
	}
	c.answers.Configs = map[int32]entries{2: ofMost, 3: ofMost, 1: {
		{Name: "log.retention.hours", Value: new("168"), Source: static},
		{Name: "message.max.bytes", Value: new("8"), Source: byDefault},
	}}
	want("/v1/topics/a", "cleanup.policy compact DYNAMIC_TOPIC_CONFIG []",
		"retention.ms 3600000 STATIC_BROKER_CONFIG [2 3] 604800000 DEFAULT_CONFIG [1] disagree",
		"max.message.bytes 8 STATIC_BROKER_CONFIG [2 3] 8 DEFAULT_CONFIG [1]")
	want("/v1/brokers/3", "log.retention.hours 1 STATIC_BROKER_CONFIG [3]", "plugin.token null STATIC_BROKER_CONFIG [3]")

	// A broker applies the configs of its own release, although metadata.version is older.
	latest := []records.FeatureRange{{Name: records.FeatureMetadataVersion, Max: int16(records.LatestMetadataVersion)}}
	c.image = with(c.image, &records.RegisterBroker{BrokerID: 3, IncarnationID: records.UUID{2}, Features: latest})
	want("/v1/topics/a", "errors.deadletterqueue.group.enable false DEFAULT_CONFIG []")
}

func TestBrokersSayWhoDrainsOrDemotesThem(t *testing.T) {
	c := newAskingController()
	for key, value := range map[string]string{
		"drain.1": "true", "drain.2": "repair", "demote.3": "true", "policy.demoted": "3 stalled true",
	} {
		c.image = with(c.image, &records.Config{ResourceType: image.ConfigBroker, ResourceName: "2147483647", Name: "yakt.balance." + key, Value: &value})
	}
	s := newServer(Config{Controller: c})
	wantInBody(t, s, "/v1/brokers/1", `"draining":true,"drainingBy":["operator"],"demoted":false`)
	wantInBody(t, s, "/v1/brokers", `"drainingBy":["repair.after"]`, `"draining":false,"demoted":true,"demotedBy":["operator","demote.after"]`)
}

func TestStandbyLeavesQueriesToTheActiveController(t *testing.T) {
	leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "the leader answers ", r.Header.Get(forwardedForHeader), " at ", r.Header.Get("X-Forwarded-For"))
	}))
	defer leader.Close()

	standby := &askingController{fakeController: fakeController{standby: true, leader: 1, image: votersAt(t, leader.Listener.Addr().String())}}
	standby.sizes = new(report.Sizes)
	outdated := false
	s := testServer(func(c *Config) {
		c.NodeID = 2
		c.Controller = standby
		c.Outdated = func() bool { return outdated }
	})
	defer s.leaderTransport.CloseIdleConnections()

	for _, path := range []string{"/v1/topics?include=sizes", "/v1/topics?sort=-size", "/v1/brokers/1?include=effectiveConfigs"} {
		wantInBody(t, s, path, "the leader answers", " at 192.0.2.1")
	}
	wantInBody(t, s, "/v1/topics?sort=name", `"topics"`)
	if standby.calls > 0 {
		t.Errorf("the standby has asked the brokers %d times", standby.calls)
	}

	// It still shows its metadata if it cannot vouch for the caller, or reach the leader.
	outdated = true
	wantInBody(t, s, "/v1/topics?include=sizes", `"topics"`)
	outdated = false
	leader.Close()
	wantInBody(t, s, "/v1/topics?include=sizes", `"topics"`)
}
