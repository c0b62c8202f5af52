// Package metrics turns the values of all packages into the page /metrics: the series of Apache's
// controllers under both names that dashboards use, and YAKt's own. It works only during a scrape.
package metrics

// This file runs a scrape. The parts of a node only count from their start, but Kafka also shows rates and quantiles
// of the recent past. So the exporter keeps samples from earlier scrapes, and each scrape compares with those.

import (
	"net/http"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"yakt/cmd/internal/observe/monitor"
	"yakt/controller"
	"yakt/httpapi"
	"yakt/raftlog"
	"yakt/wire"
)

const (
	// sampleInterval is the time between two samples that the exporter keeps. Rates cover one to
	// two intervals, as in Kafka, or the time since the last scrape if that is longer.
	sampleInterval = 30 * time.Second
	// quantileWindow is the age of the values that quantiles cover, as in Kafka.
	quantileWindow = 5 * time.Minute
)

// processStart is about when the process began.
var processStart = time.Now()

// Node has the parts and facts of a node that the page shows.
type Node struct {
	Controller *controller.Controller
	// Log is nil while the node does not serve, as during its start. The page then has only a few metrics.
	Log *raftlog.Log
	// Kafka is the server for Kafka's protocol. It is only read if Log is set.
	Kafka *wire.Server
	HTTP  *httpapi.Server

	// Health is the latest report of the health checks.
	Health monitor.Result
	// Ready says that /readyz succeeds.
	Ready bool
	// ListenerName is the name of the node's first listener.
	ListenerName string
	// ListedVoters says that the settings have a list of voters.
	ListedVoters bool
	// NamedVoters is the number of controllers in the settings.
	NamedVoters int
	// OldControllers counts the addresses at which Apache's controllers run again after a migration.
	OldControllers int64
	// LoggedErrors counts the log lines of level ERROR.
	LoggedErrors uint64
	// Panics counts the requests that have failed because of a panic.
	Panics uint64
	// DroppedLines counts the log lines that were lost, because their reader had stalled.
	DroppedLines uint64
	// Certificates says for each listener when the first certificate in its chain expires.
	Certificates map[string]time.Time
}

// Handler serves the page. It calls node once for each scrape. Concurrent requests share a scrape.
func Handler(node func() Node) http.Handler {
	return promhttp.HandlerFor(newExporter(node), promhttp.HandlerOpts{CoalesceGather: true})
}

// exporter measures a node at each scrape, and remembers earlier values for rates and quantiles.
type exporter struct {
	// node returns the present parts and facts of the node.
	node func() Node
	// runtime has the standard metrics about Go and the process.
	runtime *prometheus.Registry

	// mu is held during a scrape, and guards samples.
	mu sync.Mutex
	// samples has some earlier states of the node, oldest first. It is never empty.
	samples []sample
}

// sample is the state of the node at one time.
type sample struct {
	at time.Time
	// cpuSeconds is the processor time that the process has used since its start.
	cpuSeconds float64
	controller controller.Metrics
	log        raftlog.Metrics
	wire       wire.Metrics
}

// newRuntimeRegistry returns the standard metrics about Go and the process.
func newRuntimeRegistry() *prometheus.Registry {
	registry := prometheus.NewRegistry()
	registry.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	return registry
}

func newExporter(node func() Node) *exporter {
	// The first sample is all zeros, because nothing is counted yet.
	return &exporter{node: node, runtime: newRuntimeRegistry(), samples: []sample{{at: time.Now()}}}
}

// Gather implements prometheus.Gatherer. It returns all metrics, sorted by name.
func (e *exporter) Gather() ([]*dto.MetricFamily, error) {
	e.mu.Lock()
	defer e.mu.Unlock()

	// After an error, the registry still returns what it could gather.
	families, err := e.runtime.Gather()

	s := scrape{page: newPage(), node: e.node()}
	if s.node.Log == nil {
		s.addActive()
		s.addProcess()
	} else {
		e.addAll(&s, cpuSecondsIn(families))
	}

	families = append(families, s.all()...)
	slices.SortFunc(families, byName)
	return families, err
}

// cpuSecondsIn returns the processor time from the standard metrics of the process, or 0 if they lack it.
func cpuSecondsIn(families []*dto.MetricFamily) float64 {
	for _, family := range families {
		if family.GetName() == "process_cpu_seconds_total" {
			return family.GetMetric()[0].GetCounter().GetValue()
		}
	}
	return 0
}

// addAll measures a node that serves, adds all its metrics to the page, and keeps the sample for later scrapes.
func (e *exporter) addAll(s *scrape, cpuSeconds float64) {
	s.sample = s.node.measure(cpuSeconds)
	s.rateBaseline = e.baseline(s.at, sampleInterval)
	s.quantileBaseline = e.baseline(s.at, quantileWindow)
	s.rateSeconds = s.at.Sub(s.rateBaseline.at).Seconds()

	s.addKafka()
	s.addRequests()
	s.addYakt()

	// This comes last, because it moves the samples to which the baselines point.
	e.keep(s.sample)
}

// measure reads the present values of the node's parts.
func (n Node) measure(cpuSeconds float64) sample {
	return sample{
		at:         time.Now(),
		cpuSeconds: cpuSeconds,
		controller: n.Controller.Metrics(),
		log:        n.Log.Metrics(),
		wire:       n.Kafka.Metrics(),
	}
}

// baseline returns the newest sample that has at least an age, or else the oldest sample.
func (e *exporter) baseline(now time.Time, age time.Duration) *sample {
	for i := len(e.samples) - 1; i > 0; i-- {
		if now.Sub(e.samples[i].at) >= age {
			return &e.samples[i]
		}
	}
	return &e.samples[0]
}

// keep adds a sample if the last one is old enough, and removes those that no window needs.
func (e *exporter) keep(current sample) {
	newest := &e.samples[len(e.samples)-1]
	if current.at.Sub(newest.at) < sampleInterval {
		return
	}
	e.samples = append(e.samples, current)

	// The oldest sample can go once the second one is old enough to be the baseline of quantiles.
	for len(e.samples) > 1 && current.at.Sub(e.samples[1].at) >= quantileWindow {
		e.samples = slices.Delete(e.samples, 0, 1)
	}
}

// scrape is a page that is being filled, with the values for it. Its methods in kafka.go, requests.go and yakt.go each
// add a group of metrics.
type scrape struct {
	// page supplies the methods that add one value, such as gauge and counter.
	*page
	node Node
	// sample is the present state. It supplies the fields at, cpuSeconds, controller, log and wire.
	sample

	// rateBaseline is the earlier state from which rates, means and maxima are computed.
	rateBaseline *sample
	// quantileBaseline is the earlier state from which quantiles are computed.
	quantileBaseline *sample
	// rateSeconds is the time since rateBaseline.
	rateSeconds float64
}

// idleShare returns the share of the time since rateBaseline in which a part did nothing, between 0 and 1.
func (s *scrape) idleShare(busySeconds float64) float64 {
	if s.rateSeconds <= 0 {
		return 1
	}
	share := 1 - busySeconds/s.rateSeconds
	return min(max(share, 0), 1)
}

// idleNanos returns the time that the process has left each processor idle since its start, in nanoseconds.
func (s *scrape) idleNanos() float64 {
	uptime := float64(s.at.Sub(processStart))
	busy := s.cpuSeconds * float64(time.Second) / processors()
	return max(uptime-busy, 0)
}

// idleProcessors returns the share of the processors that the process has left idle since rateBaseline.
func (s *scrape) idleProcessors() float64 {
	cpuSeconds := s.cpuSeconds - s.rateBaseline.cpuSeconds
	return s.idleShare(cpuSeconds / processors())
}

// processors returns the number of processors that the process may use.
func processors() float64 { return float64(runtime.GOMAXPROCS(0)) }
