package perf

import (
	"crypto/rand"
	"flag"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
)

var afterFlag = flag.Duration("after", 5*time.Millisecond, "time from a response to the reads of StandbyReads")

// BenchmarkStandbyReads creates a topic at the active controller of an idle quorum in each iteration, and reads it at
// both standbys a moment after the response. No broker fetches the log, so the response waits for none.
// Use -benchtime 1000x.
func BenchmarkStandbyReads(b *testing.B) {
	const pause = 20 * time.Millisecond // between two iterations, so that the quorum is idle

	q := harness.StartSteadyQuorum(b)
	leader := q.Leader(b)
	registerBrokers(b, q.Nodes[leader])

	var active *harness.Conn
	var standbys []*harness.Conn
	for i, y := range q.Nodes {
		conn, err := y.Dial(b.Context(), "perf")
		if err != nil {
			b.Fatal(err)
		}
		defer conn.Close()
		if i == leader {
			active = conn
		} else {
			standbys = append(standbys, conn)
		}
	}

	missing := 0
	for b.Loop() {
		harness.Pause(b.Context(), pause)
		topic := newTopic(rand.Text(), 1)
		if _, err := create(active, &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}}); err != nil {
			b.Fatal(err)
		}

		harness.Pause(b.Context(), *afterFlag)
		for _, standby := range standbys {
			found, err := standby.Partitions(topic.Topic)
			if err != nil {
				b.Fatal(err)
			}
			missing += 1 - found
		}
	}
	b.ReportMetric(100*float64(missing)/float64(b.N*len(standbys)), "%missing")
}

// BenchmarkIdleQuorum reports the processor time of three controllers without brokers or clients. An iteration is one
// second. Use -benchtime 40x.
func BenchmarkIdleQuorum(b *testing.B) {
	q := harness.StartQuorum(b)
	harness.Pause(b.Context(), 5*time.Second) // The nodes finish their start.

	before := cpuOf(b, q)
	for b.Loop() {
		harness.Pause(b.Context(), time.Second)
	}
	used := cpuOf(b, q) - before
	b.ReportMetric(100*used.Seconds()/b.Elapsed().Seconds(), "%-of-a-core")
}
