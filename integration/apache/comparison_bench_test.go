package apache

// This file prints what the benchmarks measure for both kinds of controllers as the tables of docs/reference/performance.md.

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// comparedSystems are the two kinds of controllers. Their names are those of the sub-benchmarks.
var comparedSystems = []struct {
	name  string
	start func(testing.TB) *Controllers
}{{"yakt", StartYaktControllers}, {"apache", StartApacheControllers}}

// timeTable collects times by row and system.
type timeTable struct {
	rows  []string
	times map[timeCell][]time.Duration
}

type timeCell struct{ row, system string }

// add reports the median and the longest of some times, and keeps them for the table.
func (t *timeTable) add(b *testing.B, row, system string, times []time.Duration) {
	reportTimes(b, times)
	if !slices.Contains(t.rows, row) {
		t.rows = append(t.rows, row)
	}
	if t.times == nil {
		t.times = map[timeCell][]time.Duration{}
	}
	t.times[timeCell{row, system}] = times
}

// print prints the rows for which both systems have run.
func (t *timeTable) print(heading string) {
	fmt.Printf("\n| %s | Apache, median | Apache, longest | YAKt, median | YAKt, longest |\n", heading)
	fmt.Println("| --- | --- | --- | --- | --- |")
	for _, row := range t.rows {
		theirs, ours := t.times[timeCell{row, "apache"}], t.times[timeCell{row, "yakt"}]
		if len(theirs) > 0 && len(ours) > 0 {
			fmt.Printf("| %s | %s | %s |\n", row, medianAndLongest(theirs), medianAndLongest(ours))
		}
	}
}

func medianAndLongest(times []time.Duration) string {
	return fmt.Sprintf("%.2f s | %.2f s", medianTime(times).Seconds(), slices.Max(times).Seconds())
}

func medianTime(times []time.Duration) time.Duration {
	return slices.Sorted(slices.Values(times))[len(times)/2]
}

func reportTimes(b *testing.B, times []time.Duration) {
	b.ReportMetric(float64(medianTime(times).Milliseconds()), "ms/median")
	b.ReportMetric(float64(slices.Max(times).Milliseconds()), "ms/max")
	b.Log(times)
}
