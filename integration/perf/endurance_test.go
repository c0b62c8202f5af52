package perf

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

var minutesFlag = flag.Int("minutes", 3, "duration of Endurance")

// endurancePace is the time between two requests of a client. It leaves most of the processor idle,
// so that a slower minute means that the nodes have changed.
const endurancePace = 20 * time.Millisecond

// BenchmarkEndurance sends a mixed load to three nodes with 300,000 partitions. It prints a line a
// minute and fails if the last minute is much worse than the first.
func BenchmarkEndurance(b *testing.B) {
	c := newCluster(b, systems[0])
	conn := c.dial(b)
	for i := range tier.BenchmarkSize(60, 1) {
		req := kmsg.NewPtrCreateTopicsRequest()
		for n := range 50 {
			req.Topics = append(req.Topics, newTopic(fmt.Sprintf("many-%d-%d", i, n), 100))
		}
		if _, err := create(conn, req); err != nil {
			b.Fatal(err)
		}
	}
	conn.Close()

	var load sync.WaitGroup
	defer load.Wait()
	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	failed := make(chan error, 1)
	var changes, reads latencies
	for _, group := range []struct {
		clients int
		client  func(*testing.B, *cluster, int) request
		into    *latencies
	}{
		{8, createAndDelete, &changes}, {8, alterPartitions(1), &changes}, {4, heartbeats, &changes},
		{8, metadataOfOne, &reads}, {4, describeOne, &reads},
	} {
		for i := range group.clients {
			send := group.client(b, c, i)
			conn := c.dial(b)
			load.Go(func() {
				defer conn.Close()
				if err := repeat(ctx, conn, send, group.into); err != nil {
					select {
					case failed <- err:
					default:
					}
				}
			})
		}
	}

	fmt.Println("| minute | changes, p99 | reads, p99 | requests/s | MiB of memory | goroutines | files | MiB of log |")
	fmt.Println("| --- | --- | --- | --- | --- | --- | --- | --- |")
	var minutes []minute
	interval := tier.BenchmarkSize(time.Minute, time.Second)
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for n := range *minutesFlag + 1 {
		select {
		case <-tick.C:
		case err := <-failed:
			b.Fatal(err)
		}
		m := minute{changes: changes.take(), reads: reads.take(), use: c.use(b)}
		if n == 0 {
			continue // the nodes still grow to their working size
		}
		minutes = append(minutes, m)
		rate := (len(m.changes) + len(m.reads)) / int(interval.Seconds())
		fmt.Printf("| %d | %v | %v | %d | %.0f | %.0f | %.0f | %.0f |\n", n, m.changes.p99(), m.reads.p99(), rate,
			m.use["process_resident_memory_bytes"]/(1<<20), m.use["go_goroutines"], m.use["process_open_fds"],
			m.use["kafka_log_log_size"]/(1<<20))
	}
	first, last := minutes[0], minutes[len(minutes)-1]
	for _, p99 := range [][2]time.Duration{
		{first.changes.p99(), last.changes.p99()}, {first.reads.p99(), last.reads.p99()},
	} {
		if p99[1] > 2*p99[0] {
			b.Errorf("p99 was %v in the first minute and %v in the last", p99[0], p99[1])
		}
	}
	for _, name := range []string{"go_goroutines", "process_open_fds"} {
		if last.use[name] > first.use[name]+50 {
			b.Errorf("%s was %.0f in the first minute and %.0f in the last", name, first.use[name], last.use[name])
		}
	}
}

// minute has the response times of a minute, and the use of the node that used most at its end.
type minute struct {
	changes, reads times
	use            map[string]float64 // by metric
}

// repeat sends requests at the pace of endurancePace until ctx ends.
func repeat(ctx context.Context, conn *harness.Conn, send request, into *latencies) error {
	tick := time.NewTicker(endurancePace)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		began := time.Now()
		if err := send(conn); err != nil {
			return err
		}
		into.add(time.Since(began))
	}
}

// createAndDelete returns a client that creates a topic, deletes it, and so on.
func createAndDelete(*testing.B, *cluster, int) request {
	var topic [16]byte // id of the existing topic
	return func(conn *harness.Conn) error {
		if topic == [16]byte{} {
			req := kmsg.NewPtrCreateTopicsRequest()
			req.Topics = append(req.Topics, newTopic(rand.Text(), 3))
			created, err := create(conn, req)
			if err != nil {
				return err
			}
			topic = created.Topics[0].TopicID
			return nil
		}
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.Version, req.Topics = 6, []kmsg.DeleteTopicsRequestTopic{{TopicID: topic}}
		answer, err := conn.Request(req)
		if err != nil {
			return err
		}
		topic = [16]byte{}
		return kerr.ErrorForCode(answer.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode)
	}
}

// use returns the highest value of each metric without labels, over all nodes.
func (c *cluster) use(b *testing.B) map[string]float64 {
	b.Helper()
	highest := map[string]float64{}
	for _, addr := range c.Addrs {
		page, err := (&harness.Yakt{Addr: addr}).Get("/metrics")
		if err != nil {
			b.Fatal(err)
		}
		for lines := bufio.NewScanner(bytes.NewReader(page)); lines.Scan(); {
			name, text, _ := strings.Cut(lines.Text(), " ")
			name, _, _ = strings.Cut(name, "{")
			if value, err := strconv.ParseFloat(text, 64); err == nil {
				highest[name] = max(highest[name], value)
			}
		}
	}
	return highest
}

// latencies collects response times from many goroutines.
type latencies struct {
	mu  sync.Mutex
	all times
}

func (l *latencies) add(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, d)
}

// take returns the response times since the last call, sorted.
func (l *latencies) take() times {
	l.mu.Lock()
	all := l.all
	l.all = nil
	l.mu.Unlock()
	slices.Sort(all)
	return all
}
