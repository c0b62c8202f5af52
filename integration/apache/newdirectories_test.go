package apache

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestReimagedBrokerWipesNoReplica stops two brokers, and starts the last leader on a new disk. The
// active controller fails before the operator elects.
func TestReimagedBrokerWipesNoReplica(t *testing.T) {
	tier.Soak(t, "crashes")
	needJava(t)
	for name, level := range map[string]int{"WithELR": 1, "WithoutELR": 0} {
		t.Run(name, func(t *testing.T) {
			feature := fmt.Sprint("eligible.leader.replicas.version=", level)
			reimageLastLeader(t, harness.StartQuorum(t, harness.WithKafkasDefaults("--feature", feature, "--override", noRebalance)...))
		})
	}
}

func reimageLastLeader(t *testing.T, q *harness.Quorum) {
	const records = 1000
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	y := q.Nodes[0]
	kept := StartBroker(t, Current, 101, y, ByBootstrapServers(q.Nodes...))
	reimaged := StartBroker(t, Current, 102, y, ByBootstrapServers(q.Nodes...))
	kept.WaitUnfenced(t)
	reimaged.WaitUnfenced(t)

	// The operator will copy the topic "saved" to the new disk, and nothing else.
	client := reimaged.Client(t)
	for _, topic := range []string{"wiped", "saved"} {
		body := fmt.Sprintf(`{"name": %q, "numPartitions": 1, "replicationFactor": 2}`, topic)
		resp, err := y.Do("POST", "/create_topic", strings.NewReader(body))
		if err != nil || resp.StatusCode != 201 {
			t.Fatalf("create %s: %+v, %v", topic, resp, err)
		}
		resp.Body.Close()
		produce(t, ctx, client, topic, records)
		waitInSync(t, y, topic, 2)
	}
	if err := createOn(ctx, client, "single", reimaged.ID); err != nil {
		t.Fatal(err)
	}
	kept.Stop(t)
	produce(t, ctx, client, "saved", records)
	reimaged.Stop(t)

	data := filepath.Join(filepath.Dir(reimaged.file), "data")
	if err := os.Rename(data, data+".old"); err != nil {
		t.Fatal(err)
	}
	reimaged.Format(t)
	if err := os.Rename(filepath.Join(data+".old", "saved-0"), filepath.Join(data, "saved-0")); err != nil {
		t.Fatal(err)
	}
	reimaged.Start(t)
	kept.Start(t)
	reimaged.WaitUnfenced(t)
	kept.WaitUnfenced(t)

	newDirectory := directoryID(t, data)
	waitLeader(t, y, "single", reimaged.ID)
	waitLeader(t, y, "saved", reimaged.ID) // No other log is better than the copy.
	waitPrinted(t, y, "new directory "+newDirectory, "why", "wiped")
	waitPrinted(t, y, newDirectory, "events", "--type", "broker.registered")
	waitPrinted(t, y, "has a new log directory", "events", "--type", "partitions.unclean", "--topic", "single")

	// The next active controller learns of the new replicas only from the broker's repeated request.
	leader := q.Leader(t)
	q.Nodes[leader].Kill()
	y = q.Nodes[(leader+1)%len(q.Nodes)]
	waitPrinted(t, y, "PARTITIONS_OFFLINE: 1 partition", "status")
	waitPrinted(t, y, "Run `yakt elect --unclean --server "+y.Addr+"`", "status")
	harness.Eventually(t, runningTimeout, "the election of the wiped partition", func() error {
		out, err := harness.RunYakt(t, "elect", "--server", y.Addr, "--unclean", "--yes")
		t.Log(out)
		return err
	})
	waitInSync(t, y, "wiped", 2)
	waitInSync(t, y, "saved", 2)

	// The new replicas have caught up, and can lead.
	kept.Stop(t)
	for topic, want := range map[string]int{"wiped": records, "saved": 2 * records} {
		waitLeader(t, y, topic, reimaged.ID)
		if got := len(consume(t, ctx, reimaged.Client(t, kgo.ConsumeTopics(topic)), want)); got != want {
			t.Errorf("topic %s has %d records, expected %d", topic, got, want)
		}
	}
}

// waitLeader waits until a broker leads the only partition of a topic.
func waitLeader(t *testing.T, y *harness.Yakt, name string, broker int32) {
	t.Helper()
	harness.Eventually(t, runningTimeout, fmt.Sprintf("broker %d leads %s", broker, name), func() error {
		topic, _ := y.MustMetadata(t).Topic(name)
		if len(topic.Partitions) != 1 || topic.Partitions[0].Leader != broker {
			return fmt.Errorf("%+v", topic)
		}
		return nil
	})
}

// waitPrinted waits until a command prints a text, whatever its exit code is.
func waitPrinted(t *testing.T, y *harness.Yakt, text string, command ...string) {
	t.Helper()
	harness.Eventually(t, runningTimeout, fmt.Sprintf("%v prints %s", command, text), func() error {
		out, _ := harness.RunYakt(t, append(command, "--server", y.Addr)...)
		if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			return errors.New(out)
		}
		return nil
	})
}
