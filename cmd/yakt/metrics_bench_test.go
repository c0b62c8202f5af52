package main

import (
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
)

// BenchmarkScrape reads /metrics of a node with a million partitions. It also compares changes
// without a scrape and with one scrape each second. Use -benchtime 300x.
func BenchmarkScrape(b *testing.B) {
	keepHeapFloor()
	n, _ := cmdtest.RunNode(b, cmdtest.SettingsIn(b.TempDir()))
	c := &large{b: b, controller: n.Controller()}
	c.fill()
	scrape := func() {
		w := httptest.NewRecorder()
		n.Metrics().HTTP.ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
		if w.Code != 200 {
			b.Error(w.Body)
		}
	}
	for b.Loop() {
		scrape()
	}
	var quiet, scraped []time.Duration
	for range 5 { // in turns, because the machine may get slower
		quiet = append(quiet, c.alterations()...)
		done := make(chan struct{})
		var scraper sync.WaitGroup
		scraper.Go(func() {
			each := time.NewTicker(time.Second)
			defer each.Stop()
			for scrape(); ; scrape() {
				select {
				case <-each.C:
				case <-done:
					return
				}
			}
		})
		scraped = append(scraped, c.alterations()...)
		close(done)
		scraper.Wait()
	}
	p99 := func(all []time.Duration) float64 {
		slices.Sort(all)
		return float64(all[len(all)*99/100].Microseconds())
	}
	b.ReportMetric(p99(quiet), "quiet-99%-µs")
	b.ReportMetric(p99(scraped), "scraped-99%-µs")
}
