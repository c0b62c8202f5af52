package apache

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
)

const plantedPassword = "planted-hunter2"

// shadowedCluster has three of Apache's controllers and three brokers, with client certificates and ACLs.
type shadowedCluster struct {
	*Controllers
	secured *harness.Secured
	tools   *Toolbox
	brokers []*Broker
	shadow  *harness.Yakt
	random  *rand.Rand
}

// TestShadowAgreesWithApacheThroughFailures runs for twenty minutes, and at least until each kind of trouble has happened once.
func TestShadowAgreesWithApacheThroughFailures(t *testing.T) {
	tier.Soak(t, "shadow")
	length := size(20*time.Minute, 0)
	c := startShadowedCluster(t)

	dir := harness.TempDir(t)
	flags := []string{"--server", c.Addrs[0], "--command-config", c.secured.File("alice")}
	out, _ := harness.RunYakt(t, append([]string{"shadow", "--addr", "127.0.0.1:0", "--data-dir", dir}, flags...)...)
	if !strings.Contains(out, "ClusterAction") {
		t.Errorf("without permissions: %s", out)
	}
	c.run(t, "kafka-acls --add --allow-principal User:alice --cluster --operation ClusterAction --operation Describe "+
		"--operation DescribeConfigs")
	c.run(t, "kafka-topics --create --topic orders --partitions 20 --replication-factor 3 --config min.insync.replicas=2")
	c.shadow = harness.StartShadow(t, dir, flags...)

	c.run(t, "kafka-configs --alter --entity-type brokers --entity-name 101 --add-config plugin.password="+plantedPassword)
	c.run(t, "kafka-configs --alter --entity-type users --entity-name bob --add-config SCRAM-SHA-512=[password="+plantedPassword+"]")
	c.waitFor(t, "YES: ", "can-stop", "101")

	troubles := []func(*testing.T){c.killBroker, c.reassign, c.killLeader, c.restartBroker}
	for i, end := 0, time.Now().Add(length); i < len(troubles) || time.Now().Before(end); i++ {
		troubles[i%len(troubles)](t)
		c.waitFor(t, "OK: ", "status")
	}

	report := shadowReportOf(t, c.shadow)
	t.Log(c.waitFor(t, "same result", "shadow", "report"), c.waitFor(t, "was fenced", "events"), c.shadow.Process().Output())
	if total := report.Total; total.Differs > 0 || total.NotJudged*100 >= total.Same || report.MissedRecords > 0 {
		t.Errorf("got %+v", report)
	}
	c.checkEqualsCheckpoint(t, flags)
	c.checkHasNoPassword(t, dir)
}

func startShadowedCluster(t *testing.T) *shadowedCluster {
	needJava(t)
	c := &shadowedCluster{secured: harness.NewSecured(t, "mtls"), tools: OpenToolbox(t), random: testenv.Rand()}
	read := func(name string) string {
		text, err := os.ReadFile(c.secured.File(name))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}

	c.Controllers = Apache{
		Version: Current, Dynamic: true, JVM: []string{shortLivedFlags}, Login: c.secured.Login(t, "admin"),
		Properties: []string{
			read("controller"), "controller.quorum.fetch.timeout.ms=8000",
			"metadata.log.max.snapshot.interval.ms=5000", "leader.imbalance.check.interval.seconds=10",
		},
	}.Start(t)
	c.WaitInSync(t)
	for id := range int32(3) {
		c.brokers = append(c.brokers, c.StartBroker(t, 101+id, read("broker")))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute) // Seven JVMs share the machine.
	defer cancel()
	for _, b := range c.brokers {
		started := func(log string) bool { return strings.Contains(log, "Kafka Server started") }
		if err := b.Process().Output().WaitFor(ctx, started); err != nil {
			t.Fatalf("broker %d does not start: %v", b.ID, err)
		}
	}
	return c
}

// run runs one of Kafka's tools as an administrator.
func (c *shadowedCluster) run(t *testing.T, command string) {
	words := append(strings.Fields(command), "--bootstrap-server", c.brokers[0].Addr, "--command-config", c.secured.File("admin"))
	c.tools.MustRun(t, toolClasses[words[0]], words[1:]...)
}

// waitFor repeats a command against the shadow until its output contains a text.
func (c *shadowedCluster) waitFor(t *testing.T, want string, args ...string) (out string) {
	t.Helper()
	harness.Eventually(t, 3*time.Minute, fmt.Sprint(args, " prints ", want), func() error {
		out, _ = harness.RunYakt(t, append(args, "--server", c.shadow.Addr)...)
		if !strings.Contains(out, want) {
			harness.Pause(t.Context(), 2*time.Second)
			return fmt.Errorf("got %s", out)
		}
		return nil
	})
	return out
}

func (c *shadowedCluster) killBroker(t *testing.T) {
	i := c.random.IntN(len(c.brokers))
	victim, next := c.brokers[i], c.brokers[(i+1)%len(c.brokers)]
	victim.Kill()
	if out, err := harness.RunYakt(t, "can-stop", fmt.Sprint(next.ID), "--server", c.shadow.Addr); err == nil {
		t.Errorf("right after the kill of broker %d: %s", victim.ID, out)
	}
	c.waitFor(t, fmt.Sprintf("broker %d is fenced", victim.ID), "why", "orders")
	victim.Start(t)
}

func (c *shadowedCluster) restartBroker(t *testing.T) {
	b := c.brokers[c.random.IntN(len(c.brokers))]
	b.Stop(t)
	b.Start(t)
}

func (c *shadowedCluster) killLeader(t *testing.T) {
	leader := c.WaitInSync(t)
	c.Process(leader).Kill()
	c.waitFor(t, "CONTROLLER_DOWN", "status")
	c.start(leader)
}

// reassign gives half of the partitions two or three random replicas.
func (c *shadowedCluster) reassign(t *testing.T) {
	var moves []string
	for partition := range 10 {
		var replicas []string
		for _, i := range c.random.Perm(3)[:2+c.random.IntN(2)] {
			replicas = append(replicas, fmt.Sprint(c.brokers[i].ID))
		}
		moves = append(moves, fmt.Sprintf(`{"topic":"orders","partition":%d,"replicas":[%s]}`, partition, strings.Join(replicas, ",")))
	}
	file := filepath.Join(harness.TempDir(t), "moves.json")
	if err := os.WriteFile(file, []byte(`{"version":1,"partitions":[`+strings.Join(moves, ",")+"]}"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.run(t, "kafka-reassign-partitions --execute --additional --reassignment-json-file "+file)
}

type shadowReport struct {
	Total         struct{ Same, Differs, NotJudged int }
	MissedRecords int
}

func shadowReportOf(t *testing.T, shadow *harness.Yakt) shadowReport {
	return askShadow[shadowReport](t, shadow, "/v1/shadow")
}

func askShadow[Answer any](t *testing.T, shadow *harness.Yakt, path string) (answer Answer) {
	body, err := shadow.Get(path)
	if err == nil {
		err = json.Unmarshal(body, &answer)
	}
	if err != nil {
		t.Fatal(err)
	}
	return answer
}

// checkEqualsCheckpoint compares the shadow with a new one, which has all its metadata from Apache's checkpoint.
func (c *shadowedCluster) checkEqualsCheckpoint(t *testing.T, flags []string) {
	harness.Eventually(t, 2*time.Minute, "the metadata equals Apache's checkpoint", func() error {
		harness.Pause(t.Context(), 5*time.Second)
		fresh := harness.StartShadow(t, harness.TempDir(t), flags...)
		defer fresh.Kill()

		want := askShadow[map[string]json.RawMessage](t, fresh, "/get_metadata")
		got := askShadow[map[string]json.RawMessage](t, c.shadow, "/get_metadata")
		if report := shadowReportOf(t, fresh); report != (shadowReport{}) {
			return fmt.Errorf("decisions have followed the checkpoint: %+v", report)
		}
		for _, part := range strings.Fields("features voters controllers brokers topics configs acls userScramCredentials") {
			if got[part] == nil || string(got[part]) != string(want[part]) {
				return fmt.Errorf("the %s are %s, and not %s", part, got[part], want[part])
			}
		}
		return nil
	})
}

func (c *shadowedCluster) checkHasNoPassword(t *testing.T, dir string) {
	all := c.shadow.Process().Output().String()
	for _, path := range strings.Fields("/get_metadata /v1/events?limit=1000 /v1/brokers/101 /v1/shadow /v1/health") {
		all += string(askShadow[json.RawMessage](t, c.shadow, path))
	}
	c.shadow.Stop(t)
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		content, _ := os.ReadFile(path)
		all += string(content)
		return err
	})
	if err != nil || strings.Contains(all, plantedPassword) || !strings.Contains(all, "plugin.password") {
		t.Errorf("want the name of the password without its value: %v", err)
	}
}

func TestMigrationSucceedsBesideAShadow(t *testing.T) {
	tier.Soak(t, "shadow")
	needJava(t)
	c := migration{version: "4.0.2", brokers: 1, patient: true}.start(t)
	shadow := harness.StartShadow(t, harness.TempDir(t), "--server", c.Addrs[0])
	t.Log(harness.RunYakt(t, "shadow", "report", "--server", shadow.Addr))
	c.rollIn(t, len(c.Addrs)-1)

	harness.Eventually(t, 2*time.Minute, "the shadow follows YAKt", func() error {
		report := askShadow[struct{ Warnings []string }](t, shadow, "/v1/shadow")
		if len(report.Warnings) != 1 || !strings.Contains(report.Warnings[0], "YAKt leads") {
			return fmt.Errorf("got %q", report.Warnings)
		}
		return nil
	})
	if report := shadowReportOf(t, shadow); report.Total.Same == 0 || report.Total.Differs > 0 {
		t.Errorf("got %+v", report)
	}
	c.finish(t)
}
