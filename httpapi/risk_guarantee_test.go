package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/httpapi/health"
	"yakt/httpapi/health/guarantee"
	"yakt/httpapi/risks"
	"yakt/integration/harness/testenv"
	"yakt/records"
)

// plannedCluster is a controller that runs the real plans on its image, and checks no permission. It begins as a production
// cluster with the controllers 1 and 2, and the brokers 101 to 105.
type plannedCluster struct {
	fakeController
	settings plan.Settings
	random   *rand.Rand
	// node is the report of the active controller.
	node health.Node
	// moves is the balancer's plan for any goal.
	moves []report.PartitionOrder
}

func newPlannedCluster() *plannedCluster {
	c := &plannedCluster{
		settings: plan.Settings{MinISR: 1, NumPartitions: 1, DefaultReplicationFactor: 3},
		random:   testenv.Rand(),
		node:     health.Node{ID: 1, Active: true, Elections: new(guarantee.Settings), Recoveries: new(report.Recoveries)},
	}
	c.settings.ControllerIDs = func(id int32) bool { return id == 1 || id == 2 }
	c.node.BrokerMinISRs = map[int32]report.BrokerMinISR{}
	c.node.LogAccess = map[int32]report.LogAccess{}
	c.replay(&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(records.LatestMetadataVersion)},
		&records.FeatureLevel{Name: records.FeatureELRVersion, Level: 1}, nodeConfig("", configs.MinISR, "2"))
	for id := int32(101); id <= 105; id++ {
		c.replay(&records.RegisterBroker{BrokerID: id, IncarnationID: records.UUID{1}, Features: records.SupportedFeatures()})
		c.node.BrokerMinISRs[id] = report.BrokerMinISR{Static: 2, Applied: 2}
		c.node.LogAccess[id] = report.LogAccess{Open: report.Allowed}
	}
	return c
}

func nodeConfig(resource, name, value string) *records.Config {
	return &records.Config{ResourceType: image.ConfigBroker, ResourceName: resource, Name: name, Value: &value}
}

func (c *plannedCluster) server(authorizer *access.Authorizer) *Server {
	facts := func(context.Context) (health.Facts, error) {
		f := health.Facts{Members: []health.Member{{Node: &c.node}, {Node: &health.Node{ID: 2, Elections: new(guarantee.Settings), LogAccess: c.node.LogAccess}}}}
		f.LeaderID = 1
		for i := range f.Members {
			f.Members[i].ID, f.Members[i].Reachable, f.Members[i].CaughtUp = int32(i+1), true, true
		}
		return f, nil
	}
	return newServer(Config{Controller: c, Facts: facts, Authorizer: authorizer})
}

func (c *plannedCluster) replay(recs ...records.Record) { c.image = with(c.Image(), recs...) }

func (c *plannedCluster) view() *plan.View {
	return &plan.View{Image: c.Image(), Settings: &c.settings, NextOffset: c.Image().EndOffset(), Rand: c.random}
}

func (c *plannedCluster) plan(req kmsg.Request) (result plan.Result) {
	switch req := req.(type) {
	case *kmsg.IncrementalAlterConfigsRequest:
		result = plan.IncrementalAlterConfigs(c.view(), req)
	case *kmsg.UpdateFeaturesRequest:
		result = plan.UpdateFeatures(c.view(), req)
	case *kmsg.CreateTopicsRequest:
		result = plan.CreateTopics(c.view(), req)
	case *kmsg.AlterPartitionAssignmentsRequest:
		result = plan.AlterPartitionAssignments(c.view(), req)
	}
	return result
}

func (c *plannedCluster) Handle(_ context.Context, _ access.Caller, req kmsg.Request) (kmsg.Response, error) {
	result := c.plan(req)
	c.replay(result.Records...)
	return result.Response, nil
}

func (c *plannedCluster) PreviewRequest(_ context.Context, _ access.Caller, req kmsg.Request) (controller.Preview, error) {
	result := c.plan(req)
	return controller.Preview{ManualResponse: plan.ManualResponse{Kafka: result.Response}, Before: c.Image(), Records: result.Records}, nil
}

func (c *plannedCluster) Run(_ context.Context, _ access.Caller, op plan.Operation) (plan.ManualResponse, error) {
	response, result := op.Plan(c.view())
	c.replay(result.Records...)
	return response, nil
}

func (c *plannedCluster) Preview(_ context.Context, _ access.Caller, op plan.Operation) (controller.Preview, error) {
	response, result := op.Plan(c.view())
	return controller.Preview{ManualResponse: response, Before: c.Image(), Records: result.Records}, nil
}

func (c *plannedCluster) ForecastReassignments(context.Context, []report.PartitionOrder) report.Forecast {
	return report.Forecast{}
}

func (c *plannedCluster) ChangeGoals(_ context.Context, _ access.Caller, r report.GoalChange) (report.Preview, *plan.Refusal, error) {
	if !r.ListMoves {
		return report.Preview{}, nil, nil
	}
	return report.Preview{Assignments: c.moves}, nil, nil
}

func (c *plannedCluster) GoalProgress() *report.Progress   { return nil }
func (c *plannedCluster) BrokerLoads() []report.BrokerLoad { return nil }

// httpChange is one request that changes something.
type httpChange struct{ method, path, body string }

func (ch httpChange) validated() httpChange {
	separator := "?"
	if strings.Contains(ch.path, "?") {
		separator = "&"
	}
	ch.path += separator + "validateOnly=true"
	return ch
}

// preview returns the risks of the change, or false if it is refused.
func (ch httpChange) preview(t *testing.T, s *Server) (found []risks.Risk, isValid bool) {
	t.Helper()
	w := send(s, ch.method, ch.validated().path, ch.body)
	var response api.Validation
	if err := json.Unmarshal(w.Body.Bytes(), &response); err != nil || w.Code >= 500 {
		t.Fatalf("%v: %d %s", ch, w.Code, w.Body)
	}
	return response.Risks, w.Code < 300
}

func (ch httpChange) apply(t *testing.T, s *Server) {
	t.Helper()
	if w := send(s, ch.method, ch.path, ch.body); w.Code >= 300 {
		t.Fatalf("%v: %d %s", ch, w.Code, w.Body)
	}
}

func setELR(level int) httpChange {
	return httpChange{"PATCH", "/v1/features", fmt.Sprintf(`{"features": {%q: %d}, "allowDowngrade": true}`, records.FeatureELRVersion, level)}
}

func withCode(found []risks.Risk, code risks.Code) (messages string) {
	for _, risk := range found {
		if risk.Code == code {
			messages += risk.Message + "\n"
		}
	}
	return messages
}

// randomChange draws a change of any kind. Its topics have names such as topic-3.
func randomChange(r *rand.Rand) (kind string, _ httpChange) {
	pick := func(words ...string) string { return words[r.IntN(len(words))] }
	topic := fmt.Sprint("topic-", r.IntN(6))
	node := pick("1", "2", "101")
	minISR := fmt.Sprintf(`%q: %s`, configs.MinISR, pick("1", "2", "2", "3", "4", "null"))
	unclean := fmt.Sprintf(`%q: %s`, guarantee.UncleanKey, pick("true", "false", "null", "null"))
	edits := `"configs": {` + pick(minISR, unclean, minISR+","+unclean, `"compression.type": "lz4"`) + "}"

	var replicas []string
	for _, i := range r.Perm(5)[:1+r.IntN(4)] {
		replicas = append(replicas, fmt.Sprint(101+i))
	}
	move := fmt.Sprintf(`{"partitions": [{"topic": %q, "partition": %d, "replicas": [%s]}]}`, topic, r.IntN(2), strings.Join(replicas, ","))

	changes := map[string]httpChange{
		"topic":      {"PATCH", "/v1/topics/" + topic, "{" + edits + "}"},
		"defaults":   {"PATCH", "/v1/cluster/configs", "{" + edits + "}"},
		"node":       {"PATCH", "/v1/brokers/" + node + "/configs", "{" + edits + "}"},
		"deletion":   {"DELETE", pick("/v1/cluster", "/v1/brokers/"+node) + "/configs/" + pick(configs.MinISR, guarantee.UncleanKey), ""},
		"features":   setELR(min(r.IntN(3), 1)),
		"move":       {"POST", "/v1/reassignments", move},
		"cancel":     {"DELETE", fmt.Sprintf("/v1/reassignments?topic=%s&partition=%d", topic, r.IntN(2)), ""},
		"partitions": {"PATCH", "/v1/topics/" + topic, fmt.Sprintf(`{"numPartitions": %d}`, 3+r.IntN(3))},
	}
	kind = pick(slices.Sorted(maps.Keys(changes))...)
	return kind, changes[kind]
}

// statuses reads the status of each topic, as `yakt topics describe` does.
func statuses(t *testing.T, s *Server) map[string]guarantee.Status {
	all := map[string]guarantee.Status{}
	for topic := range s.config.Controller.Image().Topics() {
		all[topic.Name] = read[struct{ Guarantee guarantee.Report }](t, s, "/v1/topics/"+topic.Name).Guarantee.Status
	}
	return all
}

// newRandomCluster returns a cluster with six topics, which may have a hidden setting and an unfit broker.
func newRandomCluster(r *rand.Rand) *plannedCluster {
	c := newPlannedCluster()
	for i := range 6 {
		c.replay(topicOn(fmt.Sprint("topic-", i), 2, []int32{101, 102, 103, 104}[:2+r.IntN(3)]...)...)
	}
	if r.IntN(2) == 0 {
		c.node.Elections.UncleanElection = true
		c.replay(nodeConfig("", guarantee.UncleanKey, "false"))
	}
	switch r.IntN(4) {
	case 0:
		c.node.LogAccess[105] = report.LogAccess{Error: "refused"}
	case 1:
		delete(c.node.LogAccess, 105)
	case 2:
		c.node.BrokerMinISRs[103] = report.BrokerMinISR{Applied: 1, TooLow: true}
		c.replay(topicConfig("topic-0", configs.MinISR, "2"), topicConfig("topic-1", configs.MinISR, "2"))
	}
	return c
}

func TestPreviewsNameExactlyTheTopicsThatLeaveTheGuarantee(t *testing.T) {
	r := testenv.Rand()
	topicName := regexp.MustCompile(`topic-\d`)
	departures := map[string]int{}

	for range 150 {
		s := newRandomCluster(r).server(nil)
		before := statuses(t, s)
		for range 4 {
			kind, change := randomChange(r)
			found, isValid := change.preview(t, s)
			if !isValid {
				continue
			}
			change.apply(t, s)
			after := statuses(t, s)

			lost := topicName.FindAllString(withCode(found, risks.GuaranteeLost), -1)
			doubted := topicName.FindAllString(withCode(found, risks.NotChecked), -1)
			for topic, was := range before {
				leaves := was != guarantee.Outside && after[topic] == guarantee.Outside
				isDoubted := was == guarantee.Covered && after[topic] == guarantee.Unknown
				isRight := slices.Contains(lost, topic) == leaves && slices.Contains(doubted, topic) == isDoubted
				if kind == "partitions" { // The controller chooses their brokers only with the change itself.
					isRight = len(lost) == 0 && (!leaves || was == guarantee.Unknown || slices.Contains(doubted, topic))
				}
				if !isRight {
					t.Fatalf("%v takes %s from %s to %s, but the preview has %v", change, topic, was, after[topic], found)
				}
				if leaves {
					departures[kind]++
				}
			}
			before = after
		}
	}

	t.Log(departures)
	for _, kind := range []string{"topic", "defaults", "node", "deletion", "features", "move"} {
		if departures[kind] == 0 {
			t.Errorf("no change of the kind %q has taken a topic out", kind)
		}
	}
}

func TestNewTopicGetsAWarningIfItsRequestKeepsItOutside(t *testing.T) {
	for _, test := range []struct {
		defaultMinISR, fields string
		want                  guarantee.Status
		warns                 bool
	}{
		{"2", `"replicationFactor": 3`, guarantee.Covered, false},
		{"2", `"replicationFactor": 1`, guarantee.Outside, true},
		{"3", `"replicationFactor": 2`, guarantee.Outside, true},
		{"2", `"configs": {"min.insync.replicas": 1}`, guarantee.Outside, true},
		{"2", `"configs": {"unclean.leader.election.enable": true}`, guarantee.Outside, true},
		{"1", `"replicationFactor": 1`, guarantee.Outside, false},
		{"1", `"configs": {"min.insync.replicas": 2}`, guarantee.Covered, false},
		{"1", `"configs": {"min.insync.replicas": 1}`, guarantee.Outside, false},
		{"1", `"configs": {"unclean.leader.election.enable": true}`, guarantee.Outside, true},
		{"1", `"configs": {"min.insync.replicas": 2, "unclean.leader.election.enable": true}`, guarantee.Outside, true},
		{"1", `"replicationFactor": 1, "configs": {"min.insync.replicas": 2}`, guarantee.Outside, true},
	} {
		c := newPlannedCluster()
		c.replay(nodeConfig("", configs.MinISR, test.defaultMinISR))
		s := c.server(nil)
		creation := httpChange{"POST", "/v1/topics", `{"name": "a", ` + test.fields + "}"}

		found, _ := creation.preview(t, s)
		creation.apply(t, s)
		if got := statuses(t, s)["a"]; got != test.want || (withCode(found, risks.GuaranteeLost) != "") != test.warns {
			t.Errorf("%+v: the topic is %s, and the preview has %v", test, got, found)
		}
	}
}

func TestNewPartitionsThatMayGoToAnUnfitBrokerAreNotChecked(t *testing.T) {
	c := newPlannedCluster()
	c.replay(topicOn("a", 1, 101, 102, 103)...)
	change := httpChange{"PATCH", "/v1/topics/a", `{"numPartitions": 9}`}
	if found, _ := change.preview(t, c.server(nil)); len(found) != 1 {
		t.Errorf("with fit brokers, got %v", found)
	}
	c.node.LogAccess[105] = report.LogAccess{Error: "refused"}
	if found, _ := change.preview(t, c.server(nil)); !strings.Contains(withCode(found, risks.NotChecked), "topic a") {
		t.Errorf("with an unfit broker, got %v", found)
	}
}

func TestCancellationWarnsIfItTakesTheISRBelowTheMinimum(t *testing.T) {
	for _, test := range []struct {
		isr    []int32
		minISR string
		warns  bool
	}{
		{[]int32{101, 104}, "2", true},
		{[]int32{101, 102, 104}, "2", false},
		{[]int32{101}, "2", false},
		{[]int32{101, 104}, "4", false}, // The topic is outside anyway.
	} {
		c := newPlannedCluster()
		c.replay(&records.Topic{Name: "a", TopicID: topicID("a")}, topicConfig("a", configs.MinISR, test.minISR), &records.Partition{
			TopicID: topicID("a"), Leader: 101, ISR: test.isr,
			Replicas: []int32{101, 104, 105, 102, 103}, AddingReplicas: []int32{104, 105}, RemovingReplicas: []int32{102, 103},
		})
		found, isValid := httpChange{"DELETE", "/v1/reassignments?topic=a&partition=0", ""}.preview(t, c.server(nil))
		if warns := strings.Contains(withCode(found, risks.GuaranteeSuspended), "a-0"); warns != test.warns || !isValid {
			t.Errorf("%+v: got %v", test, found)
		}
	}
}

func TestGoalNamesTheTopicsThatMoveToAnUnfitBroker(t *testing.T) {
	c := newPlannedCluster()
	c.replay(slices.Concat(topicOn("exposed", 1, 101, 102, 103), topicOn("safe", 1, 101, 102, 103))...)
	c.node.BrokerMinISRs[105] = report.BrokerMinISR{Applied: 1, TooLow: true}
	c.moves = []report.PartitionOrder{{Topic: "exposed", Replicas: []int32{105, 102, 103}}, {Topic: "safe", Replicas: []int32{104, 102, 103}}}

	w := send(c.server(nil), "POST", "/v1/goals", `{"add": [{"kind": "drain", "broker": 101}]}`)
	var preview report.Preview
	if err := json.Unmarshal(w.Body.Bytes(), &preview); err != nil || len(preview.Notes) != 1 || preview.Assignments != nil ||
		!strings.Contains(preview.Notes[0], "takes topic exposed out") {
		t.Errorf("got %s", w.Body)
	}
}

// withoutELR returns a cluster after its migration. A value of 0 in a broker's file is unknown.
func withoutELR(inFiles ...int) *plannedCluster {
	c := newPlannedCluster()
	c.replay(topicOn("a", 1, 101, 102, 103)...)
	c.replay(&records.FeatureLevel{Name: records.FeatureELRVersion}, &records.Config{ResourceType: image.ConfigBroker, Name: configs.MinISR})
	for id := range c.node.BrokerMinISRs {
		c.node.BrokerMinISRs[id] = report.BrokerMinISR{Static: inFiles[int(id)%len(inFiles)]}
	}
	return c
}

// appliedMinISRs returns the value that each broker applies to a topic without one.
func (c *plannedCluster) appliedMinISRs() (values []string) {
	for b := range c.Image().Brokers() {
		value := fmt.Sprint(c.node.BrokerMinISRs[b.ID].Static)
		for _, resource := range []string{"", idText(b.ID)} {
			if stored, isSet := c.Image().Config(image.ConfigBroker, resource, configs.MinISR); isSet {
				value = stored
			}
		}
		values = append(values, value)
	}
	return values
}

func TestEnablingELRNeverChangesMinISRUnannounced(t *testing.T) {
	storeCommand := regexp.MustCompile("`yakt brokers alter --all --set min.insync.replicas=(\\d+) --yes`")
	onAllBrokers := func(value string) (recs []records.Record) {
		for id := 101; id <= 105; id++ {
			recs = append(recs, nodeConfig(fmt.Sprint(id), configs.MinISR, value))
		}
		return recs
	}
	forAll := func(value string) records.Record { return nodeConfig("", configs.MinISR, value) }

	for name, test := range map[string]struct {
		inFiles      []int
		stored       []records.Record
		ofController int32
		// says is a part of the warning, or "" if there is none. The advice has a command unless it says the same.
		says string
	}{
		"files":                {[]int{2}, nil, 1, "falls from 2 to 1"},
		"higher controller":    {[]int{1}, nil, 3, "rises from 1 to 3"},
		"equal":                {[]int{2}, nil, 2, ""},
		"stored":               {[]int{0}, []records.Record{forAll("2")}, 1, ""},
		"deleted overrides":    {[]int{0}, append(onAllBrokers("3"), forAll("2")), 1, ""},
		"one deleted override": {[]int{2}, append(onAllBrokers("3")[:1], forAll("2")), 1, "differ (2, 3)"},
		"different files":      {[]int{1, 2}, nil, 1, "differ (1, 2)"},
		"unknown files":        {[]int{0}, nil, 1, "are unknown"},
		"one unknown file":     {[]int{2, 2, 2, 2, 0}, nil, 2, "are unknown"},
	} {
		hasCommonValue := !strings.Contains(test.says, "differ") && !strings.Contains(test.says, "unknown")
		for _, source := range []string{"warning", "ELR_OFF", "FEATURES_BEHIND", "TOPICS_OUTSIDE_GUARANTEE", "SETTING_OVERRIDDEN"} {
			c := withoutELR(test.inFiles...)
			c.replay(test.stored...)
			c.settings.MinISR = test.ofController
			c.node.Overridden = []health.Override{{Given: "4.3-IV0", Command: "yakt features set --release-version 4.3-IV0 --yes"}}
			s := c.server(nil)
			before := c.appliedMinISRs()

			found, _ := setELR(1).preview(t, s)
			text := withCode(found, risks.MinISRReplaced)
			if !strings.Contains(text, test.says) || (text == "") != (test.says == "") || slices.ContainsFunc(found, needsConsent) {
				t.Fatalf("%s: got %v, want a warning with %q", name, found, test.says)
			}
			for _, check := range read[health.Report](t, s, "/v1/health").Checks {
				if check.Code == source {
					text, _, _ = strings.Cut(check.Objects[0].Detail+check.Remedy, "`yakt features set")
				}
			}

			// The operator follows the advice before the change, or the warning after it.
			store := func() {
				if match := storeCommand.FindStringSubmatch(text); match != nil {
					httpChange{"PATCH", "/v1/cluster/configs", `{"configs": {"min.insync.replicas": ` + match[1] + "}}"}.apply(t, s)
				}
			}
			if source == "warning" {
				setELR(1).apply(t, s)
				store()
			} else {
				store()
				setELR(1).apply(t, s)
			}

			if hasCommonValue && !slices.Equal(c.appliedMinISRs(), before) {
				t.Errorf("%s, %s: after %q, the brokers apply %v instead of %v", name, source, text, c.appliedMinISRs(), before)
			}
			if !hasCommonValue && (storeCommand.MatchString(text) || !strings.Contains(text, test.says)) {
				t.Errorf("%s, %s: want no command with a value, and the words %q, got %q", name, source, test.says, text)
			}
		}
	}
}

func needsConsent(risk risks.Risk) bool { return risk.NeedsConsent }

// Each case changes only something that the caller may not read. No response may show the difference.
func TestGuaranteeTellsRestrictedCallersNothingNew(t *testing.T) {
	type acls = []records.AccessControlEntry
	mine, other := access.Topic("mine"), access.Topic("other")
	operator := acls{entry(access.Cluster, access.Alter), entry(mine, access.Describe), entry(other, access.Describe)}
	owner := acls{entry(mine, access.Describe), entry(mine, access.AlterConfigs), entry(access.Topic("new"), access.All)}
	configurer := acls{entry(access.Cluster, access.AlterConfigs), entry(access.Cluster, access.Describe), entry(mine, access.All)}
	allButOther := append(acls{entry(access.Topic("*"), access.All), entry(other, access.DescribeConfigs)}, configurer...)
	allButOther[1].PermissionType = int8(kmsg.ACLPermissionTypeDeny)

	stores := func(recs ...records.Record) func(*plannedCluster) {
		return func(c *plannedCluster) { c.replay(recs...) }
	}
	otherIsOutside := stores(topicConfig("other", configs.MinISR, "1"))
	defaultIsOne := stores(nodeConfig("", configs.MinISR, "1"))
	withoutELR := stores(&records.FeatureLevel{Name: records.FeatureELRVersion},
		&records.Config{ResourceType: image.ConfigBroker, Name: configs.MinISR})
	health := httpChange{"GET", "/v1/health", ""}
	lowerDefault := httpChange{"PATCH", "/v1/cluster/configs?validateOnly=true", `{"configs": {"min.insync.replicas": 1}}`}
	previewOf := httpChange.validated
	nothing := func(*plannedCluster) {}

	for name, test := range map[string]struct {
		granted       acls
		request       httpChange
		first, hidden func(*plannedCluster)
	}{
		"description":        {operator, httpChange{"GET", "/v1/topics/other", ""}, nothing, otherIsOutside},
		"status":             {operator, health, nothing, otherIsOutside},
		"status with denial": {allButOther, health, nothing, otherIsOutside},
		"defaults":           {configurer, lowerDefault, nothing, otherIsOutside},
		"defaults, denial":   {allButOther, lowerDefault, nothing, otherIsOutside},
		"disabling ELR":      {operator, previewOf(setELR(0)), nothing, otherIsOutside},
		"enabling ELR":       {operator, previewOf(setELR(1)), withoutELR, func(c *plannedCluster) { c.settings.MinISR = 2 }},
		"advice for ELR":     {operator, health, withoutELR, stores(nodeConfig("101", configs.MinISR, "1"))},
		"move": {operator, previewOf(httpChange{"POST", "/v1/reassignments",
			`{"partitions": [{"topic": "other", "partition": 0, "replicas": [101]}]}`}), nothing, otherIsOutside},
		"removal": {owner, previewOf(httpChange{"PATCH", "/v1/topics/mine", `{"configs": {"min.insync.replicas": null}}`}),
			nothing, defaultIsOne},
		"creation": {owner, previewOf(httpChange{"POST", "/v1/topics", `{"name": "new", "configs": {"min.insync.replicas": 1}}`}),
			nothing, defaultIsOne},
		"the cluster's fault": {owner, httpChange{"GET", "/v1/topics/mine", ""},
			func(c *plannedCluster) { c.node.Elections.WaitLimited = true }, func(c *plannedCluster) { c.node.RecoveryOff = true }},
	} {
		c := newPlannedCluster()
		c.replay(slices.Concat(topicOn("mine", 1, 101, 102, 103), topicOn("other", 1, 101, 102, 103))...)
		c.replay(topicConfig("mine", configs.MinISR, "2"))
		for i, acl := range test.granted {
			acl.ID, acl.Principal, acl.Host = records.UUID{9, byte(i)}, access.Anonymous, "*"
			acl.PatternType = int8(kmsg.ACLResourcePatternTypeLiteral)
			if acl.PermissionType == 0 {
				acl.PermissionType = int8(kmsg.ACLPermissionTypeAllow)
			}
			c.replay(&acl)
		}
		offset := regexp.MustCompile(`"offset": ?\d+`)
		respond := func(authorizer *access.Authorizer) string {
			w := send(c.server(authorizer), test.request.method, test.request.path, test.request.body)
			if w.Code >= 300 {
				t.Fatalf("%s: %d %s", name, w.Code, w.Body)
			}
			return offset.ReplaceAllString(w.Body.String(), "")
		}

		test.first(c)
		authorizer := guarded(t).config.Authorizer
		restricted, unrestricted := respond(authorizer), respond(nil)
		test.hidden(c)
		if got := respond(authorizer); got != restricted {
			t.Errorf("%s: the response changes from\n%s to\n%s", name, restricted, got)
		}
		if respond(nil) == unrestricted {
			t.Errorf("%s: even an administrator sees no difference", name)
		}
	}
}
