package planner

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness/tier"
)

// BenchmarkClusters plans for each file *.txt in the folder that YAKT_BALANCE_CLUSTERS names, or else in testdata.
// It fails if a plan misses its bounds. It prints the row of the folder's README that has the results of other planners.
// A file has these lines:
//
//	B ID RACK keep|new|drain        a broker; the rack - means none
//	P TOPIC PARTITION MB REPLICAS   a partition; commas separate its replicas
func BenchmarkClusters(b *testing.B) {
	dir := cmp.Or(os.Getenv("YAKT_BALANCE_CLUSTERS"), "testdata")
	files, _ := filepath.Glob(filepath.Join(dir, "*.txt"))
	if len(files) == 0 {
		b.Fatalf("%s has no file *.txt", dir)
	}
	readme, _ := os.ReadFile(filepath.Join(dir, "README.md")) // it is optional
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".txt")
		b.Run(name, func(b *testing.B) {
			c := readCluster(b, file)
			for b.Loop() {
				Plan(c)
			}
			b.Log(checkBounds(b, c))
			for line := range strings.Lines(string(readme)) {
				if strings.HasPrefix(line, "| cluster |") || strings.HasPrefix(line, "| "+name+" |") {
					b.Log(strings.TrimSpace(line))
				}
			}
		})
	}
}

func readCluster(t testing.TB, file string) Cluster {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	number := func(s string) float64 {
		n, err := strconv.ParseFloat(s, 64)
		if err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		return n
	}
	c, topics := Cluster{Even: true, Sized: true}, map[string]int{}
	for line := range strings.Lines(string(text)) {
		switch f := strings.Fields(line); {
		case len(f) == 0:
		case len(f) == 4 && f[0] == "B":
			b := Broker{ID: int32(number(f[1])), Open: true, Live: true, Drain: f[3] == "drain", Room: Unknown}
			if f[2] != "-" {
				b.Rack = f[2]
			}
			c.Brokers, c.Even = append(c.Brokers, b), c.Even && !b.Drain
		case len(f) == 5 && f[0] == "P":
			if _, ok := topics[f[1]]; !ok {
				topics[f[1]], c.Topics = len(c.Topics), append(c.Topics, Topic{})
			}
			p := Partition{Bytes: int64(number(f[3]) * 1e6)}
			for id := range strings.SplitSeq(f[4], ",") {
				p.Replicas, p.InSync = append(p.Replicas, int32(number(id))), p.InSync+1
			}
			t := &c.Topics[topics[f[1]]]
			t.Partitions = append(t.Partitions, p)
		default:
			t.Fatalf("%s: the line %q is neither a broker nor a partition", file, line)
		}
	}
	return c
}

// checkBounds plans by counts and with sizes, and describes both plans.
func checkBounds(t testing.TB, c Cluster) string {
	t.Helper()
	fewest, fewestBytes := 0, 0.0
	if c.Even {
		fewest, fewestBytes = c.fewestMoves(), c.fewestBytes()
	}
	for _, p := range c.partitions {
		for _, id := range p.Replicas {
			if c.broker(id).Drain {
				fewest, fewestBytes = fewest+1, fewestBytes+float64(p.Bytes)
			}
		}
	}
	report := fmt.Sprintf("fewest: %d moves, %.0f GB", fewest, fewestBytes/1e9)
	for _, c.Sized = range []bool{false, true} {
		r := plan(t, c)
		end := c.after(r.Changes)
		moves, bytes := c.copied(r.Changes)
		g := end.gaps()
		line := fmt.Sprintf("%s: %d moves, %.0f GB (%.3f times); gaps: topic %d, total %d, leaders %d, bytes %.1f %%",
			map[bool]string{false: "by counts", true: "with sizes"}[c.Sized],
			moves, float64(bytes)/1e9, float64(bytes)/fewestBytes, g.topic, g.total, g.leaders, 100*g.bytes)
		report += "\n" + line
		switch {
		case len(r.Blocked) > 0:
			t.Errorf("%s: %d partitions are blocked", line, len(r.Blocked))
		case c.Even && (g.leaders > 1 || g.topic > 1 || g.total > 1):
			t.Errorf("%s: the counts are uneven", line)
		case moves != fewest && !(c.Even && c.Sized):
			t.Errorf("%s: the fewest moves are %d", line, fewest)
		case c.Even && c.Sized && (g.bytes > 0.1 || float64(bytes) > 1.1*fewestBytes):
			t.Errorf("%s: the bytes are uneven, or too many move", line)
		case len(Plan(end).Changes) > 0:
			t.Errorf("%s: a second run changes %d partitions", line, len(Plan(end).Changes))
		}
	}
	return report
}

// BenchmarkMillionPartitions plans for 200 brokers in three racks, with sizes. All that a plan
// allocates and its input together bound the memory that it needs.
func BenchmarkMillionPartitions(b *testing.B) {
	partitions := tier.BenchmarkSize(1_000_000, 20_000)
	for _, topics := range tier.BenchmarkSize([]int{10, 1000, 100_000}, []int{10}) {
		for _, goal := range []struct {
			name string
			old  int
		}{{"drain", 200}, {"add20", 180}, {"add100", 100}} {
			b.Run(fmt.Sprintf("topics=%d/%s", topics, goal.name), func(b *testing.B) {
				var start, loaded, planned runtime.MemStats
				runtime.GC()
				runtime.ReadMemStats(&start)
				c := grown(1, brokers(strings.Repeat("abc", 67)[:200]), goal.old, topics, []int{partitions / topics}, 1)
				if goal.name == "drain" {
					c.Even, c.Brokers[0].Drain = false, true
				}
				runtime.GC()
				runtime.ReadMemStats(&loaded)
				var r Result
				for b.Loop() {
					r = Plan(c)
				}
				runtime.ReadMemStats(&planned)
				end := c.after(r.Changes)
				began := time.Now()
				again := Plan(end)
				b.ReportMetric(time.Since(began).Seconds(), "s/second-run")
				moves, bytes := c.copied(r.Changes)
				g := end.gaps()
				b.ReportMetric(float64(loaded.HeapAlloc-start.HeapAlloc+(planned.TotalAlloc-loaded.TotalAlloc)/uint64(b.N))/1e6, "MB")
				b.ReportMetric(float64(moves), "moves")
				b.ReportMetric(100*g.bytes, "%-from-mean")
				if c.Even {
					b.ReportMetric(float64(bytes)/c.fewestBytes(), "bytes/fewest")
				}
				if c.Even && (g.leaders > 1 || g.topic > 1 || g.total > 1 || g.bytes > 0.1) || len(r.Blocked)+len(again.Changes) > 0 {
					b.Errorf("the gaps are %+v, and a second run has %d changes", g, len(again.Changes))
				}
			})
		}
	}
}
