package perf

// This file has the rows of BenchmarkOperations, and the reasons why some commands and routes have none.

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A step is a row of the table: a command or a route, and the tool or request that does the same in Apache's cluster.
type step struct {
	ours action
	// theirs is nil if Kafka has no counterpart.
	theirs action
}

// A scenario is a sequence of steps that can be repeated, because its later steps undo the earlier ones.
type scenario []step

// scenarios has all rows. The changes of the quorum come last, because a new active controller has to ask the brokers anew.
var scenarios = slices.Concat(readingCommands, readingRoutes, changingCommands, changingRoutes, quorumCommands)

// printVersion shows what the start of each command costs.
const printVersion = command("--version")

var readingCommands = []scenario{
	{{printVersion, nil}},
	{{command("topics describe orders"), tool("kafka-topics --describe --topic orders")}},
	{{command("topics list"), tool("kafka-topics --list")}},
	{{command("topics list --json"), nil}},
	// This row is the first to need the sizes of all replicas. Later ones may find them cached.
	{{command("topics list --sort=-size"), nil}},
	{{command("topics list --state=under-replicated"), nil}},
	{{command("brokers list"), tool("kafka-cluster list-endpoints")}},
	{{command("brokers describe 101"), tool("kafka-configs --describe --broker 201 --all")}},
	{{command("brokers configs"), tool("kafka-configs --describe --broker-defaults")}},
	{{command("disks"), tool("kafka-log-dirs --describe --broker-list 201")}},
	{{command("acls list"), tool("kafka-acls --list")}},
	{{command("acls check --principal User:user-0 --operation read --topic orders"), nil}},
	{{command("quotas list"), tool("kafka-configs --describe --entity-type clients")}},
	{{command("users list"), tool("kafka-configs --describe --entity-type users")}},
	{{command("manifests"), nil}},
	{{command("features list"), tool("kafka-features describe")}},
	{{command("quorum status"), tool("kafka-metadata-quorum describe --status")}},
	{{command("status"), nil}},
	{{command("why orders"), nil}},
	{{command("can-stop 101"), nil}},
	{{command("events"), nil}},
	{{command("events --topic orders"), nil}},
	{{command("goals"), nil}},
	{{command("policy show"), nil}},
	{{command("policy try repair.after=30m --dead 101"), nil}},
	{{command("probe --addr ACTIVE"), nil}},
	{{command("migrate status --server ACTIVE"), nil}},
	{{command("backup cluster.backup"), nil}},

	// A stored goal would never be reached, because simulated brokers copy nothing.
	{{command("drain 101 --dry-run"), nil}},
	{{command("rebalance --dry-run"), nil}},
	{{command("replicas orders 4 --dry-run"), nil}},
	{{command("demote 101 --dry-run"), nil}},
}

var changingCommands = []scenario{
	{
		{command("topics create new -p 6 -r 3"), tool("kafka-topics --create --topic new --partitions 6 --replication-factor 3")},
		{command("topics alter new --set segment.ms=3600000"), tool("kafka-configs --alter --topic new --add-config segment.ms=3600000")},
		{command("topics delete new --yes"), tool("kafka-topics --delete --topic new")},
	},
	{{
		command("brokers alter --all --set max.connections=5000 --yes"),
		tool("kafka-configs --alter --broker-defaults --add-config max.connections=5000"),
	}},
	{{command("brokers resume-queries 101"), nil}},
	{
		{
			command("acls create --allow-principal User:new --operation read --topic orders"),
			tool("kafka-acls --add --allow-principal User:new --operation read --topic orders"),
		},
		{
			command("acls delete --allow-principal User:new --operation read --topic orders --yes"),
			tool("kafka-acls --remove --allow-principal User:new --operation read --topic orders --force"),
		},
	},
	{
		{
			command("quotas set producer_byte_rate=1048576 --user new"),
			tool("kafka-configs --alter --user new --add-config producer_byte_rate=1048576"),
		},
		{command("quotas delete --user new --yes"), tool("kafka-configs --alter --user new --delete-config producer_byte_rate")},
	},
	{
		{
			command("users create new --password-file password"),
			tool("kafka-configs --alter --user new --add-config SCRAM-SHA-256=[password=a]"),
		},
		{
			command("users update new --password-file password --yes"),
			tool("kafka-configs --alter --user new --add-config SCRAM-SHA-256=[password=b]"),
		},
		{command("users delete new --yes"), tool("kafka-configs --alter --user new --delete-config SCRAM-SHA-256")},
	},
	{
		{command("features set group.version=0 --downgrade --yes"), tool("kafka-features downgrade --feature group.version=0")},
		{command("features set group.version=1 --yes"), tool("kafka-features upgrade --feature group.version=1")},
	},
	{
		{command("reassign start --file moves.json --yes"), tool("kafka-reassign-partitions --execute --reassignment-json-file moves.json")},
		{command("reassign list"), tool("kafka-reassign-partitions --list")},
		{
			command("reassign cancel orders --yes"),
			tool("kafka-reassign-partitions --cancel --preserve-throttles --reassignment-json-file moves.json"),
		},
	},
	{{command("elect"), tool("kafka-leader-election --election-type preferred --all-topic-partitions")}},
	{registerBroker, fenceBroker, {command("unregister 150"), tool("kafka-cluster unregister --id 150")}},
	{{command("policy set repair.after=30m"), nil}, {command("policy set repair.after=off"), nil}},
	{{command("policy exempt orders"), nil}, {command("policy exempt orders --undo"), nil}},
	{{command("policy hold 1h"), nil}, {command("policy hold off"), nil}},
	{{command("apply -f topic.yaml"), nil}, {command("diff -f topic.yaml"), nil}, {command("topics delete applied --yes"), nil}},
	{{command("protect orders"), nil}, {command("protect orders --undo"), nil}},
}

var quorumCommands = []scenario{
	// Kafka's tool changes only a dynamic quorum, and Apache's quorum here is static.
	{{command("quorum remove STANDBY_ID"), nil}, {command("quorum add STANDBY_ID/STANDBY"), nil}},
	{{command("quorum transfer"), nil}},
}

// The requests that are the counterparts of several routes.
var (
	metadataOfAllTopics = atBroker(&kmsg.MetadataRequest{})
	describeOrders      = atBroker(&kmsg.DescribeTopicPartitionsRequest{
		Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: "orders"}}, ResponsePartitionLimit: 2000,
	})
	describeCluster = atBroker(&kmsg.DescribeClusterRequest{EndpointType: 1})
	newTopics       = []kmsg.CreateTopicsRequestTopic{newTopic("new", 6)}
	createNewTopic  = atController(&kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, Topics: newTopics})
	deleteNewTopic  = atController(&kmsg.DeleteTopicsRequest{
		TimeoutMillis: 60_000, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new("new")}},
	})
	createNewACL  = atController(&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{readACL("new", "orders")}})
	unregister150 = atController(&kmsg.UnregisterBrokerRequest{BrokerID: 150})
)

var readingRoutes = []scenario{
	// The first hundred topics have about 300 partitions.
	{{route("GET /v1/topics"), atBroker(&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 300})}},
	{{allPages("GET /v1/topics?limit=1000"), metadataOfAllTopics}},
	{{route("GET /v1/topics?search=orders"), nil}},
	{{route("GET /v1/topics?state=offline,below-min-isr&sort=-partitions"), nil}},
	{{route("GET /v1/topics?guarantee=outside&include=configs"), nil}},
	{{route("GET /v1/topics?sort=-size"), nil}},
	{{route("GET /v1/topics/orders"), describeOrders}},
	{{route("GET /v1/topics/orders?include=disks,effectiveConfigs"), nil}},
	{{route("GET /get_topic/orders"), describeOrders}},
	{{route("GET /get_partitions"), metadataOfAllTopics}},
	{{route("GET /v1/brokers"), describeCluster}},
	{{route("GET /v1/brokers/101"), describeCluster}},
	{{route("GET /get_all_brokers"), describeCluster}},
	{{route("GET /get_broker/101"), describeCluster}},
	{{route("GET /v1/brokers/101/configs"), describeBrokerConfigs("201")}},
	{{route("GET /v1/cluster/configs"), describeBrokerConfigs("")}},
	{{route("GET /v1/disks"), nil}}, // Apache's broker has no logs to list.
	{{allPages("GET /v1/acls?limit=1000"), describeACLs(nil)}},
	{{route("GET /v1/acls?resourceName=orders"), describeACLs(new("orders"))}},
	{{route("GET /v1/acls/check?principal=User:user-0&operation=READ&resourceType=TOPIC&resourceName=orders"), nil}},
	{{allPages("GET /v1/quotas?limit=1000"), atBroker(&kmsg.DescribeClientQuotasRequest{})}},
	{{allPages("GET /v1/users?limit=1000"), atBroker(&kmsg.DescribeUserSCRAMCredentialsRequest{})}},
	{{
		route("GET /v1/users/user-0"),
		atBroker(&kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: "user-0"}}}),
	}},
	{{route("GET /v1/manifests"), nil}},
	{{route("GET /v1/features"), atBroker(&kmsg.ApiVersionsRequest{ClientSoftwareName: "perf", ClientSoftwareVersion: "1", NodeID: -1})}},
	{{route("GET /v1/health"), nil}},
	{{route("GET /v1/why/orders"), nil}},
	{{route("GET /v1/can-stop?ids=101"), nil}},
	{{route("GET /v1/events"), nil}},
	{{route("GET /v1/goals"), nil}},
	{{route("GET /v1/policies"), nil}},
	{{route("GET /v1/loss"), nil}},
	{{route("GET /v1/caller"), nil}},
	{{route("GET /get_producer_ids"), nil}},
	{{route("GET /get_metadata"), nil}},
	{{route("GET /broker_mgmt/0"), nil}},
	{{route("GET /client_mgmt/0"), nil}},
	{{route("GET /livez"), nil}},
	{{route("GET /readyz"), nil}},
	{{route("GET /metrics"), nil}},
	{{route("GET /openapi.json"), nil}},
	{{route("GET /"), nil}},
	{{route("GET /page/style.css"), nil}},
	{{route("GET /debug/pprof/heap"), nil}},
	{{route("GET /debug/pprof/symbol"), nil}},
	{{route(`POST /v1/goals {"add":[{"kind":"drain","broker":101}]}`), nil}},
	{{route(`POST /v1/diff {"topics":[{"name":"new","numPartitions":6,"replicationFactor":3}]}`), nil}},
	{{route(`POST /v1/diff/salts {"users":["user-0"]}`), nil}},
	{{route(`POST /v1/apply {"users":[{"name":"user-0","unmanaged":true}]}`), nil}},
	{{route(`POST /v1/policies/try {"set":{"repair.after":"30m"},"dead":[101]}`), nil}},
	{{
		route(`POST /v1/previews/topics {"topics":[{"name":"new","numPartitions":6,"replicationFactor":3}]}`),
		atController(&kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, ValidateOnly: true, Topics: newTopics}),
	}},
}

const (
	newTopicJSON = `{"name":"new","numPartitions":6,"replicationFactor":3}`
	newACLJSON   = `{"resourceType":"TOPIC","resourceName":"orders","principal":"User:new","operation":"READ","permissionType":"ALLOW"}`
	// movesJSON replaces the broker 103.
	movesJSON = `{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[101,102,104]}]}`
)

// The steps that several scenarios need.
var (
	registerBroker = step{route(`POST /register_broker {"brokerId":150,"brokerHost":"127.0.0.1","brokerPort":20150}`), registration{}}
	fenceBroker    = step{route(`PUT /broker_registration_change {"brokerId":150,"fenced":true}`), nil}
	deleteTopic    = step{route("DELETE /v1/topics/new"), deleteNewTopic}
	startMove      = step{route("POST /v1/reassignments " + movesJSON), reassignOrders([]int32{101, 102, 104})}
	deleteACL      = step{
		route("DELETE /v1/acls?principal=User:new"),
		atController(&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
			ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Principal: new("User:new"),
			Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
		}}}),
	}
)

var changingRoutes = []scenario{
	{
		{route("POST /v1/topics " + newTopicJSON), createNewTopic},
		{
			route(`PATCH /v1/topics/new {"configs":{"segment.ms":3600000}}`),
			alterConfig(kmsg.ConfigResourceTypeTopic, "new", "segment.ms", new("3600000")),
		},
		deleteTopic,
	},
	{
		{route("POST /create_topic " + newTopicJSON), createNewTopic},
		{
			route(`POST /create_partition {"topicName":"new"}`),
			atController(&kmsg.CreatePartitionsRequest{
				TimeoutMillis: 60_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "new", Count: 7}},
			}),
		},
		deleteTopic,
	},
	{
		{route(`PATCH /v1/cluster/configs {"configs":{"max.connections":6000}}`), alterMaxConnections("", new("6000"))},
		{route("DELETE /v1/cluster/configs/max.connections"), alterMaxConnections("", nil)},
	},
	{
		{route(`PATCH /v1/brokers/101/configs {"configs":{"max.connections":6000}}`), alterMaxConnections("101", new("6000"))},
		{route("DELETE /v1/brokers/101/configs/max.connections"), alterMaxConnections("101", nil)},
	},
	{{route("POST /v1/brokers/101/resume-queries"), nil}},
	{{route("POST /v1/loss/accept {}"), nil}},
	{{route("POST /register_producer/101"), producerIDs{}}},
	{registerBroker, fenceBroker, {route("DELETE /v1/brokers/150"), unregister150}},
	{registerBroker, {route("PUT /delete_broker/150"), unregister150}},
	{{route("POST /v1/acls " + newACLJSON), createNewACL}, deleteACL},
	{{route(`POST /v1/acls/batch {"acls":[` + newACLJSON + "]}"), createNewACL}, deleteACL},
	{
		{route(`PATCH /v1/quotas?user=new {"quotas":{"producer_byte_rate":1048576}}`), alterQuota(producerQuota("new", false))},
		{route("DELETE /v1/quotas?user=new"), alterQuota(producerQuota("new", true))},
	},
	{
		{
			route(`PUT /v1/users/new {"password":"secret","mechanism":"SCRAM-SHA-256"}`),
			atController(&kmsg.AlterUserSCRAMCredentialsRequest{
				Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{scramCredential("new")},
			}),
		},
		{
			route("DELETE /v1/users/new"),
			atController(&kmsg.AlterUserSCRAMCredentialsRequest{
				Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "new", Mechanism: scramSHA256}},
			}),
		},
	},
	{{
		route(`PATCH /v1/features {"features":{"group.version":1}}`),
		atController(&kmsg.UpdateFeaturesRequest{
			TimeoutMillis:  60_000,
			FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "group.version", MaxVersionLevel: 1, UpgradeType: 1}},
		}),
	}},
	{
		startMove,
		{route("GET /v1/reassignments"), atController(&kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: 60_000})},
		{route("DELETE /v1/reassignments?topic=orders"), reassignOrders(nil)},
	},
	{startMove, {route(`POST /v1/reassignments/cancellations {"partitions":[{"topic":"orders","partition":0}]}`), reassignOrders(nil)}},
	{{route("POST /v1/elections {}"), atController(&kmsg.ElectLeadersRequest{TimeoutMillis: 60_000})}},
	{{route(`POST /v1/policies {"protect":["orders"]}`), nil}, {route(`POST /v1/policies {"unprotect":["orders"]}`), nil}},
}

// withoutRow says why a command or a route is not timed.
var withoutRow = map[string]string{
	"yakt server":             "it runs until it is stopped; FirstResponse times its start",
	"yakt dev":                "it runs until it is stopped; LocalCluster in integration/apache times its start",
	"yakt idle":               "it runs until it is stopped",
	"yakt signpost":           "it runs until it is stopped",
	"yakt shadow follow":      "it runs until it is stopped; LargeCluster in cmd/internal/shadow measures it",
	"yakt shadow report":      "it needs a shadow",
	"yakt groups list":        "it needs real brokers; GroupLag in integration/apache times it",
	"yakt groups describe":    "it needs real brokers, and does a part of what a list does",
	"yakt groups reset":       "it needs real brokers",
	"yakt groups delete":      "it needs real brokers",
	"yakt brokers log-level":  "it needs real brokers",
	"yakt brokers reload-tls": "it needs real brokers",
	"yakt config":             "it uses no cluster",
	"yakt get-kafka":          "it uses no cluster",
	"yakt completion":         "it uses no cluster",
	"yakt man":                "it uses no cluster",
	"yakt dump":               "it works on files",
	"yakt restore":            "it works on files",
	"yakt export":             "it works on a stopped controller",
	"yakt quorum recover":     "it works on a stopped controller",
	"yakt migrate in":         "it works on a stopped controller",
	"yakt migrate seal":       "it works on a stopped controller",
	"yakt migrate broker":     "it works on a stopped combined node",
	"yakt accept-loss":        "it needs a loss of metadata",
	"yakt quorum readmit":     "it needs a quarantined voter",
	"yakt migrate check":      "it needs a cluster that has not migrated yet",
	"yakt migrate take-over":  "it ends Apache's quorum; the tests of migrations measure its pause",
	"yakt migrate out":        "it ends YAKt's quorum; the tests of migrations measure its pause",

	"GET /debug/pprof/profile": "it takes as long as the caller asks for",
	"GET /debug/pprof/trace":   "it takes as long as the caller asks for",
}

// writeFiles creates the files that the scenarios name.
func (c *mixedCluster) writeFiles(b *testing.B) {
	const topic = "{apiVersion: kafka.strimzi.io/v1, kind: KafkaTopic, metadata: {name: applied}}"
	for name, text := range map[string]string{"topic.yaml": topic, "password": "secret", "moves.json": movesJSON} {
		if err := os.WriteFile(filepath.Join(c.dir, name), []byte(text), 0o600); err != nil {
			b.Fatal(err)
		}
	}
}

func describeBrokerConfigs(broker string) action {
	return atBroker(&kmsg.DescribeConfigsRequest{
		Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: broker}},
	})
}

// describeACLs asks for the ACLs of one resource, or with nil for all.
func describeACLs(resource *string) action {
	return atBroker(&kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourceName: resource, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	})
}

// alterConfig sets a config, or with nil deletes it.
func alterConfig(resourceType kmsg.ConfigResourceType, resource, name string, value *string) action {
	config := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: kmsg.IncrementalAlterConfigOpSet, Value: value}
	if value == nil {
		config.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	return atController(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: resourceType, ResourceName: resource, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{config},
	}}})
}

func alterMaxConnections(broker string, value *string) action {
	return alterConfig(kmsg.ConfigResourceTypeBroker, broker, "max.connections", value)
}

func alterQuota(entry kmsg.AlterClientQuotasRequestEntry) action {
	return atController(&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{entry}})
}

// reassignOrders moves the first partition of that topic, or with nil cancels its move.
func reassignOrders(replicas []int32) action {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic: "orders", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}},
	}}
	return atController(req)
}
