package controller

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
)

// BenchmarkHeartbeat sends heartbeats from many connections: the request that the writer sees most.
func BenchmarkHeartbeat(b *testing.B) {
	c, _ := start(b)
	broker := register(b, c, 101)
	b.SetParallelism(64)
	b.ReportAllocs()
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			req := kmsg.NewPtrBrokerHeartbeatRequest()
			req.BrokerID, req.BrokerEpoch = 101, broker.BrokerEpoch
			if _, err := c.Handle(b.Context(), access.Caller{}, req); err != nil {
				b.Error(err)
			}
		}
	})
}

// BenchmarkFetch reads the log's last record, as an observer does that is nearly up to date.
func BenchmarkFetch(b *testing.B) {
	c, l := start(b)
	req := fetchRequest(18, 1, l.EndOffset()-1, 1)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := c.Handle(b.Context(), access.Caller{}, req); err != nil {
			b.Fatal(err)
		}
	}
}
