package apache

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/yakttest"
)

// BenchmarkLocalCluster compares three real brokers of yakttest, which are those of `yakt dev`, with three combined nodes
// that are formatted and started with Kafka's defaults. Each iteration runs the same test on all: it starts the cluster,
// reads a first message with a group, kills the partition's leader, and reads a second one. Use -benchtime 3x.
//
// It fails if YAKt needs more than a quarter of Apache's time, or more than half for a machine's first start.
func BenchmarkLocalCluster(b *testing.B) {
	options := yakttest.Options{RealBrokers: true, Kafka: LibsFor(b, Current), Binary: harness.Binary(b)}
	startYakt := func(t testing.TB) localCluster {
		cluster := yakttest.Start(t, options)
		return localCluster{addrs: cluster.Addrs(), kill: cluster.Kill}
	}

	var combined, first, later []localRun
	for b.Loop() {
		combined = append(combined, runCrashTest(b, startCombinedWithDefaults))
		b.Setenv("XDG_CACHE_HOME", b.TempDir())
		first = append(first, runCrashTest(b, startYakt))
		later = append(later, runCrashTest(b, startYakt))
	}

	fmt.Println("| medians | first message of a group | its CPU time | from the crash to the next message | whole crash test | memory |")
	fmt.Println("| --- | --- | --- | --- | --- | --- |")
	base := summarize("three combined Apache nodes", combined)
	cold := summarize("YAKt, first start on a machine", first)
	warm := summarize("YAKt", later)
	for unit, c := range map[string]struct{ share, limit float64 }{
		"first-start/apache": {cold.ready / base.ready, 0.5},
		"start/apache":       {warm.ready / base.ready, 0.25},
		"crash-test/apache":  {warm.total / base.total, 0.25},
	} {
		b.ReportMetric(c.share, unit)
		if c.share > c.limit && !testing.Short() { // The soak asserts no durations.
			b.Errorf("%s is %.2f, want at most %.2f", unit, c.share, c.limit)
		}
	}
}

var previousDev = flag.String("previous-dev", "", "the `program` that BenchmarkLocalStart compares with (default: the previous release)")

// BenchmarkLocalStart times `yakt dev` until it is ready, in turns: of the previous release, of the working tree, and with TLS
// and a user. Use -benchtime 5x.
//
// It fails if the start has become slower, or if TLS and the user add more than a half.
func BenchmarkLocalStart(b *testing.B) {
	const noise = 1.08 // Two equal builds differ by that much.
	today, previous := harness.Binary(b), *previousDev
	if previous == "" {
		previous = harness.BinaryOf(b, harness.PreviousRelease())
	}
	b.Setenv("KAFKA_HOME", LibsFor(b, Current))
	b.Setenv("XDG_CACHE_HOME", b.TempDir())
	withSecurity := []string{"--tls", "server", "--user", "alice=secret"}
	timeDevStart(b, today) // These three fill the cache of classes.
	timeDevStart(b, today, withSecurity...)
	timeDevStart(b, previous)

	var before, plain, secured []localRun
	for b.Loop() {
		before = append(before, timeDevStart(b, previous))
		plain = append(plain, timeDevStart(b, today))
		secured = append(secured, timeDevStart(b, today, withSecurity...))
	}

	fmt.Println("| medians | until it is ready | its CPU time |")
	fmt.Println("| --- | --- | --- |")
	row := func(name string, runs []localRun) localRun {
		m := mediansOf(runs)
		fmt.Printf("| %s | %.1f s | %.1f s |\n", name, m.ready, m.cpu)
		return m
	}
	old, usual, withTLS := row("the previous release", before), row("defaults", plain), row("TLS and a user", secured)
	for unit, c := range map[string]struct{ share, limit float64 }{
		"start/previous":     {usual.ready / old.ready, noise},
		"start-cpu/previous": {usual.cpu / old.cpu, noise},
		"tls/start":          {withTLS.ready / usual.ready, 1.5},
		"tls-cpu/start-cpu":  {withTLS.cpu / usual.cpu, 1.5},
	} {
		b.ReportMetric(c.share, unit)
		if c.share > c.limit && !testing.Short() {
			b.Errorf("%s is %.2f, want at most %.2f", unit, c.share, c.limit)
		}
	}
}

// timeDevStart starts a new cluster with `yakt dev`, and stops it once it is ready.
func timeDevStart(b *testing.B, program string, args ...string) (run localRun) {
	t := &scope{TB: b}
	defer t.close()
	ctx, cancel := context.WithTimeout(b.Context(), 10*time.Minute)
	defer cancel()
	common := []string{"dev", "-d", harness.TempDir(t), "--port", "0", "--controller-port", "0"}
	cpuBefore, _ := usageOfChildren()
	startedAt := time.Now()

	dev := harness.StartProcess(t, "yakt dev", exec.Command(program, append(common, args...)...))
	if err := dev.Output().WaitFor(ctx, func(text string) bool { return strings.Contains(text, "  bootstrap ") }); err != nil {
		b.Fatalf("%v\n%s", err, dev.Output())
	}
	run.ready = time.Since(startedAt).Seconds()
	run.cpu, run.memory = usageOfChildren()
	run.cpu -= cpuBefore
	if err := dev.Stop(10 * time.Minute); err != nil {
		b.Fatal(err)
	}
	return run
}

type localCluster struct {
	addrs []string
	kill  func(id int32)
}

// localRun has the figures of one crash test, in seconds and MiB. cpu and memory are those at the first message.
type localRun struct{ ready, cpu, failover, total, memory float64 }

// summarize prints and returns the medians of some runs.
func summarize(name string, runs []localRun) localRun {
	m := mediansOf(runs)
	fmt.Printf("| %s | %.1f s | %.1f s | %.1f s | %.1f s | %.0f MiB |\n", name, m.ready, m.cpu, m.failover, m.total, m.memory)
	return m
}

func mediansOf(runs []localRun) localRun {
	medianOf := func(figure func(localRun) float64) float64 {
		var values []float64
		for _, run := range runs {
			values = append(values, figure(run))
		}
		slices.Sort(values)
		return values[len(values)/2]
	}
	return localRun{
		ready:    medianOf(func(r localRun) float64 { return r.ready }),
		cpu:      medianOf(func(r localRun) float64 { return r.cpu }),
		failover: medianOf(func(r localRun) float64 { return r.failover }),
		total:    medianOf(func(r localRun) float64 { return r.total }),
		memory:   medianOf(func(r localRun) float64 { return r.memory }),
	}
}

// scope runs the cleanups of one cluster before the next one starts.
type scope struct {
	testing.TB
	cleanups []func()
}

func (s *scope) Cleanup(f func()) { s.cleanups = append(s.cleanups, f) }

func (s *scope) close() {
	for _, cleanup := range slices.Backward(s.cleanups) {
		cleanup()
	}
}

func runCrashTest(b *testing.B, start func(testing.TB) localCluster) (run localRun) {
	t := &scope{TB: b}
	defer t.close()
	ctx, cancel := context.WithTimeout(b.Context(), 10*time.Minute)
	defer cancel()
	cpuBefore, _ := usageOfChildren()
	startedAt := time.Now()

	cluster := start(t)
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.addrs...), kgo.DefaultProduceTopic("orders"), kgo.ConsumerGroup("billing"),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }),
		kgo.UnknownTopicRetries(-1))
	if err != nil {
		b.Fatal(err)
	}
	t.Cleanup(client.Close)
	admin := kadm.NewClient(client)
	harness.Eventually(t, 10*time.Minute, "create a topic", func() error {
		_, err := admin.CreateTopic(ctx, 1, 3, map[string]*string{"min.insync.replicas": new("2")}, "orders")
		if errors.Is(err, kerr.TopicAlreadyExists) {
			return nil
		}
		return err
	})
	client.AddConsumeTopics("orders")
	sendAndReceive := func(value string) {
		if err := client.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr(); err != nil {
			b.Fatal(err)
		}
		for !slices.ContainsFunc(client.PollFetches(ctx).Records(), func(r *kgo.Record) bool { return string(r.Value) == value }) {
			if ctx.Err() != nil {
				b.Fatalf("the group has not read %q", value)
			}
		}
	}

	sendAndReceive("before")
	run.ready = time.Since(startedAt).Seconds()
	run.cpu, run.memory = usageOfChildren()
	run.cpu -= cpuBefore

	leader, _, err := client.PartitionLeader("orders", 0)
	if err != nil {
		b.Fatal(err)
	}
	crashedAt := time.Now()
	cluster.kill(leader)
	sendAndReceive("after")
	run.failover = time.Since(crashedAt).Seconds()
	run.total = run.ready + run.failover
	return run
}

// startCombinedWithDefaults does what Kafka's scripts do, for all three nodes at the same time.
func startCombinedWithDefaults(t testing.TB) localCluster {
	var cluster localCluster
	var controllers, voters, files []string
	for i := range 3 {
		cluster.addrs = append(cluster.addrs, harness.FreeAddr(t))
		controllers = append(controllers, harness.FreeAddr(t))
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, controllers[i]))
	}
	command := func(args ...string) *exec.Cmd {
		return plainJava(t, Current, brokerHeap, brokerLogLevel, logToStdout, slices.Concat(kafkaDefaults, args)...)
	}

	var formats, nodes []*harness.Process
	for i, addr := range cluster.addrs {
		dir := harness.TempDir(t)
		files = append(files, filepath.Join(dir, "server.properties"))
		properties := fmt.Sprintf("process.roles=broker,controller\nnode.id=%d\nlisteners=PLAINTEXT://%s,CONTROLLER://%s\n"+
			"controller.listener.names=CONTROLLER\ncontroller.quorum.voters=%s\nlog.dirs=%s\n",
			i+1, addr, controllers[i], strings.Join(voters, ","), filepath.Join(dir, "data"))
		if err := os.WriteFile(files[i], []byte(properties), 0o600); err != nil {
			t.Fatal(err)
		}
		formats = append(formats, harness.StartProcess(t, "format", command(storageTool, "format", "-t", combinedClusterID, "-c", files[i])))
	}
	for i, format := range formats {
		if err := format.Wait(toolTimeout); err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, harness.StartProcess(t, fmt.Sprint("node ", i+1), command(brokerMain, files[i])))
	}
	cluster.kill = func(id int32) { nodes[id-1].Kill() }
	return cluster
}

// usageOfChildren returns the CPU seconds of all processes that this one has started, and the MiB of those that still run.
// Memory that they share, such as a class archive, counts once (PSS).
func usageOfChildren() (cpu, memory float64) {
	var ended syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_CHILDREN, &ended)
	cpu = time.Duration(ended.Utime.Nano() + ended.Stime.Nano()).Seconds()

	for _, pid := range descendantsOf(os.Getpid()) {
		used, _ := harness.CPUTimeOf(pid)
		cpu += used.Seconds()
		rollup, _ := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
		_, rest, _ := strings.Cut(string(rollup), "\nPss:")
		var kib float64
		fmt.Sscan(rest, &kib)
		memory += kib / 1024
	}
	return cpu, memory
}

func descendantsOf(parent int) (pids []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/status")
	for _, file := range files {
		if status, _ := os.ReadFile(file); strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", parent)) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			pids = append(append(pids, pid), descendantsOf(pid)...)
		}
	}
	return pids
}
