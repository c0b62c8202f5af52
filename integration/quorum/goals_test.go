package quorum

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// succeed runs a command that must succeed.
func succeed(t *testing.T, args ...string) string {
	t.Helper()
	out, status := yakt(t, args...)
	if status != 0 {
		t.Fatalf("yakt %v ended with status %d:\n%s", args, status, out)
	}
	return out
}

// awaitGoals waits until the goals have a state and so many running moves. It returns their reason.
func awaitGoals(t *testing.T, y *harness.Yakt, state string, running int) string {
	t.Helper()
	var p struct {
		State, Reason string
		Running       []struct{}
	}
	harness.Eventually(t, stepTimeout, fmt.Sprintf("the goals are %s with %d moves", state, running), func() error {
		body, err := y.Get("/v1/goals")
		if p.Reason = ""; err != nil || json.Unmarshal(body, &p) != nil || p.State != state || len(p.Running) != running {
			return fmt.Errorf("%v: %s", err, body)
		}
		return nil
	})
	return p.Reason
}

// drainForEver starts to drain a broker with three partitions. The brokers have no processes, so the
// first two moves never end, and the third one waits for them.
func drainForEver(t *testing.T, y *harness.Yakt, configs string) {
	t.Helper()
	q := &harness.Quorum{Nodes: []*harness.Yakt{y}}
	register(t, q, 0, 501)
	post(t, q, 0, "/v1/topics", `{"name": "orders", "numPartitions": 3, "replicationFactor": 1, "configs": {`+configs+`}}`)
	register(t, q, 0, 502)
	harness.Eventually(t, stepTimeout, "all controllers have registered", func() error {
		if out, status := yakt(t, "drain", "501", "--yes", "--server", y.Addr); status != 0 {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
	awaitGoals(t, y, "moving", 2)
}

// moving returns the partitions of the topic that are being reassigned.
func moving(t *testing.T, y *harness.Yakt) (all []int32) {
	topic, _ := y.MustMetadata(t).Topic("orders")
	for _, p := range topic.Partitions {
		if len(p.Replicas) > 1 {
			all = append(all, p.PartitionID)
		}
	}
	return all
}

// checkGoalsWait cancels the moves of drainForEver on the only voter. No other may start until an
// operator has confirmed the goal, also after a restart. The confirmation outlasts a restart too.
func checkGoalsWait(t *testing.T, y *harness.Yakt) {
	t.Helper()
	if reason := awaitGoals(t, y, "paused", 2); !strings.Contains(reason, "a restore, a recovery or a migration") {
		t.Errorf("the reason is %q", reason)
	}
	cancel := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	cancel.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "orders"}}
	for _, id := range moving(t, y) {
		cancel.Topics[0].Partitions = append(cancel.Topics[0].Partitions,
			kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: id})
	}
	if _, err := (&harness.Quorum{Nodes: []*harness.Yakt{y}}).Ask(t.Context(), 0, cancel); err != nil {
		t.Fatal(err)
	}
	y.Stop(t)
	y.Start(t)
	awaitGoals(t, y, "paused", 0)
	harness.Eventually(t, stepTimeout, "the throttles are gone", func() error {
		if body, err := y.Get("/get_metadata"); err != nil || strings.Contains(string(body), "throttled") {
			return fmt.Errorf("%v: %s", err, body)
		}
		return nil
	})
	if started := moving(t, y); started != nil {
		t.Errorf("the partitions %v move without a confirmation", started)
	}
	succeed(t, "goals", "--resume", "--server", y.Addr)
	y.Stop(t)
	y.Start(t)
	awaitGoals(t, y, "moving", 2)
}

// startOn starts node 1 on a directory. It takes snapshots all the time, which must keep the pause.
func startOn(t *testing.T, addr, dir string) *harness.Yakt {
	y := harness.LaunchYakt(t, addr, dir, "--override", "metadata.log.max.record.bytes.between.snapshots=1")
	y.WaitReady(t)
	return y
}

func TestGoalsWaitAfterARestore(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	y, work := harness.StartYakt(t), harness.TempDir(t)
	drainForEver(t, y, "")
	file, dir := filepath.Join(work, "metadata.backup"), filepath.Join(work, "new")
	succeed(t, "backup", file, "--server", y.Addr)
	y.Kill()
	succeed(t, "restore", file, "-d", dir, "-i", "1", "-a", y.Addr, "--yes")
	checkGoalsWait(t, startOn(t, y.Addr, dir))
}

func TestGoalsWaitAfterARecovery(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := harness.StartSteadyQuorum(t)
	y := q.Nodes[0] // the leader, so it has the whole log
	drainForEver(t, y, "")
	for _, lost := range q.Nodes {
		lost.Kill()
	}
	page := succeed(t, "migrate", "out", y.Dir, "--to", filepath.Join(harness.TempDir(t), "out"), "-c", "1@"+y.Addr)
	if !strings.Contains(page, "kafka-configs.sh") {
		t.Errorf("the report of `migrate out` does not warn of the throttles:\n%s", page)
	}
	succeed(t, "quorum", "recover", y.Dir, "--yes")
	checkGoalsWait(t, startOn(t, y.Addr, y.Dir))
}

func TestGoalsWaitAfterAMigrationByHand(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	y, work := harness.StartYakt(t), harness.TempDir(t)
	drainForEver(t, y, "")
	y.Stop(t)
	out, dir := filepath.Join(work, "out"), filepath.Join(work, "new")
	wantCommands(t, succeed(t, "migrate", "out", y.Dir, "--to", out, "-c", "1@"+y.Addr, "--yes"),
		"topics --entity-name=orders --delete-config follower.replication.throttled.replicas",
		"brokers --entity-default --delete-config follower.replication.throttled.rate")
	succeed(t, "migrate", "in", filepath.Join(out, "1"), "-d", dir, "--yes")
	checkGoalsWait(t, startOn(t, y.Addr, dir))
}

func wantCommands(t *testing.T, page string, want ...string) {
	t.Helper()
	var got []string
	for line := range strings.Lines(page) {
		if _, rest, found := strings.Cut(line, "kafka-configs.sh --bootstrap-server BROKER --alter --entity-type "); found {
			got = append(got, strings.TrimSpace(rest))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("want the commands %q in:\n%s", want, page)
	}
}

// TestHandBackWaitsForTheBalancer is refused while moves run. It succeeds after an undo, although the
// moves cannot be cancelled without a leader.
func TestHandBackWaitsForTheBalancer(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	y := harness.StartYakt(t)
	// Without a minimum of its own, the topic would be held, which refuses a rollback too.
	drainForEver(t, y, `"min.insync.replicas": "1", "follower.replication.throttled.replicas": "0:7, 1:7"`)
	succeed(t, "goals", "--pause", "--server", y.Addr)
	rollback(t, y, false, yes, "yakt goals --pause", "--undo", "NOT READY")

	resp, err := y.Do("PUT", "/broker_registration_change", strings.NewReader(`{"brokerId": 501, "fenced": true}`))
	if err != nil || resp.Body.Close() != nil || resp.StatusCode/100 != 2 {
		t.Fatal(resp, err)
	}
	succeed(t, "drain", "501", "--undo", "--server", y.Addr)
	wantCommands(t, succeed(t, "migrate", "out", "--server", y.Addr, "--yes"),
		"topics --entity-name=orders --add-config 'follower.replication.throttled.replicas=[0:7,1:7]'",
		"brokers --entity-default --delete-config follower.replication.throttled.rate")
}

func TestGoalsWaitAfterAHandBackAndATakeOver(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	h := newApacheHosts(t)
	h.start(0, 1, 2)
	h.waitServing(0, 1, 2)
	q := &harness.Quorum{Nodes: h.nodes}
	q.WaitVoters(t, 3)
	waitRegistered(t, q)
	register(t, q, 0, 501)
	succeed(t, "demote", "501", "--yes", "--wait", "--server", h.addrs[0])
	rollback(t, h.nodes[0], true, nil, "READY. Nothing has", "ignores the stored goals (demote 501)")
	rollback(t, h.nodes[0], true, yes, "handed back  "+h.dirs[2], "ignores the stored goals (demote 501)")
	for i, y := range h.nodes {
		awaitLog(t, y, handedBack)
		y.Stop(t)
		// Apache's controller writes this file when it starts.
		h.must(os.WriteFile(filepath.Join(h.dirs[i], "__cluster_metadata-0", "partition.metadata"), nil, 0o600))
	}
	h.start(0, 1, 2)
	h.waitServing(0, 1, 2)
	awaitGoals(t, h.nodes[0], "paused", 0)
	succeed(t, "goals", "--resume", "--server", h.addrs[0])
	awaitGoals(t, h.nodes[0], "reached", 0)
}
