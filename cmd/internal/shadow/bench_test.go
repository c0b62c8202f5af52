package shadow

import (
	"flag"
	"os"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"yakt/cmd/internal/shadow/judge"
	"yakt/integration/harness/tier"
	"yakt/records"
)

var (
	partitionsFlag = flag.Int("partitions", 1_000_000, "partitions in the benchmark")
	brokersFlag    = flag.Int("brokers", 30, "brokers in the benchmark")
)

const partitionsPerTopic = 100

// BenchmarkLargeCluster follows the creation of a cluster and the fencing of a broker, and then times changes of ISRs, each in
// a batch of its own. It has all of a shadow's work but the network and HTTP.
func BenchmarkLargeCluster(b *testing.B) {
	*partitionsFlag = tier.BenchmarkSize(*partitionsFlag, 10*partitionsPerTopic)
	f := startFollower(b, b.TempDir())
	write := func(recs ...records.Record) {
		f.send(1, recs...)
		f.commitAll()
	}
	createLargeCluster(write)

	var fencing []records.Record
	for i := range *partitionsFlag {
		replicas := replicasOf(i)
		if at := slices.Index(replicas, 0); at >= 0 {
			r := records.NewPartitionChange(topicOf(i), int32(i%partitionsPerTopic))
			r.ISR = slices.Delete(replicas, at, at+1)
			if at == 0 {
				r.Leader = r.ISR[0]
			}
			fencing = append(fencing, r)
		}
		if len(fencing) == 10_000 {
			write(fencing...)
			fencing = nil
		}
	}
	write(append(fencing, &records.BrokerRegistrationChange{Fenced: 1})...)

	for n := 0; b.Loop(); n++ {
		i, round := n%*partitionsFlag, n / *partitionsFlag
		r := records.NewPartitionChange(topicOf(i), int32(i%partitionsPerTopic))
		r.ISR = slices.DeleteFunc(replicasOf(i), func(id int32) bool { return id == 0 })[:1+round%2]
		write(r)
	}

	kinds := f.shadow.report().Kinds
	if kinds[judge.Fencing] != (judge.Counts{Same: 1}) || kinds[judge.ISRChange] != (judge.Counts{Same: int64(b.N)}) {
		b.Errorf("got %+v", kinds)
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "decisions/s")
	status, _ := os.ReadFile("/proc/self/status") // Only Linux has it.
	if peak := regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status); peak != nil {
		kibibytes, _ := strconv.Atoi(string(peak[1]))
		b.ReportMetric(float64(kibibytes>>10), "peak-MiB")
	}
}

func createLargeCluster(write func(...records.Record)) {
	dirOf := func(broker int32) records.UUID { return records.UUID{1, byte(broker >> 8), byte(broker)} }
	write(bootstrap)
	for id := range int32(*brokersFlag) {
		write(&records.RegisterBroker{BrokerID: id, IncarnationID: dirOf(id), LogDirs: []records.UUID{dirOf(id)}})
	}

	for first := 0; first < *partitionsFlag; first += partitionsPerTopic {
		recs := []records.Record{&records.Topic{Name: strconv.Itoa(first), TopicID: topicOf(first)}}
		for id := range partitionsPerTopic {
			r := replicasOf(first + id)
			recs = append(recs, &records.Partition{
				TopicID: topicOf(first), PartitionID: int32(id), Replicas: r, ISR: r, Leader: r[0],
				Directories: []records.UUID{dirOf(r[0]), dirOf(r[1]), dirOf(r[2])},
			})
		}
		write(recs...)
	}
}

func topicOf(partition int) records.UUID {
	n := partition / partitionsPerTopic
	return records.UUID{2, byte(n >> 16), byte(n >> 8), byte(n)}
}

func replicasOf(partition int) []int32 {
	n := *brokersFlag
	return []int32{int32(partition % n), int32((partition + 1) % n), int32((partition + 2) % n)}
}
