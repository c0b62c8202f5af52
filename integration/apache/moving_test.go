package apache

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
)

// movingCluster is a cluster whose controllers change, with clients.
type movingCluster struct {
	*Controllers // Apache's
	killed       bool
	checkpoints  bool // they are frequent
	brokers      []*Broker
	topics       *creator
	steady       *steadyProducer
	stopReader   func() (records int, err error)
	work         string
	moves        int
	dirs         []string        // of YAKt's controllers
	nodes        []*harness.Yakt // the same, since the latest move
	log          []byte          // up to the latest move
	contents     contents
	properties   []string // of the brokers
	asAdmin      []string // flags of commands
}

// start starts the controllers, the brokers and the clients.
func (m migration) start(t *testing.T) *movingCluster {
	t.Helper()
	quorum := Apache{Version: m.version, Voters: m.voters, Dynamic: m.dynamic, JVM: []string{shortLivedFlags}}
	var properties []string // of the brokers
	var asAdmin []string
	if m.release != "" {
		quorum.Format = []string{"--release-version", m.release}
	}
	if m.patient {
		quorum.Properties = append(quorum.Properties, "controller.quorum.fetch.timeout.ms=30000")
	}
	if m.checkpoints {
		quorum.Properties = append(quorum.Properties, "metadata.log.max.record.bytes.between.snapshots=20000")
	}
	if m.large {
		quorum.Properties = append(quorum.Properties, "metadata.log.max.record.bytes.between.snapshots=1000000000")
	}
	if m.secured {
		s := harness.NewSecured(t, "scram")
		quorum.Login = s.Login(t, "admin")
		asAdmin = []string{"--command-config", s.File("admin")}
		quorum.Format = append(quorum.Format, s.AddUsers()...)
		quorum.Properties = append(quorum.Properties, lines(t, s.File("controller"))...)
		quorum.Properties = append(quorum.Properties, tokenKey,
			// Apache's controllers cannot log in at each other with SCRAM.
			"listener.name.controller.sasl.enabled.mechanisms=SCRAM-SHA-512,PLAIN",
			"sasl.mechanism.controller.protocol=PLAIN",
			"listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule "+
				`required username="controller" password="between-us" user_controller="between-us";`)
		properties = append(lines(t, s.File("broker")), tokenKey)
	}
	if m.certificates {
		s := harness.NewSecured(t, "mtls")
		quorum.Login = s.Login(t, "admin")
		asAdmin = []string{"--command-config", s.File("admin")}
		quorum.Properties = append(quorum.Properties, lines(t, s.File("controller"))...)
		quorum.Own = func(i int) []string {
			return []string{
				"ssl.keystore.location=" + strings.TrimSuffix(s.Issue(t, fmt.Sprint("c", i+1)), ".pem") + ".p12",
				"super.users=User:c1;User:c2;User:c3;User:c4;User:c5;User:broker;User:admin",
			}
		}
		properties = lines(t, s.File("broker"))
	}
	harness.Binary(t) // builds it now, not during the move
	c := &movingCluster{Controllers: quorum.Start(t), killed: m.killed, checkpoints: m.checkpoints, work: harness.TempDir(t)}
	c.properties, c.asAdmin = properties, asAdmin
	c.WaitInSync(t)
	for i := range m.brokers {
		c.brokers = append(c.brokers, c.StartBroker(t, int32(101+i), properties...))
	}
	for _, b := range c.brokers {
		b.WaitServing(t)
	}
	c.fill(t, m.secured)
	c.topics = runCreator(t, &creator{
		addrs: c.Addrs, login: c.Login, pace: creatorPace, timeout: creatorTimeout,
	}, "moved")
	c.steady = startSteadyProducer(t, c.brokers[0], partitionsEach, int16(m.brokers))
	c.startReader(t)
	c.topics.waitFor(t, 10)
	if m.large {
		c.fillLog(t)
	}
	if m.checkpoints {
		harness.Eventually(t, time.Minute, "all controllers have written a checkpoint", func() error {
			for _, dir := range c.Dirs {
				found, err := filepath.Glob(filepath.Join(dir, "__cluster_metadata-0", "*.checkpoint"))
				if err != nil || len(found) < 2 { // the first has the users and features of the format tool
					return errors.Join(err, fmt.Errorf("checkpoints: %q", found))
				}
			}
			return nil
		})
	}
	return c
}

// lines returns the lines of a properties file.
func lines(t *testing.T, file string) []string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

// startReader reads the records of the steady producer as a member of a group.
func (c *movingCluster) startReader(t *testing.T) {
	t.Helper()
	client := c.brokers[0].Client(t, kgo.ConsumerGroup("readers"), kgo.ConsumeTopics(c.steady.topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	records := 0
	var err error
	go func() {
		defer close(done)
		for err == nil {
			fetches := client.PollFetches(ctx)
			if ctx.Err() != nil {
				return
			}
			records += fetches.NumRecords()
			err = fetches.Err()
		}
	}()
	c.stopReader = func() (int, error) {
		cancel()
		<-done
		return records, err
	}
}

// fillLog changes large configs until the log has another 200 MiB.
func (c *movingCluster) fillLog(t *testing.T) {
	t.Helper()
	admin := kadm.NewClient(c.brokers[0].Client(t))
	var names []string
	for i := range 100 {
		names = append(names, fmt.Sprintf("large-%d", i))
	}
	if _, err := admin.CreateTopics(t.Context(), 1, 1, nil, names...); err != nil {
		t.Fatal(err)
	}
	const replica = "0:101,"
	for written := 0; written < 200<<20; {
		value := strings.Repeat(replica, 1700+written>>20) + "0:101" // a value of its own each time
		responses, err := admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{
			{Name: "leader.replication.throttled.replicas", Value: &value},
		}, names...)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range responses {
			if r.Err != nil {
				t.Fatal(r.Err)
			}
		}
		written += len(names) * len(value)
	}
}

// fileOf returns the properties file of Apache's controller i+1.
func (c *movingCluster) fileOf(i int) string {
	return filepath.Join(filepath.Dir(c.Dirs[i]), "controller.properties")
}

// waitOutput waits until a process has printed a text.
func waitOutput(t *testing.T, p *harness.Process, text string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if err := p.Output().WaitFor(ctx, func(out string) bool { return strings.Contains(out, text) }); err != nil {
		t.Fatalf("wait for %q: %v", text, err)
	}
}

// startCommand starts a command of yakt that connects to controllers.
func (c *movingCluster) startCommand(t *testing.T, args ...string) *harness.Process {
	t.Helper()
	return harness.StartProcess(t, "yakt "+args[0], exec.Command(harness.Binary(t), append(args, c.asAdmin...)...))
}

// in moves the cluster to YAKt, as docs/migrate/offline.md tells it. With follows, it takes
// the way of the shorter pause.
func (c *movingCluster) in(t *testing.T, follows bool) {
	t.Helper()
	page := runYakt(t, append([]string{"migrate", "check", "--from", c.Addrs[0], "--config", c.fileOf(0)},
		c.asAdmin...)...)
	t.Log(page)
	if !strings.Contains(page, "READY. YAKt can take over this cluster.") {
		t.Error("the cluster is not ready")
	}
	leader := c.WaitInSync(t)
	c.moves++
	work := filepath.Join(c.work, strconv.Itoa(c.moves))
	c.dirs = []string{filepath.Join(work, "1"), filepath.Join(work, "2"), filepath.Join(work, "3")}
	var follower *harness.Process
	if follows {
		follower = c.startCommand(t,
			"migrate", "in", c.Dirs[leader], "--from", c.Addrs[0], "-d", c.dirs[leader], "--yes")
		waitOutput(t, follower, "Stop Apache's controllers now")
		c.topics.waitFor(t, 10)
	}
	began := time.Now()
	for i := range 2 {
		_ = c.Process((leader + 1 + i) % 3).Stop(time.Minute) // a JVM always reports the signal as an error
	}
	if follows {
		waitOutput(t, follower, "is left. Stop it now.")
	}
	if c.killed {
		c.Process(leader).Kill()
	} else {
		_ = c.Process(leader).Stop(time.Minute)
	}
	t.Logf("%.1f s: Apache's controllers have ended", time.Since(began).Seconds())
	source, moving := leader, time.Now()
	if follows {
		if err := follower.Wait(time.Minute); err != nil {
			t.Fatal(err)
		}
		waitOutput(t, follower, "records left to copy")
	} else {
		move := func(i int) []string { return []string{"in", c.Dirs[i], "-a", c.Addrs[i], "-d", c.dirs[i]} }
		source = furthest(t, c.Dirs, move)
		runYakt(t, append(append([]string{"migrate"}, move(source)...), "--yes")...)
	}
	t.Logf("`yakt migrate in` took %.1f s of the pause; with --from: %t", time.Since(moving).Seconds(), follows)
	c.nodes = make([]*harness.Yakt, 3)
	start := func(i int, args ...string) {
		args = append(args, "-i", strconv.Itoa(i+1), "-a", c.Addrs[i], "-d", c.dirs[i], "--config", c.fileOf(i))
		c.nodes[i] = c.Login.Attach(t, harness.StartServer(t, args...), c.Addrs[i], c.dirs[i])
	}
	start(source)
	t.Logf("%.1f s: YAKt is ready", time.Since(began).Seconds())
	for i := range 3 {
		if i != source {
			runYakt(t, "migrate", "seal", c.Dirs[i])
			start(i, "-e", fmt.Sprintf("%d/%s", source+1, c.Addrs[source]))
		}
	}
	c.checkLog(t, c.Dirs[source])
}

// out moves the cluster back to Apache's controllers.
func (c *movingCluster) out(t *testing.T) {
	t.Helper()
	for _, y := range c.nodes {
		y.Stop(t)
	}
	var controllers []string
	for i, addr := range c.Addrs {
		controllers = append(controllers, fmt.Sprintf("%d@%s", i+1, addr))
	}
	out := filepath.Join(c.work, "out")
	move := func(i int) []string {
		return []string{"out", c.dirs[i], "--to", out, "-c", strings.Join(controllers, ",")}
	}
	source := furthest(t, c.dirs, move)
	runYakt(t, append(append([]string{"migrate"}, move(source)...), "--yes")...)
	for i, dir := range c.Dirs {
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(filepath.Join(out, strconv.Itoa(i+1)), dir); err != nil {
			t.Fatal(err)
		}
	}
	log := readLog(t, c.Dirs[0])
	for i := range c.Dirs {
		c.start(i)
	}
	c.checkLogBytes(t, log)
	c.WaitInSync(t)
}

// finish stops the clients and YAKt's controllers. Nothing that the cluster has acknowledged may be
// missing.
func (c *movingCluster) finish(t *testing.T) {
	t.Helper()
	checkTopics(t, c.brokers[0], c.topics.stop(t))
	sent := c.steady.stop(t)
	consume(t, t.Context(), c.brokers[0].Client(t, kgo.ConsumeTopics(c.steady.topic)), sent)
	if read, err := c.stopReader(); err != nil || read == 0 {
		t.Errorf("the consumer has read %d of %d records: %v", read, sent, err)
	}
	for _, y := range c.nodes {
		y.Stop(t)
	}
	export := filepath.Join(c.work, "export")
	runYakt(t, "export", c.dirs[0], "--to", export)
	c.checkLog(t, export)
}

// checkLog checks that the log in dir continues the one of the previous call, byte for byte.
func (c *movingCluster) checkLog(t *testing.T, dir string) {
	t.Helper()
	c.checkLogBytes(t, readLog(t, dir))
}

func (c *movingCluster) checkLogBytes(t *testing.T, log []byte) {
	t.Helper()
	// A batch begins with its offset and the length of the rest. Without its first batches, a log
	// begins with a checkpoint.
	before, start := c.log, binary.BigEndian.Uint64(log)
	for len(before) > 0 && binary.BigEndian.Uint64(before) < start {
		before = before[12+binary.BigEndian.Uint32(before[8:]):]
	}
	// How much is written between two moves depends on the machine, so a frequent checkpoint may replace all of the old log.
	isReplaced := len(before) == 0 && len(c.log) > 0
	if !bytes.HasPrefix(log, before) || isReplaced && !c.checkpoints {
		t.Errorf("the log does not begin with the %d bytes after offset %d from before the move", len(before), start)
	}
	c.log = log
	t.Logf("%d bytes of log, %d of them from before the move", len(log), len(before))
}

// readLog returns the segments below a log directory.
func readLog(t *testing.T, dir string) (log []byte) {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(dir, "__cluster_metadata-0", "*.log"))
	if err != nil || len(segments) == 0 {
		t.Fatalf("segments in %s: %q, %v", dir, segments, err)
	}
	for _, name := range segments {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		log = append(log, text...)
	}
	return log
}

var state = regexp.MustCompile(`epoch (\d+), end (\d+)|offsets \d+ to (\d+), last epoch (\d+)`)

// furthest returns the index of the directory whose log continues the longest. It asks the commands
// of `yakt migrate`, which change nothing without --yes.
func furthest(t *testing.T, dirs []string, command func(i int) []string) int {
	t.Helper()
	type position struct{ epoch, end int }
	positions := make([]position, len(dirs))
	for i := range dirs {
		text := runYakt(t, append([]string{"migrate"}, command(i)...)...)
		found := state.FindStringSubmatch(text)
		if found == nil {
			t.Fatalf("no epoch and end in %q", text)
		}
		number := func(text string) int { n, _ := strconv.Atoi(text); return n }
		positions[i] = position{number(found[1] + found[4]), number(found[2] + found[3])}
	}
	best := slices.MaxFunc(positions, func(a, b position) int {
		return cmp.Or(cmp.Compare(a.epoch, b.epoch), cmp.Compare(a.end, b.end))
	})
	t.Logf("epochs and ends of the logs: %v", positions)
	return slices.Index(positions, best)
}
