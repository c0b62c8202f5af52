// Package monitor runs the checks of `yakt status` in the background. It keeps the latest report for the metrics, and
// logs when a check begins and ends. It judges nothing itself, so the command, the alerts and the log cannot disagree.
package monitor

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"yakt/httpapi/health"
	"yakt/records/sleep"
)

// The pause between two reports grows with the cluster, because each report reads all partitions.
const (
	minInterval = 5 * time.Second
	// intervalPerPartition is over 100 times what a report spends on a healthy partition that is like no other.
	intervalPerPartition = 30 * time.Microsecond
	// maxInterval is far below the two minutes for which a failure must last before its alert fires. So a single report
	// that has met an election pages nobody.
	maxInterval = 30 * time.Second
)

// maxAge is the age from which a report is stale. docs/monitoring/alerts.yml has the same limit.
const maxAge = 2 * time.Minute

// Config has what a Monitor needs. All fields are required.
type Config struct {
	// Report runs the checks. After an error, the previous report stays and grows older.
	Report func(context.Context) (health.Report, error)
	Logger *slog.Logger
	// OnPanic is told when Report panics, as httpapi.Config.OnPanic is for a request.
	OnPanic func(request, principal, host string, value any)
}

// Result is what a Monitor knows at one time. It is the zero value until the Monitor runs.
type Result struct {
	// Report is the latest report, or nil before the first one. It must not be changed.
	Report *health.Report
	// Checks has the checks of that report, each code once.
	Checks []health.Check
	// At is when the work on the report began. Unlike the report's own time, it is safe from changes of the clock.
	At time.Time
}

// Stale reports whether there is no recent report from current metadata.
func (r Result) Stale() bool {
	return r.Report == nil || r.Report.Stale || time.Since(r.At) >= maxAge
}

// A Monitor keeps the latest report on the health of a cluster.
type Monitor struct {
	config Config
	latest atomic.Pointer[Result]
	// log is only used by Run.
	log checkLog
}

// New returns a monitor that does not run yet.
func New(config Config) *Monitor {
	m := &Monitor{config: config, log: newCheckLog(config.Logger)}
	m.latest.Store(new(Result))
	return m
}

// Latest returns the newest result. It never waits, and any goroutine may call it.
func (m *Monitor) Latest() Result { return *m.latest.Load() }

// Run makes a report at once, and then further ones until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	// The age counts from now, so that an alert also fires if the first report never ends.
	m.latest.Store(&Result{At: time.Now()})

	m.refresh(ctx)
	for sleep.For(ctx, IntervalAfter(m.Latest().Report)) {
		m.refresh(ctx)
	}
}

// refresh makes one report, logs what has changed, and publishes it.
func (m *Monitor) refresh(ctx context.Context) {
	// All controllers judge the same cluster, so a bug in one check would otherwise end all of them together.
	defer func() {
		if value := recover(); value != nil {
			m.config.OnPanic("health checks", "", "", value)
		}
	}()

	began := time.Now()
	report, err := m.config.Report(ctx)
	if ctx.Err() != nil {
		return // A report that was cut short takes healthy nodes for silent.
	}
	if err != nil {
		m.log.failed(err)
		return
	}

	checks := oncePerCode(report.Checks)
	m.log.update(checks, report.Stale)
	m.latest.Store(&Result{Report: &report, Checks: checks, At: began})
}

// IntervalAfter returns the time between a report, which may be nil, and the next one.
func IntervalAfter(report *health.Report) time.Duration {
	if report == nil {
		return minInterval
	}
	pause := time.Duration(report.Counts.Partitions) * intervalPerPartition
	return min(max(pause, minInterval), maxInterval)
}

// oncePerCode returns the first check with each code, which is the worst one. A page of metrics must not have the
// same series twice.
func oncePerCode(checks []health.Check) []health.Check {
	var first []health.Check
	seen := map[string]bool{}
	for _, check := range checks {
		if !seen[check.Code] {
			first = append(first, check)
		}
		seen[check.Code] = true
	}
	return first
}
