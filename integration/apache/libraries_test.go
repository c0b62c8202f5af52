package apache

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// testdata/clients/go/go.mod has the versions of the libraries for Go.
const (
	aiokafkaVersion = "0.15.0"
	kafkaJSVersion  = "2.2.4"
)

// applicationTimeout limits each step of an application. It is above the timeouts after which clients
// give up a connection or a group's member, and below the five minutes after which they refresh their metadata anyway.
const applicationTimeout = 2 * time.Minute

// applicationDir has a program for each client library. Its README describes their commands.
var applicationDir = filepath.Join("testdata", "clients")

// libraries installs each client library, and returns the command of its program without the last two arguments.
var libraries = map[string]func(*testing.T) *exec.Cmd{
	"java": func(t *testing.T) *exec.Cmd {
		source := filepath.Join(applicationDir, "Application.java")
		return java(t, Current, toolHeap, "error", logToStderr, shortLivedFlags, source)
	},
	"librdkafka": func(t *testing.T) *exec.Cmd {
		return exec.Command(pythonWithLibrdkafka(t), filepath.Join(applicationDir, "with_librdkafka.py"))
	},
	"aiokafka": func(t *testing.T) *exec.Cmd {
		python := pythonWith(t, "aiokafka", "aiokafka=="+aiokafkaVersion)
		return exec.Command(python, filepath.Join(applicationDir, "with_aiokafka.py"))
	},
	"kafkajs": func(t *testing.T) *exec.Cmd {
		cmd := exec.Command("node", filepath.Join(applicationDir, "with_kafkajs.js"))
		cmd.Env = append(os.Environ(), "NODE_PATH="+installKafkaJS(t))
		return cmd
	},
	"franz-go": func(t *testing.T) *exec.Cmd { return exec.Command(buildGoProgram(t, "."), "franz-go") },
	"sarama":   func(t *testing.T) *exec.Cmd { return exec.Command(buildGoProgram(t, "."), "sarama") },
	"kafka-go": func(t *testing.T) *exec.Cmd { return exec.Command(buildGoProgram(t, "."), "kafka-go") },
}

// clientRoute is the way by which the applications reach their bootstrap server.
type clientRoute string

const (
	// onLoopback has all processes on one host.
	onLoopback clientRoute = "loopback"
	// fromAnotherHost has each controller, the brokers and the applications in network namespaces of their own.
	fromAnotherHost clientRoute = "direct"
	// throughForwardedPort is fromAnotherHost with a published port. The controllers' own addresses are out of reach.
	throughForwardedPort clientRoute = "forwarded"
)

// The first three namespaces are those of the controllers.
const (
	brokersNamespace      = 3
	applicationsNamespace = 4
)

// TestClientLibrariesBootstrapAtAStandby gives an application of each library only the address of a standby.
// Each lists the brokers, creates and describes a topic, produces and consumes. The same processes, with the same
// client objects, do so again after a failover, and after all brokers have stopped and returned.
func TestClientLibrariesBootstrapAtAStandby(t *testing.T) {
	tier.Soak(t, "clients")
	needJava(t)
	for _, route := range []clientRoute{onLoopback, fromAnotherHost, throughForwardedPort} {
		t.Run(string(route), func(t *testing.T) { testLibraries(t, route) })
	}
}

// clientsCluster is the cluster that the applications use.
type clientsCluster struct {
	// network is nil for the route onLoopback.
	network *harness.Network
	quorum  *harness.Quorum
	standby *harness.Yakt
	brokers []*Broker
	// bootstrap is the address at which the applications reach the standby.
	bootstrap string
}

// startClientsCluster starts three controllers and the brokers 101 and 102.
func startClientsCluster(t *testing.T, via clientRoute) *clientsCluster {
	c := new(clientsCluster)
	if via == onLoopback {
		c.quorum = harness.StartQuorum(t)
	} else {
		var err error
		if c.network, err = harness.StartNetwork(t, applicationsNamespace+1); err != nil {
			tier.Lacks(t, tier.Namespaces, "cannot set up the route %s: %v", via, err)
		}
		c.quorum = c.network.StartQuorum(t)
	}
	c.standby = c.quorum.Nodes[(c.quorum.Leader(t)+1)%len(c.quorum.Nodes)]
	c.bootstrap = c.standby.Addr

	if via == throughForwardedPort {
		_, port, _ := net.SplitHostPort(harness.FreeAddr(t))
		c.bootstrap = startRelayAt(t, net.JoinHostPort(c.network.Outside(), port), c.standby.Addr).addr
		for controller := range c.quorum.Nodes {
			if err := c.network.Drop(applicationsNamespace, controller); err != nil {
				t.Fatal(err)
			}
		}
	}

	for _, id := range []int32{101, 102} {
		// An application's topic must come from its admin client.
		b := newBroker(t, Current, id, ByBootstrapServers(c.quorum.Nodes...), "auto.create.topics.enable=false")
		if c.network != nil {
			var host string
			host, b.prefix = c.network.Node(brokersNamespace)
			_, port, _ := net.SplitHostPort(b.Addr)
			b.Addr = net.JoinHostPort(host, port)
			setProperties(t, b.file, "listeners=PLAINTEXT://"+b.Addr)
		}
		b.yakt = c.standby
		b.Format(t)
		b.Start(t)
		c.brokers = append(c.brokers, b)
	}
	for _, b := range c.brokers {
		b.WaitRunning(t)
	}
	return c
}

// testLibraries is TestClientLibrariesBootstrapAtAStandby for one route.
func testLibraries(t *testing.T, via clientRoute) {
	names := slices.Sorted(maps.Keys(libraries))
	commands := map[string]*exec.Cmd{}
	for _, name := range names {
		commands[name] = libraries[name](t)
	}
	c := startClientsCluster(t, via)
	q, standby, brokers := c.quorum, c.standby, c.brokers

	var applications []*application
	for _, name := range names {
		cmd := commands[name]
		if c.network != nil {
			cmd = c.network.Command(applicationsNamespace, cmd.Args...)
			cmd.Env = commands[name].Env
		}
		applications = append(applications, startApplication(t, name, cmd, c.bootstrap))
	}
	// An application that fails takes no part in later stages.
	stage := func(name string, work func(*application, *testing.T)) {
		applications = slices.DeleteFunc(applications, func(a *application) bool {
			return !t.Run(name+"/"+a.name, func(t *testing.T) { work(a, t) })
		})
	}
	stage("Start", (*application).begin)

	leader := q.Nodes[q.Leader(t)]
	leader.Kill()
	harness.Eventually(t, applicationTimeout, "another controller leads", func() error {
		if q.Nodes[q.Leader(t)] == leader {
			return errors.New("the others still name the killed one")
		}
		return nil
	})
	if leader == standby {
		leader.Start(t) // after a stall of the machine, the applications' only address may have become the leader's
	}
	stage("AfterFailover", (*application).carryOn)

	for _, b := range brokers {
		b.Stop(t)
	}
	for _, b := range brokers {
		b.Start(t)
	}
	for _, b := range brokers {
		b.WaitRunning(t)
	}
	stage("AfterAllBrokersStopped", (*application).carryOn)
}

// application is a running program of applicationDir.
type application struct {
	name     string // also of its topic and its group
	input    io.Writer
	output   *harness.Output
	topics   int      // further topics that it has tried to create
	produced []string // values that were acknowledged
}

func startApplication(t *testing.T, name string, cmd *exec.Cmd, bootstrap string) *application {
	t.Helper()
	cmd.Args = append(cmd.Args, bootstrap, name)
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	return &application{name: name, input: input, output: harness.StartProcess(t, name, cmd).Output()}
}

// begin uses each client for the first time. The cluster is healthy, so no change may need a second attempt.
func (a *application) begin(t *testing.T) {
	once := func(command string) {
		if _, err := a.ask(t, command); err != nil {
			t.Fatal(err)
		}
	}
	if err := a.checkBrokers(t); err != nil {
		t.Fatal(err)
	}
	once("create " + a.name)
	a.waitDescribed(t, a.name)
	once("subscribe")
	a.exchangeRecords(t, once)
}

// carryOn uses each client again after a disruption. It repeats a command that fails, as an application would,
// because several libraries pass a broken connection on to their caller.
func (a *application) carryOn(t *testing.T) {
	harness.Eventually(t, applicationTimeout, "the list of brokers", func() error { return a.checkBrokers(t) })

	var topic string
	harness.Eventually(t, applicationTimeout, "a new topic", func() error {
		a.topics++ // an attempt that failed may still have created its topic
		topic = fmt.Sprintf("%s-%d", a.name, a.topics)
		_, err := a.ask(t, "create "+topic)
		return err
	})
	a.waitDescribed(t, topic)
	a.exchangeRecords(t, func(command string) {
		harness.Eventually(t, applicationTimeout, "an acknowledgement", func() error {
			_, err := a.ask(t, command)
			return err
		})
	})
}

// checkBrokers fails unless the admin client sees the nodes that a broker lists: both brokers, and no controller.
func (a *application) checkBrokers(t *testing.T) error {
	listed, err := a.ask(t, "brokers")
	ids := slices.Sorted(strings.FieldsSeq(listed))
	if err == nil && !slices.Equal(ids, []string{"101", "102"}) {
		return fmt.Errorf("the client sees the nodes %v, want 101 and 102", ids)
	}
	return err
}

// waitDescribed waits until the admin client sees a leader for each partition. It may ask a broker that lacks a new topic.
func (a *application) waitDescribed(t *testing.T, topic string) {
	harness.Eventually(t, applicationTimeout, "the description of "+topic, func() error {
		led, err := a.ask(t, "describe "+topic)
		if err == nil && led != "4" {
			return fmt.Errorf("%s partitions have a leader, want 4", led)
		}
		return err
	})
}

// exchangeRecords produces with send, and waits for the consumer.
func (a *application) exchangeRecords(t *testing.T, send func(command string)) {
	const count = 20 // enough keys to reach the partitions of both brokers
	for range count {
		value := fmt.Sprintf("record-%d", len(a.produced))
		send("produce " + value)
		a.produced = append(a.produced, value)
	}
	a.waitConsumed(t)
}

// waitConsumed waits until the consumer has seen each record that was acknowledged.
func (a *application) waitConsumed(t *testing.T) {
	harness.Eventually(t, applicationTimeout, "the consumer has all records", func() error {
		text := a.output.String()
		for _, value := range a.produced {
			if !strings.Contains(text, "consumed "+value+"\n") {
				return fmt.Errorf("it lacks %s", value)
			}
		}
		return nil
	})
}

// ask sends a command, and returns the result or the error in its reply. Without a reply the test fails.
func (a *application) ask(t *testing.T, command string) (result string, err error) {
	t.Helper()
	before := a.output.Len()
	if _, err := fmt.Fprintln(a.input, command); err != nil {
		t.Fatalf("%s: %v", command, err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), applicationTimeout)
	defer cancel()
	var reply string
	hasReply := func(text string) (complete bool) {
		_, rest, _ := strings.Cut(text[before:], "reply ")
		reply, _, complete = strings.Cut(rest, "\n")
		return complete
	}
	if err := a.output.WaitFor(ctx, hasReply); err != nil {
		t.Fatalf("%s: no reply: %v", command, err)
	}

	result, ok := strings.CutPrefix(reply, "ok")
	if !ok {
		t.Logf("%s: %s", command, reply)
		return "", fmt.Errorf("%s: %s", command, reply)
	}
	return strings.TrimSpace(result), nil
}

// buildGoProgram builds a package of the module with the libraries of Go, and returns the path of the program.
func buildGoProgram(t *testing.T, pkg string) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "application")
	build := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-o", program, pkg)
	build.Dir = filepath.Join(applicationDir, "go")
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build in %s: %v\n%s", build.Dir, err, output)
	}
	return program
}

// installKafkaJS returns a directory of modules with KafkaJS, which stays in the same cache as Kafka.
func installKafkaJS(t *testing.T) string {
	t.Helper()
	cache, err := cacheDir()
	if err != nil {
		t.Fatal(err)
	}
	home := filepath.Join(cache, "kafkajs-"+kafkaJSVersion)
	modules := filepath.Join(home, "node_modules")
	if err := os.MkdirAll(home, 0o755); err != nil {
		t.Fatal(err)
	}
	lock, err := harness.LockFile(home + ".lock")
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if exec.Command("node", filepath.Join(modules, "kafkajs")).Run() == nil {
		return modules
	}

	ctx, cancel := context.WithTimeout(t.Context(), fetchTimeout)
	defer cancel()
	npm := exec.CommandContext(ctx, "npm", "install", "--prefix", home, "--ignore-scripts", "--no-audit",
		"kafkajs@"+kafkaJSVersion)
	if output, err := npm.CombinedOutput(); err != nil {
		tier.Lacks(t, tier.Program, "KafkaJS needs node and npm: %v\n%s", err, output)
	}
	return modules
}
