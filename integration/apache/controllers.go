package apache

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
)

// Controllers is a quorum of controllers, YAKt's or Apache's. Their node ids count from 1, so node
// i+1 has index i.
type Controllers struct {
	ClusterID string
	Addrs     []string
	Dirs      []string // log.dirs of Apache's controllers
	Login     harness.Login
	version   string   // of the brokers
	jvm       []string // their options
	quorum    string   // the property that names the controllers to each other and to brokers
	process   func(i int) *harness.Process
	start     func(i int)
}

// StartYaktControllers starts three of YAKt's controllers with their defaults.
func StartYaktControllers(t testing.TB) *Controllers {
	t.Helper()
	return controllersOf(t, harness.StartQuorum(t))
}

// StartYaktAt starts one of YAKt's controllers at each site, with its defaults.
func StartYaktAt(t testing.TB, sites *harness.Sites) *Controllers {
	t.Helper()
	return controllersOf(t, sites.StartQuorum(t, sites.Len()))
}

// StartYaktWith starts three of YAKt's controllers with some properties.
func StartYaktWith(t testing.TB, properties ...string) *Controllers {
	t.Helper()
	q := harness.ListedQuorum(t)
	for _, y := range q.Nodes {
		y.Configure(t, properties...)
	}
	q.StartAll(t)
	return controllersOf(t, q)
}

// controllersOf returns the running nodes of a quorum.
func controllersOf(t testing.TB, q *harness.Quorum) *Controllers {
	c := &Controllers{
		ClusterID: q.Nodes[0].ClusterID, version: Current, jvm: kafkaDefaults, quorum: ByVoters(q.Nodes...),
		Login: q.Nodes[0].Login,
	}
	for _, y := range q.Nodes {
		c.Addrs = append(c.Addrs, y.Addr)
	}
	c.process = func(i int) *harness.Process { return q.Nodes[i].Process() }
	c.start = func(i int) { q.Nodes[i].Start(t) }
	return c
}

// AdoptControllers returns processes that the caller has started as a quorum. They cannot be restarted.
func AdoptControllers(clusterID string, addrs []string, processes []*harness.Process) *Controllers {
	return &Controllers{ClusterID: clusterID, Addrs: addrs, process: func(i int) *harness.Process { return processes[i] }}
}

// kafkaDefaults are the JVM options of Kafka's start scripts.
var kafkaDefaults = []string{
	"-Xms1g", "-Xmx1g", "-XX:-UseSerialGC", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
	"-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent",
}

// Apache describes a quorum of Apache's controllers.
type Apache struct {
	Version    string
	Voters     int      // 0: three
	Dynamic    bool     // the log names the voters, not the properties
	Properties []string // of each controller
	Format     []string // further options of the format tool
	JVM        []string // options of all processes, with those of the brokers
	Login      harness.Login
	Own        func(i int) []string // further properties of controller i+1; may be nil
	Network    *harness.Network     // has a namespace for each controller; nil: they run on 127.0.0.1

	sites *harness.Sites // has the disks of the controllers; may be nil
}

// StartApacheControllers starts three of Apache's controllers as a static quorum with Kafka's
// defaults, but lets them log warnings only.
func StartApacheControllers(t testing.TB) *Controllers {
	t.Helper()
	return Apache{Version: Current, JVM: kafkaDefaults}.Start(t)
}

// StartApacheWith is StartApacheControllers with some properties.
func StartApacheWith(t testing.TB, properties ...string) *Controllers {
	t.Helper()
	return Apache{Version: Current, JVM: kafkaDefaults, Properties: properties}.Start(t)
}

// StartApacheAt is StartApacheControllers with one controller at each site.
func StartApacheAt(t testing.TB, sites *harness.Sites) *Controllers {
	t.Helper()
	return Apache{
		Version: Current, JVM: kafkaDefaults, Voters: sites.Len(),
		Network: sites.Network, Properties: sites.Properties, Login: sites.Login, sites: sites,
	}.Start(t)
}

// Start formats and starts the controllers. They log warnings only.
func (a Apache) Start(t testing.TB) *Controllers {
	t.Helper()
	c := &Controllers{ClusterID: "MkU3OEVBNTcwNTJENDM2Qk", Login: a.Login, version: a.Version, jvm: a.JVM}
	var voters []string
	for i := range cmp.Or(a.Voters, 3) {
		addr := harness.FreeAddr(t)
		if a.Network != nil {
			addr = a.Network.Addr(i)
		}
		c.Addrs = append(c.Addrs, addr)
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, addr))
	}
	c.quorum = "controller.quorum.voters=" + strings.Join(voters, ",")
	format := a.Format
	if a.Dynamic {
		c.quorum = "controller.quorum.bootstrap.servers=" + strings.Join(c.Addrs, ",")
		for i := range voters {
			voters[i] += fmt.Sprintf(":%dEXY6aqzQY-32P5TStzaFg", i+1) // the id of its directory
		}
		format = append(slices.Clone(format), "--initial-controllers", strings.Join(voters, ","))
	}
	processes := make([]*harness.Process, len(c.Addrs))
	files := make([]string, len(c.Addrs))
	startProcess := harness.StartProcess
	if a.sites != nil {
		startProcess = a.sites.StartProcess
	}
	c.start = func(i int) {
		args := append(slices.Clone(a.JVM), brokerMain, files[i])
		cmd := java(t, a.Version, brokerHeap, toolLogLevel, logToStdout, args...)
		if a.Network != nil {
			cmd = a.Network.Command(i, cmd.Args...)
		}
		processes[i] = startProcess(t, fmt.Sprintf("Apache's controller %d", i+1), cmd)
	}
	c.process = func(i int) *harness.Process { return processes[i] }
	for i, addr := range c.Addrs {
		dir := harness.TempDir(t)
		files[i] = filepath.Join(dir, "controller.properties")
		c.Dirs = append(c.Dirs, filepath.Join(dir, "data"))
		lines := append([]string{
			"process.roles=controller",
			fmt.Sprintf("node.id=%d", i+1),
			"listeners=CONTROLLER://" + addr,
			"controller.listener.names=CONTROLLER",
			c.quorum,
			"log.dirs=" + c.Dirs[i],
		}, a.Properties...)
		if a.Own != nil {
			lines = append(lines, a.Own(i)...)
		}
		if err := os.WriteFile(files[i], []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		args := append([]string{"format", "-t", c.ClusterID, "-c", files[i]}, format...)
		Tool(t, a.Version, storageTool, args...)
		c.start(i)
	}
	return c
}

// Process returns the latest process of node i+1.
func (c *Controllers) Process(i int) *harness.Process { return c.process(i) }

// Restart kills node i+1, and starts it again.
func (c *Controllers) Restart(i int) {
	c.process(i).Kill()
	c.start(i)
}

// Describe returns the progress of each voter, as the active controller reports it.
func (c *Controllers) Describe(ctx context.Context) (kmsg.DescribeQuorumResponseTopicPartition, error) {
	q := &harness.Quorum{} // its Describe also works with Apache's controllers
	for _, addr := range c.Addrs {
		q.Nodes = append(q.Nodes, &harness.Yakt{Addr: addr, Login: c.Login})
	}
	return q.Describe(ctx)
}

// WaitInSync waits until each voter is at most 10 records behind. It returns the leader's index.
func (c *Controllers) WaitInSync(t testing.TB) (leader int) {
	t.Helper()
	harness.Eventually(t, 2*time.Minute, "all controllers are in sync", func() error {
		p, err := c.Describe(t.Context())
		if err != nil {
			return err
		}
		leader = int(p.LeaderID) - 1
		if len(p.CurrentVoters) != len(c.Addrs) {
			return fmt.Errorf("voters: %+v", p.CurrentVoters)
		}
		for _, v := range p.CurrentVoters {
			if v.LogEndOffset < max(0, p.HighWatermark-10) { // -1: it has not fetched yet
				return fmt.Errorf("voter %d is at offset %d of %d", v.ReplicaID, v.LogEndOffset, p.HighWatermark)
			}
		}
		return nil
	})
	return leader
}

// StartBroker starts an Apache broker and does not wait. Apache's static quorum requires that the
// broker has the list of voters.
func (c *Controllers) StartBroker(t testing.TB, id int32, properties ...string) *Broker {
	t.Helper()
	broker := newBroker(t, c.version, id, c.quorum, properties...)
	broker.jvm, broker.login = c.jvm, c.Login
	broker.formatFor(t, c.ClusterID)
	broker.Start(t)
	return broker
}
