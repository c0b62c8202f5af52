// Package metrics turns the values of all packages into the page /metrics: the series of Apache's
// controllers under both names that dashboards use, and YAKt's own. It works only during a scrape.
package metrics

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

	"yakt/controller"
	"yakt/httpapi"
	"yakt/raftlog"
	"yakt/wire"
)

// Node has the parts and facts of a node that the page shows.
type Node struct {
	Controller *controller.Controller
	Log        *raftlog.Log // nil while the node starts
	Kafka      *wire.Server
	HTTP       *httpapi.Server

	Ready          bool
	ListenerName   string
	ListedVoters   bool // the settings have a list of voters
	NamedVoters    int  // the number of controllers in the settings
	OldControllers int64
	LoggedErrors   uint64
	Panics         uint64 // It counts the requests that have failed because of a panic.
	DroppedLines   uint64
	Certificates   map[string]time.Time // their expiry, by listener
}

// Handler serves the page. It calls node once for each scrape. Concurrent requests share a scrape.
func Handler(node func() Node) http.Handler {
	return promhttp.HandlerFor(newExporter(node), promhttp.HandlerOpts{CoalesceGather: true})
}

// exporter measures, and remembers earlier values for rates and quantiles.
type exporter struct {
	node    func() Node
	runtime *prometheus.Registry // Go's and the process's own metrics

	mu      sync.Mutex
	samples []sample // oldest first
}

// sample is the state of the node at one time.
type sample struct {
	at         time.Time
	cpu        float64 // seconds that the process has used
	controller controller.Metrics
	log        raftlog.Metrics
	wire       wire.Metrics
}

const (
	// sampleInterval is the time between two samples that the exporter keeps. Rates cover one to
	// two intervals, as in Kafka, or the time since the last scrape if that is longer.
	sampleInterval = 30 * time.Second
	// quantileWindow is the age of the values that quantiles cover, as in Kafka.
	quantileWindow = 5 * time.Minute
)

func newExporter(n func() Node) *exporter {
	e := &exporter{node: n, runtime: prometheus.NewRegistry()}
	e.runtime.MustRegister(collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	e.samples = []sample{{at: time.Now()}} // nothing is counted yet
	return e
}

func (n Node) measure(cpu float64) sample {
	return sample{
		at: time.Now(), cpu: cpu,
		controller: n.Controller.Metrics(), log: n.Log.Metrics(), wire: n.Kafka.Metrics(),
	}
}

// Gather implements prometheus.Gatherer.
func (e *exporter) Gather() ([]*dto.MetricFamily, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	families, err := e.runtime.Gather()
	cpu := 0.0
	for _, f := range families {
		if f.GetName() == "process_cpu_seconds_total" {
			cpu = f.GetMetric()[0].GetCounter().GetValue()
		}
	}
	s := scrape{page: newPage(), node: e.node()}
	if s.node.Log == nil { // a node that starts knows only a few metrics
		s.addActive()
		s.addProcess()
	} else {
		e.addAll(&s, cpu)
	}
	families = append(families, s.all()...)
	slices.SortFunc(families, byName)
	return families, err
}

// addAll adds the metrics of a node that has started.
func (e *exporter) addAll(s *scrape, cpu float64) {
	s.sample = s.node.measure(cpu)
	s.rateBaseline, s.quantileBaseline = e.baseline(s.at, sampleInterval), e.baseline(s.at, quantileWindow)
	s.rateSeconds = s.at.Sub(s.rateBaseline.at).Seconds()
	s.addKafka()
	s.addRequests()
	s.addYakt()
	e.keep(s.sample)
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
func (e *exporter) keep(s sample) {
	if s.at.Sub(e.samples[len(e.samples)-1].at) < sampleInterval {
		return
	}
	e.samples = append(e.samples, s)
	for len(e.samples) > 1 && s.at.Sub(e.samples[1].at) >= quantileWindow {
		e.samples = slices.Delete(e.samples, 0, 1)
	}
}

// processStart is about when the process began.
var processStart = time.Now()

// scrape is the work on one page.
type scrape struct {
	*page
	node Node
	sample
	rateBaseline     *sample // for rates
	quantileBaseline *sample // for quantiles
	rateSeconds      float64 // since recent
}

// idleShare returns the share of the time since recent in which a part did nothing.
func (s *scrape) idleShare(busySeconds float64) float64 {
	if s.rateSeconds <= 0 {
		return 1
	}
	return min(max(1-busySeconds/s.rateSeconds, 0), 1)
}

// idleNanos returns the time that the process has left each processor idle, in nanoseconds.
func (s *scrape) idleNanos() float64 {
	return max(float64(s.at.Sub(processStart))-s.cpu*1e9/float64(runtime.GOMAXPROCS(0)), 0)
}

// idleProcessors returns the share of the processors that the process has left idle.
func (s *scrape) idleProcessors() float64 {
	return s.idleShare((s.cpu - s.rateBaseline.cpu) / float64(runtime.GOMAXPROCS(0)))
}
