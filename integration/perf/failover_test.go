package perf

// This file measures how long clients cannot create topics after the active controller is killed.

import (
	"crypto/rand"
	"flag"
	"fmt"
	mathrand "math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
)

var killsFlag = flag.Int("kills", 20, "failovers of YAKt in Failover; Apache's are slower, and it gets a quarter as many")

// failovers has the results of one system.
type failovers struct {
	millis figures // from each kill to the next acknowledged create
	// repeated counts the failovers that took more than one election, as after a split vote.
	repeated int
}

// BenchmarkFailover kills the active controller again and again, and measures the time until a topic is created.
// It prints a table, in which each ratio divides the other system's median by one of YAKt's failovers.
func BenchmarkFailover(b *testing.B) {
	results := make([]failovers, len(systems))
	for i, s := range systems {
		kills := *killsFlag
		if s.name == apacheSystem.name {
			kills = max(1, kills/4)
		}
		b.Run(s.name, func(b *testing.B) { results[i] = newCluster(b, s).failOver(b, kills) })
	}

	fmt.Printf("\n| system | failovers | with more than one election | until a create, ms | %s is times as fast |\n", systems[0].name)
	fmt.Println("| --- | --- | --- | --- | --- |")
	for i, r := range results {
		var speedups figures
		if i > 0 && len(r.millis) > 0 {
			for _, ours := range results[0].millis {
				speedups = append(speedups, r.millis.median()/ours)
			}
		}
		fmt.Printf("| %s | %d | %d | %v | %v |\n", systems[i].name, len(r.millis), r.repeated, r.millis, speedups)
	}
}

// failOver kills and restarts the active controller some times.
func (c *cluster) failOver(b *testing.B, kills int) (results failovers) {
	client := &searchingClient{cluster: c, conns: make([]*harness.Conn, len(c.Addrs))}
	defer client.close()

	for range kills {
		c.WaitInSync(b)
		// The node that has returned opens its connections meanwhile, and the timers end up in any phase.
		harness.Pause(b.Context(), time.Second+mathrand.N(time.Second))
		client.createTopic(b)
		before := c.describe(b)
		leader := int(before.LeaderID) - 1

		began := time.Now()
		c.Process(leader).Kill()
		client.createTopic(b)
		took := time.Since(began)

		elections := c.describe(b).LeaderEpoch - before.LeaderEpoch
		if elections > 1 {
			results.repeated++
		}
		results.millis = append(results.millis, took.Seconds()*1000)
		fmt.Printf("%s killed node %d: a create after %v, elections: %d\n", b.Name(), leader+1, took.Round(time.Millisecond), elections)
		c.Restart(leader)
	}
	return results
}

// searchingClient tries one controller after another. It keeps its connections, so that its TLS handshakes do not take the
// processors from an election.
type searchingClient struct {
	*cluster
	conns []*harness.Conn // by node; nil if there is none
	at    int             // the node that it asks next
}

// createTopic returns when a controller has acknowledged a new topic.
func (s *searchingClient) createTopic(b *testing.B) {
	const backoff = 5 * time.Millisecond
	deadline := time.Now().Add(time.Minute)
	for err := s.tryCreate(b); err != nil; err = s.tryCreate(b) {
		if time.Now().After(deadline) {
			b.Fatalf("no topic for a minute: %v", err)
		}
		s.at = (s.at + 1) % len(s.conns)
		harness.Pause(b.Context(), backoff)
	}
}

func (s *searchingClient) tryCreate(b *testing.B) (err error) {
	if s.conns[s.at] == nil {
		if s.conns[s.at], err = s.Login.Connect(b.Context(), s.Addrs[s.at], "perf"); err != nil {
			return err
		}
	}

	req := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{newTopic(rand.Text(), 1)}}
	resp, err := create(s.conns[s.at], req)
	if resp == nil { // the connection is broken
		s.conns[s.at].Close()
		s.conns[s.at] = nil
	}
	return err
}

func (s *searchingClient) close() {
	for _, conn := range s.conns {
		if conn != nil {
			conn.Close()
		}
	}
}
