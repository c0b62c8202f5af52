package apache

import (
	"context"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
)

// startBrokers starts three brokers and a producer.
func (c *Controllers) startBrokers(b *testing.B) (brokers []*Broker, steady *steadyProducer) {
	for i := range 3 {
		brokers = append(brokers, c.StartBroker(b, int32(101+i)))
	}
	for _, broker := range brokers {
		broker.WaitServing(b)
	}
	return brokers, startSteadyProducer(b, brokers[0], partitionsEach, 3)
}

// BenchmarkFailoverBesideApache compares the failover of YAKt's and Apache's controllers, while
// three brokers serve a producer. Each iteration ends the active one of three controllers, with
// kill -9 or SIGTERM. It measures the longest time without an acknowledged create, for a client
// that tries one controller after another.
func BenchmarkFailoverBesideApache(b *testing.B) {
	var table timeTable
	defer table.print("time until")
	for _, kind := range comparedSystems {
		b.Run(kind.name, func(b *testing.B) {
			c := kind.start(b)
			c.WaitInSync(b)
			brokers, steady := c.startBrokers(b)
			b.Run("kill", func(b *testing.B) {
				pauses := c.failover(b, "kill", steady, (*harness.Process).Kill)
				table.add(b, "a topic is created after `kill -9` of the active controller", kind.name, pauses)
			})
			b.Run("stop", func(b *testing.B) {
				stop := func(p *harness.Process) { _ = p.Stop(time.Minute) } // a JVM exits with 143, not 0
				pauses := c.failover(b, "stop", steady, stop)
				table.add(b, "a topic is created after SIGTERM to the active controller", kind.name, pauses)
			})
			for _, broker := range brokers {
				broker.CheckUp(b)
			}
		})
	}
}

// failover ends and restarts the active controller in each iteration, and returns the pauses without an acknowledged
// create. The names of the created topics begin with prefix.
func (c *Controllers) failover(b *testing.B, prefix string, steady *steadyProducer, end func(*harness.Process)) (pauses []time.Duration) {
	steady.pause() // forget the pauses before the first iteration
	for b.Loop() {
		b.StopTimer()
		leader := c.WaitInSync(b)
		creator := startFastCreator(b, c.Addrs, fmt.Sprintf("%s-%d-", prefix, len(pauses)))
		creator.waitFor(b, 2)
		b.StartTimer()
		began := time.Now()
		end(c.process(leader))
		creator.waitFor(b, 2)
		b.StopTimer()
		pauses = append(pauses, creator.longestSince(began))
		creator.stop(b)
		c.start(leader)
		b.StartTimer()
	}
	b.StopTimer()
	steady.waitFor(b, aFew)
	b.ReportMetric(float64(steady.pause().Milliseconds()), "ms/producer-max")
	return pauses
}

// BenchmarkSilentLeader freezes the active one of three controllers in each iteration, and measures
// the time until another one reports that it leads. Use -benchtime 10x.
func BenchmarkSilentLeader(b *testing.B) {
	var table timeTable
	defer table.print("time until")
	for _, kind := range comparedSystems {
		b.Run(kind.name, func(b *testing.B) {
			c := kind.start(b)
			times := c.whileLeaderIsFrozen(b, func(leader int) {
				others := &Controllers{Addrs: slices.Delete(slices.Clone(c.Addrs), leader, leader+1)}
				ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
				defer cancel()
				for _, err := others.Describe(ctx); err != nil; _, err = others.Describe(ctx) {
					if ctx.Err() != nil {
						b.Fatal(err)
					}
					<-time.After(10 * time.Millisecond)
				}
			})
			table.add(b, "a frozen active controller is replaced", kind.name, times)
		})
	}
}

// BenchmarkForwardedToSilentLeader measures a change that a broker forwards to a frozen controller,
// for two values of the broker's controller.socket.timeout.ms. The first is the default.
func BenchmarkForwardedToSilentLeader(b *testing.B) {
	for _, timeout := range []string{"30000", "5000"} {
		b.Run(timeout, func(b *testing.B) {
			c := StartYaktControllers(b)
			broker := c.StartBroker(b, 101, "controller.socket.timeout.ms="+timeout)
			broker.WaitServing(b)
			conn, err := harness.DialKafka(b.Context(), broker.Addr, "forwarded")
			if err != nil {
				b.Fatal(err)
			}
			defer conn.Close()
			create := func(int) {
				topic := kmsg.CreateTopicsRequestTopic{Topic: rand.Text(), NumPartitions: 1, ReplicationFactor: 1}
				req := &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
				resp, err := conn.RequestWithin(req, 2*time.Minute)
				if err == nil {
					err = kerr.ErrorForCode(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
				}
				if err != nil {
					b.Fatal(err)
				}
			}
			create(0) // opens the broker's connection
			reportTimes(b, c.whileLeaderIsFrozen(b, create))
		})
	}
}

// whileLeaderIsFrozen returns how long f takes in each iteration.
func (c *Controllers) whileLeaderIsFrozen(b *testing.B, f func(leader int)) (times []time.Duration) {
	for b.Loop() {
		<-time.After(2*time.Second + mathrand.N(time.Second)) // the last leader has returned, and timers are in any phase
		leader := c.WaitInSync(b)
		began := time.Now()
		thaw, err := c.process(leader).Freeze()
		if err != nil {
			b.Skip(err)
		}
		f(leader)
		times = append(times, time.Since(began).Round(time.Millisecond))
		if err := thaw(); err != nil {
			b.Fatal(err)
		}
	}
	return times
}
