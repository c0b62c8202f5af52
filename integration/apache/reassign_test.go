package apache

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const (
	reassignTool = "org.apache.kafka.tools.reassign.ReassignPartitionsCommand"
	electionTool = "org.apache.kafka.tools.LeaderElectionCommand"
)

// TestPartitionMovesToAnotherBroker moves a partition and its records with Kafka's own tools. Both
// brokers have two log directories, and must report the one that they choose. A move that is rolled back or changed keeps
// the records too.
func TestPartitionMovesToAnotherBroker(t *testing.T) {
	tier.Soak(t, "brokers")
	needJava(t)
	y := harness.StartYakt(t)
	dir := harness.TempDir(t)
	dirA, dirB := filepath.Join(dir, "a"), filepath.Join(dir, "b")
	from := StartBroker(t, Current, 101, y, ByBootstrapServers(y), "log.dirs="+dirA+","+dirB)
	dirC, dirD := filepath.Join(dir, "c"), filepath.Join(dir, "d")
	to := StartBroker(t, Current, 102, y, ByBootstrapServers(y), "log.dirs="+dirC+","+dirD)
	from.WaitRunning(t)
	to.WaitRunning(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	Tool(t, Current, topicsTool, "--bootstrap-server", from.Addr,
		"--create", "--topic", "moved", "--replica-assignment", "101")
	client := from.Client(t, kgo.ConsumeTopics("moved"))
	produce(t, ctx, client, "moved", 1000)

	await := func(state string, leader int32, replicas ...int32) {
		t.Helper()
		harness.Eventually(t, time.Minute, state, func() error {
			m, err := y.Metadata()
			if err != nil {
				return err
			}
			topic, _ := m.Topic("moved")
			p := topic.Partitions[0]
			if p.Leader != leader || !slices.Equal(p.Replicas, replicas) || len(p.ISR) != len(replicas) {
				return fmt.Errorf("partition %+v", p)
			}
			return nil
		})
	}
	reassign := func(replicas string) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "reassign.json")
		plan := `{"version":1,"partitions":[{"topic":"moved","partition":0,"replicas":[` + replicas + `]}]}`
		if err := os.WriteFile(file, []byte(plan), 0o644); err != nil {
			t.Fatal(err)
		}
		out := Tool(t, Current, reassignTool, "--bootstrap-server", to.Addr,
			"--reassignment-json-file", file, "--execute")
		if !strings.Contains(out, "Successfully started partition reassignment") {
			t.Errorf("unexpected output of kafka-reassign-partitions --execute:\n%s", out)
		}
	}
	// A broker with two directories reports the directory of a replica with AssignReplicasToDirs.
	awaitFirstReplicaIn := func(one, other string) {
		t.Helper()
		dirs := []string{directoryID(t, one), directoryID(t, other)}
		harness.Eventually(t, time.Minute, "the replica is in one of the directories", func() error {
			m, err := y.Metadata()
			if err != nil {
				return err
			}
			topic, _ := m.Topic("moved")
			if got := topic.Partitions[0].Directories; len(got) == 0 || !slices.Contains(dirs, got[0]) {
				return fmt.Errorf("the replicas are in %v, want the first in one of %v", got, dirs)
			}
			return nil
		})
	}
	awaitFirstReplicaIn(dirA, dirB)
	reassign("102,101")
	await("the partition has a second replica", 101, 102, 101)
	awaitFirstReplicaIn(dirC, dirD) // For an added replica, it does so only once the controller repeats the directories.
	Tool(t, Current, electionTool, "--bootstrap-server", to.Addr,
		"--election-type", "preferred", "--topic", "moved", "--partition", "0")
	await("the first replica leads", 102, 102, 101)
	reassign("102")
	await("the partition has one replica", 102, 102)
	out := Tool(t, Current, reassignTool, "--bootstrap-server", to.Addr, "--list")
	if !strings.Contains(out, "No partition reassignments found") {
		t.Errorf("kafka-reassign-partitions still lists a reassignment:\n%s", out)
	}
	consume(t, ctx, client, 1000)

	// A frozen broker copies nothing, so each move onto it still runs when its target changes.
	moveTo := func(replicas string) {
		t.Helper()
		y.Send(t, "POST", "/v1/reassignments", `{"partitions":[{"topic":"moved","partition":0,"replicas":[`+replicas+`]}]}`)
	}
	thaw, err := from.Process().Freeze()
	if errors.Is(err, errors.ErrUnsupported) {
		tier.Lacks(t, tier.Feature, "changed moves need a system that can freeze a process")
	}
	if err != nil {
		t.Fatal(err)
	}
	moveTo("101")
	moveTo("102")
	await("the move is rolled back", 102, 102)
	moveTo("101")
	moveTo("102,101")
	if err := thaw(); err != nil {
		t.Fatal(err)
	}
	await("the changed move keeps both replicas", 102, 102, 101)

	// A new client has fetched nothing in advance.
	consume(t, ctx, to.Client(t, kgo.ConsumeTopics("moved")), 1000)
	moveTo("101")
	await("the copy leads", 101, 101)
	consume(t, ctx, from.Client(t, kgo.ConsumeTopics("moved")), 1000)
	to.Stop(t)
	from.Stop(t)
}

// directoryID returns the ID in the meta.properties of a log directory.
func directoryID(t *testing.T, dir string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "meta.properties"))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, ok := strings.Cut(string(text), "directory.id=")
	if !ok {
		t.Fatalf("no directory.id in %s", text)
	}
	return strings.Fields(rest)[0]
}
