package perf

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// BenchmarkLargeTopic creates a topic that needs a metadata transaction. It also reports the
// longest wait of another client.
func BenchmarkLargeTopic(b *testing.B) {
	y := harness.StartYakt(b)
	harness.RegisterForLarge(b, y)
	n := 0
	for b.Loop() {
		n++
		longest := probeWriter(b, y)
		if err := harness.CreateLarge(b.Context(), y.Addr, fmt.Sprint("large-", n)); err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(float64(longest().Milliseconds()), "ms-others-wait")
	}
}

// BenchmarkUnregister removes a broker from 198,000 partitions in one operation. Run it once
// (-benchtime 1x).
func BenchmarkUnregister(b *testing.B) {
	for b.Loop() {
		b.StopTimer()
		y := harness.StartYakt(b)
		harness.RegisterForLarge(b, y)
		for i := range tier.BenchmarkSize(20, 1) {
			if err := harness.CreateWide(b.Context(), y.Addr, fmt.Sprint("wide-", i), 2); err != nil {
				b.Fatal(err)
			}
		}
		longest := probeWriter(b, y)
		url := fmt.Sprintf("http://%s/delete_broker/200", y.Addr)
		req, err := http.NewRequestWithContext(b.Context(), http.MethodPut, url, http.NoBody)
		if err != nil {
			b.Fatal(err)
		}
		b.StartTimer()
		resp, err := http.DefaultClient.Do(req)
		if err != nil || resp.StatusCode != http.StatusOK {
			b.Fatalf("%v, %v", resp, err)
		}
		resp.Body.Close()
		b.ReportMetric(float64(longest().Milliseconds()), "ms-others-wait")
		y.Kill()
	}
}

// probeWriter repeats a deletion of an unknown topic, which the writer answers in turn. The
// returned function stops it and returns the longest response time.
func probeWriter(b *testing.B, y *harness.Yakt) (longest func() time.Duration) {
	b.Helper()
	ctx, cancel := context.WithCancel(b.Context())
	conn, err := harness.DialKafka(ctx, y.Addr, "waiting")
	if err != nil {
		b.Fatal(err)
	}
	var most time.Duration
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer conn.Close()
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.Version, req.TopicNames = 5, []string{"nothing"}
		for ctx.Err() == nil {
			start := time.Now()
			if _, err := conn.Request(req); err != nil {
				b.Error(err)
				return
			}
			most = max(most, time.Since(start))
		}
	}()
	return func() time.Duration {
		cancel()
		<-ended
		return most
	}
}
