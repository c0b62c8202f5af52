package perf

import (
	"crypto/rand"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/records"
)

var leadersFlag = flag.Int("leaders", 0, "partitions that the broker of BrokerLeaves leads; 0: 1,000 and 100,000")

// BenchmarkBrokerLeaves ends one of three simulated brokers, with a crash or a controlled shutdown.
// It leads a third of the partitions and follows the others. The times run from the closing of its
// sockets, or from its wish to stop, until another broker, and every twentieth of -fleet, has fetched:
//
//	ms/elections  the last election
//	ms/fenced     the record that fences it, which follows all changes of ISRs
//
// Each iteration has a new quorum of three nodes. The results are medians. Use -benchtime 3x.
func BenchmarkBrokerLeaves(b *testing.B) {
	sizes := []int{1000, 100_000}
	if *leadersFlag > 0 {
		sizes = []int{*leadersFlag}
	}
	for _, s := range systems {
		for _, way := range []string{"crash", "shutdown"} {
			for _, leaders := range sizes {
				b.Run(fmt.Sprintf("%s/%s/%d", s.name, way, leaders), func(b *testing.B) {
					var elections, fenced []time.Duration
					for b.Loop() {
						e, f := leave(b, s, way == "crash", leaders)
						elections, fenced = append(elections, e), append(fenced, f)
					}
					for unit, all := range map[string][]time.Duration{"ms/elections": elections, "ms/fenced": fenced} {
						slices.Sort(all)
						b.ReportMetric(all[len(all)/2].Seconds()*1000, unit)
					}
				})
			}
		}
	}
}

func leave(b *testing.B, s system, crashes bool, leaders int) (elections, fenced time.Duration) {
	c := &cluster{Controllers: s.start(b)}
	c.leader = c.Addrs[c.WaitInSync(b)]
	brokers := c.simulate(b, 101, 3+*fleetFlag)
	defer func() {
		harness.StopFakeBrokers(brokers...)
		for i := range c.Addrs {
			c.Process(i).Kill()
		}
	}()
	c.spread(b, 3*leaders)
	<-time.After(2*(*heartbeatFlag) + time.Second) // each broker reports all topics, and its Fetches count as proof

	var observed []chan arrival
	for i := len(brokers) - 1; i > 0; i -= 20 {
		arrivals := make(chan arrival, 10_000)
		note := func(batches []byte) {
			if len(batches) > 0 {
				arrivals <- arrival{time.Now(), slices.Clone(batches)}
			}
		}
		brokers[i].OnFetch(note)
		observed = append(observed, arrivals)
	}
	began := time.Now()
	if crashes {
		brokers[0].Stop()
	} else {
		brokers[0].ShutDown()
	}
	// Decoding must not compete with the controllers, so it begins after they are done.
	harness.Eventually(b, time.Minute, "the changes", func() error {
		if len(observed[0]) == 0 {
			return fmt.Errorf("none after %v", time.Since(began))
		}
		return nil
	})
	<-time.After(2 * time.Second)
	for _, arrivals := range observed {
		e, f := awaitFencing(b, arrivals, brokers[0].ID, leaders)
		elections, fenced = max(elections, e.Sub(began)), max(fenced, f.Sub(began))
	}
	return elections, fenced
}

type arrival struct {
	at      time.Time
	batches []byte
}

// awaitFencing returns when a broker got the last election, and the fencing of another one.
func awaitFencing(b *testing.B, arrivals <-chan arrival, broker int32, leaders int) (elections, fenced time.Time) {
	elected := 0
	for timeout := time.After(time.Minute); fenced.IsZero(); {
		var a arrival
		select {
		case a = <-arrivals:
		case <-timeout:
			b.Fatal("the broker is not fenced")
		}
		for _, r := range decodeBatches(b, a.batches) {
			switch r := r.(type) {
			case *records.PartitionChange:
				if r.Leader >= 0 {
					elected, elections = elected+1, a.at
				}
			case *records.BrokerRegistrationChange:
				if r.Fenced > 0 && r.BrokerID == broker {
					fenced = a.at
				}
			}
		}
	}
	if elected != leaders {
		b.Fatalf("%d elections, want %d", elected, leaders)
	}
	return elections, fenced
}

// spread creates partitions on the brokers 101 to 103, which take turns as leaders.
func (c *cluster) spread(b *testing.B, partitions int) {
	conn := c.dial(b)
	defer conn.Close()
	for ; partitions > 0; partitions -= 3000 {
		topic := newTopic(rand.Text(), -1)
		topic.ReplicationFactor = -1
		for p := range int32(min(partitions, 3000)) {
			topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{
				Partition: p, Replicas: []int32{101 + p%3, 101 + (p+1)%3, 101 + (p+2)%3},
			})
		}
		req := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}}
		if _, err := create(conn, req); err != nil {
			b.Fatal(err)
		}
	}
}

// decodeBatches returns the metadata records of some batches. Apache may cut the last one off.
func decodeBatches(b *testing.B, batches []byte) (all []records.Record) {
	for {
		batch, rest, err := records.ParseBatch(batches)
		if err != nil {
			return all
		}
		if batches = rest; !batch.Control() {
			decoded, err := batch.Decode()
			if err != nil {
				b.Fatal(err)
			}
			all = append(all, decoded...)
		}
	}
}
