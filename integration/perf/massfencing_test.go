package perf

// This file measures how a mass change affects other requests, and what it costs.

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
)

var fencedTopicsFlag = flag.Int("fenced-topics", 80_000, "topics of the brokers in MassFencing")

const (
	// isrClients is the number of clients that send one unrelated ISR change after another.
	isrClients = 8
	// fencingPollInterval is the time between two looks at the progress of the fencing.
	fencingPollInterval = 10 * time.Millisecond
	// idleCPU is above what three idle controllers use in a second, and far below what any work on 80,000 topics does.
	idleCPU = 250 * time.Millisecond
	// firstFencedTopic has a partition with each of the dead brokers as its leader. A fencing goes by the names of the
	// topics, so its first step changes this one.
	firstFencedTopic = "a"
)

// BenchmarkMassFencing freezes three brokers that share 80,000 topics of one partition. It measures from the first
// committed step of their fencing until all three are fenced:
//
//	ms/fencing      the length of that time
//	cpu-ms/fencing  the CPU time of all controllers from the freeze until they are idle, including the history; only "alone"
//	ms/wait         the median wait of another broker's ISR change; only "beside ISR changes"
//	changes/s       the rate of these changes
//
// Each iteration has a new quorum of three nodes. The results are medians. Use -benchtime 3x.
func BenchmarkMassFencing(b *testing.B) {
	for _, load := range []struct {
		name    string
		clients int
	}{{"alone", 0}, {"beside ISR changes", isrClients}} {
		for _, s := range systems {
			if s.name == "apache" {
				continue // Its controllers do not answer Metadata.
			}

			b.Run(load.name+"/"+s.name, func(b *testing.B) {
				results := map[string]figures{}
				for b.Loop() {
					for unit, figure := range fenceThree(b, s, load.clients) {
						results[unit] = append(results[unit], figure)
					}
				}
				for unit, all := range results {
					b.ReportMetric(all.median(), unit)
					b.Logf("%s: %v", unit, all)
				}
			})
		}
	}
}

// fenceThree runs one iteration, and returns its figures by their units.
func fenceThree(b *testing.B, s system, clients int) map[string]float64 {
	c := newCluster(b, s)
	dead := c.simulate(b, 201, 3)
	defer func() {
		harness.StopFakeBrokers(slices.Concat(dead, c.brokers)...)
		for i := range c.Addrs {
			c.Process(i).Kill()
		}
	}()
	c.createTopicsOn(b, dead, *fencedTopicsFlag)
	c.awaitIdle(b)

	stopClients := c.changeISRs(b, clients)
	cpuBefore := c.cpuTime(b)
	for _, broker := range dead {
		broker.Freeze()
	}
	began, ended := c.watchFencing(b, dead)
	requests := stopClients()

	took := ended.Sub(began)
	result := map[string]float64{"ms/fencing": took.Seconds() * 1000}
	if clients == 0 {
		c.awaitIdle(b)
		result["cpu-ms/fencing"] = (c.cpuTime(b) - cpuBefore).Seconds() * 1000
		return result
	}

	var waits figures
	for _, r := range requests {
		if r.answered.After(began) && r.sent.Before(ended) {
			waits = append(waits, r.answered.Sub(r.sent).Seconds()*1000)
		}
	}
	result["ms/wait"] = waits.median()
	result["changes/s"] = float64(len(waits)) / took.Seconds()
	return result
}

// createTopicsOn creates topics of one partition, and firstFencedTopic. The brokers take turns as their leaders.
func (c *cluster) createTopicsOn(b *testing.B, brokers []*harness.FakeBroker, count int) {
	newAssigned := func(name string, leaders ...int) kmsg.CreateTopicsRequestTopic {
		topic := newTopic(name, -1)
		topic.ReplicationFactor = -1
		for id, leader := range leaders {
			assignment := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(id)}
			for i := range brokers {
				assignment.Replicas = append(assignment.Replicas, brokers[(leader+i)%len(brokers)].ID)
			}
			topic.ReplicaAssignment = append(topic.ReplicaAssignment, assignment)
		}
		return topic
	}

	topics := []kmsg.CreateTopicsRequestTopic{newAssigned(firstFencedTopic, 0, 1, 2)}
	for i := range count {
		topics = append(topics, newAssigned(fmt.Sprint("fenced-", i), i))
	}

	conn := c.dial(b)
	defer conn.Close()
	for some := range slices.Chunk(topics, topicsPerRequest) {
		if _, err := create(conn, &kmsg.CreateTopicsRequest{Topics: some}); err != nil {
			b.Fatal(err)
		}
	}
}

// awaitIdle waits until the controllers have used hardly any CPU time for a second.
func (c *cluster) awaitIdle(b *testing.B) {
	harness.Eventually(b, 5*time.Minute, "idle controllers", func() error {
		before := c.cpuTime(b)
		harness.Pause(b.Context(), time.Second)
		if used := c.cpuTime(b) - before; used > idleCPU {
			return fmt.Errorf("they have used %v in a second", used)
		}
		return nil
	})
}

// timedRequest says when a request was sent and answered.
type timedRequest struct{ sent, answered time.Time }

// changeISRs starts clients that each change the ISR of one partition, again and again. stop ends them, and returns
// all their requests.
func (c *cluster) changeISRs(b *testing.B, clients int) (stop func() []timedRequest) {
	ctx, cancel := context.WithCancel(b.Context())
	var running sync.WaitGroup
	b.Cleanup(running.Wait)

	byClient := make([][]timedRequest, clients)
	for i := range clients {
		send := alterPartitions(1)(b, c, i)
		conn := c.dial(b)
		running.Go(func() {
			defer conn.Close()
			for ctx.Err() == nil {
				sent := time.Now()
				if err := send(conn); err != nil {
					b.Error(err)
					return
				}
				byClient[i] = append(byClient[i], timedRequest{sent, time.Now()})
			}
		})
	}

	return func() []timedRequest {
		cancel()
		running.Wait()
		return slices.Concat(byClient...)
	}
}

// watchFencing returns when the fencing of some brokers has changed its first partition, and when it has ended.
// With -pprof, it also saves profiles from the first change on.
func (c *cluster) watchFencing(b *testing.B, dead []*harness.FakeBroker) (began, ended time.Time) {
	conn := c.dial(b)
	defer conn.Close()
	req := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: new(firstFencedTopic)}}}

	isDead := func(listed kmsg.MetadataResponseBroker) bool {
		return slices.ContainsFunc(dead, func(broker *harness.FakeBroker) bool { return broker.ID == listed.NodeID })
	}
	hasShrunk := func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) < len(dead) }

	for deadline := time.Now().Add(*limitFlag); time.Now().Before(deadline); harness.Pause(b.Context(), fencingPollInterval) {
		answer, err := conn.RequestWithin(req, *limitFlag)
		if err != nil {
			b.Fatal(err)
		}
		resp := answer.(*kmsg.MetadataResponse)

		if began.IsZero() && slices.ContainsFunc(resp.Topics[0].Partitions, hasShrunk) {
			began = time.Now()
			defer c.startProfiles(b, "fencing")()
		}
		if !slices.ContainsFunc(resp.Brokers, isDead) {
			return began, time.Now()
		}
	}
	b.Fatalf("the brokers are not fenced after %v", *limitFlag)
	return began, ended
}
