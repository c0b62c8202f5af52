package perf

// This file has the cluster of BenchmarkOperations. Its topics differ in their names, partitions, replicas and configs.

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/fakelogs"
)

const (
	// The simulated brokers have consecutive ids, and all replicas.
	firstMixedBroker = 101

	// topicsPerACL and topicsPerUser let the ACLs, the users and their quotas grow with the topics.
	topicsPerACL  = 10
	topicsPerUser = 100
)

var shapeFlag = flag.String("shape", "dense", "the cluster of Operations: dense or wide")

// A shape says how a cluster's replicas are laid out. A change that was tuned for one shape must hold for the other.
type shape struct {
	// brokers counts all brokers, and emptyBrokers the last ones, which have just been added.
	brokers, emptyBrokers int
	// racks is 0 if the brokers have none.
	racks int
	// usualPartitions has the numbers of partitions from which all but the largest topics draw theirs.
	usualPartitions []int
	// words make up the names of the topics.
	words []string
}

var shapes = map[string]shape{
	"dense": {
		brokers:         6,
		usualPartitions: []int{1, 1, 1, 1, 1, 1, 1, 2, 3, 6},
		words:           []string{"eu", "prod", "cdc", "billing", "shop", "Inventory", "clickstream", "changelog", "v2", "dlq"},
	},
	"wide": {
		brokers: 24, emptyBrokers: 4, racks: 4,
		usualPartitions: []int{1, 2, 2, 3, 4},
		words:           []string{"tenant", "KSTREAM", "aggregate", "repartition", "telemetry", "mirror", "audit"},
	},
}

// mixedCluster is three controllers with an authorizer, and simulated brokers.
type mixedCluster struct {
	*cluster
	layout shape
	// dir is the working directory of commands and tools.
	dir    string
	web    *http.Client
	conns  map[string]*versionedConn // by address
	random *rand.Rand
	topics int

	// mu protects logs, which the brokers read.
	mu   sync.Mutex
	logs map[int32][]fakelogs.TopicSizes // by broker
}

// startMixedCluster returns a cluster without topics.
func startMixedCluster(b *testing.B, s system) *mixedCluster {
	layout, known := shapes[*shapeFlag]
	if !known {
		b.Fatalf("-shape %q is neither dense nor wide", *shapeFlag)
	}
	s.start = func(t testing.TB) *apache.Controllers { return s.startWith(t, withAuthorizer...) }
	c := &mixedCluster{
		cluster: startControllers(b, s),
		layout:  layout,
		dir:     b.TempDir(),
		web:     &http.Client{Timeout: actionTimeout, Transport: &http.Transport{DisableCompression: true}},
		conns:   map[string]*versionedConn{},
		random:  rand.New(rand.NewPCG(1, 1)), // Each system gets the same topics.
		logs:    map[int32][]fakelogs.TopicSizes{},
	}
	b.Cleanup(c.disconnect)
	c.writeFiles(b)

	// Apache's real broker is cordoned. It only answers requests, and spends no time on logs.
	c.readerProperties = append(withAuthorizer, "cordoned.log.dirs=*")
	c.readOn(b, true)

	c.brokers = c.newBrokers(b, firstMixedBroker, layout.brokers)
	for i, broker := range c.brokers {
		if layout.racks > 0 {
			broker.Rack = new(fmt.Sprint("rack-", i%layout.racks))
		}
		if c.ofApache {
			// Kafka's tools send a request to any listed broker.
			broker.Serve, broker.Addr = nil, c.reader.Addr
		} else {
			broker.Serve = fakelogs.ServeWithSizes(func() []fakelogs.TopicSizes { return c.logsOn(broker.ID) })
		}
		broker.Strict = false
		broker.ClaimWholeLog()
		broker.Start(b)
	}
	awaitServing(b, c.brokers)
	return c
}

func (c *mixedCluster) logsOn(broker int32) []fakelogs.TopicSizes {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.logs[broker]
}

// growTo adds topics, with their share of ACLs, users and quotas. It returns when reads show them.
func (c *mixedCluster) growTo(b *testing.B, topics int) {
	const batch = 500 // Apache's controller refuses more than 10,000 records for one request.
	c.findLeader(b)   // The last scenario has transferred the leadership.
	var last string
	for c.topics < topics {
		var (
			created kmsg.CreateTopicsRequest
			acls    kmsg.CreateACLsRequest
			users   kmsg.AlterUserSCRAMCredentialsRequest
			quotas  kmsg.AlterClientQuotasRequest
		)
		for range min(batch, topics-c.topics) {
			topic := c.nextTopic()
			user := fmt.Sprint("user-", c.topics/topicsPerUser)
			created.Topics = append(created.Topics, topic)
			if c.topics%topicsPerACL == 0 {
				acls.Creations = append(acls.Creations, readACL(user, topic.Topic))
			}
			if c.topics%topicsPerUser == 0 {
				users.Upsertions = append(users.Upsertions, scramCredential(user))
				quotas.Entries = append(quotas.Entries, producerQuota(user, false))
			}
			last = topic.Topic
			c.topics++
		}

		created.TimeoutMillis = int32(actionTimeout.Milliseconds())
		for _, req := range []kmsg.Request{&acls, &users, &quotas, &created} {
			if _, err := atController(req).run(b, c); err != nil {
				b.Fatal(err)
			}
		}
	}

	harness.Eventually(b, 2*time.Minute, "reads show the last topic", func() error {
		_, err := atBroker(metadataRequest(last)).run(b, c)
		return err
	})
}

// nextTopic draws a topic, and gives the brokers its logs. The first one is the topic "orders" of the scenarios.
func (c *mixedCluster) nextTopic() kmsg.CreateTopicsRequestTopic {
	usedBrokers := c.layout.brokers - c.layout.emptyBrokers
	name, partitions, replicas, firstBroker := "orders", 12, 3, 0
	if c.topics > 0 {
		name, partitions, firstBroker = c.drawName(), c.drawPartitions(), c.random.IntN(usedBrokers)
		replicas = draw(c.random, 2, 3, 3, 3, 3, 3, 3, 3, 3, 4)
	}

	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1, Configs: c.drawConfigs()}
	for p := range partitions {
		assignment := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(p)}
		for r := range replicas {
			assignment.Replicas = append(assignment.Replicas, int32(firstMixedBroker+(firstBroker+p+r)%usedBrokers))
		}
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, assignment)
	}
	c.addLogs(topic)
	return topic
}

// addLogs gives each partition of a topic a size from a kilobyte to a gigabyte.
func (c *mixedCluster) addLogs(topic kmsg.CreateTopicsRequestTopic) {
	byBroker := map[int32][]kmsg.DescribeLogDirsResponseDirTopicPartition{}
	for _, assignment := range topic.ReplicaAssignment {
		log := kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: assignment.Partition, Size: 1 << (10 + c.random.IntN(21))}
		for _, broker := range assignment.Replicas {
			byBroker[broker] = append(byBroker[broker], log)
		}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	for broker, logs := range byBroker {
		c.logs[broker] = append(c.logs[broker], fakelogs.TopicSizes{Topic: topic.Topic, Partitions: logs})
	}
}

// drawName returns a new name of one to twelve words. Many names begin alike.
func (c *mixedCluster) drawName() string {
	var words []string
	for range draw(c.random, 1, 2, 2, 3, 3, 3, 4, 5, 7, 12) {
		words = append(words, draw(c.random, c.layout.words...))
	}
	return fmt.Sprint(strings.Join(words, draw(c.random, ".", "-", "_")), "-", c.topics)
}

// drawPartitions returns about three on average.
func (c *mixedCluster) drawPartitions() int {
	switch perMille := c.random.IntN(1000); {
	case perMille < 2:
		return 100 + c.random.IntN(200)
	case perMille < 50:
		return draw(c.random, 10, 12, 16, 24, 32)
	default:
		return draw(c.random, c.layout.usualPartitions...)
	}
}

// drawConfigs returns up to three configs. Most topics have none.
func (c *mixedCluster) drawConfigs() []kmsg.CreateTopicsRequestTopicConfig {
	all := []kmsg.CreateTopicsRequestTopicConfig{
		{Name: "retention.ms", Value: new(fmt.Sprint((1 + c.random.IntN(720)) * 3_600_000))},
		{Name: "cleanup.policy", Value: new(draw(c.random, "compact", "compact,delete"))},
		{Name: "min.insync.replicas", Value: new(draw(c.random, "1", "2"))},
	}
	return all[:draw(c.random, 0, 0, 0, 0, 0, 0, 1, 1, 2, 3)]
}

// draw returns one of some values.
func draw[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }

func readACL(user, topic string) kmsg.CreateACLsRequestCreation {
	return kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:" + user, Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
	}
}

// scramSHA256 is the number of that mechanism in Kafka's protocol.
const scramSHA256 = 1

func scramCredential(user string) kmsg.AlterUserSCRAMCredentialsRequestUpsertion {
	return kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		Name: user, Mechanism: scramSHA256, Iterations: 4096, Salt: []byte(user), SaltedPassword: slices.Repeat([]byte{1}, 32),
	}
}

// producerQuota sets or removes a user's limit.
func producerQuota(user string, remove bool) kmsg.AlterClientQuotasRequestEntry {
	return kmsg.AlterClientQuotasRequestEntry{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &user}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1 << 20, Remove: remove}},
	}
}

// metadataRequest asks for one topic.
func metadataRequest(topic string) *kmsg.MetadataRequest {
	return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
}
