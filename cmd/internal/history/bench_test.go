package history_test

import (
	"fmt"
	"net"
	"runtime"
	"sync"
	"testing"
	"time"

	"yakt/cmd/internal/history"
	"yakt/controller/events"
	"yakt/integration/harness"
)

// BenchmarkCreateTopics lets 64 clients create one topic a request on a node with a history and on
// one without, in turns. There is no network and no replication that would hide the history's cost.
func BenchmarkCreateTopics(b *testing.B) {
	const clients, each = 64, 20
	nodes := [2]*running{single(b, "yakt.history.retention.bytes=0", 3), single(b, "", 3)}
	var took, used [2]time.Duration
	for round := 0; b.Loop(); round++ {
		for turn := range 2 {
			i := (round + turn) % 2
			var all sync.WaitGroup
			start, before := time.Now(), history.CPUTime()
			for client := range clients {
				all.Go(func() {
					for _, name := range numbered(fmt.Sprint("t-", round, "-", client, "-"), 0, each) {
						nodes[i].do(admin, creation(3, 3, name))
					}
				})
			}
			if all.Wait(); i == 1 { // the history has to catch up
				_, err := nodes[i].History().Read(b.Context(), events.Query{Limit: 1})
				check(b, err)
			}
			took[i] += time.Since(start)
			used[i] += history.CPUTime() - before
		}
	}
	b.ReportMetric(float64(b.N*clients*each)/took[0].Seconds(), "topics/s-without")
	b.ReportMetric(used[0].Seconds()*1e6/float64(b.N*clients*each), "cpu-µs/topic-without")
	b.ReportMetric(100*(used[1].Seconds()/used[0].Seconds()-1), "%-more-cpu")
	b.ReportMetric(100*(took[1].Seconds()/took[0].Seconds()-1), "%-slower")
}

// TestStreamsThatReadNothingTakeBoundedMemory makes far more events than the sockets can hold.
func TestStreamsThatReadNothingTakeBoundedMemory(t *testing.T) {
	harness.Long(t)
	const streams = 1000
	n := single(t, "", 1)
	n.create(numbered("first-", 0, 5000)...)
	n.all(events.Query{Topic: "none"})
	before := memory()
	for range streams {
		c, err := net.Dial("tcp", n.Addr())
		check(t, err)
		defer c.Close()
		check(t, c.(*net.TCPConn).SetReadBuffer(4096))
		_, err = fmt.Fprint(c, "GET /v1/events?since=1h HTTP/1.1\r\n"+
			"Host: localhost\r\nAccept: text/event-stream\r\n\r\n")
		check(t, err)
		_, err = c.Read(make([]byte, 1)) // the stream has begun
		check(t, err)
	}
	reader := mustFollow(t, n.Addr(), "topic=last")
	for round := range 3 {
		n.create(numbered(fmt.Sprint("more-", round, "-"), 0, 5000)...)
	}
	n.create("last")
	reader.want(t, "Topic last was created with 1 partition.")
	each := (memory() - before) / streams
	if t.Logf("%d KiB for each stream", each>>10); each > 256<<10 {
		t.Error("that is too much")
	}
}

func memory() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + m.StackInuse)
}
