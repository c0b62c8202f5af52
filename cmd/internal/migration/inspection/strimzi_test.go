package inspection

import (
	"fmt"
	"strings"
	"testing"

	"yakt/cmd/internal/migration/agreement"
)

func TestStepsUnderStrimziNameItsPods(t *testing.T) {
	const apache, waiting, handedBack = agreement.Apache, agreement.Waiting, agreement.HandedBack
	for _, c := range []struct {
		runs   [3]agreement.Role
		active agreement.Role
		want   string
	}{
		{[3]agreement.Role{apache, apache, apache}, apache, "To migrate, add JAVA_HOME"},
		{[3]agreement.Role{apache, waiting, apache}, apache, "`kubectl delete pod -n prod a-b-pool-3`"},
		{[3]agreement.Role{apache, agreement.Silent, apache}, apache, "Wait until the pod a-b-pool-2 runs"},
		{[3]agreement.Role{handedBack, apache, handedBack}, "", "`kubectl delete pod -n prod a-b-pool-1 a-b-pool-3 --wait=false`"},
	} {
		report := Report{Active: c.active}
		for i, role := range c.runs {
			report.Controllers = append(report.Controllers, Controller{
				NodeID:  int32(i + 1),
				Address: fmt.Sprintf("a-b-pool-%d.a-b-kafka-brokers.prod.svc.cluster.local:9090", i+1),
				Runs:    role,
				Leads:   i == 0 && c.active != "",
				Votes:   true,
				facts:   agreement.Controller{Follows: true, Votes: true},
			})
		}
		if step, _ := report.nextStep(); !strings.Contains(step, c.want) {
			t.Errorf("with %v the step is %q, want %q", c.runs, step, c.want)
		}
	}
}
