package perf

// This file measures what elections by the logs cost when all brokers have crashed.

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/integration/apache"
)

var failoverFlag = flag.Duration("failover", 0, "interval at which Recovery kills the active controller; 0 is never")

// BenchmarkRecovery kills all brokers of a storm's cluster and starts them again, in turn without and with elections by the
// logs. -fleet sets the number of brokers, and -failover kills the active controller at an interval meanwhile. It prints
// a table, described in docs/reference/performance.md.
func BenchmarkRecovery(b *testing.B) {
	if *fleetFlag < racks {
		b.Skipf("set -fleet to at least %d brokers", racks)
	}

	seconds, memory, longest := map[bool]figures{}, map[bool]figures{}, map[bool]figures{}
	failovers := map[bool]figures{}
	for range *runsFlag {
		for _, enabled := range []bool{false, true} {
			setting := fmt.Sprint("yakt.unclean.recovery.enable=", enabled)
			start := func(t testing.TB) *apache.Controllers { return apache.StartYaktWith(t, setting) }
			b.Run(setting, func(b *testing.B) {
				s := newStorm(b, system{name: systems[0].name, start: start})
				s.profile(setting)
				took, killed := s.restartAllWithFailovers(*failoverFlag)

				seconds[enabled] = append(seconds[enabled], took.Seconds())
				failovers[enabled] = append(failovers[enabled], float64(killed))
				memory[enabled] = append(memory[enabled], float64(s.peakResidentBytes(b)>>20))
				longest[enabled] = append(longest[enabled], percentLedByLongestLog(s.witness.image()))
			})
		}
	}

	fmt.Printf("\n| %d brokers | by the metadata | by the logs | ratio |\n", *fleetFlag)
	fmt.Println("| --- | --- | --- | --- |")
	printRow := func(name string, row map[bool]figures) {
		fmt.Printf("| %s | %v | %v | %.2f |\n", name, row[false], row[true], row[true].median()/row[false].median())
	}
	printRow(allRestart, seconds)
	printRow(peakMemory, memory)
	printRow("partitions that their longest log leads, %", longest)
	if *failoverFlag > 0 {
		printRow("failovers", failovers)
	}
}

// restartAllWithFailovers runs restartAll, and restarts the active controller at an interval until that has ended.
// With an interval of 0, it restarts none.
func (s *storm) restartAllWithFailovers(interval time.Duration) (took time.Duration, failovers int) {
	began := time.Now()
	s.deadline = began.Add(*limitFlag)

	var err error
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		err = s.restartAll()
		took = time.Since(began)
	}()

	ticks := time.Tick(interval) // It is nil for 0.
	for {
		select {
		case <-ticks:
			s.Restart(int(s.describe(s.b).LeaderID) - 1)
			failovers++
		case <-ended:
			if err != nil {
				s.b.Fatalf("after %d failovers: %v", failovers, err)
			}
			return took, failovers
		}
	}
}

func percentLedByLongestLog(metadata *image.Image) float64 {
	count := 0
	metadata.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		if p.Leader == slices.Max(p.Replicas) {
			count++
		}
		return true
	})
	return 100 * float64(count) / float64(metadata.NumPartitions())
}
