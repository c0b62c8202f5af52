package testcluster

// This file tests `yakt dev`. It runs only on Linux, because it finds processes in /proc.

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// jvmTimeout limits each wait for JVMs, which are slow on a busy machine.
const jvmTimeout = 5 * time.Minute

// startDev starts `yakt dev` on free ports. env has further variables.
func startDev(t *testing.T, dir string, env []string, args ...string) *harness.Process {
	cmd := exec.Command(harness.Binary(t), slices.Concat([]string{"dev", "-d", dir, "--port", "0", "--controller-port", "0"}, args)...)
	cmd.Env = append(os.Environ(), env...)
	return harness.StartProcess(t, "yakt dev", cmd)
}

// awaitOutput returns a process's output once it contains a text.
func awaitOutput(t *testing.T, p *harness.Process, want string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), jvmTimeout)
	defer cancel()
	if err := p.Output().WaitFor(ctx, func(text string) bool { return strings.Contains(text, want) }); err != nil {
		t.Fatalf("the output lacks %q: %v\n%s", want, err, p.Output())
	}
	return p.Output().String()
}

// processesIn returns the command line of each process that names a directory, by its id.
func processesIn(dir string) map[int]string {
	found := map[int]string{}
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range files {
		if line, _ := os.ReadFile(file); strings.Contains(string(line), dir) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			found[pid] = strings.ReplaceAll(string(line), "\x00", " ")
		}
	}
	return found
}

// awaitBrokersIn returns the process ids of the three brokers in a directory.
func awaitBrokersIn(t *testing.T, dir string) (pids []int) {
	t.Helper()
	harness.Eventually(t, jvmTimeout, "three brokers run", func() error {
		pids = nil
		for pid, line := range processesIn(dir) {
			if strings.Contains(line, "kafka.Kafka") {
				pids = append(pids, pid)
			}
		}
		if len(pids) != 3 {
			return fmt.Errorf("they are %v", pids)
		}
		return nil
	})
	return pids
}

func expectNoProcessIn(t *testing.T, dir string) {
	t.Helper()
	err := harness.Poll(time.Minute, func() error {
		if left := processesIn(dir); len(left) > 0 {
			return fmt.Errorf("these processes are left: %.200v", left)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
		for pid := range processesIn(dir) {
			syscall.Kill(pid, syscall.SIGKILL)
		}
	}
}

// fakeKafka returns the variables for an empty release of Kafka, and for a Java whose brokers run a shell command.
func fakeKafka(t *testing.T, broker string) []string {
	home := harness.TempDir(t)
	script := "#!/bin/sh\ncase $* in *-version) echo 'openjdk version \"17\"';; *) " + broker + ";; esac\n"
	for name, text := range map[string]string{"bin/java": script, "libs/kafka_2.13-4.4.0.jar": ""} {
		path := filepath.Join(home, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return []string{"KAFKA_HOME=" + home, "JAVA_HOME=" + home, "XDG_CACHE_HOME=" + home}
}

// hangs is a broker that never gets ready. It ignores all signals that it can.
const hangs = "trap '' HUP INT TERM; sleep 600"

func TestDevNamesEachMistake(t *testing.T) {
	tier.Gate(t)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	_, port, _ := net.SplitHostPort(taken.Addr().String())
	env := fakeKafka(t, "echo 'ERROR no room for the heap'; exit 3")

	for want, c := range map[string]struct{ env, args []string }{
		"download it with `yakt get-kafka`":            {env: []string{"KAFKA_HOME="}},
		"contains no Kafka":                            {args: []string{"--kafka", t.TempDir()}},
		"has no bin/java; install Java 17":             {env: []string{"JAVA_HOME=" + t.TempDir()}},
		"port " + port + " is in use.* with --port":    {args: []string{"--port", port, "--brokers", "1"}},
		"is in use.* with --controller-port":           {args: []string{"--controller-port", port}},
		"--brokers is 0":                               {args: []string{"--brokers", "0"}},
		"--controllers is 2":                           {args: []string{"--controllers", "2"}},
		"--port is 65535; choose 1 to 65533":           {args: []string{"--port", "65535"}},
		"overlap":                                      {args: []string{"--port", "9092", "--controller-port", "9093"}},
		"not of the form KEY=VALUE":                    {args: []string{"--override", "x"}},
		"listeners cannot be set":                      {args: []string{"--override", "listeners=PLAINTEXT://:1"}},
		"(?s)controller 1 has exited.*num.partitions":  {args: []string{"--override", "num.partitions=many"}},
		`(?s)exited \(exit status 3\).*ERROR no room.`: {},
	} {
		dir := harness.TempDir(t)
		dev := startDev(t, dir, slices.Concat(env, c.env), c.args...)
		if err := dev.Wait(jvmTimeout); err == nil || !regexp.MustCompile(want).MatchString(dev.Output().String()) {
			t.Errorf("got %v, want %q:\n%s", err, want, dev.Output())
		}
		expectNoProcessIn(t, dir)
	}
}

// expectRefusal returns the output of a start that must fail with a text.
func expectRefusal(t *testing.T, dir string, env []string, want string, args ...string) string {
	t.Helper()
	dev := startDev(t, dir, env, args...)
	if err := dev.Wait(jvmTimeout); err == nil || !strings.Contains(dev.Output().String(), want) {
		t.Errorf("got %v, want %q:\n%s", err, want, dev.Output())
	}
	return dev.Output().String()
}

func TestDevRefusesToHarmAnExistingCluster(t *testing.T) {
	tier.Gate(t)
	dir, env := harness.TempDir(t), fakeKafka(t, hangs)
	refuses := func(want string, args ...string) {
		t.Helper()
		expectRefusal(t, dir, env, want, args...)
	}

	first := startDev(t, dir, env, "--controllers", "3")
	awaitBrokersIn(t, dir)
	refuses("another cluster is running")
	if err := first.Stop(jvmTimeout); err != nil {
		t.Fatalf("SIGTERM during the start: %v", err)
	}
	expectNoProcessIn(t, dir)

	refuses("start it with --controllers 3", "--controllers", "1")
	older := t.TempDir()
	if err := os.WriteFile(filepath.Join(older, "kafka_2.13-3.9.1.jar"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	refuses("which Kafka 3.9.1 does not support", "--kafka", older)
}

func TestNoProcessOutlivesDev(t *testing.T) {
	tier.Gate(t)
	killDev(t, fakeKafka(t, hangs), "Starting 3 brokers")
}

func TestNoJVMOutlivesDev(t *testing.T) {
	tier.Soak(t, "dev")
	killDev(t, []string{"KAFKA_HOME=" + apache.LibsFor(t, apache.Current)}, "  bootstrap ")
}

// killDev ends `yakt dev` with kill -9, once it has printed a text. One of its brokers is frozen.
func killDev(t *testing.T, env []string, output string) {
	dir := harness.TempDir(t)
	dev := startDev(t, dir, env)
	awaitOutput(t, dev, output)
	if err := syscall.Kill(awaitBrokersIn(t, dir)[0], syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	if err := dev.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	expectNoProcessIn(t, dir)
}

// TestDevCoversAllTopicsAndKeepsThem also shows that a second start works on other ports.
func TestDevCoversAllTopicsAndKeepsThem(t *testing.T) {
	tier.Soak(t, "dev")
	dir := filepath.Join(harness.TempDir(t), "with space, comma")
	env := []string{"KAFKA_HOME=" + apache.LibsFor(t, apache.Current)}
	ctx, cancel := context.WithTimeout(t.Context(), 3*jvmTimeout)
	defer cancel()
	connectTo := func(banner string) *kgo.Client {
		client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(harness.BannerField(banner, "bootstrap"), ",")...),
			kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("orders"), kgo.MetadataMinAge(100*time.Millisecond))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Close)
		return client
	}

	dev := startDev(t, dir, env)
	banner := awaitOutput(t, dev, "try next")
	if err := connectTo(banner).ProduceSync(ctx, kgo.StringRecord("kept")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for _, topic := range []string{"orders", "__consumer_offsets", "__transaction_state"} {
		expectCovered(t, &harness.Yakt{Addr: harness.BannerField(banner, "controller")}, topic)
	}
	if got := listenersIn(t, dir); len(got) != 4 || slices.ContainsFunc(got, leavesLoopback) {
		t.Errorf("the nodes listen on %q, want four ports of 127.0.0.1", got)
	}
	if err := dev.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	if err := dev.Wait(jvmTimeout); err != nil || len(processesIn(dir)) > 0 {
		t.Fatalf("Ctrl-C ends with %v, and leaves %.200v", err, processesIn(dir))
	}

	expectRefusal(t, dir, env, "start it with --brokers 3", "--brokers", "2")

	dev = startDev(t, dir, env)
	client := connectTo(awaitOutput(t, dev, "try next"))
	client.AddConsumeTopics("orders")
	if got := client.PollFetches(ctx).Records(); len(got) != 1 || string(got[0].Value) != "kept" {
		t.Fatalf("after the second start, the topic has %v", got)
	}

	brokers := awaitBrokersIn(t, dir)
	if maps, _ := os.ReadFile(fmt.Sprintf("/proc/%d/maps", brokers[0])); !strings.Contains(string(maps), "/yakt/classes/") {
		t.Errorf("the second start maps no class archive:\n%s", dev.Output())
	}
	syscall.Kill(brokers[0], syscall.SIGKILL)
	awaitOutput(t, dev, "has exited (signal: killed)")
	if err := client.ProduceSync(ctx, kgo.StringRecord("with two brokers")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	syscall.Kill(brokers[1], syscall.SIGKILL)
	syscall.Kill(brokers[2], syscall.SIGKILL)
	if err := dev.Wait(jvmTimeout); err == nil || len(processesIn(dir)) > 0 {
		t.Errorf("without brokers it ends with %v, and leaves %.200v", err, processesIn(dir))
	}
}

func expectCovered(t *testing.T, controller *harness.Yakt, topic string) {
	t.Helper()
	harness.Eventually(t, jvmTimeout, topic+" is covered", func() error {
		body, err := controller.Get("/v1/topics/" + topic)
		return cmp.Or(err, checkCovered(body))
	})
}

// listenersIn returns the listening sockets of the processes that name a directory, as /proc shows them.
func listenersIn(t *testing.T, dir string) (addrs []string) {
	t.Helper()
	const listening = "0A"
	for pid := range processesIn(dir) {
		owned := map[string]bool{}
		descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
		for _, descriptor := range descriptors {
			target, _ := os.Readlink(descriptor)
			owned[target] = true
		}
		tables := fmt.Sprintf("/proc/%d/net", pid) // The process may be in another namespace.
		for line := range strings.Lines(read(t, tables, "tcp") + read(t, tables, "tcp6")) {
			if columns := strings.Fields(line); columns[3] == listening && owned["socket:["+columns[9]+"]"] {
				addrs = append(addrs, columns[1])
			}
		}
	}
	return addrs
}

func leavesLoopback(addrInProc string) bool { return !strings.HasPrefix(addrInProc, "0100007F:") }
