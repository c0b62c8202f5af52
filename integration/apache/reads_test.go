package apache

// This file lets a real broker say what a client must see at YAKt's port.

import (
	"fmt"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// unusualDefaults are in the broker's file. They have each kind of synonym, and values that Kafka prints in another way.
var unusualDefaults = []string{
	"log.retention.minutes=90",
	"log.retention.hours=5",
	"log.roll.hours=3",
	"log.roll.jitter.ms=1234",
	"log.flush.scheduler.interval.ms=77777",
	"log.segment.bytes=2097152",
	"log.cleanup.policy=compact, delete",
	"log.cleaner.min.cleanable.ratio=0.250",
	"log.preallocate=FALSE",
	"log.index.interval.bytes=+0512",
	"message.max.bytes=555555",
	"compression.type=zstd",
	"min.insync.replicas=3",
	"group.consumer.session.timeout.ms=50000",
	"group.share.record.lock.duration.ms=20000",
}

// knownDifference is a way in which YAKt answers unlike a broker.
type knownDifference struct {
	// subject is the first cell of its row in docs/reference/coverage.md, which has the reason.
	subject string
	// fields matches the paths of the fields that may differ.
	fields string
}

var knownDifferences = []knownDifference{
	{"APIs of controllers", `^ApiVersions\.ApiKeys\[(56|58|59|62|63|67|70|73)\]`},
	{"error messages", `\.ErrorMessage$`},
	{"documentation of configs", `^DescribeConfigs.*\.Documentation$`},
	{"log directories", `^DescribeLogDirs\.Dirs`},
	{"lists of groups and transactions", `^ListGroups\.Groups`},
	{"times and offsets of the log", `^ApiVersions\.FinalizedFeaturesEpoch$|^DescribeQuorum.*(Timestamp|Offset|HighWatermark)$`},
}

// TestReadsAreAnsweredAsByABroker sends each read that both serve, in each version, to a broker and to YAKt.
func TestReadsAreAnsweredAsByABroker(t *testing.T) {
	tier.Soak(t, "tools")
	t.Parallel()
	needJava(t)
	// The controller's own defaults must not show.
	own := append([]string{"log.retention.ms=1000", "log.cleaner.delete.retention.ms=2000"}, authorized...)
	y := harness.StartYakt(t, "--metadata-version", latestLevel, "--config", propertiesFile(t, own...))
	b := StartBroker(t, Current, 101, y, ByBootstrapServers(y), slices.Concat(unusualDefaults, authorized)...)
	b.WaitUnfenced(t)
	ordersID := fillMetadata(t, y, b)

	ofBroker, ofYakt := dialForReads(t, b.Addr), dialForReads(t, y.Addr)
	versions := commonVersions(t, ofBroker, ofYakt)
	requests := readsFor(ordersID)
	for key := range versions {
		isSent := slices.ContainsFunc(requests, func(r kmsg.Request) bool { return r.Key() == key })
		name := kmsg.NameForKey(key)
		if readName.MatchString(name) && !isSent && !slices.Contains(readsOfBrokers, name) {
			t.Errorf("both advertise %s, but the test does not send it", name)
		}
	}

	// Both follow the same log, but either may be a moment behind.
	seen := map[string]bool{}
	harness.Eventually(t, propagationTimeout, "YAKt answers as the broker does", func() error {
		var unexplained []string
		for _, req := range requests {
			for version := versions[req.Key()].MinVersion; version <= versions[req.Key()].MaxVersion; version++ {
				req.SetVersion(version)
				unexplained = append(unexplained, compareAnswers(t, req, ofBroker, ofYakt, seen)...)
			}
		}
		if len(unexplained) > 0 {
			return fmt.Errorf("%d fields differ:\n%s", len(unexplained), strings.Join(unexplained[:min(len(unexplained), 400)], "\n"))
		}
		return nil
	})

	page, err := os.ReadFile("../../docs/reference/coverage.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range knownDifferences {
		if !seen[d.subject] {
			t.Errorf("the answers no longer differ in %q; remove that from the test and the page", d.subject)
		}
		if !strings.Contains(string(page), "\n| "+d.subject+" |") {
			t.Errorf("docs/reference/coverage.md has no row %q", d.subject)
		}
	}
}

// readName matches the names of the APIs that only read.
var readName = regexp.MustCompile(`Describe|^List|^Find|Metadata|ApiVersions`)

// readsOfBrokers are those that YAKt only advertises. It sends their clients to a leader or a coordinator.
var readsOfBrokers = []string{
	"ListOffsets", "DescribeGroups", "DescribeProducers", "DescribeTransactions", "ConsumerGroupDescribe",
	"ShareGroupDescribe", "StreamsGroupDescribe", "DescribeShareGroupOffsets",
}

// fillMetadata creates something for each read to find, and returns the id of the topic orders.
func fillMetadata(t *testing.T, y *harness.Yakt, b *Broker) [16]byte {
	ctx := t.Context()
	client := b.Client(t)
	admin := kadm.NewClient(client)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	// A second broker leaves replicas behind that are offline.
	gone := harness.StartFakeBroker(t, y, 102)
	own := map[string]*string{"segment.ms": new("8888888"), "flush.ms": new("09"), "min.cleanable.dirty.ratio": new("1")}
	orders, err := admin.CreateTopic(ctx, 3, 1, own, "orders")
	must(err)
	_, err = admin.CreateTopic(ctx, 2, 2, nil, "plain")
	must(err)
	gone.Stop()
	resp, err := y.Do("PUT", "/broker_registration_change", strings.NewReader(`{"brokerId": 102, "fenced": true}`))
	must(err)
	resp.Body.Close()

	set := func(kind kmsg.ConfigResourceType, name, key, value string) {
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kind, ResourceName: name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
		}}
		resp, err := req.RequestWith(ctx, client)
		must(err)
		if code := resp.Resources[0].ErrorCode; code != 0 {
			t.Fatalf("set %s of %q: error %d", key, name, code)
		}
	}
	set(kmsg.ConfigResourceTypeBroker, "", "log.segment.bytes", "4194304")
	set(kmsg.ConfigResourceTypeBroker, "", "log.roll.ms", "9999999")
	set(kmsg.ConfigResourceTypeBroker, "101", "log.retention.bytes", "123456789")
	set(kmsg.ConfigResourceTypeGroupConfig, "tuned", "consumer.heartbeat.interval.ms", "6000")
	set(kmsg.ConfigResourceTypeClientMetrics, "all", "interval.ms", "70000")

	_, err = admin.CreateACLs(ctx, kadm.NewACLs().Topics("orders").Allow("User:alice").AllowHosts().Operations(kadm.OpRead).
		ResourcePatternType(kadm.ACLPatternLiteral))
	must(err)
	_, err = admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("alice")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1024}},
	}})
	must(err)
	_, err = admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{
		{User: "alice", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "secret"},
	})
	must(err)

	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 0, -1)
	harness.Eventually(t, propagationTimeout, "a group commits", func() error {
		return admin.CommitAllOffsets(ctx, "readers", offsets)
	})
	return orders.ID
}

// readsFor returns the requests of the test. The fields that a version lacks are not sent.
func readsFor(ordersID [16]byte) []kmsg.Request {
	named := func(names ...string) (topics []kmsg.MetadataRequestTopic) {
		for _, name := range names {
			topics = append(topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
		return topics
	}
	configsOf := func(kind kmsg.ConfigResourceType, names ...string) (resources []kmsg.DescribeConfigsRequestResource) {
		for _, name := range names {
			resources = append(resources, kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name})
		}
		return resources
	}
	resources := slices.Concat(
		configsOf(kmsg.ConfigResourceTypeTopic, "orders", "plain", "missing", "not valid"),
		configsOf(kmsg.ConfigResourceTypeBroker, "", "102", "no id"),
		configsOf(kmsg.ConfigResourceTypeGroupConfig, "tuned", "readers"),
		configsOf(kmsg.ConfigResourceTypeClientMetrics, "all", "missing"),
	)

	return []kmsg.Request{
		newAPIVersions(),
		&kmsg.MetadataRequest{IncludeClusterAuthorizedOperations: true, IncludeTopicAuthorizedOperations: true},
		&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}},
		&kmsg.MetadataRequest{Topics: named("orders", "not valid")},
		&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders"), TopicID: ordersID}}},
		&kmsg.FindCoordinatorRequest{CoordinatorKey: "readers", CoordinatorKeys: []string{"readers", "others"}},
		&kmsg.DescribeClusterRequest{EndpointType: 1, IncludeClusterAuthorizedOperations: true},
		&kmsg.DescribeClusterRequest{EndpointType: 1, IncludeFencedBrokers: true},
		&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 1000},
		&kmsg.DescribeTopicPartitionsRequest{
			ResponsePartitionLimit: 4,
			Topics:                 []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: "plain"}, {Topic: "orders"}, {Topic: "missing"}},
		},
		&kmsg.DescribeConfigsRequest{Resources: resources},
		&kmsg.DescribeConfigsRequest{Resources: resources, IncludeSynonyms: true, IncludeDocumentation: true},
		&kmsg.ListConfigResourcesRequest{},
		&kmsg.DescribeACLsRequest{
			ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
			Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
		},
		&kmsg.DescribeClientQuotasRequest{},
		&kmsg.DescribeUserSCRAMCredentialsRequest{},
		&kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: "nobody"}}},
		&kmsg.DescribeDelegationTokenRequest{},
		&kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: 60_000},
		&kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
			{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
		}},
		&kmsg.DescribeLogDirsRequest{},
		&kmsg.ListGroupsRequest{},
		kmsg.NewPtrListTransactionsRequest(),
	}
}

func newAPIVersions() *kmsg.ApiVersionsRequest {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "reader", "1"
	return req
}

func dialForReads(t *testing.T, addr string) *harness.Conn {
	t.Helper()
	conn, err := harness.DialKafka(t.Context(), addr, "reader")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// advertised returns the APIs of a node by key.
func advertised(t *testing.T, conn *harness.Conn) map[int16]kmsg.ApiVersionsResponseApiKey {
	t.Helper()
	resp, err := conn.Request(newAPIVersions())
	if err != nil {
		t.Fatal(err)
	}
	byKey := map[int16]kmsg.ApiVersionsResponseApiKey{}
	for _, api := range resp.(*kmsg.ApiVersionsResponse).ApiKeys {
		byKey[api.ApiKey] = api
	}
	return byKey
}

// commonVersions returns the APIs and versions that two nodes both advertise.
func commonVersions(t *testing.T, first, second *harness.Conn) map[int16]kmsg.ApiVersionsResponseApiKey {
	common, others := advertised(t, first), advertised(t, second)
	for key, api := range common {
		other, ok := others[key]
		if !ok {
			delete(common, key)
			continue
		}
		api.MinVersion, api.MaxVersion = max(api.MinVersion, other.MinVersion), min(api.MaxVersion, other.MaxVersion)
		common[key] = api
	}
	return common
}

// advertisesOnlyWhatTheBrokerHas checks the versions that YAKt advertises in the place of a broker of any release.
func advertisesOnlyWhatTheBrokerHas(t *testing.T, y *harness.Yakt, b *Broker) {
	asController, err := harness.DialKafka(t.Context(), y.Addr, "yakt-controller")
	if err != nil {
		t.Fatal(err)
	}
	defer asController.Close()

	own, ofBroker := advertised(t, asController), advertised(t, dialForReads(t, b.Addr))
	added := advertised(t, dialForReads(t, y.Addr))
	maps.DeleteFunc(added, func(key int16, _ kmsg.ApiVersionsResponseApiKey) bool { return own[key].ApiKey != 0 })
	if len(added) == 0 {
		t.Fatal("YAKt advertises no APIs of brokers")
	}
	for key, api := range added {
		real, ok := ofBroker[key]
		if !ok || api.MinVersion < real.MinVersion || api.MaxVersion != real.MaxVersion {
			t.Errorf("YAKt advertises %s as %+v, and the broker as %+v", kmsg.NameForKey(key), api, real)
		}
	}
}

// compareAnswers returns a line for each field in which two answers differ without a known reason. It records the subjects of
// the other differences in seen.
func compareAnswers(t *testing.T, req kmsg.Request, ofBroker, ofYakt *harness.Conn, seen map[string]bool) (unexplained []string) {
	ask := func(conn *harness.Conn) map[string]string {
		resp, err := conn.Request(req)
		if err != nil {
			t.Fatalf("%s v%d at %s: %v", kmsg.NameForKey(req.Key()), req.GetVersion(), conn.RemoteAddr(), err)
		}
		fields := map[string]string{}
		flatten(kmsg.NameForKey(req.Key()), reflect.ValueOf(resp), fields)
		return fields
	}
	want, got := ask(ofBroker), ask(ofYakt)

	paths := maps.Clone(want)
	maps.Copy(paths, got)
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		if want[path] == got[path] {
			continue
		}
		explains := func(d knownDifference) bool { return regexp.MustCompile(d.fields).MatchString(path) }
		if i := slices.IndexFunc(knownDifferences, explains); i >= 0 {
			seen[knownDifferences[i].subject] = true
			continue
		}
		unexplained = append(unexplained, fmt.Sprintf("v%d %s: the broker has %q, and YAKt %q", req.GetVersion(), path, want[path], got[path]))
	}
	return unexplained
}

// identifyingFields name the entries of a list whose order means nothing.
var identifyingFields = []string{"ApiKey", "NodeID", "ResourceType", "ResourceName", "Type", "Topic", "Partition", "Name", "Key"}

// flatten adds each value in a response to fields, under its path.
func flatten(path string, v reflect.Value, fields map[string]string) {
	switch {
	case v.Kind() == reflect.Pointer && v.IsNil():
		fields[path] = "null"
	case v.Kind() == reflect.Pointer:
		flatten(path, v.Elem(), fields)
	case v.Kind() == reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				flatten(path+"."+field.Name, value, fields)
			}
		}
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct:
		for i, entry := range v.Seq2() {
			var id []string
			for _, name := range identifyingFields {
				if value := reflect.Indirect(entry.FieldByName(name)); value.IsValid() {
					id = append(id, fmt.Sprint(value))
				}
			}
			if len(id) == 0 || strings.HasSuffix(path, "Synonyms") { // The first synonym is the strongest.
				id = []string{fmt.Sprint(i)}
			}
			flatten(path+"["+strings.Join(id, " ")+"]", entry, fields)
		}
	default:
		fields[path] = fmt.Sprint(v)
	}
}
