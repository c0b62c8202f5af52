package apache

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestMistakesOfAMigrationHaltNoBroker migrates from a lagging follower, and then again from the
// right directory. The old leader is forgotten and keeps running. Later a second old controller
// joins it, and brokers meet both while YAKt restarts.
func TestMistakesOfAMigrationHaltNoBroker(t *testing.T) {
	tier.Soak(t, "migrations")
	t.Parallel()
	needJava(t)
	harness.Binary(t)
	c := Apache{Version: Current, JVM: []string{shortLivedFlags}, Properties: []string{
		"controller.quorum.election.timeout.ms=200", "controller.quorum.fetch.timeout.ms=10000",
	}}.Start(t)
	c.WaitInSync(t)
	var brokers []*Broker
	for id := range int32(3) {
		brokers = append(brokers, c.StartBroker(t, 101+id))
	}
	for _, b := range brokers {
		b.WaitServing(t)
	}
	steady := startSteadyProducer(t, brokers[0], 3, 3)
	topics := map[string]string{}
	create := func(name string) {
		t.Helper()
		topics[name] = createThrough(t, brokers[0], name)
		for _, b := range brokers {
			checkTopics(t, b, topics)
			b.CheckUp(t)
		}
		steady.waitFor(t, aFew)
	}
	forgotten := c.WaitInSync(t)
	lagging, newest := (forgotten+1)%3, (forgotten+2)%3
	_ = c.Process(lagging).Stop(time.Minute) // a JVM always reports the signal as an error
	create("late")
	_ = c.Process(newest).Stop(time.Minute)

	migrate := func(i int) *harness.Yakt {
		t.Helper()
		dir := filepath.Join(harness.TempDir(t), "yakt")
		out := runYakt(t, "migrate", "in", c.Dirs[i], "-a", c.Addrs[i], "-d", dir, "--yes")
		if !strings.Contains(out, "not proven complete") || !strings.Contains(out, c.Addrs[forgotten]) {
			t.Errorf("the command does not warn of the other controllers:\n%s", out)
		}
		return harness.LaunchYakt(t, c.Addrs[i], dir, "-i", strconv.Itoa(i+1))
	}
	wrong := migrate(lagging)
	for _, b := range brokers {
		waitOutput(t, wrong.Process(), fmt.Sprintf("gets no metadata updates\" broker=%d ", b.ID))
	}
	harness.Eventually(t, time.Minute, "/readyz names the brokers", func() error {
		if err := wrong.Ready(); err == nil || !strings.Contains(err.Error(), "[101 102 103]") {
			return fmt.Errorf("it says %w", err)
		}
		return nil
	})
	steady.waitFor(t, aFew)
	wrong.Stop(t)

	y := migrate(newest)
	y.WaitReady(t)
	create("after-the-second-migration")
	const asks = "an old Apache controller asks for votes"
	waitOutput(t, y.Process(), asks)
	epoch, asked := storedEpoch(t, c.Dirs[forgotten]), strings.Count(y.Process().Output().String(), asks)
	harness.Eventually(t, time.Minute, "the forgotten controller has tried more elections", func() error {
		if n := strings.Count(y.Process().Output().String(), asks) - asked; n < 5 {
			return fmt.Errorf("only %d", n)
		}
		return nil
	})
	if now := storedEpoch(t, c.Dirs[forgotten]); now != epoch || now > 1000 {
		t.Errorf("the forgotten controller went from epoch %d to %d", epoch, now)
	}

	runYakt(t, "migrate", "seal", c.Dirs[lagging], "--undo")
	c.start(lagging)
	old := &harness.Quorum{Nodes: []*harness.Yakt{{Addr: c.Addrs[forgotten]}, {Addr: c.Addrs[lagging]}}}
	harness.Eventually(t, time.Minute, "the old controllers have a leader", func() error {
		_, err := old.Describe(t.Context())
		return err
	})
	y.Kill()
	steady.waitFor(t, aFew)
	y.Start(t)
	create("beside-the-old-quorum")
	t.Logf("the producer has waited at most %v for an acknowledgement", steady.pause())
}

// createThrough creates a topic through this very broker, and returns its id. Another one may have
// forwarded nothing since a migration, and then still sends requests to the old leader.
func createThrough(t testing.TB, b *Broker, name string) (id string) {
	t.Helper()
	client := b.Client(t)
	harness.Eventually(t, 2*time.Minute, "the broker knows "+name, func() error {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: 1}}
		resp, refused := req.RequestWith(t.Context(), client.SeedBrokers()[0])
		known, err := topicsOfSeed(t.Context(), client)
		if id = known[name]; id == "" {
			return errors.Join(fmt.Errorf("the response to the create: %+v", resp), refused, err)
		}
		return nil
	})
	return id
}

// storedEpoch returns the epoch that an Apache controller has reached.
func storedEpoch(t *testing.T, dir string) int32 {
	t.Helper()
	var state struct{ LeaderEpoch int32 }
	text, err := os.ReadFile(filepath.Join(dir, "__cluster_metadata-0", "quorum-state"))
	if err == nil {
		err = json.Unmarshal(text, &state)
	}
	if err != nil {
		t.Fatal(err)
	}
	return state.LeaderEpoch
}

// TestRunningBrokerReplacesALostController starts the only controller on an empty disk. It stops.
// The log then continues from a copy of the broker's, and the broker never restarts.
func TestRunningBrokerReplacesALostController(t *testing.T) {
	tier.Soak(t, "brokers")
	needJava(t)
	y := harness.StartYakt(t)
	b := StartBroker(t, Current, 101, y, ByBootstrapServers(y))
	b.WaitRunning(t)
	steady := startSteadyProducer(t, b, 3, 1)
	topics := map[string]string{"earlier": createThrough(t, b, "earlier")}

	y.Kill()
	work := harness.TempDir(t)
	y.Dir, y.Args = filepath.Join(work, "empty"), []string{"--cluster-id", y.ClusterID}
	y.Launch()
	if err := y.Process().Wait(time.Minute); err == nil {
		t.Error("the node has ended without an error")
	}
	if out := y.Process().Output().String(); !strings.Contains(out, "broker 101 at 127.0.0.1 belongs to an older one") {
		t.Fatal(out)
	}

	// The steps of docs/recover/disasters.md.
	data, copied := filepath.Join(filepath.Dir(b.file), "data"), filepath.Join(work, "copy")
	const log = "__cluster_metadata-0"
	identity, err := os.ReadFile(filepath.Join(data, "meta.properties"))
	if err == nil {
		err = os.CopyFS(filepath.Join(copied, log), os.DirFS(filepath.Join(data, log)))
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(copied, "meta.properties"), identity, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	y.Dir = filepath.Join(work, "new")
	runYakt(t, "migrate", "in", copied, "-i", "1", "-a", y.Addr, "-d", y.Dir, "--yes")
	y.Start(t)
	topics["later"] = createThrough(t, b, "later")
	checkTopics(t, b, topics)
	steady.waitFor(t, aFew)
	b.CheckUp(t)
	t.Logf("the producer has waited at most %v for an acknowledgement", steady.pause())
}
