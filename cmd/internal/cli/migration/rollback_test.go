package migration

import (
	"fmt"
	"strings"
	"testing"

	"yakt/cmd/internal/migration/rollback"
)

func TestHandBackNamesTheNextStepOfItsPlatform(t *testing.T) {
	// Node 2 has not handed back yet, so Apache's controller would refuse its directory.
	pages := func(host string) string {
		var nodes []rollback.Node
		for i, state := range []string{rollback.HandedBack, "", rollback.HandedBack} {
			nodes = append(nodes, rollback.Node{Endpoint: fmt.Sprintf("CONTROLLER://pool-%d.%s:9090", i+1, host), State: state})
		}
		var text strings.Builder
		rehearsedOut{Ready: true, Plan: &rollback.Plan{Nodes: nodes}}.Text(&text)
		handedBackLive{Kafka: "4.2", Nodes: nodes}.Text(&text)
		return text.String()
	}

	inPods := pages("shop-kafka-brokers.prod.svc")
	for _, want := range []string{"pause Strimzi", "kubectl delete pod -n prod pool-1 pool-3 --wait=false\n", "Kafka 4.2 or newer"} {
		if !strings.Contains(inPods, want) || strings.Contains(inPods, "disable YAKt") {
			t.Errorf("want %q, and no step for a host:\n%s", want, inPods)
		}
	}

	onHosts := pages("example.com")
	if !strings.Contains(onHosts, "stop and disable YAKt") || strings.Contains(onHosts, "Strimzi") {
		t.Errorf("want only the step for a host:\n%s", onHosts)
	}
}

func TestRehearsalEndsWithTheWarningIfRecordsMayBeLost(t *testing.T) {
	for _, mayLose := range []bool{false, true} {
		var page strings.Builder
		rehearsedOut{Ready: true, Plan: &rollback.Plan{MayLoseRecords: mayLose}}.Text(&page)

		lines := strings.Split(strings.TrimSpace(page.String()), "\n")
		if strings.HasPrefix(lines[len(lines)-1], "WARNING") != mayLose {
			t.Errorf("records may be lost: %t, and the page is:\n%s", mayLose, &page)
		}
	}
}
