package apache

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const (
	balancedTopic, balancedPartitions = "orders", 6
	followerRate                      = "follower.replication.throttled.rate"
)

// TestBalancerLosesNothing reaches a goal while a producer sends with acks=all, and kills the active
// controller on the way.
func TestBalancerLosesNothing(t *testing.T) {
	tier.Soak(t, "policies")
	t.Parallel()
	needJava(t)
	t.Run("drain", drainLive)
	t.Run("grow", growToFour)
	t.Run("replace", replaceDead)
	t.Run("factor", raiseFactor)
	t.Run("secured", drainSecured)
}

func drainLive(t *testing.T) {
	c := startBalanced(t, harness.StartQuorum(t), 4)
	c.load(t, 3)
	c.setRate(t, "900000000")
	c.reach(t, "drain", "104")
	c.wantReplicas(t, 3, map[int32]int{101: 6, 102: 6, 103: 6})
	c.brokers[3].Stop(t)
	c.finish(t)
}

func growToFour(t *testing.T) {
	c := startBalanced(t, harness.StartQuorum(t), 3)
	c.load(t, 2)
	c.addBrokers(t, 1)
	c.reach(t, "rebalance")
	c.wantReplicas(t, 2, map[int32]int{101: 3, 102: 3, 103: 3, 104: 3})
	c.finish(t)
}

func replaceDead(t *testing.T) {
	c := startBalanced(t, harness.StartQuorum(t), 3)
	c.load(t, 3)
	c.brokers[2].Kill()
	c.addBrokers(t, 1)
	harness.Eventually(t, time.Minute, "the dead broker is fenced", func() error {
		if m := c.metadata(t); m.Unfenced(103) {
			return fmt.Errorf("brokers: %+v", m.Brokers)
		}
		return nil
	})
	c.reach(t, "drain", "103")
	c.wantReplicas(t, 3, map[int32]int{101: 6, 102: 6, 104: 6})
	c.finish(t)
}

func raiseFactor(t *testing.T) {
	c := startBalanced(t, harness.StartQuorum(t), 3)
	c.load(t, 2)
	c.setRate(t, "900000000")
	c.reach(t, "replicas", balancedTopic, "3")
	c.wantReplicas(t, 3, map[int32]int{101: 6, 102: 6, 103: 6})
	c.finish(t)
}

// drainSecured lets the controllers ask for sizes over SASL_SSL, as a user without any ACL at first.
func drainSecured(t *testing.T) {
	s := harness.NewSecured(t, "scram")
	own := append(lines(t, s.File("controller")), "yakt.broker.client.listener.name=SECURE",
		"yakt.broker.client.config="+s.File("alice"))
	if err := os.WriteFile(s.File("controller"), []byte(strings.Join(own, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	c := startBalanced(t, s.StartQuorum(t), 3, lines(t, s.File("broker"))...)
	c.flags = []string{"--command-config", s.File("admin")}
	c.load(t, 2)
	if page := c.yakt(t, "drain", "103"); !strings.Contains(page, "allow Describe on the cluster") {
		t.Errorf("the preview does not name the missing permission:\n%s", page)
	}
	acl := kadm.NewACLs().Allow("User:alice").AllowHosts().Clusters().Operations(kadm.OpDescribe).
		ResourcePatternType(kadm.ACLPatternLiteral)
	if created, err := c.admin.CreateACLs(t.Context(), acl); err != nil || created[0].Err != nil {
		t.Fatal(created, err)
	}
	harness.Eventually(t, time.Minute, "the preview asks for the second permission", func() error {
		if page := c.yakt(t, "drain", "103"); !strings.Contains(page, "allow Read on all topics") {
			return errors.New(page)
		}
		return nil
	})
	acl = kadm.NewACLs().Allow("User:alice").AllowHosts().Topics("*").Operations(kadm.OpDescribe).
		ResourcePatternType(kadm.ACLPatternLiteral)
	if created, err := c.admin.CreateACLs(t.Context(), acl); err != nil || created[0].Err != nil {
		t.Fatal(created, err)
	}
	harness.Eventually(t, time.Minute, "the brokers tell their offsets", func() error {
		if page := c.yakt(t, "drain", "103"); strings.Contains(page, "acks=1") {
			return errors.New(page)
		}
		return nil
	})
	c.reach(t, "drain", "103")
	c.wantReplicas(t, 2, map[int32]int{101: 6, 102: 6})
	c.brokers[2].Stop(t)
	c.finish(t)
}

// balanced is a cluster with one topic. Its first two brokers always run.
type balanced struct {
	q          *harness.Quorum
	properties []string // of brokers
	flags      []string // of commands
	brokers    []*Broker
	client     *kgo.Client
	admin      *kadm.Client
	producer   *acknowledgements
	rate       string // the brokers' default before any goal
}

func startBalanced(t testing.TB, q *harness.Quorum, brokers int, properties ...string) *balanced {
	c := &balanced{q: q, properties: properties}
	c.addBrokers(t, brokers)
	c.connect(t)
	return c
}

// connect waits for the brokers, and makes the clients.
func (c *balanced) connect(t testing.TB) {
	for _, b := range c.brokers {
		waitStarted(t, b.Process())
	}
	c.client = c.brokers[0].Client(t)
	c.admin = kadm.NewClient(c.client)
}

// addBrokers starts brokers, whose ids count from 101.
func (c *balanced) addBrokers(t testing.TB, n int) {
	for range n {
		id := int32(101 + len(c.brokers))
		c.brokers = append(c.brokers,
			StartBroker(t, Current, id, c.q.Nodes[0], ByBootstrapServers(c.q.Nodes...), c.properties...))
	}
	for _, b := range c.brokers[len(c.brokers)-n:] {
		waitStarted(t, b.Process())
	}
}

// load creates the topic with 4 MiB in each partition, and starts the producer.
func (c *balanced) load(t *testing.T, factor int16) {
	filled := c.fill(t, balancedTopic, balancedPartitions, factor, 4)
	c.producer = startGoProducer(t, []string{c.brokers[0].Addr}, balancedTopic, balancedPartitions,
		append(c.q.Nodes[0].Options(), kgo.MetadataMinAge(100*time.Millisecond))...)
	maps.Copy(c.producer.has, filled)
	c.producer.awaitMore(t, aFew)
}

// fill creates a topic with so many MiB in each partition. It returns the numbers of the records,
// which are negative.
func (c *balanced) fill(t testing.TB, topic string, partitions int32, factor int16, size int) map[int]bool {
	configs := map[string]*string{"min.insync.replicas": kadm.StringPtr("2")}
	if _, err := c.admin.CreateTopic(t.Context(), partitions, factor, configs, topic); err != nil {
		t.Fatal(err)
	}
	client := c.brokers[0].Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	key, numbers := make([]byte, 64<<10), map[int]bool{}
	for range size {
		var records []*kgo.Record
		for i := range 16 * partitions {
			n := -1 - len(numbers)
			records = append(records, &kgo.Record{Topic: topic, Partition: i % partitions, Key: key, Value: fmt.Append(nil, n)})
			numbers[n] = true
		}
		if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	return numbers
}

func (c *balanced) setRate(t *testing.T, rate string) {
	set, err := c.admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: followerRate, Value: &rate}})
	if err != nil || set[0].Err != nil {
		t.Fatal(set, err)
	}
	c.rate = rate
}

// command returns the arguments for a command that talks to this cluster.
func (c *balanced) command(args ...string) []string {
	var addrs []string
	for _, y := range c.q.Nodes {
		addrs = append(addrs, y.Addr)
	}
	return slices.Concat(args, c.flags, []string{"--server", strings.Join(addrs, ",")})
}

func (c *balanced) yakt(t testing.TB, args ...string) string {
	t.Helper()
	page, err := harness.RunYakt(t, c.command(args...)...)
	if err != nil {
		t.Fatalf("yakt %s: %v\n%s", strings.Join(args, " "), err, page)
	}
	return page
}

// balancedImage is the metadata with its configs.
type balancedImage struct {
	harness.Metadata
	Configs []struct {
		ResourceName string
		Configs      map[string]string
	}
}

// metadata returns the image of the active controller.
func (c *balanced) metadata(t testing.TB) (m balancedImage) {
	t.Helper()
	body, err := c.q.Nodes[c.q.Leader(t)].Get("/get_metadata")
	if err == nil {
		err = json.Unmarshal(body, &m)
	}
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// throttles returns each config for throttling, as "resource key=value".
func (m balancedImage) throttles() (all []string) {
	for _, set := range m.Configs {
		for key, value := range set.Configs {
			if strings.Contains(key, "throttle") {
				all = append(all, fmt.Sprintf("%s %s=%s", set.ResourceName, key, value))
			}
		}
	}
	return all
}

// holders returns the brokers of each partition of a topic.
func (m balancedImage) holders(topic string) (all [][]int32) {
	described, _ := m.Topic(topic)
	for _, p := range described.Partitions {
		all = append(all, slices.Sorted(slices.Values(p.Replicas)))
	}
	return all
}

// reach stores a goal, kills the active controller while a replica is being copied, and waits for the
// end. Nobody repeats the goal.
func (c *balanced) reach(t *testing.T, goal ...string) {
	var preview struct {
		Sized   bool
		Moves   int
		Bytes   int64
		Brokers []struct{ Now, Goal struct{ Bytes int64 } }
	}
	harness.Eventually(t, time.Minute, "a preview with sizes", func() error {
		page := c.yakt(t, append(goal, "--json")...)
		if err := json.Unmarshal([]byte(page), &preview); err != nil || !preview.Sized {
			return fmt.Errorf("%v: %s", err, page)
		}
		return nil
	})
	if each := preview.Bytes / int64(max(preview.Moves, 1)); each < 4<<20 || each > 5<<20 {
		t.Fatalf("the preview has %d bytes in %d moves", preview.Bytes, preview.Moves)
	}
	var most int64
	for _, b := range preview.Brokers {
		most = max(most, b.Goal.Bytes-b.Now.Bytes)
	}
	// A broker may take the bytes of ten seconds at once. It then waits about as long for the rest.
	before := c.metadata(t).holders(balancedTopic)
	t.Log(c.yakt(t, append(goal, "--yes", "--rate", fmt.Sprint(most/17), "--disk-limit", "98")...))
	waiting := harness.StartProcess(t, "yakt goals", exec.Command(harness.Binary(t), c.command("goals", "--wait")...))
	harness.Eventually(t, time.Minute, "a move runs", func() error {
		if m := c.metadata(t); slices.EqualFunc(m.holders(balancedTopic), before, slices.Equal) {
			return fmt.Errorf("throttles: %v", m.throttles())
		}
		return nil
	})

	killed := c.q.Nodes[c.q.Leader(t)]
	killed.Kill()
	if found := c.metadata(t).throttles(); !strings.Contains(fmt.Sprint(found), "throttled.replicas") {
		t.Fatalf("no move has outlasted the controller; throttles: %v", found)
	}
	if err := waiting.Wait(4 * time.Minute); err != nil {
		t.Fatalf("yakt goals --wait: %v\n%s", err, waiting.Output())
	}
	t.Log(waiting.Output())
	killed.Start(t)

	var want []string
	if c.rate != "" {
		want = []string{" " + followerRate + "=" + c.rate}
	}
	m, moved := c.metadata(t), 0
	if found := m.throttles(); !slices.Equal(found, want) {
		t.Errorf("the throttles are %q, and were %q", found, want)
	}
	for i, now := range m.holders(balancedTopic) {
		moved += len(slices.DeleteFunc(now, func(id int32) bool { return slices.Contains(before[i], id) }))
	}
	if moved != preview.Moves {
		t.Errorf("%d replicas have moved, and the preview had %d", moved, preview.Moves)
	}
}

// wantReplicas checks the replicas of each broker, and that all of them are in sync.
func (c *balanced) wantReplicas(t *testing.T, factor int, want map[int32]int) {
	t.Helper()
	topic, _ := c.metadata(t).Topic(balancedTopic)
	got := map[int32]int{}
	for _, p := range topic.Partitions {
		for _, id := range p.Replicas {
			got[id]++
		}
		if len(p.Replicas) != factor || len(p.ISR) != factor {
			t.Errorf("partition %+v", p)
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("the brokers have %v replicas, want %v", got, want)
	}
}

// aboutGoals matches a line in which a broker complains of its metadata or its configs.
var aboutGoals = regexp.MustCompile(`(?m)^.* (ERROR|WARN) .*(2147483647|yakt\.balance|throttled).*|` +
	`^.* ERROR \w*(Metadata(Loader|Publisher|BatchLoader)|Config)\w* .*`)

// finish checks that the producer still works, that no send has failed, and that no record is lost.
func (c *balanced) finish(t *testing.T) {
	c.producer.awaitMore(t, aFew)
	t.Logf("%d acknowledged records; the longest wait was %v", len(c.producer.has), slices.Max(c.producer.waits))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c.producer.checkStored(ctx, t, c.brokers[0].Client(t, kgo.ConsumeTopics(balancedTopic)))
	for _, b := range c.brokers {
		for _, line := range aboutGoals.FindAllString(b.Log(), 5) {
			t.Errorf("broker %d: %s", b.ID, line)
		}
	}
}

// TestBalancerLeavesNothingToApache migrates to Apache's controllers in the middle of a move, runs the
// commands that YAKt has printed, and takes over again.
func TestBalancerLeavesNothingToApache(t *testing.T) {
	tier.Soak(t, "policies")
	needJava(t)
	m := migration{version: Current, brokers: 2, checkpoints: true, patient: true}.start(t)
	m.rollIn(t, 0)
	c := &balanced{q: &harness.Quorum{Nodes: m.nodes}, brokers: m.brokers, admin: kadm.NewClient(m.brokers[0].Client(t))}
	c.fill(t, balancedTopic, 1, 1, 32)
	c.setRate(t, "900000000")
	others := kadm.AlterConfig{Name: "follower.replication.throttled.replicas", Value: kadm.StringPtr("5:7,6:7")}
	if set, err := c.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{others}, balancedTopic); err != nil {
		t.Fatal(set, err)
	}
	before := c.metadata(t).throttles()
	c.yakt(t, "replicas", balancedTopic, "2", "--yes", "--accept-stalls", "--rate", "1KiB", "--disk-limit", "98")
	harness.Eventually(t, time.Minute, "the move runs", func() error {
		if replicas := c.metadata(t).holders(balancedTopic)[0]; len(replicas) < 2 {
			return fmt.Errorf("replicas: %v", replicas)
		}
		return nil
	})
	c.q.WaitVoters(t, 3)
	for _, y := range m.nodes {
		y.Stop(t)
	}
	page, _ := harness.RunYakt(t, "migrate", "out", m.dirs[0], "--to", filepath.Join(m.work, "out"), "-c", "1@"+m.Addrs[0])
	m.out(t)
	for line := range strings.Lines(strings.NewReplacer("BROKER", c.brokers[0].Addr, "'", "").Replace(page)) {
		if args, found := strings.CutPrefix(line, "kafka-configs.sh "); found {
			Tool(t, Current, toolClasses["kafka-configs"], strings.Fields(args)...)
		}
	}
	m.topics.waitFor(t, 150) // so that Apache's checkpoints have the goal
	runYakt(t, "migrate", "check", "--server", m.Addrs[0], "--config", m.fileOf(0))

	m.rollIn(t, 0)
	if page := c.yakt(t, "goals"); !strings.Contains(page, "a restore, a recovery or a migration") {
		t.Errorf("the goal is not paused:\n%s", page)
	}
	harness.Eventually(t, time.Minute, "the last controller has registered", func() error {
		_, err := harness.RunYakt(t, c.command("goals", "--resume")...)
		return err
	})
	c.yakt(t, "goals", "--wait") // at the old rate, that would take hours
	if after := c.metadata(t).throttles(); !slices.Equal(after, before) {
		t.Errorf("the throttles are %q, and were %q", after, before)
	}
	m.finish(t)
}
