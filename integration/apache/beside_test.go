package apache

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
)

// combined describes a cluster of nodes that are broker and controller in one.
type combined struct {
	name        string
	version     string
	nodes       int
	successors  int // YAKt's nodes, if they are fewer
	dynamic     bool
	security    string // one of harness.SecureMethods, or empty
	checkpoints bool   // the log starts with a checkpoint
}

// besideCluster is such a cluster under load, with a node of YAKt beside each of its nodes.
type besideCluster struct {
	old         []*Broker
	controllers []string // their addresses
	yakt        []*harness.Process
	addrs, dirs []string // of YAKt's nodes
	network     *harness.Network
	asAdmin     []string
	life        *testing.T

	steady *steadyProducer
	topics *creator
}

// start starts the combined nodes and their clients. With a network, node i runs in namespace i, and the
// node of YAKt beside it in namespace nodes+i. pace is the pause between two new topics.
func (m combined) start(t *testing.T, network *harness.Network, pace time.Duration) *besideCluster {
	t.Helper()
	needJava(t)
	harness.Binary(t) // builds it now, not during the move
	c := &besideCluster{network: network, life: t, yakt: make([]*harness.Process, cmp.Or(m.successors, m.nodes))}
	var voters, initial []string
	for i := range c.yakt {
		c.addrs, c.dirs = append(c.addrs, c.freeAddr(t, m.nodes+i, 9094)), append(c.dirs, filepath.Join(harness.TempDir(t), "yakt"))
	}
	for i := range m.nodes {
		c.controllers = append(c.controllers, c.freeAddr(t, i, 9093))
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, c.controllers[i]))
		initial = append(initial, fmt.Sprintf("%s:%dEXY6aqzQY-32P5TStzaFg", voters[i], i+1))
	}
	quorum, format := "controller.quorum.voters="+strings.Join(voters, ","), []string{}
	if m.dynamic {
		quorum = "controller.quorum.bootstrap.servers=" + strings.Join(c.controllers, ",")
		format = []string{"--initial-controllers", strings.Join(initial, ",")}
	}
	properties := []string{"process.roles=broker,controller"}
	if m.checkpoints {
		properties = append(properties, "metadata.log.max.record.bytes.between.snapshots=2000")
	}
	var login harness.Login
	if m.security != "" {
		s := harness.NewSecured(t, m.security)
		login, c.asAdmin = s.Login(t, "admin"), []string{"--command-config", s.File("admin")}
		properties = append(properties, lines(t, s.File("broker"))...)
		if m.security == "scram" {
			format = append(format, s.AddUsers()...)
			properties = append(properties, // Apache's controllers cannot log in at each other with SCRAM
				"listener.name.controller.sasl.enabled.mechanisms=SCRAM-SHA-512,PLAIN",
				"sasl.mechanism.controller.protocol=PLAIN",
				"listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule "+
					`required username="controller" password="between-us" user_controller="between-us";`)
		}
	}
	var brokers []string
	for i := range m.nodes {
		b := newBroker(t, m.version, int32(i+1), quorum, properties...)
		b.Addr, b.login = c.freeAddr(t, i, 9092), login
		if network != nil {
			_, b.prefix = network.Node(i)
		}
		setProperties(t, b.file, "process.roles=broker,controller",
			"listeners="+listenerName(quorum, properties)+"://"+b.Addr+",CONTROLLER://"+c.controllers[i])
		if len(format) == 0 {
			b.formatFor(t, combinedClusterID)
		} else {
			Tool(t, m.version, storageTool, append([]string{"format", "-t", combinedClusterID, "-c", b.file}, format...)...)
		}
		c.old, brokers = append(c.old, b), append(brokers, b.Addr)
	}
	for _, b := range c.old {
		b.Start(t)
	}
	for _, b := range c.old {
		b.WaitServing(t)
	}
	c.steady = startSteadyProducer(t, c.old[0], partitionsEach, int16(min(m.nodes, 3)), kgo.SeedBrokers(brokers...))
	c.topics = runCreator(t, &creator{addrs: brokers, login: login, pace: pace, timeout: creatorTimeout}, "combined")
	return c
}

const combinedClusterID = "MkU3OEVBNTcwNTJENDM2Qk"

func (c *besideCluster) freeAddr(t *testing.T, namespace, port int) string {
	if c.network == nil {
		return harness.FreeAddr(t)
	}
	host, _ := c.network.Node(namespace)
	return fmt.Sprint(host, ":", port)
}

// startYakt starts the node beside old node i, with that node's file.
func (c *besideCluster) startYakt(i int) {
	var all []string
	for i, addr := range c.addrs {
		all = append(all, fmt.Sprintf("%d/%s", 11+i, addr))
	}
	args := []string{
		"--config", c.old[i].file, "--take-over", "-i", fmt.Sprint(11 + i), "-a", c.addrs[i], "-d", c.dirs[i],
		"-e", strings.Join(all, ","),
	}
	if c.network == nil {
		c.yakt[i] = harness.StartServer(c.life, args...)
		return
	}
	command := append([]string{harness.Binary(c.life), "server"}, args...)
	c.yakt[i] = harness.StartProcess(c.life, "yakt", c.network.Command(len(c.old)+i, command...))
}

// startWaiting starts all nodes of YAKt anew, and waits until the status names the command.
func (c *besideCluster) startWaiting(t *testing.T) {
	t.Helper()
	const again = "To take over once more" // one that was down hands back first
	for next := again; strings.Contains(next, again); {
		for i, p := range c.yakt {
			if p != nil {
				p.Kill()
			}
			c.startYakt(i)
		}
		next = c.awaitNext(t, "Run `yakt migrate take-over", again).Next
	}
}

// migrate runs a command below `yakt migrate` with some nodes of YAKt as its servers.
func (c *besideCluster) migrate(t *testing.T, servers []string, args ...string) (string, error) {
	return harness.RunYakt(t, slices.Concat([]string{"migrate"}, args, []string{"--server", strings.Join(servers, ",")}, c.asAdmin)...)
}

// await repeats such a command until it succeeds. Its checks fail while a node is busy.
func (c *besideCluster) await(t *testing.T, args ...string) (out string) {
	t.Helper()
	harness.Eventually(t, time.Minute, "yakt migrate "+strings.Join(args, " "), func() (err error) {
		out, err = c.migrate(t, c.addrs, args...)
		return err
	})
	return out
}

// besideStatus is a part of the result of `yakt migrate status`.
type besideStatus struct {
	Active, Next string
	Complete     bool
	Controllers  []struct {
		NodeID      int
		Leads       bool
		PlainBroker []string
	}
}

// awaitNext waits until the next step of the status contains one of some texts.
func (c *besideCluster) awaitNext(t *testing.T, texts ...string) (s besideStatus) {
	t.Helper()
	harness.Eventually(t, 2*time.Minute, fmt.Sprintf("the status says one of %q", texts), func() error {
		out, err := c.migrate(t, c.addrs, "status", "--json")
		s = besideStatus{}
		if err = cmp.Or(err, json.Unmarshal([]byte(out), &s)); err != nil {
			return err
		}
		if !slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(s.Next, text) }) {
			return fmt.Errorf("it says: %s", out)
		}
		return nil
	})
	return s
}

const stillCombined = "are still combined"

// leader returns the index of YAKt's active controller, once all nodes follow it.
func (c *besideCluster) leader(t *testing.T) int {
	t.Helper()
	for _, node := range c.awaitNext(t, stillCombined).Controllers {
		if node.Leads {
			return node.NodeID - 11
		}
	}
	t.Fatal("the status has no leader")
	return 0
}

// pauseOf returns the longest time without a new topic during a step.
func (c *besideCluster) pauseOf(t *testing.T, step func()) time.Duration {
	t.Helper()
	c.topics.waitFor(t, 1)
	began := time.Now()
	step()
	c.topics.waitFor(t, 2)
	c.steady.waitFor(t, aFew)
	return c.topics.longestSince(began)
}

// checkNothingLost ends the clients, and looks for each topic and record that was acknowledged.
func (c *besideCluster) checkNothingLost(t *testing.T) {
	t.Helper()
	created := c.topics.stop(t)
	for _, b := range c.old {
		b.CheckUp(t)
		checkTopics(t, b, created)
	}
	sent := c.steady.stop(t)
	consume(t, t.Context(), c.old[0].Client(t, kgo.ConsumeTopics(c.steady.topic)), sent)
	t.Logf("%d topics and %d records were acknowledged", len(created), sent)
}

// setProperties replaces lines of a file, or adds them. A line without a value removes its key.
func setProperties(t *testing.T, file string, properties ...string) {
	t.Helper()
	var all []string
	if _, err := os.Stat(file); err == nil {
		all = lines(t, file)
	}
	for _, line := range properties {
		key, value, _ := strings.Cut(line, "=")
		all = slices.DeleteFunc(all, func(old string) bool { return strings.HasPrefix(old, key+"=") })
		if value != "" {
			all = append(all, line)
		}
	}
	if err := os.WriteFile(file, []byte(strings.Join(all, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}
