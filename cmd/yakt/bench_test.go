package main

import (
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/integration/harness"
)

// BenchmarkCreateTopics creates topics of three partitions over TCP. Each client sends one request
// at a time. The node keeps its data in the temporary directory. fsyncs/op shows how many requests
// share a write to the disk.
func BenchmarkCreateTopics(b *testing.B) {
	for _, clients := range []int{1, 16, 64} {
		b.Run("clients="+strconv.Itoa(clients), func(b *testing.B) { benchmarkCreateTopics(b, clients) })
	}
}

func benchmarkCreateTopics(b *testing.B, clients int) {
	keepHeapFloor()
	n, addr := cmdtest.RunNode(b, cmdtest.SettingsIn(b.TempDir()))
	defer cmdtest.StopNode(b, n)
	broker := harness.StartFakeBroker(b, &harness.Yakt{Addr: addr, ClusterID: n.Log().ClusterID()}, 101)
	defer broker.Stop()
	harness.Eventually(b, 10*time.Second, "an unfenced broker", func() error {
		if known, ok := n.Controller().Image().Broker(101); !ok || known.Fenced {
			return fmt.Errorf("broker 101 is not unfenced yet")
		}
		return nil
	})
	conns := make([]*harness.Conn, clients)
	for i := range conns {
		conn, err := harness.DialKafka(b.Context(), addr, "bench")
		if err != nil {
			b.Fatal(err)
		}
		defer conn.Close()
		conns[i] = conn
	}
	before := n.Log().Metrics()
	var next atomic.Int64
	var running sync.WaitGroup
	b.ResetTimer()
	for _, conn := range conns {
		running.Go(func() {
			for i := next.Add(1); i <= int64(b.N); i = next.Add(1) {
				if err := cmdtest.CreateTopic(conn, "topic-"+strconv.FormatInt(i, 10)); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
	b.StopTimer()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "creates/s")
	b.ReportMetric(float64(n.Log().Metrics().Syncs-before.Syncs)/float64(b.N), "fsyncs/op")
}
