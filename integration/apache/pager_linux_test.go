package apache

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"yakt/integration/harness"
)

// pager is a Prometheus that scrapes YAKt's controllers, and runs the shipped alert rules unchanged and in real time.
type pager struct {
	// server is only used as a client for HTTP.
	server *harness.Yakt
}

// findPrometheus returns the program that YAKT_PROMETHEUS names, or else the one on the PATH.
func findPrometheus(t *testing.T) string {
	program, err := exec.LookPath(cmp.Or(os.Getenv("YAKT_PROMETHEUS"), "prometheus"))
	if err != nil {
		unavailable(t, "set YAKT_PROMETHEUS to the path of prometheus: %v", err)
	}
	return program
}

func startPager(t *testing.T, program string, q *harness.Quorum) pager {
	dir := harness.TempDir(t)
	file := filepath.Join(dir, "prometheus.yml")
	rules, err := filepath.Abs("../../docs/monitoring/alerts.yml")
	config := fmt.Appendf(nil, `
global: {scrape_interval: 15s, evaluation_interval: 15s}
rule_files: [%q]
scrape_configs: [{job_name: controllers, static_configs: [{targets: [%q, %q, %q]}]}]
`, rules, q.Nodes[0].Addr, q.Nodes[1].Addr, q.Nodes[2].Addr)
	if err := cmp.Or(err, os.WriteFile(file, config, 0o644)); err != nil {
		t.Fatal(err)
	}

	addr := harness.FreeAddr(t)
	harness.StartProcess(t, "prometheus",
		exec.Command(program, "--config.file", file, "--storage.tsdb.path", dir, "--web.listen-address", addr))
	return pager{server: &harness.Yakt{Addr: addr}}
}

// calm returns an error unless all controllers report no failure, and no critical alert is even pending.
func (p pager) calm() error {
	_, err := p.query(`count(yakt_health_verdict < 2) == 3 unless on () ALERTS{severity="critical"}`)
	return err
}

// pages returns the critical alerts that fire, or an error if there are none.
func (p pager) pages() (alerts []string, err error) {
	series, err := p.query(`ALERTS{alertstate="firing",severity="critical"}`)
	for _, labels := range series {
		alerts = append(alerts, labels["alertname"]+" "+labels["code"])
	}
	return alerts, err
}

// query returns the labels of each series that an expression has now, or an error if it has none.
func (p pager) query(expr string) (series []map[string]string, err error) {
	body, err := p.server.Get("/api/v1/query?query=" + url.QueryEscape(expr))
	if err != nil {
		return nil, err
	}
	var answer struct {
		Data struct {
			Result []struct{ Metric map[string]string }
		}
	}
	if err := json.Unmarshal(body, &answer); err != nil {
		return nil, err
	}
	for _, result := range answer.Data.Result {
		series = append(series, result.Metric)
	}
	if len(series) == 0 {
		return nil, fmt.Errorf("no series matches %s", expr)
	}
	return series, nil
}
