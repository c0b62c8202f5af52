package apache

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestDiskIsDrainedAndRemoved empties one of two disks under traffic, while the active controller is killed and the broker restarts.
// Each partition has a replica on each of the three brokers, so only local moves can do that.
func TestDiskIsDrainedAndRemoved(t *testing.T) {
	tier.Soak(t, "policies")
	needJava(t)
	t.Run(Current, func(t *testing.T) { drainAndRemoveDisk(t, Current) })
	t.Run(kafka39, func(t *testing.T) { drainAndRemoveDisk(t, kafka39) })
}

func drainAndRemoveDisk(t *testing.T, version string) {
	var settings, consent []string
	if version == kafka39 {
		settings, consent = []string{"--metadata-version", "3.9"}, []string{"--accept-local-moves"}
	}
	c := &balanced{q: harness.StartQuorum(t, settings...)}
	var disks []string // They are those of the last broker.
	for id := int32(101); id <= 103; id++ {
		disks = []string{filepath.Join(harness.TempDir(t), "a"), filepath.Join(harness.TempDir(t), "b")}
		c.brokers = append(c.brokers,
			StartBroker(t, version, id, c.q.Nodes[0], ByBootstrapServers(c.q.Nodes...), "log.dirs="+strings.Join(disks, ",")))
	}
	c.connect(t)
	c.load(t, 3)

	// The first disk also has the broker's metadata log.
	broker, drained, kept := c.brokers[2], disks[0], disks[1]
	drain := []string{"drain", "103", "--dir", drained, "--disk-limit", "98"}
	if page, err := harness.RunYakt(t, c.command(drain...)...); (err != nil) != (consent != nil) {
		t.Fatalf("the preview without consent ends with %v:\n%s", err, page)
	}
	t.Log(c.yakt(t, slices.Concat(drain, consent, []string{"--yes", "--rate", "100KiB"})...))
	harness.Eventually(t, time.Minute, "the broker copies", func() error {
		return errorUnless(len(foldersIn(t, kept, "*-future")) > 0, "%s has no copy", kept)
	})

	killed := c.q.Nodes[c.q.Leader(t)]
	killed.Kill()
	broker.Stop(t)
	if len(replicasIn(t, drained)) == 0 {
		t.Fatal("the drain has ended before the restart")
	}
	broker.Start(t)
	waitStarted(t, broker.Process())
	killed.Start(t)
	t.Log(c.yakt(t, "goals", "--rate", "20MiB"))
	t.Log(c.yakt(t, "goals", "--wait", "--timeout", "2m"))

	// A broker would choose the disk with the fewest replicas.
	c.fill(t, "later", 4, 3, 1)
	c.yakt(t, "goals", "--wait")
	if left := replicasIn(t, drained); len(left) > 0 {
		t.Fatalf("the drained disk has %v", left)
	}
	if cordons := c.metadata(t).configsWith("cordoned"); (len(cordons) > 0) != (version == Current) {
		t.Errorf("the cordons are %v", cordons)
	}

	broker.Stop(t)
	if err := os.RemoveAll(drained); err != nil {
		t.Fatal(err)
	}
	broker.setLogDirs(t, kept)
	broker.Start(t)
	waitStarted(t, broker.Process())
	harness.Eventually(t, 2*time.Minute, "nothing of the drain remains", func() error {
		m := c.metadata(t)
		left := slices.Concat(m.throttles(), m.configsWith("cordon"), m.configsWith("yakt.balance.disk"))
		return errorUnless(len(left) == 0, "these configs remain: %v", left)
	})
	c.yakt(t, "status", "--wait", "--timeout", "2m")
	c.wantReplicas(t, 3, map[int32]int{101: 6, 102: 6, 103: 6})
	c.wantConfigsApplied(t, broker)
	c.finish(t)
}

// TestDiskThatFailsDuringItsDrainLeavesANamedCopy overlooks the folder at the first restart, and follows the remedy at the second.
func TestDiskThatFailsDuringItsDrainLeavesANamedCopy(t *testing.T) {
	tier.Soak(t, "disk_outages")
	needJava(t)
	c := &balanced{q: harness.StartSteadyQuorum(t)}
	kept, failing := filepath.Join(harness.TempDir(t), "a"), filepath.Join(harness.TempDir(t), "b")
	c.addBrokers(t, 1)
	broker := StartBroker(t, Current, 102, c.q.Nodes[0], ByBootstrapServers(c.q.Nodes...), "log.dirs="+kept+","+failing)
	c.brokers = append(c.brokers, broker)
	c.connect(t)
	c.fill(t, balancedTopic, 2, 2, 16)

	c.yakt(t, "drain", "102", "--dir", failing, "--disk-limit", "98", "--rate", "10KiB", "--yes")
	harness.Eventually(t, time.Minute, "the broker copies", func() error {
		return errorUnless(len(foldersIn(t, kept, "*-future")) > 0, "%s has no copy", kept)
	})
	folder := foldersIn(t, kept, "*-future")[0]
	partition, _, _ := strings.Cut(folder, ".")
	named := filepath.Join(kept, partition+".*-future")
	if err := os.Rename(failing, failing+".failed"); err != nil { // The broker's next checkpoint fails.
		t.Fatal(err)
	}
	c.awaitStatus(t, "BROKER_COPY_ABANDONED", named)

	broker.Stop(t)
	broker.setLogDirs(t, kept)
	broker.Start(t)
	waitStarted(t, broker.Process())
	c.awaitStatus(t, "BROKER_COPY_ABANDONED", named, "0 in trouble")
	c.yakt(t, "goals", "--wait", "--timeout", "2m")
	if page, err := harness.RunYakt(t, c.command("can-stop", "102")...); err == nil || !strings.Contains(page, named) {
		t.Errorf("can-stop ends with %v:\n%s", err, page)
	}

	broker.Stop(t)
	if err := os.Rename(filepath.Join(kept, folder), filepath.Join(harness.TempDir(t), folder)); err != nil {
		t.Fatal(err)
	}
	broker.Start(t)
	waitStarted(t, broker.Process())
	c.yakt(t, "status", "--wait", "--timeout", "2m")
}

func errorUnless(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// foldersIn returns the names in a log directory that match a pattern.
func foldersIn(t *testing.T, dir, pattern string) (names []string) {
	paths, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		names = append(names, filepath.Base(path))
	}
	return names
}

// replicasIn returns the partitions in a log directory, without copies, deleted logs and the metadata log.
func replicasIn(t *testing.T, dir string) []string {
	return slices.DeleteFunc(foldersIn(t, dir, "*-[0-9]"), func(name string) bool { return strings.HasPrefix(name, "__cluster_metadata") })
}

// configsWith returns the stored configs that have some text in their names.
func (m balancedImage) configsWith(text string) (all []string) {
	for _, set := range m.Configs {
		for _, key := range slices.Sorted(maps.Keys(set.Configs)) {
			if strings.Contains(key, text) {
				all = append(all, fmt.Sprintf("%s %s=%s", set.ResourceName, key, set.Configs[key]))
			}
		}
	}
	return all
}

// setLogDirs changes the properties of a stopped broker. Of two lines with one key, the later one counts.
func (b *Broker) setLogDirs(t *testing.T, dirs ...string) {
	text := strings.Join(append(lines(t, b.file), "log.dirs="+strings.Join(dirs, ",")), "\n")
	if err := os.WriteFile(b.file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// wantConfigsApplied checks by its effect that a broker applies a dynamic config: it must refuse a message that was fine before.
func (c *balanced) wantConfigsApplied(t *testing.T, b *Broker) {
	client := b.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
	createAssigned(t, client, "limited", []int32{b.ID}, "min.insync.replicas=1")
	produce := func() error {
		return client.ProduceSync(t.Context(), &kgo.Record{Topic: "limited", Value: make([]byte, 500<<10)}).FirstErr()
	}
	if err := produce(); err != nil {
		t.Fatal(err)
	}

	limit := kadm.AlterConfig{Name: "message.max.bytes", Value: kadm.StringPtr("400000")}
	if set, err := kadm.NewClient(client).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{limit}, b.ID); err != nil || set[0].Err != nil {
		t.Fatal(set, err)
	}
	harness.Eventually(t, time.Minute, "the broker applies its new config", func() error {
		err := produce()
		return errorUnless(err != nil && strings.Contains(err.Error(), "MESSAGE_TOO_LARGE"), "the write ends with %v", err)
	})
}

// TestFailedDiskStallsWritesLessThanUnderApache fails the disk of a follower under each controller, with Kafka's default timeouts.
func TestFailedDiskStallsWritesLessThanUnderApache(t *testing.T) {
	tier.Soak(t, "disk_outages")
	needJava(t)
	var underYakt, underApache time.Duration
	t.Run("yakt", func(t *testing.T) { underYakt = stallAfterFailedDisk(t, StartYaktControllers(t)) })
	t.Run("apache", func(t *testing.T) { underApache = stallAfterFailedDisk(t, StartApacheControllers(t)) })
	t.Logf("the longest wait for a write with acks=all was %v under YAKt, and %v under Apache's controller", underYakt, underApache)
	if !t.Failed() && underYakt > underApache/10 {
		t.Error("that is more than a tenth")
	}
}

// stallAfterFailedDisk returns the longest wait of a producer between the failure of a follower's disk and the end of its stall.
func stallAfterFailedDisk(t *testing.T, controllers *Controllers) (longest time.Duration) {
	disks := []string{filepath.Join(harness.TempDir(t), "a"), filepath.Join(harness.TempDir(t), "b")}
	leader := controllers.StartBroker(t, 101)
	follower := controllers.StartBroker(t, 102, "log.dirs="+strings.Join(disks, ","), "metadata.log.dir="+harness.TempDir(t))
	waitStarted(t, leader.Process())
	waitStarted(t, follower.Process())

	const topic = "failing"
	client := leader.Client(t, kgo.MetadataMinAge(100*time.Millisecond))
	createAssigned(t, client, topic, []int32{leader.ID, follower.ID}, "min.insync.replicas=1")
	produceAt(t, client, topic, aFew, time.Now())
	failing := disks[slices.IndexFunc(disks, func(disk string) bool { return len(replicasIn(t, disk)) > 0 })]

	// The broker reports the replica's directory within a second. Its next checkpoint after the renaming fails.
	harness.Pause(t.Context(), 5*time.Second)
	if err := os.Rename(failing, failing+".away"); err != nil {
		t.Fatal(err)
	}

	// Other traffic lets the leader notice at once that it need not wait any longer.
	others := leader.Client(t, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	go func() {
		for ctx := t.Context(); ctx.Err() == nil; harness.Pause(ctx, 100*time.Millisecond) {
			others.Produce(ctx, &kgo.Record{Topic: topic}, nil)
		}
	}()

	for writesWithoutFollower := 0; writesWithoutFollower < 3; harness.Pause(t.Context(), 20*time.Millisecond) {
		described, err := kadm.NewClient(client).Metadata(t.Context(), topic)
		if err == nil && len(described.Topics[topic].Partitions[0].ISR) == 1 {
			writesWithoutFollower++
		}
		began := time.Now()
		produceAt(t, client, topic, 1, began)
		longest = max(longest, time.Since(began))
	}
	return longest
}

// mountDisk returns a log directory on a file system of some MiB.
func mountDisk(t *testing.T, size int) string {
	dir := strings.TrimPrefix(onSmallDisk(t, size)[0], "log.dirs=")
	return filepath.Join(dir, "kafka")
}

// diskGuide follows docs/operate/disks.md with broker 102.
type diskGuide struct {
	*balanced
	text string
	// paths has the real directory for each one that the guide names, and logDirs those that the broker's file has.
	paths   map[string]string
	logDirs []string
}

// TestDiskGuide runs each command of the guide in turn, under traffic.
func TestDiskGuide(t *testing.T) {
	tier.Soak(t, "policies")
	needJava(t)
	text, err := os.ReadFile("../../docs/operate/disks.md")
	if err != nil {
		t.Fatal(err)
	}
	first, second, third := mountDisk(t, 300), mountDisk(t, 300), mountDisk(t, 300)
	g := &diskGuide{
		balanced: &balanced{q: harness.StartSteadyQuorum(t)},
		text:     string(text),
		paths:    map[string]string{"/disk1/kafka": first, "/disk2/kafka": second, "/disk3/kafka": third},
		logDirs:  []string{first, second},
	}
	for _, dirs := range [][]string{{mountDisk(t, 300)}, g.logDirs, {mountDisk(t, 300)}} {
		g.brokers = append(g.brokers, StartBroker(t, Current, int32(101+len(g.brokers)), g.q.Nodes[0], ByBootstrapServers(g.q.Nodes...),
			"log.dirs="+strings.Join(dirs, ","), "log.segment.delete.delay.ms=1000", "log.index.size.max.bytes=40960"))
	}
	g.connect(t)
	filled := g.fill(t, balancedTopic, balancedPartitions, 2, 4)
	g.yakt(t, "topics", "alter", balancedTopic, "--set", "min.insync.replicas=1", "--yes")
	g.producer = startGoProducer(t, []string{g.brokers[0].Addr}, balancedTopic, balancedPartitions, kgo.MetadataMinAge(100*time.Millisecond))
	maps.Copy(g.producer.has, filled)

	before := len(replicasIn(t, second))
	shrinkTo(t, second, 88)
	g.awaitStatus(t, "BROKER_DISK_FILLING")
	g.follow(t, "A disk is full")
	if after := len(replicasIn(t, second)); after >= before || after+len(replicasIn(t, first)) != 4 {
		t.Errorf("the full disk had %d replicas and has %d, and the other one has %v", before, after, replicasIn(t, first))
	}

	g.follow(t, "A disk is failing")
	if left := replicasIn(t, second); len(left) > 0 {
		t.Errorf("the removed disk has %v", left)
	}

	g.follow(t, "You add a disk")
	if moved := replicasIn(t, third); !slices.Equal(moved, []string{"orders-0"}) {
		t.Errorf("the new disk has %v", moved)
	}

	if err := os.Rename(third, third+".failed"); err != nil { // The broker's next checkpoint fails.
		t.Fatal(err)
	}
	g.awaitStatus(t, "yakt drain 102 --dir "+third)
	g.follow(t, "A disk has failed")
	if page := g.yakt(t, "goals"); !strings.Contains(page, "There are no goals") {
		t.Errorf("a goal remains:\n%s", page)
	}
	g.wantReplicas(t, 2, map[int32]int{101: 4, 102: 4, 103: 4})
	g.finish(t)
}

// shrinkTo makes the file system of a log directory so small that its files take some percent of it.
func shrinkTo(t *testing.T, dir string, percent uint64) {
	var usage syscall.Statfs_t
	if err := syscall.Statfs(dir, &usage); err != nil {
		t.Fatal(err)
	}
	size := (usage.Blocks - usage.Bfree) * uint64(usage.Bsize) * 100 / percent
	if out, err := exec.Command("mount", "-o", fmt.Sprint("remount,size=", size), filepath.Dir(dir)).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// follow does the indented lines of a section.
func (g *diskGuide) follow(t *testing.T, heading string) {
	_, section, found := strings.Cut(g.text, "\n## "+heading+"\n")
	if !found {
		t.Fatalf("the guide has no section %q", heading)
	}
	section, _, _ = strings.Cut(section, "\n## ")
	for shown, real := range g.paths {
		section = strings.ReplaceAll(section, shown, real)
	}

	plan := filepath.Join(t.TempDir(), "plan.json")
	broker := g.brokers[1]
	placeholders := strings.NewReplacer("CLUSTER_ID", g.q.Nodes[0].ClusterID, "broker.properties", broker.file, "plan.json", plan)
	for line := range strings.Lines(section) {
		if strings.HasPrefix(line, "{") {
			if err := os.WriteFile(plan, []byte(line), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if step, isStep := strings.CutPrefix(line, "    "); isStep {
			t.Log(step)
			g.do(t, broker, strings.Fields(placeholders.Replace(step)))
		}
	}
}

// do does one step.
func (g *diskGuide) do(t *testing.T, broker *Broker, words []string) {
	switch words[0] + " " + words[1] {
	case "# stop":
		broker.Stop(t)
	case "# start":
		broker.Start(t)
		waitStarted(t, broker.Process())
	case "# remove":
		g.logDirs = slices.DeleteFunc(slices.Clone(g.logDirs), func(dir string) bool { return dir == words[2] })
		broker.setLogDirs(t, g.logDirs...)
	case "# add":
		g.logDirs = append(g.logDirs, words[2])
		broker.setLogDirs(t, g.logDirs...)
	case "# replace":
		if err := os.RemoveAll(words[len(words)-1] + ".failed"); err != nil {
			t.Fatal(err)
		}
	case "kafka-storage.sh format":
		Tool(t, Current, storageTool, words[1:]...)
	default:
		if words[0] != "yakt" {
			t.Fatalf("the test does not know the step %q", words)
		}
		t.Log(g.yakt(t, append(words[1:], "--timeout", "2m")...))
	}
}
