package perf

import (
	"context"
	"fmt"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"yakt/integration/apache"
	"yakt/integration/harness"
)

// BenchmarkSecureCreates measures what mutual TLS adds to CreateTopics.
func BenchmarkSecureCreates(b *testing.B) {
	compareCreates(b, 16, harness.StartQuorum(b), harness.StartSecureQuorum(b, harness.NewCA(b)))
}

// BenchmarkHistoryCreates measures what the history adds to CreateTopics.
func BenchmarkHistoryCreates(b *testing.B) {
	start := func(properties ...string) *harness.Quorum {
		q := harness.ListedQuorum(b)
		for _, y := range q.Nodes {
			y.Configure(b, properties...)
		}
		q.StartAll(b)
		return q
	}
	compareCreates(b, 64, start("yakt.history.retention.bytes=0"), start())
}

// BenchmarkHistoryISRs measures what the history adds to AlterPartition with 100 partitions a request.
func BenchmarkHistoryISRs(b *testing.B) {
	var clusters []*cluster
	for _, properties := range [][]string{{"yakt.history.retention.bytes=0"}, nil} {
		start := func(t testing.TB) *apache.Controllers { return apache.StartYaktWith(t, properties...) }
		clusters = append(clusters, newCluster(b, system{start: start, warmUp: time.Second}))
	}
	var rates, cpu [2]float64
	for round := 0; b.Loop(); round++ {
		for turn := range 2 {
			i := (round + turn) % 2
			r, err := manyISRs.measure(b, clusters[i])
			if err != nil {
				b.Fatal(err)
			}
			rates[i], cpu[i] = rates[i]+r.value, cpu[i]+float64(r.cpu)
		}
	}
	b.ReportMetric(rates[0]/float64(b.N), "changes/s-without")
	b.ReportMetric(cpu[0]/float64(b.N), "cpu-ns/change-without")
	b.ReportMetric(100*(cpu[1]/cpu[0]-1), "%-more-cpu")
	b.ReportMetric(100*(1-rates[1]/rates[0]), "%-fewer-changes")

	fmt.Println("\n| workload | without the history | with it | share of the rate |")
	fmt.Println("| --- | --- | --- | --- |")
	fmt.Printf("| %s | %s | %s | %.2f |\n", manyISRs.name, rounded(rates[0]/float64(b.N)), rounded(rates[1]/float64(b.N)), rates[1]/rates[0])
}

// compareCreates lets clients create one topic a request in two quorums, in turn. It reports the
// rate and the processor time of the three nodes, and how much worse the second quorum is.
func compareCreates(b *testing.B, clients int, without, with *harness.Quorum) {
	quorums := [2]*harness.Quorum{without, with}
	for _, q := range quorums {
		registerBrokers(b, q.Nodes[q.Leader(b)])
	}
	var creates [2]float64
	var cpu [2]time.Duration
	for round := 0; b.Loop(); round++ {
		for turn := range 2 {
			i := (round + turn) % 2
			before := cpuOf(b, quorums[i])
			creates[i] += createForWindow(b, quorums[i], clients)
			cpu[i] += cpuOf(b, quorums[i]) - before
		}
	}
	each := func(i int) float64 { return float64(cpu[i].Microseconds()) / creates[i] }
	b.ReportMetric(creates[0]/float64(b.N)/windowFlag.Seconds(), "topics/s-without")
	b.ReportMetric(each(0), "cpu-µs/topic-without")
	b.ReportMetric(100*(each(1)/each(0)-1), "%-more-cpu")
	b.ReportMetric(100*(1-creates[1]/creates[0]), "%-fewer-topics")
}

// createForWindow returns the number of topics that the clients have created.
func createForWindow(b *testing.B, q *harness.Quorum, clients int) (topics float64) {
	leader := q.Nodes[q.Leader(b)]
	ctx, stop := context.WithTimeout(b.Context(), *windowFlag)
	defer stop()
	counts := make([]float64, clients)
	var all errgroup.Group
	for c := range clients {
		all.Go(func() error {
			conn, err := leader.Dial(ctx, "perf")
			if err != nil {
				return err
			}
			defer conn.Close()
			create := createTopics(1)(b, nil, c)
			for ; ctx.Err() == nil; counts[c]++ {
				if err := create(conn); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err := all.Wait(); err != nil {
		b.Fatal(err)
	}
	for _, n := range counts {
		topics += n
	}
	return topics
}

func cpuOf(b *testing.B, q *harness.Quorum) (sum time.Duration) {
	b.Helper()
	for _, y := range q.Nodes {
		used, err := y.Process().CPUTime()
		if err != nil {
			b.Fatal(err)
		}
		sum += used
	}
	return sum
}
