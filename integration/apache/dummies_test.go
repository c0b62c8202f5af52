package apache

import (
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestAdminClientsOfDummiesSurviveTheKillOfAnyController creates a topic with each library right after the kill, while the
// metadata may still have dummies at the dead address.
func TestAdminClientsOfDummiesSurviveTheKillOfAnyController(t *testing.T) {
	tier.Soak(t, "dummies")
	needJava(t)
	programs := maps.Clone(libraries)
	programs["kafka-python"] = func(t *testing.T) *exec.Cmd {
		return exec.Command(pythonWith(t, "kafka", "kafka-python=="+kafkaPythonVersion), filepath.Join(applicationDir, "with_kafka_python.py"))
	}

	q := harness.ListedQuorum(t)
	var addrs []string
	for _, y := range q.Nodes {
		y.Args = append(y.Args, "--dummy-brokers", "3", "--override", harness.SteadyLeader)
		addrs = append(addrs, y.Addr)
	}
	q.StartAll(t)
	awaitSpreadDummies(t, q)

	var applications []*application
	for name, program := range programs {
		a := startApplication(t, name, program(t), strings.Join(addrs, ","))
		if _, err := a.ask(t, "create "+name); err != nil {
			t.Fatal(err)
		}
		applications = append(applications, a)
	}

	// A client sends its changes to one dummy. Each controller is killed in turn, so one of the kills hits that dummy.
	for round := range 3 * len(q.Nodes) {
		victim := q.Nodes[round%len(q.Nodes)]
		victim.Kill()
		var calls sync.WaitGroup
		for _, a := range applications {
			calls.Go(func() { t.Run(fmt.Sprint("kill ", round, "/", a.name), a.createAfterKill) })
		}
		calls.Wait()

		victim.Start(t)
		awaitSpreadDummies(t, q)
	}
}

// awaitSpreadDummies returns when each controller hosts a dummy.
func awaitSpreadDummies(t *testing.T, q *harness.Quorum) {
	harness.Eventually(t, applicationTimeout, "the dummies are spread", func() error {
		conn, err := q.Nodes[0].Dial(t.Context(), "test")
		if err != nil {
			return err
		}
		defer conn.Close()
		resp, err := conn.Request(&kmsg.MetadataRequest{Version: 12})
		if err != nil {
			return err
		}

		ports := map[int32]bool{}
		for _, b := range resp.(*kmsg.MetadataResponse).Brokers {
			if b.NodeID > 100 {
				ports[b.Port] = true
			}
		}
		if len(ports) != len(q.Nodes) {
			return fmt.Errorf("they have the ports %v", slices.Sorted(maps.Keys(ports)))
		}
		return nil
	})
}

// createAfterKill creates a topic in the way that docs/start/test-cluster.md gives for the library, and without a refresh for franz-go.
func (a *application) createAfterKill(t *testing.T) {
	create := func() error {
		a.topics++ // an attempt that failed may still have created its topic
		_, err := a.ask(t, fmt.Sprintf("create %s-%d", a.name, a.topics))
		return err
	}

	switch a.name {
	case "java", "franz-go", "sarama":
		if err := create(); err != nil {
			t.Error(err)
		}
	case "librdkafka":
		harness.Eventually(t, applicationTimeout, "a new topic", func() error {
			if _, err := a.ask(t, "brokers"); err != nil {
				return err
			}
			err := create()
			if err != nil && !strings.Contains(err.Error(), "code=_TRANSPORT") {
				t.Fatalf("after list_topics, only a connection may fail: %v", err)
			}
			return err
		})
	default:
		harness.Eventually(t, applicationTimeout, "a new topic", create)
	}
}
