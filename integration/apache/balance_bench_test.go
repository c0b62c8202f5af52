package apache

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
)

const (
	benchPartitions = 24
	benchRate       = 2 << 20 // bytes a second
)

// benchSize returns the MiB in each partition.
func benchSize() int { return size(12, 1) }

// BenchmarkBalance grows a cluster from three brokers to four, and then drains the fourth. It does so
// with YAKt's goals and with kafka-reassign-partitions, at the same rate and on the same kind of
// cluster. A Java producer sends 100 records a second meanwhile, with acks=all. Use -benchtime 1x.
func BenchmarkBalance(b *testing.B) {
	b.Run("yakt", func(b *testing.B) {
		growAndDrain(b, func(c *balanced, goal []string, _ string) {
			args := c.command(append(goal, "--yes", "--wait", "--rate", fmt.Sprint(benchRate), "--disk-limit", "98")...)
			command := harness.StartProcess(b, "yakt", exec.Command(harness.Binary(b), args...))
			if err := command.Wait(10 * time.Minute); err != nil {
				b.Fatal(err)
			}
		})
	})
	b.Run("tool", func(b *testing.B) {
		tools := OpenToolbox(b) // so that the start of a JVM does not count
		growAndDrain(b, func(c *balanced, _ []string, brokers string) { c.reassign(b, tools, brokers) })
	})
}

// BenchmarkHealthyDrain empties one of four brokers while nothing fails, with this program and with the
// previous release. Use -benchtime 1x.
func BenchmarkHealthyDrain(b *testing.B) {
	for _, access := range []struct{ name, listener string }{{"asked", "PLAINTEXT"}, {"unasked", "MISSING"}} {
		for _, program := range []string{harness.BinaryOf(b, harness.PreviousRelease()), harness.Binary(b)} {
			b.Run(access.name+"/"+filepath.Base(program), func(b *testing.B) {
				for b.Loop() {
					b.StopTimer()
					q := harness.ListedQuorum(b)
					for _, y := range q.Nodes {
						y.Program = program
						y.Configure(b, "yakt.broker.client.listener.name="+access.listener)
					}
					q.StartAll(b)
					c := startBalanced(b, q, 4)
					c.fill(b, balancedTopic, benchPartitions, 2, benchSize())
					startGoProducer(b, []string{c.brokers[0].Addr}, balancedTopic, benchPartitions).awaitMore(b, 1200)
					b.StartTimer()
					args := c.command("drain", "104", "--yes", "--wait", "--rate", fmt.Sprint(benchRate), "--disk-limit", "98")
					drain := harness.StartProcess(b, "yakt", exec.Command(program, args...))
					if err := drain.Wait(10 * time.Minute); err != nil {
						b.Fatal(err)
					}
					if unchecked := strings.Contains(drain.Output().String(), "does not check disk space"); unchecked != (access.name == "unasked") {
						b.Fatal(drain.Output())
					}
				}
			})
		}
	}
}

// growAndDrain measures move, which reaches a goal, or spreads the topic over a list of brokers.
func growAndDrain(b *testing.B, move func(c *balanced, goal []string, brokers string)) {
	for b.Loop() {
		c := startBalanced(b, harness.StartQuorum(b), 3)
		c.fill(b, balancedTopic, benchPartitions, 2, benchSize())
		c.addBrokers(b, 1)
		producer := startJavaProducer(b, []string{c.brokers[0].Addr}, balancedTopic, benchPartitions)
		measure := func(name string, work func()) {
			producer.awaitMore(b, 1200) // the brokers forget their quota within 11 seconds
			producer.waits = nil
			before, began := c.metadata(b).holders(balancedTopic), time.Now()
			work()
			took, moved := time.Since(began), 0
			producer.awaitMore(b, aFew)
			for i, now := range c.metadata(b).holders(balancedTopic) {
				moved += len(slices.DeleteFunc(now, func(id int32) bool { return slices.Contains(before[i], id) }))
			}
			waits := slices.Sorted(slices.Values(producer.waits))
			b.Logf("%s: %.1f s, %d replicas, %d MiB; the producer's p99 %v, maximum %v",
				name, took.Seconds(), moved, moved*benchSize(), waits[len(waits)*99/100], waits[len(waits)-1])
		}
		measure("no move", func() { producer.awaitMore(b, 1000) })
		measure("grow", func() { move(c, []string{"rebalance"}, "101,102,103,104") })
		measure("drain", func() { move(c, []string{"drain", "104"}, "101,102,103") })
	}
}

// reassign runs --generate and --execute, waits for the end, and removes the throttles with --verify.
func (c *balanced) reassign(b *testing.B, tools *Toolbox, brokers string) {
	file := filepath.Join(b.TempDir(), "reassign.json")
	run := func(content string, args ...string) string {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			b.Fatal(err)
		}
		return tools.MustRun(b, reassignTool, append(args, file, "--bootstrap-server", c.brokers[0].Addr)...)
	}
	out := run(`{"version":1,"topics":[{"topic":"`+balancedTopic+`"}]}`,
		"--generate", "--broker-list", brokers, "--topics-to-move-json-file")
	_, plan, _ := strings.Cut(out, "Proposed partition reassignment configuration")
	run(plan, "--execute", "--throttle", fmt.Sprint(benchRate), "--reassignment-json-file")
	pace := time.NewTicker(500 * time.Millisecond) // as yakt's --wait
	defer pace.Stop()
	harness.Eventually(b, 10*time.Minute, "the reassignments end", func() error {
		<-pace.C
		if all := c.metadata(b).holders(balancedTopic); slices.ContainsFunc(all, func(r []int32) bool { return len(r) > 2 }) {
			return fmt.Errorf("replicas: %v", all)
		}
		return nil
	})
	harness.Eventually(b, time.Minute, "the throttles are gone", func() error {
		run(plan, "--verify", "--reassignment-json-file")
		if left := c.metadata(b).throttles(); len(left) > 0 {
			return fmt.Errorf("%q", left)
		}
		return nil
	})
}
