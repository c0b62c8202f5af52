package main

import (
	"encoding/json"
	"io"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"yakt/cmd/internal/cli/status"
	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/observe/monitor"
	"yakt/httpapi/health"
	"yakt/integration/harness"
)

// BenchmarkStatus measures `yakt status` at a million partitions, of which a tenth are
// under-replicated. Then a broker is fenced too.
func BenchmarkStatus(b *testing.B) {
	n, addr := cmdtest.RunNode(b, cmdtest.SettingsIn(b.TempDir()))
	c := &large{b: b, controller: n.Controller()}
	c.fill()
	measure := func(b *testing.B) {
		command := &status.Status{Flags: client.Flags{Server: addr, Timeout: time.Minute}}
		for b.Loop() {
			if result, err := command.Run(b.Context(), io.Discard); result == nil {
				b.Fatal(err)
			}
		}
	}
	b.Run("lagging", measure)
	c.setFenced(105, true)
	b.Run("fenced", measure)
}

// BenchmarkVerdict measures which share of a core the health checks take in the background, in the same cluster. Then a
// rack and one more broker are fenced, and at last all. Use -benchtime 20x, since the node's own reports add to the figure.
func BenchmarkVerdict(b *testing.B) {
	n, _ := cmdtest.RunNode(b, cmdtest.SettingsIn(b.TempDir()))
	c := &large{b: b, controller: n.Controller()}
	c.fill()
	cpuTime := func(b *testing.B) time.Duration {
		used, err := harness.CPUTimeOf(os.Getpid())
		if err != nil {
			b.Skip(err)
		}
		return used
	}
	measure := func(b *testing.B) {
		var report health.Report
		before := cpuTime(b)
		for b.Loop() {
			w := httptest.NewRecorder()
			n.Metrics().HTTP.ServeHTTP(w, httptest.NewRequest("GET", "/v1/health", nil))
			if err := json.Unmarshal(w.Body.Bytes(), &report); err != nil || report.Verdict == "" {
				b.Fatal(err, w.Body)
			}
		}
		perReport := (cpuTime(b) - before).Seconds() / float64(b.N)
		b.ReportMetric(100*perReport/monitor.IntervalAfter(&report).Seconds(), "%-of-a-core")
	}

	b.Run("lagging", measure)
	for id := int32(0); id < largeBrokers; id += 3 {
		c.setFenced(100+id, true)
	}
	c.setFenced(101, true)
	b.Run("outage", measure)
	for id := range int32(largeBrokers) {
		c.setFenced(100+id, true)
	}
	b.Run("offline", measure)
}
