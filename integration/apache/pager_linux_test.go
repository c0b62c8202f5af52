package apache

import (
	"fmt"
	"os/exec"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// pager tells whether a quorum's alert rules wake someone.
type pager struct{ prometheus harness.Prometheus }

// findPrometheus returns the path of the program.
func findPrometheus(t *testing.T) string {
	program, err := exec.LookPath("prometheus")
	if err != nil {
		tier.Lacks(t, tier.Program, "put prometheus on the PATH: %v", err)
	}
	return program
}

func startPager(t *testing.T, program string, q *harness.Quorum) pager {
	return pager{harness.StartPrometheus(t, program, q, 15*time.Second)}
}

// calm returns an error unless all controllers report no failure, and no critical alert is even pending.
func (p pager) calm() error {
	_, err := p.query(harness.Calm)
	return err
}

// pages returns the critical alerts that fire, or an error if there are none.
func (p pager) pages() (alerts []string, err error) {
	series, err := p.query(harness.Pages)
	for _, labels := range series {
		alerts = append(alerts, labels["alertname"]+" "+labels["code"])
	}
	return alerts, err
}

// query returns the labels of each series that an expression has now, or an error if it has none.
func (p pager) query(expr string) (series []map[string]string, err error) {
	series, err = p.prometheus.Query(expr)
	if err == nil && len(series) == 0 {
		err = fmt.Errorf("no series matches %s", expr)
	}
	return series, err
}
