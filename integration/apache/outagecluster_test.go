package apache

// This file has the cluster and the client programs for the tests in outage_test.go.

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const kafkaPythonVersion = "3.0.13"

// hostDir has a program for each library that hosts many clients. Its README describes them.
var hostDir = filepath.Join(applicationDir, "outage")

// hostCommands installs each library, and returns the command of its program.
var hostCommands = map[string]func(*testing.T) *exec.Cmd{
	"java-3.9": func(t *testing.T) *exec.Cmd { return javaHost(t, kafka39) },
	"java-4.4": func(t *testing.T) *exec.Cmd { return javaHost(t, Current) },
	// librdkafka sends another version of Metadata from 2.3 on, and drops nodes after 2.8.
	"librdkafka-2.0": librdkafkaHost("2.0.2"),
	"librdkafka-2.3": librdkafkaHost("2.3.0"),
	"librdkafka-2.8": librdkafkaHost("2.8.0"),
	"librdkafka":     librdkafkaHost(librdkafkaVersion),
	"kafka-python": func(t *testing.T) *exec.Cmd {
		python := pythonWith(t, "kafka", "kafka-python=="+kafkaPythonVersion)
		return exec.Command(python, "-B", filepath.Join(hostDir, "with_kafka_python.py"))
	},
	"kafkajs": func(t *testing.T) *exec.Cmd {
		cmd := exec.Command("node", filepath.Join(hostDir, "with_kafkajs.js"))
		cmd.Env = append(os.Environ(), "NODE_PATH="+installKafkaJS(t))
		return cmd
	},
	"franz-go": func(t *testing.T) *exec.Cmd { return exec.Command(buildGoProgram(t, "./outage"), "franz-go") },
	"sarama":   func(t *testing.T) *exec.Cmd { return exec.Command(buildGoProgram(t, "./outage"), "sarama") },
	"kafka-go": func(t *testing.T) *exec.Cmd { return exec.Command(buildGoProgram(t, "./outage"), "kafka-go") },
}

func librdkafkaHost(version string) func(*testing.T) *exec.Cmd {
	return func(t *testing.T) *exec.Cmd {
		python := pythonWith(t, "confluent_kafka", "confluent-kafka=="+version)
		return exec.Command(python, "-B", filepath.Join(hostDir, "with_librdkafka.py"))
	}
}

func javaHost(t *testing.T, version string) *exec.Cmd {
	return java(t, version, toolHeap, "off", logToStderr, shortLivedFlags, filepath.Join(hostDir, "Clients.java"))
}

// The network namespaces of an outageCluster.
const (
	controllerHost = iota
	brokerHost
	// deadHost drops the packets of all clients, as a machine does that is switched off.
	deadHost
	// nearHost has the clients that reach the controller.
	nearHost
	// farHost has the clients that reach the controller only through a forwarded port, and not at its advertised address.
	farHost
	outageHosts
)

// outageCluster has one controller, and one broker that starts and ends.
type outageCluster struct {
	network    *harness.Network
	controller *harness.Yakt
	broker     *Broker
}

func startOutageNetwork(t *testing.T) *harness.Network {
	network, err := harness.StartNetwork(t, outageHosts)
	if err != nil {
		tier.Lacks(t, tier.Namespaces, "cannot put the clients on other hosts: %v", err)
	}
	for _, link := range [][2]int{{farHost, controllerHost}, {farHost, deadHost}, {nearHost, deadHost}} {
		if err := network.Drop(link[0], link[1]); err != nil {
			t.Fatal(err)
		}
	}
	return network
}

// outsideAddr returns a free address of the test process that all hosts reach.
func outsideAddr(t *testing.T, network *harness.Network) string {
	_, port, _ := net.SplitHostPort(harness.FreeAddr(t))
	return net.JoinHostPort(network.Outside(), port)
}

// startOutageCluster starts the controller with some arguments, but not the broker.
func startOutageCluster(t *testing.T, network *harness.Network, args ...string) *outageCluster {
	c := &outageCluster{network: network, controller: network.StartYakt(t, controllerHost, harness.WithKafkasDefaults(args...)...)}

	// Most consumers that join before their topic exists wait five minutes for it, wherever they have bootstrapped. So the
	// broker must not create the groups' topic first. It cannot with two replicas.
	c.broker = newBroker(t, Current, 101, ByBootstrapServers(c.controller), "listeners=PLAINTEXT://"+network.Addr(brokerHost),
		"auto.create.topics.enable=false", "offsets.topic.replication.factor=2", "offsets.topic.num.partitions=1")
	c.broker.Addr = network.Addr(brokerHost)
	c.broker.yakt = c.controller
	_, c.broker.prefix = network.Node(brokerHost)
	c.broker.Format(t)
	return c
}

// startBroker ends an outage, and gives each consumer a new record.
func (c *outageCluster) startBroker(t *testing.T) {
	t.Helper()
	c.broker.Start(t)
	c.waitUnfenced(t, true)
	for _, topic := range []string{"produced", "consumed", "__consumer_offsets"} {
		if _, exists := c.controller.MustMetadata(t).Topic(topic); !exists {
			c.controller.Send(t, "POST", "/v1/topics", fmt.Sprintf(`{"name": %q}`, topic))
		}
	}

	c.broker.WaitUnfenced(t) // This waits for its port too.
	record := &kgo.Record{Topic: "consumed", Value: []byte("x")}
	if err := c.broker.Client(t).ProduceSync(t.Context(), record).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// killBroker begins an outage, and returns when the controller knows of it.
func (c *outageCluster) killBroker(t *testing.T) {
	t.Helper()
	c.broker.Process().Kill()
	c.waitUnfenced(t, false)
}

// waitUnfenced waits until the broker is unfenced, or until it is not.
func (c *outageCluster) waitUnfenced(t *testing.T, want bool) {
	t.Helper()
	const timeout = 5 * time.Minute // The broker starts beside hundreds of clients that retry.
	harness.Eventually(t, timeout, "the broker's state", func() error {
		if got := c.controller.MustMetadata(t).Unfenced(c.broker.ID); got != want {
			return fmt.Errorf("unfenced is %v, want %v", got, want)
		}
		return nil
	})
}

// registerDeadBroker adds a fenced broker that never answers and never returns.
func (c *outageCluster) registerDeadBroker(t *testing.T) {
	dead := harness.NewFakeBroker(t, harness.NewFollower(c.controller.ClusterID, 102, "102", c.controller.Addr))
	dead.Addr = c.network.Addr(deadHost)
	dead.StartLogRecovery(t)
}

// clientHost is a running program of hostDir.
type clientHost struct {
	input   io.Writer
	process *harness.Process
}

// startHost runs a command of hostCommands in a network namespace.
func (c *outageCluster) startHost(t *testing.T, library string, program *exec.Cmd, namespace int) *clientHost {
	t.Helper()
	cmd := c.network.Command(namespace, program.Args...)
	cmd.Env = program.Env
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	return &clientHost{input: input, process: harness.StartProcess(t, library, cmd)}
}

// hostedClient is one client of a clientHost.
type hostedClient struct {
	host *clientHost
	id   string
	// since is the position in the host's output before which reports are ignored.
	since int
}

func (h *clientHost) startClient(t *testing.T, id, role, bootstrap string) *hostedClient {
	t.Helper()
	if _, err := fmt.Fprintln(h.input, id, role, bootstrap); err != nil {
		t.Fatal(err)
	}
	return &hostedClient{host: h, id: id}
}

// forgetReports makes the client's reports begin anew.
func (c *hostedClient) forgetReports() { c.since = c.host.process.Output().Len() }

// reports returns what the client has printed: "started", "ok" or "failed ERROR".
func (c *hostedClient) reports() (reports []string) {
	for line := range strings.Lines(c.host.process.Output().Since(c.since)) {
		if report, found := strings.CutPrefix(line, c.id+" "); found {
			reports = append(reports, strings.TrimSpace(report))
		}
	}
	return reports
}

// waitFor returns an error unless the client prints a report before the deadline.
func (c *hostedClient) waitFor(want string, deadline time.Time) error {
	return harness.Poll(time.Until(deadline), func() error {
		if reports := c.reports(); !slices.Contains(reports, want) {
			return fmt.Errorf("%s has reported %.300q, want %q", c.id, slices.Compact(reports), want)
		}
		return nil
	})
}
