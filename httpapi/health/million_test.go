package health

import (
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"testing"
	"time"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/httpapi/health/guarantee"
	"yakt/integration/harness"
	"yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// BenchmarkMillion measures a report on a million partitions in 100,000 topics, each with a config of its own. With few brokers
// the placements repeat, and with many they differ. With a min.insync.replicas of 1, all topics are outside the guarantee.
func BenchmarkMillion(b *testing.B) {
	for _, brokers := range []int32{12, 201} {
		b.Run(fmt.Sprint("brokers=", brokers), func(b *testing.B) {
			w := millionPartitions(brokers)
			for _, minISR := range []int{2, 1} {
				w.setMinISR(image.ConfigBroker, "", minISR)
				b.Run(fmt.Sprint("minISR=", minISR), func(b *testing.B) { measureStatus(b, w, seesAll) })
			}
			b.Run("tenant", func(b *testing.B) { measureStatus(b, w, w.sightOfTenant()) })

			// Without their answers, each broker has a finding of its own.
			w.Members[0].Node.BrokerMinISRs = map[int32]report.BrokerMinISR{}
			b.Run("unconfirmed", func(b *testing.B) { measureStatus(b, w, seesAll) })
		})
	}
}

// BenchmarkMillionWithACLs measures what it costs to find out which of those topics the controllers may read.
func BenchmarkMillionWithACLs(b *testing.B) {
	w := millionPartitions(12)
	w.checkAccess(report.LogAccess{Client: report.BrokerClient{Principal: "User:c"}, Open: report.Allowed, Restricted: report.Denied})
	b.Run("none", func(b *testing.B) { measureStatus(b, w, seesAll) })

	for n := range 1000 {
		w.addACL(allow, "User:app", "*", access.Read, fmt.Sprint("topic-", 100*n))
	}
	b.Run("some", func(b *testing.B) { measureStatus(b, w, seesAll) })

	for topic := range w.img.Topics() {
		w.addACL(allow, "User:owner", "*", access.All, topic.Name)
	}
	b.Run("all denied", func(b *testing.B) { measureStatus(b, w, seesAll) })

	w.addACL(allow, "User:c", "*", access.Read, "*")
	b.Run("all granted", func(b *testing.B) { measureStatus(b, w, seesAll) })
}

func measureStatus(b *testing.B, w *world, sight Sight) {
	runtime.GC()
	before := cpuTime(b)
	for b.Loop() {
		Status(w.img, w.Facts, sight)
	}
	b.ReportMetric(float64((cpuTime(b)-before).Milliseconds())/float64(b.N), "cpu-ms/op")
}

// sightOfTenant stores an ACL for a ninth of the topics, and returns what its principal sees.
func (w *world) sightOfTenant() Sight {
	const allow = 3
	tenant := access.Caller{Principal: "User:tenant"}
	w.replay(&records.AccessControlEntry{
		ID: records.UUID{9}, ResourceType: int8(access.Topic("").Type), ResourceName: "topic-1", PatternType: image.ACLPrefixed,
		Principal: tenant.Principal, Host: "*", Operation: int8(access.All), PermissionType: allow,
	})
	authorizer, _ := access.New("", "")
	may := func(op access.Operation) func(string) bool {
		return func(topic string) bool { return authorizer.Allowed(w.img, tenant, op, access.Topic(topic)) }
	}
	sight := Sight{Topic: may(access.Describe), Configs: may(access.DescribeConfigs)}
	sight.Guarantee = guarantee.OncePerACLPattern(w.img, func(topic string) bool { return sight.Configs(topic) && sight.Topic(topic) })
	return sight
}

func cpuTime(b *testing.B) time.Duration {
	used, err := harness.CPUTimeOf(os.Getpid())
	if err != nil {
		b.Skip(err)
	}
	return used
}

func millionPartitions(brokers int32) *world {
	const firstBroker, perTopic, racks = 1000, 10, 3
	w := newWorld(true)
	for id := range brokers {
		w.replay(&records.RegisterBroker{BrokerID: firstBroker + id, IncarnationID: records.UUID{1}})
		w.seen(report.Serving, firstBroker+id)
	}
	w.confirm()

	random := rand.New(rand.NewPCG(testenv.Rand().Uint64(), 0))
	perRack := brokers / racks
	var all []records.Record
	for n := range tier.BenchmarkSize(100_000, 100) {
		name, id := fmt.Sprint("topic-", n), records.UUID{8, byte(n), byte(n >> 8), byte(n >> 16)}
		all = append(all, &records.Topic{Name: name, TopicID: id},
			&records.Config{ResourceType: image.ConfigTopic, ResourceName: name, Name: "retention.ms", Value: new("86400000")})
		for partition := range int32(perTopic) {
			var replicas []int32
			for rack := range int32(racks) {
				replicas = append(replicas, firstBroker+rack*perRack+random.Int32N(perRack))
			}
			all = append(all, &records.Partition{TopicID: id, PartitionID: partition, Replicas: replicas, ISR: replicas, Leader: replicas[0]})
		}
	}
	w.replay(all...)
	return w
}
