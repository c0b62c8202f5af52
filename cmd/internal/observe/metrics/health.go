package metrics

// This file exports the report of `yakt status`. Each series that judges the cluster comes from that report, so no
// alert can disagree with the command. Labels have codes, but never the name of a topic or a host.

import (
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"yakt/cmd/internal/observe/monitor"
	"yakt/httpapi/health"
)

// verdictValues are the exit codes of `yakt status`.
var verdictValues = map[string]float64{"ok": 0, "warning": 1, "failure": 2}

// HealthHandler serves the page of a process that is no controller. It has the health, the standard metrics of a Go
// program, and what the process's own collectors add.
func HealthHandler(latest func() monitor.Result, own ...prometheus.Collector) http.Handler {
	registry := newRuntimeRegistry()
	registry.MustRegister(own...)

	health := prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		p := newPage()
		p.addHealth(latest())
		p.addBuild()
		return p.all(), nil
	})
	return promhttp.HandlerFor(prometheus.Gatherers{registry, health}, promhttp.HandlerOpts{CoalesceGather: true})
}

// addHealth adds the verdict, the checks, and how far they can be trusted. Without a report there is no verdict.
func (p *page) addHealth(health monitor.Result) {
	if health.At.IsZero() {
		return // The node still waits for its log, as it may for days before a take-over.
	}
	p.gauge("yakt_health_report_age_seconds", "Time since the health checks last ran on this node.",
		time.Since(health.At).Seconds())
	p.flag("yakt_health_report_stale", "1 if the health report is over two minutes old, or may not reflect the latest metadata.",
		health.Stale())
	if health.Report == nil {
		return
	}

	p.gauge("yakt_health_verdict", "Verdict of yakt status: 0 is ok, 1 a warning, and 2 a failure.",
		verdictValues[string(health.Report.Verdict)])
	p.gauge("yakt_topics_outside_guarantee", "Topics that lack a condition of the durability guarantee.",
		float64(health.Report.Guarantee.Outside))
	p.gauge("yakt_topics_guarantee_unknown", "Other topics, for which not all conditions of that guarantee could be checked.",
		float64(health.Report.Guarantee.Unknown))
	for _, check := range health.Checks {
		labels := []string{"code", check.Code, "severity", string(check.Severity)}
		p.gauge("yakt_health_check", "1 for each check that yakt status reports. The series is absent once the check clears.",
			1, labels...)
		p.gauge("yakt_health_check_objects", "Number of nodes, partitions or other objects that a check reports.",
			float64(check.Total), labels...)
	}
}

// addClusterHealth adds the series of the report that only the active controller has.
func (s *scrape) addClusterHealth() {
	// Just after an election, the report may be from the time without a leader, which says nothing about these.
	report := s.node.Health.Report
	if !s.controller.Active || report == nil || report.LeaderID < 0 {
		return
	}

	s.gauge("yakt_quorum_spare_controllers", "Number of controllers that can fail without quorum loss. "+
		"A controller that is behind, stuck or out of disk space counts as failed.", float64(report.Counts.SpareControllers))
	s.gauge("yakt_brokers_unchecked", "Unfenced brokers that do not report their disk usage.",
		foundBy(report, "BROKER_DISKS_UNCHECKED"))
	s.gauge("yakt_policy_held_back", "Brokers for which automatic repair or disk balancing is blocked.",
		foundBy(report, "POLICY_HELD_BACK"))
}

// foundBy returns how many objects the check with a code has found.
func foundBy(report *health.Report, code string) float64 {
	for _, check := range report.Checks {
		if check.Code == code {
			return float64(check.Total)
		}
	}
	return 0
}
