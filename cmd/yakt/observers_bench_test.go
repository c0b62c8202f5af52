package main

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// BenchmarkObservers has 1,000 brokers that wait for the next batch, as they always do. The time
// runs from the acknowledged change until all of them have it. The clients run in the same process.
func BenchmarkObservers(b *testing.B) {
	observers := tier.BenchmarkSize(1000, 10)
	keepHeapFloor()
	n, addr := cmdtest.RunNode(b, cmdtest.SettingsIn(b.TempDir()))
	broker := plan.ManualBroker{BrokerID: 101, Host: "h", Port: 9092}
	if r, err := n.Controller().Run(b.Context(), access.Caller{}, broker); err != nil || r.Refusal != nil {
		b.Fatal(r.Refusal, err)
	}
	admin, err := harness.DialKafka(b.Context(), addr, "admin")
	if err != nil {
		b.Fatal(err)
	}
	defer admin.Close()
	var conns []*harness.Conn
	for range observers {
		conn, err := harness.DialKafka(b.Context(), addr, "observer")
		if err != nil {
			b.Fatal(err)
		}
		defer conn.Close()
		conns = append(conns, conn)
	}
	_, epoch := n.Controller().Leader()
	fetch := int16(kmsg.Fetch)
	var times []time.Duration
	asked := uint64(0)
	for b.Loop() {
		b.StopTimer()
		end := n.Log().EndOffset()
		for i, conn := range conns {
			req := harness.FetchMetadata(n.Log().ClusterID(), int32(1000+i), epoch, end, epoch)
			req.MaxWaitMillis = 1500
			req.Topics[0].Partitions[0].HighWatermark = end
			if _, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)); err != nil {
				b.Fatal(err)
			}
		}
		asked += uint64(observers)
		harness.Eventually(b, 10*time.Second, "all observers waiting", func() error {
			if got := n.Metrics().Kafka.Metrics().APIs[fetch].Bytes.Count; got < asked {
				return fmt.Errorf("%d of %d", got, asked)
			}
			return nil
		})
		var received sync.WaitGroup
		for _, conn := range conns {
			received.Go(func() {
				var length [4]byte
				_, err := io.ReadFull(conn, length[:])
				if err == nil {
					_, err = io.CopyN(io.Discard, conn, int64(binary.BigEndian.Uint32(length[:])))
				}
				if err != nil {
					b.Error(err)
				}
			})
		}
		b.StartTimer()
		start := time.Now()
		if err := cmdtest.CreateTopic(admin, fmt.Sprint("topic-", end)); err != nil {
			b.Fatal(err)
		}
		received.Wait()
		times = append(times, time.Since(start))
	}
	slices.Sort(times)
	b.ReportMetric(float64(times[len(times)/2].Microseconds()), "median-µs")
}
