package node_test

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/VictoriaMetrics/metricsql"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"go.yaml.in/yaml/v2"

	"yakt/cmd/internal/cmdtest"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/raftlog"
)

// scraped is a page of a node: the text and each series by its name and labels.
type scraped struct {
	text   string
	series map[string][]series
}

type series struct {
	labels map[string]string
	value  float64
}

func scrapeNode(t *testing.T, addr string) scraped {
	t.Helper()
	resp, err := http.Get("http://" + addr + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("status %d, %v", resp.StatusCode, err)
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(string(text)))
	if err != nil {
		t.Fatal(err)
	}
	samples, err := expfmt.ExtractSamples(&expfmt.DecodeOptions{}, slices.Collect(maps.Values(families))...)
	if err != nil {
		t.Fatal(err)
	}
	page := scraped{string(text), map[string][]series{}}
	for _, s := range samples {
		one := series{map[string]string{}, float64(s.Value)}
		name := ""
		for label, value := range s.Metric {
			if label == model.MetricNameLabel {
				name = string(value)
			} else {
				one.labels[string(label)] = string(value)
			}
		}
		page.series[name] = append(page.series[name], one)
	}
	return page
}

// one returns the value of the only series with a name.
func (p scraped) one(t *testing.T, name string) float64 {
	t.Helper()
	if len(p.series[name]) != 1 {
		t.Fatalf("%d series %s", len(p.series[name]), name)
	}
	return p.series[name][0].value
}

// has reports whether a page has a series with these labels. An empty value stands for any.
func has(pages []scraped, name string, labels map[string]string) bool {
	for _, page := range pages {
		for _, s := range page.series[name] {
			matches := func(label string) bool {
				value, ok := s.labels[label]
				return ok && (labels[label] == "" || labels[label] == value)
			}
			if !slices.ContainsFunc(slices.Collect(maps.Keys(labels)), func(l string) bool { return !matches(l) }) {
				return true
			}
		}
	}
	return false
}

// readSeries returns the lines of a list of series: a name and its labels.
func readSeries(t *testing.T, file string) (names []string, labels []map[string]string) {
	t.Helper()
	text, err := os.ReadFile("testdata/metrics/" + file)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if len(fields) == 0 || fields[0] == "#" {
			continue
		}
		wanted := map[string]string{}
		for _, field := range fields[1:] {
			name, value, _ := strings.Cut(field, "=")
			wanted[name] = value
		}
		names, labels = append(names, fields[0]), append(labels, wanted)
	}
	return names, labels
}

// TestMetricsPageServesKafkasDashboards starts a quorum with a broker. It looks for every series
// that dashboards, alert rules and Apache's own pages have.
func TestMetricsPageServesKafkasDashboards(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	first, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	addrs := []string{addr}
	for id := int32(2); id <= 3; id++ {
		s := cmdtest.SettingsIn(t.TempDir())
		s.NodeID, s.Peers = id, []raftlog.Peer{{NodeID: 1, Addr: addr}}
		_, addr := cmdtest.RunNode(t, s)
		addrs = append(addrs, addr)
	}
	broker := harness.StartFakeBroker(t, &harness.Yakt{Addr: addr, ClusterID: first.Log().ClusterID()}, 101)
	defer broker.Stop()
	conn, err := harness.DialKafka(t.Context(), addr, "test")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	before := scrapeNode(t, addr)
	if err := cmdtest.CreateTopic(conn, "hello"); err != nil {
		t.Fatal(err)
	}
	if cmdtest.CreateTopic(conn, "hello") == nil {
		t.Fatal("a topic exists twice")
	}
	var pages []scraped
	harness.Eventually(t, time.Minute, "all nodes vote and know the topic", func() error {
		pages = nil
		for _, addr := range addrs {
			page := scrapeNode(t, addr)
			voters := page.one(t, "kafka_server_raft_metrics_number_of_voters")
			topics := page.one(t, "kafka_controller_kafkacontroller_globaltopiccount")
			if voters != 3 || topics != 1 {
				return fmt.Errorf("%s has %v voters and %v topics", addr, voters, topics)
			}
			pages = append(pages, page)
		}
		if spare := pages[0].series["yakt_quorum_spare_controllers"]; len(spare) != 1 || spare[0].value != 1 {
			return fmt.Errorf("%v of 3 controllers may fail", spare)
		}
		return nil
	})

	leftOut := leftOutNames(t)
	for _, list := range []string{"dashboards.txt", "apache.txt"} {
		names, labels := readSeries(t, list)
		for i, name := range names {
			documented := slices.ContainsFunc(leftOut, func(pattern string) bool {
				matches, err := path.Match(pattern, name)
				return matches && err == nil
			})
			if served := has(pages, name, labels[i]); served == documented {
				t.Errorf("%s: %s%v is on a page: %v; docs/reference/metrics.md leaves it out: %v",
					list, name, labels[i], served, documented)
			}
		}
	}
	_, health := runWithTLS(t, cmdtest.SecureFile(t, harness.NewCA(t)))
	withTLS := append(slices.Clone(pages), awaitSeries(t, health, `yakt_health_check{code="NO_BROKERS",severity="note"} 1`))
	for name, labels := range queriedSeries(t) {
		// integration/apache has the brokers' disks. The JMX exporter of an Apache node reports on itself.
		comesFromElsewhere := strings.HasPrefix(name, "yakt_broker_disk_") || name == "jmx_scrape_error"
		if !has(withTLS, name, labels) && !comesFromElsewhere {
			t.Errorf("docs/monitoring asks for %s with the labels %v, and no node has it", name, labels)
		}
	}
	for _, page := range pages {
		problems, err := promlint.New(strings.NewReader(page.text)).Lint()
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range problems {
			t.Errorf("promtool would complain: %s: %s", p.Metric, p.Text)
		}
	}
	for _, name := range []string{
		"kafka_controller_kafkacontroller_globalpartitioncount", "kafka_server_raft_metrics_high_watermark",
		"kafka_server_raft_metrics_log_end_offset", "kafka_controller_kafkacontroller_lastappliedrecordoffset",
		"kafka_controller_controllereventmanager_eventqueuetimems_count", "kafka_log_log_size",
		"kafka_server_raft_channel_metrics_outgoing_byte", "yakt_log_commit_seconds_count",
	} {
		if was, is := before.one(t, name), pages[0].one(t, name); is <= was {
			t.Errorf("%s was %v and is %v after a change", name, was, is)
		}
	}
}

// leftOutNames returns the patterns of names in the section "Left out" of docs/reference/metrics.md.
func leftOutNames(t *testing.T) (patterns []string) {
	t.Helper()
	text, err := os.ReadFile("../../../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "\n## Left out\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for i, code := range strings.Split(section, "`") {
		if i%2 == 1 {
			patterns = append(patterns, code)
		}
	}
	return patterns
}

// scraperLabels are labels that Prometheus adds. A page with one of them would break selectors.
var scraperLabels = []string{"job", "instance", "namespace", "pod", "cluster", "env"}

// queriedSeries returns the series that the dashboard and the alert rules in docs/monitoring ask
// for, with their labels.
func queriedSeries(t *testing.T) map[string]map[string]string {
	t.Helper()
	found := map[string]map[string]string{}
	for _, expr := range append(dashboardQueries(t), alertQueries(t)...) {
		expr = strings.NewReplacer("$__rate_interval", "1m", "$job", "x").Replace(expr)
		parsed, err := metricsql.Parse(expr)
		if err != nil {
			t.Fatalf("%s: %v", expr, err)
		}
		metricsql.VisitAll(parsed, func(e metricsql.Expr) {
			m, ok := e.(*metricsql.MetricExpr)
			if !ok {
				return
			}
			for _, filters := range m.LabelFilterss {
				name, labels := "", map[string]string{}
				for _, f := range filters {
					switch {
					case f.Label == "__name__":
						name = f.Value
					case slices.Contains(scraperLabels, f.Label):
					case f.IsNegative, f.IsRegexp, f.Label == "severity": // A healthy cluster only has notes.
						labels[f.Label] = ""
					default:
						labels[f.Label] = f.Value
					}
				}
				found[name] = labels
			}
		})
	}
	maps.DeleteFunc(found, func(name string, _ map[string]string) bool {
		fromPrometheus := name == "up" || strings.HasPrefix(name, "job:")
		return fromPrometheus || name == "yakt_shadow_offset" // cli/shadow tests that a shadow has this one.
	})
	if len(found) < 30 {
		t.Fatalf("found only %d series in docs/monitoring", len(found))
	}
	return found
}

func dashboardQueries(t *testing.T) (all []string) {
	t.Helper()
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	text, err := os.ReadFile("../../../docs/monitoring/grafana.json")
	if err == nil {
		err = json.Unmarshal(text, &dashboard)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			all = append(all, target.Expr)
		}
	}
	return all
}

func alertQueries(t *testing.T) (all []string) {
	t.Helper()
	var rules struct {
		Groups []struct{ Rules []struct{ Expr string } }
	}
	text, err := os.ReadFile("../../../docs/monitoring/alerts.yml")
	if err == nil {
		err = yaml.Unmarshal(text, &rules)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, group := range rules.Groups {
		for _, rule := range group.Rules {
			all = append(all, rule.Expr)
		}
	}
	return all
}

func TestMetricsHaveNoLabelsOfTheScraper(t *testing.T) {
	t.Parallel()
	_, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	page := scrapeNode(t, addr)
	for name, all := range page.series {
		for _, s := range all {
			for _, label := range scraperLabels {
				if _, ok := s.labels[label]; ok {
					t.Errorf("%s has the label %s", name, label)
				}
			}
		}
	}
	// Grafana's alert compares this counter with 0, so one election would keep the alert on
	// forever.
	if _, ok := page.series["kafka_controller_controllerstats_uncleanleaderelectionspersec"]; ok {
		t.Error("the page has a counter that keeps an alert on")
	}
}
