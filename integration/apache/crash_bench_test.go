package apache

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
)

const (
	crashTopic      = "crash"
	crashPartitions = 6
	// neighbourTopic has two replicas, and no producer.
	neighbourTopic = "two-replicas"
	// defaultSession is broker.session.timeout.ms. Without racks, one broker is fenced early in it.
	defaultSession = 9 * time.Second
)

// BenchmarkBrokerCrash ends one of three brokers with kill -9 in each iteration, and starts it
// again. A producer sends 100 records a second meanwhile, with acks=all. It reports the longest wait
// for an acknowledgement, and fails if an acknowledged record is lost. The brokers have the
// default settings, and then the recommended ones. Each producer has a cluster of its own, because
// the load of three would take the brokers' cores. Use -benchtime 9x.
//
// In the runs "two-replicas", the brokers also have a topic with two replicas. It makes each early fencing partial, so
// the partitions that the killed broker has followed get a new leader epoch.
//
// The brokers run without the JVM's optimizing compiler. With YAKt, most of the wait is the exit of the killed JVM and the
// work of the new leaders.
func BenchmarkBrokerCrash(b *testing.B) {
	var table timeTable
	defer table.print("stall of a producer")
	compare := func(client string, setup crashSetup) {
		for _, system := range comparedSystems {
			b.Run(client+"/"+setup.name+"/"+system.name, func(b *testing.B) {
				waits := crashBrokers(b, system.start(b), client, setup)
				table.add(b, client+", "+setup.description, system.name, waits)
			})
		}
	}
	for _, client := range slices.Sorted(maps.Keys(producers)) {
		for _, setup := range crashSetups {
			compare(client, setup)
			if testing.Short() {
				return
			}
		}
	}
}

// crashSetup is a cluster in which BenchmarkBrokerCrash runs.
type crashSetup struct {
	name, description string
	properties        []string
	hasNeighbourTopic bool
}

var crashSetups = []crashSetup{
	{name: "default", description: "brokers with default settings"},
	{name: "two-replicas", description: "the same beside a topic with two replicas", hasNeighbourTopic: true},
	{name: "recommended", description: "brokers with recommended settings", properties: recommended},
}

// producers start a client that writes to crashTopic.
var producers = map[string]func(b *testing.B, brokers []string) *acknowledgements{
	"java": func(b *testing.B, brokers []string) *acknowledgements {
		return startJavaProducer(b, brokers, crashTopic, crashPartitions)
	},
	"franz-go": func(b *testing.B, brokers []string) *acknowledgements {
		return startGoProducer(b, brokers, crashTopic, crashPartitions)
	},
	"franz-go-short-back-off": func(b *testing.B, brokers []string) *acknowledgements {
		return startGoProducer(b, brokers, crashTopic, crashPartitions, kgo.MetadataMinAge(50*time.Millisecond),
			kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }))
	},
}

// recommended are the settings for followers that YAKt prints.
var recommended = []string{"replica.fetch.backoff.ms=50", "replica.fetch.wait.max.ms=100"}

// BenchmarkIdleFollowers measures what the recommended settings cost three idle brokers with 1,000
// partitions of three replicas. Both clusters run at the same time. Each iteration is a second.
func BenchmarkIdleFollowers(b *testing.B) {
	clusters := map[string][]*Broker{}
	for name, properties := range map[string][]string{"default": nil, "recommended": recommended} {
		brokers, admin := startThreeBrokers(b, StartYaktControllers(b), properties)
		if _, err := admin.CreateTopic(b.Context(), size[int32](1000, 10), 3, nil, "idle"); err != nil {
			b.Fatal(err)
		}
		clusters[name] = brokers
	}
	<-time.After(size(time.Minute, time.Second)) // the brokers create their logs, and the JVMs compile
	used := map[string]time.Duration{}
	count := func(sign time.Duration) {
		for name, brokers := range clusters {
			for _, broker := range brokers {
				cpu, err := broker.Process().CPUTime()
				if err != nil {
					b.Fatal(err)
				}
				used[name] += sign * cpu
			}
		}
	}
	count(-1)
	for b.Loop() {
		<-time.After(time.Second)
	}
	count(1)
	for name, cpu := range used {
		b.ReportMetric(100*cpu.Seconds()/b.Elapsed().Seconds()/3, "%core/broker-"+name)
	}
}

// startThreeBrokers returns brokers that serve, and a client of all.
func startThreeBrokers(b *testing.B, c *Controllers, properties []string) (brokers []*Broker, _ *kadm.Client) {
	c.WaitInSync(b)
	var addrs []string
	for i := range int32(3) {
		brokers = append(brokers, c.StartBroker(b, 101+i, properties...))
		addrs = append(addrs, brokers[i].Addr)
	}
	for _, broker := range brokers {
		broker.WaitServing(b)
	}
	return brokers, kadm.NewClient(brokers[0].Client(b, kgo.SeedBrokers(addrs...)))
}

// crashBrokers returns the client's longest wait in each iteration.
func crashBrokers(b *testing.B, c *Controllers, client string, setup crashSetup) (waits []time.Duration) {
	c.jvm = []string{shortLivedFlags} // the compilers of restarted brokers would take both cores
	brokers, admin := startThreeBrokers(b, c, setup.properties)
	replicas := map[string]int16{crashTopic: 3}
	if setup.hasNeighbourTopic {
		replicas[neighbourTopic] = 2
	}
	for topic, factor := range replicas {
		if _, err := admin.CreateTopic(b.Context(), crashPartitions, factor, nil, topic); err != nil {
			b.Fatal(err)
		}
	}
	producer := producers[client](b, []string{brokers[0].Addr, brokers[1].Addr, brokers[2].Addr})
	for n := 0; b.Loop(); n++ {
		restoreLeaders(b, admin, slices.Collect(maps.Keys(replicas))...)
		producer.awaitMore(b, 600) // franz-go looks for new leaders at most every five seconds
		victim, session := brokers[n%len(brokers)], time.After(defaultSession)
		victim.Kill()
		waits = append(waits, producer.awaitMore(b, 200).Round(time.Millisecond))
		victim.Start(b)
		waitStarted(b, victim.Process())
		<-session
	}
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	producer.checkStored(ctx, b, brokers[0].Client(b, kgo.ConsumeTopics(crashTopic)))
	return waits
}

// restoreLeaders waits until all replicas are in sync, and the preferred ones lead.
func restoreLeaders(b *testing.B, admin *kadm.Client, topics ...string) {
	harness.Eventually(b, runningTimeout, "preferred leaders", func() error {
		all, err := admin.ListTopics(b.Context(), topics...)
		all.EachPartition(func(p kadm.PartitionDetail) {
			if err == nil && (len(p.ISR) < len(p.Replicas) || p.Leader != p.Replicas[0]) {
				err = fmt.Errorf("%+v", p)
			}
		})
		if err != nil {
			admin.ElectLeaders(b.Context(), kadm.ElectPreferredReplica, all.TopicsSet())
		}
		return err
	})
}

// acknowledgements follows a producer of numbered records.
type acknowledgements struct {
	lines    func() string // new ones, in the form of testdata/Producer.java
	has      map[int]bool
	complete int // all records below this number are acknowledged
	highest  int
	longest  time.Duration
	waits    []time.Duration
}

func (a *acknowledgements) read(b testing.TB) {
	for line := range strings.Lines(a.lines()) {
		var n, micros int
		if _, err := fmt.Sscanf(line, "acknowledged %d %d", &n, &micros); err == nil {
			a.has[n], a.highest = true, max(a.highest, n)
			wait := time.Duration(micros) * time.Microsecond
			a.longest, a.waits = max(a.longest, wait), append(a.waits, wait)
		} else if strings.HasPrefix(line, "failed") {
			b.Fatal(line)
		}
	}
	for a.has[a.complete] {
		a.complete++
	}
}

// awaitMore waits until this many further records are acknowledged, with all before them. It
// returns the longest wait since the previous call.
func (a *acknowledgements) awaitMore(b testing.TB, n int) time.Duration {
	a.read(b)
	enough := a.highest + n
	harness.Eventually(b, 2*time.Minute, "acknowledgements", func() error {
		if a.read(b); a.complete < enough {
			return fmt.Errorf("%d of %d", a.complete, enough)
		}
		return nil
	})
	longest := a.longest
	a.longest = 0
	return longest
}

// checkStored consumes until it has each acknowledged record.
func (a *acknowledgements) checkStored(ctx context.Context, b testing.TB, client *kgo.Client) {
	for len(a.has) > 0 {
		for r := range client.PollFetches(ctx).RecordsAll() {
			if n, err := strconv.Atoi(string(r.Value)); err == nil {
				delete(a.has, n)
			}
		}
		if ctx.Err() != nil {
			b.Fatalf("%d acknowledged records are lost", len(a.has))
		}
	}
}

func startJavaProducer(b testing.TB, brokers []string, topic string, partitions int) *acknowledgements {
	cmd := java(b, Current, toolHeap, "error", logToStderr, shortLivedFlags, filepath.Join("testdata", "Producer.java"),
		strings.Join(brokers, ","), topic, strconv.Itoa(partitions))
	output, read := harness.StartProcess(b, "Java producer", cmd).Output(), 0
	return &acknowledgements{has: map[int]bool{}, lines: func() string {
		text := output.Since(read)
		text = text[:strings.LastIndexByte(text, '\n')+1]
		read += len(text)
		return text
	}}
}

func startGoProducer(b testing.TB, brokers []string, topic string, partitions int, options ...kgo.Opt) *acknowledgements {
	client, err := kgo.NewClient(
		append(options, kgo.SeedBrokers(brokers...), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(client.Close)
	results, ctx := make(chan string, 100_000), b.Context()
	go func() {
		pace := time.NewTicker(10 * time.Millisecond)
		defer pace.Stop()
		for n := 0; ctx.Err() == nil; n++ {
			began := <-pace.C
			record := &kgo.Record{Topic: topic, Partition: int32(n % partitions), Value: fmt.Append(nil, n)}
			client.Produce(ctx, record, func(_ *kgo.Record, err error) {
				if err != nil {
					results <- fmt.Sprintln("failed", err)
					return
				}
				results <- fmt.Sprintln("acknowledged", n, time.Since(began).Microseconds())
			})
		}
	}()
	return &acknowledgements{has: map[int]bool{}, lines: func() string {
		var text strings.Builder
		for range len(results) {
			text.WriteString(<-results)
		}
		return text.String()
	}}
}
