package apache

import (
	"crypto/rand"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
)

// authorizing are the properties without which a node refuses requests for ACLs.
var authorizing = []string{
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
}

// BenchmarkReadYourWrites creates a topic or an ACL in each iteration and reads it back at once. It
// reports how often that misses, and the time of the create. There are three controllers of YAKt or
// Apache, and three brokers. Use -benchtime 1000x.
func BenchmarkReadYourWrites(b *testing.B) {
	type result struct {
		missing float64
		median  time.Duration
	}
	var rows []string
	results := map[string]result{}
	for _, system := range []string{"yakt", "apache"} {
		b.Run(system, func(b *testing.B) {
			c := startAuthorizing(b, system)
			leader := c.Addrs[c.WaitInSync(b)]
			var brokers []*Broker
			for i := range int32(3) {
				brokers = append(brokers, c.StartBroker(b, 101+i, authorizing...))
			}
			for _, broker := range brokers {
				broker.WaitServing(b)
			}
			row := func(name, writeAt, readAt string, kind readBack) {
				b.Run(name, func(b *testing.B) {
					missing, times := kind.measure(b, writeAt, readAt)
					results[system+name] = result{missing, times[len(times)/2]}
					b.ReportMetric(missing, "%missing")
					b.ReportMetric(times[len(times)/2].Seconds()*1000, "ms/median")
					b.ReportMetric(times[len(times)-1].Seconds()*1000, "ms/max")
				})
				if !slices.Contains(rows, name) {
					rows = append(rows, name)
				}
			}
			first, second := brokers[0].Addr, brokers[1].Addr
			topics, acls := readBack{createTopicAt, hasTopic}, readBack{createACLAt, hasACL}
			row("ACL, same broker", first, first, acls)
			row("ACL, other broker", first, second, acls)
			row("ACL, sent to the controller", leader, second, acls)
			row("topic, same broker", first, first, topics)
			row("topic, other broker", first, second, topics)
			row("topic, sent to the controller", leader, second, topics)
			if _, err := brokers[2].Process().Freeze(); err != nil {
				b.Skip(err)
			}
			row("topic, third broker frozen", first, second, topics)
		})
	}
	fmt.Println("\n| create and read | missing, Apache | missing, YAKt | create, Apache | create, YAKt | ratio |")
	fmt.Println("| --- | --- | --- | --- | --- | --- |")
	for _, name := range rows {
		theirs, ours := results["apache"+name], results["yakt"+name]
		if theirs.median == 0 || ours.median == 0 {
			continue // only one system was selected
		}
		fmt.Printf("| %s | %.1f %% | %.1f %% | %.1f ms | %.1f ms | %.2f |\n", name, theirs.missing, ours.missing,
			theirs.median.Seconds()*1000, ours.median.Seconds()*1000, theirs.median.Seconds()/ours.median.Seconds())
	}
}

func startAuthorizing(b *testing.B, system string) *Controllers {
	if system == "apache" {
		return Apache{Version: Current, JVM: kafkaDefaults, Properties: authorizing}.Start(b)
	}
	return StartYaktWith(b, authorizing...)
}

// readBack is a kind of metadata that a client creates and reads.
type readBack struct {
	create func(conn *harness.Conn, name string) error
	has    func(conn *harness.Conn, name string) (bool, error)
}

// measure returns the percentage of reads that miss, and the sorted times of the creates.
func (r readBack) measure(b *testing.B, writeAt, readAt string) (missing float64, times []time.Duration) {
	dial := func(addr string) *harness.Conn {
		conn, err := harness.DialKafka(b.Context(), addr, "read-back")
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { conn.Close() })
		return conn
	}
	writer, reader := dial(writeAt), dial(readAt)
	for b.Loop() {
		name, began := rand.Text(), time.Now()
		if err := r.create(writer, name); err != nil {
			b.Fatal(err)
		}
		times = append(times, time.Since(began))
		found, err := r.has(reader, name)
		if err != nil {
			b.Fatal(err)
		}
		if !found {
			missing++
		}
	}
	slices.Sort(times)
	return 100 * missing / float64(len(times)), times
}

func createTopicAt(conn *harness.Conn, name string) error {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: 1}
	resp, err := conn.Request(&kmsg.CreateTopicsRequest{
		Version: 7, TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{topic},
	})
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
}

func hasTopic(conn *harness.Conn, name string) (bool, error) {
	partitions, err := conn.Partitions(name)
	return partitions > 0, err
}

func createACLAt(conn *harness.Conn, name string) error {
	resp, err := conn.Request(&kmsg.CreateACLsRequest{Version: 3, Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: name, Principal: "User:alice", Host: "*",
		ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Operation:           kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}})
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.CreateACLsResponse).Results[0].ErrorCode)
}

func hasACL(conn *harness.Conn, name string) (bool, error) {
	answer, err := conn.Request(&kmsg.DescribeACLsRequest{
		Version: 3, ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: &name,
		ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Operation:           kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	})
	if err != nil {
		return false, err
	}
	resp := answer.(*kmsg.DescribeACLsResponse)
	return len(resp.Resources) > 0, kerr.ErrorForCode(resp.ErrorCode)
}
