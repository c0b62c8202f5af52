package perf

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// attack opens connections, sends the same bytes on each, reads nothing and closes them after a
// time. It repeats this until the benchmark ends.
type attack struct {
	name        string
	connections int
	requests    []kmsg.Request
	open        time.Duration
}

// attacks returns requests that once stopped a node, alone or many times.
func attacks(cluster string, epoch int32) []attack {
	configs := kmsg.NewPtrDescribeConfigsRequest()
	configs.Version = 4
	for range tier.BenchmarkSize(1_500_000, 10) {
		configs.Resources = append(configs.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: 32, ResourceName: "g",
		})
	}
	elections := kmsg.NewPtrElectLeadersRequest() // of all partitions
	elections.Version, elections.TimeoutMillis = 2, 1000
	creates := kmsg.NewPtrCreateTopicsRequest()
	creates.Version, creates.ValidateOnly = 7, true
	creates.Topics = append(creates.Topics, newTopic("never", 9900))
	log := harness.FetchMetadata(cluster, 5000, epoch, 20, epoch)
	log.MaxBytes = 8 << 20
	log.Topics[0].Partitions[0].PartitionMaxBytes = 8 << 20
	versions := kmsg.NewPtrApiVersionsRequest()
	versions.Version, versions.ClientSoftwareName, versions.ClientSoftwareVersion = 3, "a", "b"

	times := func(n int, req kmsg.Request) (all []kmsg.Request) {
		for range n {
			all = append(all, req)
		}
		return all
	}
	return []attack{
		{"configs of one group, 1,500,000 times", 1, times(1, configs), time.Minute},
		{"8 MiB of the log, never read", 400, times(2, log), 20 * time.Second},
		{"elections of clients that have gone", 1, times(64, elections), 50 * time.Millisecond},
		{"topics with 9,900 partitions", 170, times(64, creates), 30 * time.Second},
		{"idle connections", 4300, times(1, versions), 99 * time.Second},
	}
}

// run repeats the attack from another address than the benchmark's, so that the node can tell them
// apart. It ignores errors, because the node may close any of these connections.
func (a attack) run(ctx context.Context, addr string) {
	var data []byte
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID("attack"))
	for i, req := range a.requests {
		data = formatter.AppendRequest(data, req, int32(i))
	}
	from := net.IPv4(127, 0, 0, 2)
	if a.connections > 4096 { // or the node would close those of the other attacks for them
		from = net.IPv4(127, 0, 0, 3)
	}
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: from}, Timeout: time.Second}
	for ctx.Err() == nil {
		var all sync.WaitGroup
		round, end := context.WithTimeout(ctx, a.open)
		for range tier.BenchmarkSize(a.connections, 1) {
			conn, err := dialer.DialContext(round, "tcp", addr)
			if err != nil {
				continue
			}
			all.Go(func() {
				defer conn.Close()
				defer context.AfterFunc(round, func() { conn.Close() })()
				_, _ = conn.Write(data)
				<-round.Done()
			})
		}
		<-round.Done()
		end()
		all.Wait()
	}
}

// BenchmarkAttack sends all attacks at once to a node with 247,500 partitions. Meanwhile a broker
// starts, and a client changes topics. It reports the client's response times once the broker runs,
// and the node's memory. Without java and mvn the broker is none of Apache's.
func BenchmarkAttack(b *testing.B) {
	y := harness.StartYakt(b)
	harness.RegisterForLarge(b, y)
	for i := range tier.BenchmarkSize(25, 1) {
		if err := harness.CreateWide(b.Context(), y.Addr, fmt.Sprint("wide-", i), 1); err != nil {
			b.Fatal(err)
		}
	}
	p, err := (&harness.Quorum{Nodes: []*harness.Yakt{y}}).Describe(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	ctx, stop := context.WithCancel(b.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer stop()
	for _, a := range attacks(y.ClusterID, p.LeaderEpoch) {
		load.Go(func() { a.run(ctx, y.Addr) })
	}

	began := time.Now()
	startBroker(b, y)
	b.ReportMetric(time.Since(began).Seconds(), "s-broker-start")

	conn, err := harness.DialKafka(ctx, y.Addr, "changes")
	if err != nil {
		b.Fatal(err)
	}
	defer conn.Close()
	change := createAndDelete(b, nil, 0)
	var taken latencies
	var resident int64
	for start := time.Now(); time.Since(start) < 4**windowFlag; {
		sent := time.Now()
		if err := change(conn); err != nil {
			b.Fatal(err)
		}
		taken.add(time.Since(sent))
		now, err := y.Process().ResidentBytes()
		if err != nil {
			b.Fatal(err)
		}
		resident = max(resident, now)
	}
	all := taken.take()
	b.ReportMetric(float64(all.p99().Microseconds())/1000, "ms-p99")
	b.ReportMetric(float64(len(all)), "changes")
	b.ReportMetric(float64(resident)/(1<<20), "MiB")
}

// startBroker starts a broker and returns when it runs.
func startBroker(b *testing.B, y *harness.Yakt) {
	b.Helper()
	_, noJava := exec.LookPath("java")
	_, noMaven := exec.LookPath("mvn")
	if errors.Join(noJava, noMaven) != nil {
		harness.StartFakeBroker(b, y, 101)
		return
	}
	broker := apache.StartBroker(b, apache.Current, 101, y, apache.ByBootstrapServers(y))
	ctx, cancel := context.WithTimeout(b.Context(), 2*time.Minute)
	defer cancel()
	started := func(text string) bool { return strings.Contains(text, "Kafka Server started") }
	if err := broker.Process().Output().WaitFor(ctx, started); err != nil {
		b.Fatalf("the broker does not start: %v", err)
	}
}
