package metrics

// This file plays incidents to the alert rules in promtool. integration/quorum runs the rules against real nodes.

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness/tier"
)

// All times are in seconds. Each incident begins at incidentAt, and the alerts are checked at endAt.
const (
	step       = 5
	incidentAt = 180
	endAt      = incidentAt + 480
	// pageWithin is the time after which a lasting failure must be paging without a break.
	pageWithin = 300
)

const (
	activeCount  = "kafka_controller_kafkacontroller_activecontrollercount"
	offlineCount = "kafka_controller_kafkacontroller_offlinepartitionscount"
	lagMillis    = "kafka_controller_kafkacontroller_lastappliedrecordlagms"
	reportStale  = "yakt_health_report_stale"
	reportAge    = "yakt_health_report_age_seconds"
)

// scraped has the values of one scrape by metric. A metric's name may be followed by a space and its labels.
type scraped map[string]float64

// An incident returns what Prometheus scrapes from node 0, 1 or 2 at a time since the incident began. Before that,
// the time is negative.
type incident func(node, now int) scraped

var (
	down         = scraped{"up": 0}
	undiscovered = scraped{}
)

func (s scraped) with(changes scraped) scraped {
	changed := maps.Clone(s)
	maps.Copy(changed, changes)
	return changed
}

func (s scraped) failing(code string) scraped {
	return s.with(scraped{"yakt_health_verdict": 2, `yakt_health_check severity="failure",code="` + code + `"`: 1})
}

func apacheController(active bool) scraped {
	return scraped{"up": 1, activeCount: indicator(active), offlineCount: 0, lagMillis: 0}
}

func yaktController(active bool) scraped {
	return apacheController(active).with(scraped{"yakt_health_verdict": 0, reportStale: 0, reportAge: 1})
}

func withoutQuorum() scraped {
	return yaktController(false).failing("NO_QUORUM").with(scraped{reportStale: 1, lagMillis: 60_000})
}

func healthy(node, _ int) scraped       { return yaktController(node == 0) }
func healthyApache(node, _ int) scraped { return apacheController(node == 0) }

func healthyShadow(node, _ int) scraped {
	if node > 0 {
		return undiscovered
	}
	return scraped{"up": 1, "yakt_health_verdict": 0, reportStale: 0, reportAge: 1, "yakt_shadow_offset": 7}
}

// then changes to another state when the incident begins.
func (before incident) then(after incident) incident {
	return func(node, now int) scraped {
		if now < 0 {
			return before(node, now)
		}
		return after(node, now)
	}
}

// becomes is then for nodes whose new state does not change. The last state applies to all remaining nodes.
func (before incident) becomes(states ...scraped) incident {
	return before.then(func(node, _ int) scraped { return states[min(node, len(states)-1)] })
}

// rollingRestart restarts the active controller three times. It is down for ten seconds, and then starts for five.
func rollingRestart(pause int, controller func(active bool) scraped, starting scraped) incident {
	return func(node, now int) scraped {
		restarts := min(max(now+pause, 0)/pause, 3)
		switch sinceStop := now - node*pause; {
		case sinceStop >= 0 && sinceStop < 10:
			return down
		case sinceStop >= 10 && sinceStop < 15:
			return starting
		}
		return controller(node == restarts%3)
	}
}

// alertCases has each incident with the alerts that it must raise. No other critical alert may fire at any time.
func alertCases() map[string]alertCase {
	yakt, apache, shadow := incident(healthy), incident(healthyApache), incident(healthyShadow)
	absent := incident(func(int, int) scraped { return undiscovered })
	active, standby := yaktController(true), yaktController(false)
	offline := scraped{offlineCount: 3}.failing("PARTITIONS_OFFLINE")
	cases := map[string]alertCase{
		"quorum loss": {
			incident: yakt.becomes(down, down, withoutQuorum()),
			pages:    "YaktCheckFails KafkaNoActiveController",
		},
		"quorum loss under Apache": {incident: apache.becomes(down, down, apacheController(false)), pages: "KafkaNoActiveController"},
		"two active controllers":   {incident: yakt.becomes(active, active, standby), pages: "KafkaNoActiveController"},
		"offline partitions": {
			incident: yakt.becomes(active.with(offline), standby.with(offline)),
			pages:    "YaktCheckFails KafkaOfflinePartitions",
		},
		"a failure whose code keeps changing": {
			incident: yakt.then(func(node, now int) scraped { return healthy(node, now).failing(fmt.Sprint("CODE_", now/25%3)) }),
			pages:    "YaktCheckFails",
		},
		"a failure of 45 seconds": {incident: yakt.then(func(node, now int) scraped {
			if now < 45 {
				return healthy(node, now).with(offline)
			}
			return healthy(node, now)
		})},

		"all controllers are down":     {incident: yakt.becomes(down), pages: "YaktHealthUnknown"},
		"a cluster leaves discovery":   {incident: yakt.becomes(undiscovered), pages: "YaktHealthUnknown"},
		"Apache's cluster disappears":  {incident: apache.becomes(undiscovered), pages: "KafkaNoActiveController"},
		"all health checks are stuck":  {incident: yakt.becomes(active.with(scraped{reportAge: 200, reportStale: 1}), down), pages: "YaktHealthUnknown"},
		"one scrape target is missing": {incident: yakt.becomes(down, standby)},
		"a rollback to Apache":         {incident: yakt.then(apache)},
		"a shadow is stopped":          {incident: shadow.becomes(down, undiscovered), warning: "YaktShadowDown"},
		"a shadow leaves discovery":    {incident: shadow.becomes(undiscovered), warning: "YaktShadowDown"},
		"a shadow is stuck":            {incident: shadow.becomes(shadow(0, 0).with(scraped{reportAge: 200}), undiscovered), warning: "YaktHealthReportOld"},
		"a shadow sees an unclean election": {
			incident: shadow.becomes(shadow(0, 0).with(scraped{`yakt_health_check severity="note",code="RECORDS_MAY_BE_LOST"`: 1}), undiscovered),
			warning:  "YaktShadowSeesLoss",
		},
		"a rollback to another job":                  {incident: yakt.becomes(down), otherJob: absent.then(apache), warning: "YaktControllersReplaced"},
		"a migration to another job":                 {incident: apache.becomes(undiscovered), otherJob: absent.then(yakt), warning: "YaktControllersReplaced"},
		"combined nodes keep their idle controllers": {incident: apache.becomes(apacheController(false)), otherJob: absent.then(yakt)},
		"combined nodes become plain brokers":        {incident: apache.becomes(scraped{"up": 1})},
		"only the JMX exporters are left":            {incident: apache.becomes(scraped{"up": 1, "jmx_scrape_error": 1}), pages: "KafkaNoActiveController"},
		"an outage beside Apache's cluster":          {incident: yakt.becomes(down), otherJob: apache, pages: "YaktHealthUnknown"},
		"an outage beside a new YAKt cluster":        {incident: yakt.becomes(down), otherJob: absent.then(yakt), pages: "YaktHealthUnknown"},
		"only Apache's cluster returns from an outage": {
			incident: yakt.becomes(down),
			otherJob: func(node, now int) scraped {
				if now >= 0 && now < 130 {
					return down
				}
				return apache(node, now)
			},
			pages: "YaktHealthUnknown",
		},
		"a shadow sees a failure": {incident: shadow.becomes(shadow(0, 0).failing("PARTITIONS_OFFLINE"), undiscovered), pages: "YaktCheckFails"},
		"a removed controller still runs": {
			incident: yakt.becomes(active, standby, withoutQuorum().with(offline)),
			warning:  "KafkaControllerCutOff",
		},
	}
	for _, pause := range []int{20, 45, 60, 65} {
		cases[fmt.Sprint("a restart every ", pause, " s")] = alertCase{incident: rollingRestart(pause, yaktController, withoutQuorum())}
		cases[fmt.Sprint("a restart every ", pause, " s under Apache")] = alertCase{incident: rollingRestart(pause, apacheController, down)}
	}
	return cases
}

type alertCase struct {
	incident incident
	// otherJob is what happens in one more job meanwhile, whose own alerts do not count. It may be nil.
	otherJob incident
	// pages has the names of all critical alerts, separated by spaces.
	pages string
	// warning is the name of a warning that must fire, or is empty.
	warning string
}

// scrapeOffsets has a job for each of some moments at which Prometheus may scrape the three nodes, in a minute.
var scrapeOffsets = [][3]int{{0, 20, 40}, {5, 55, 50}, {55, 5, 10}, {10, 0, 55}, {30, 30, 30}}

type object = map[string]any

// inputSeries returns the series of one job in promtool's notation.
func inputSeries(job string, play incident, interval int, offsets [3]int) []object {
	var input []object
	for node, offset := range offsets {
		values := map[string][]string{}
		var previous scraped
		for now := offset % interval; now <= endAt; now += interval {
			current := play(node, now-incidentAt)
			for metric := range previous {
				values[metric][now/step] = "stale" // Prometheus marks a series that is missing from a scrape.
			}
			for metric, value := range current {
				if values[metric] == nil {
					values[metric] = slices.Repeat([]string{"_"}, endAt/step+1)
				}
				values[metric][now/step] = fmt.Sprint(value)
			}
			previous = current
		}
		for metric, list := range values {
			name, labels, _ := strings.Cut(metric, " ")
			series := fmt.Sprintf(`%s{job=%q,instance="%d",%s}`, name, job, node, labels)
			input = append(input, object{"series": series, "values": strings.Join(list, " ")})
		}
	}
	return input
}

// expectInEachJob checks that a selection of ALERTS has exactly some alerts, each in all jobs with the incident.
func expectInEachJob(at int, selection, alerts string) object {
	samples := []object{}
	for _, alert := range strings.Fields(alerts) {
		samples = append(samples, object{"labels": fmt.Sprintf("{alertname=%q}", alert), "value": len(scrapeOffsets)})
	}
	expr := "count by (alertname) (group by (alertname, job) (" + selection + "))"
	return object{"expr": expr, "eval_time": fmt.Sprint(at, "s"), "exp_samples": samples}
}

// promtoolTest plays an incident in several clusters, beside a healthy one.
func (c alertCase) promtoolTest(name string, interval int) object {
	input := inputSeries("healthy", healthy, interval, scrapeOffsets[0])
	for i, offsets := range scrapeOffsets {
		input = append(input, inputSeries(fmt.Sprint("cluster", i), c.incident, interval, offsets)...)
	}
	if c.otherJob != nil {
		input = append(input, inputSeries("other", c.otherJob, interval, scrapeOffsets[0])...)
	}

	const pages = `ALERTS{alertstate="firing",severity="critical",job!="other"}`
	checks := []object{expectInEachJob(endAt, "last_over_time("+pages+"[1h])", c.pages)}
	for at := incidentAt + pageWithin; at <= endAt; at += interval {
		checks = append(checks, expectInEachJob(at, pages, c.pages))
	}
	if c.warning != "" {
		warning := fmt.Sprintf(`ALERTS{alertstate="firing",severity="warning",alertname=%q}`, c.warning)
		checks = append(checks, expectInEachJob(endAt, warning, c.warning))
	}
	return object{"name": name, "interval": fmt.Sprint(step, "s"), "input_series": input, "promql_expr_test": checks}
}

func TestOnlyLastingFailuresPage(t *testing.T) {
	tier.Soak(t, "alerts")
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		tier.Lacks(t, tier.Program, "promtool, which comes with Prometheus, on the PATH")
	}
	rules, err := filepath.Abs(rulesFile)
	must(t, err)

	for _, every := range []struct{ scrape, evaluation int }{{15, 15}, {60, 15}, {60, 60}} {
		var tests []object
		for name, c := range alertCases() {
			tests = append(tests, c.promtoolTest(name, every.scrape))
		}
		text, err := json.Marshal(object{ // JSON is valid YAML.
			"rule_files":          []string{rules},
			"evaluation_interval": fmt.Sprint(every.evaluation, "s"),
			"tests":               tests,
		})
		must(t, err)
		file := filepath.Join(t.TempDir(), "test.yml")
		must(t, os.WriteFile(file, text, 0o600))
		if out, err := exec.Command(promtool, "test", "rules", file).CombinedOutput(); err != nil {
			t.Errorf("with the intervals %+v: %v\n%s", every, err, out)
		}
	}
}
