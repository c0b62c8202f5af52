package perf

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/apache"
	"yakt/integration/harness"
)

// cluster is three controllers with brokers that hold the replicas but are no processes.
type cluster struct {
	*apache.Controllers
	ofApache bool
	profiled bool // -pprof applies to it
	warmUp   time.Duration
	leader   string // address of the active controller
	brokers  []*harness.FakeBroker
	fleet    []*harness.FakeBroker
	reader   *apache.Broker // answers reads for Apache; nil while no row needs it
	filled   bool           // the topics of fill exist

	readerProperties []string
	registered       int32 // number of brokers that send heartbeats for a row
}

// startControllers returns a cluster without brokers.
func startControllers(b *testing.B, s system) *cluster {
	c := &cluster{Controllers: s.start(b), ofApache: s.name == "apache", profiled: s.name == systems[0].name, warmUp: s.warmUp}
	c.leader = c.Addrs[c.WaitInSync(b)]
	return c
}

// newListeningCluster is newCluster with brokers whose ports are open. Otherwise YAKt would list its active controller
// for clients, which it does not in a real cluster.
func newListeningCluster(b *testing.B, s system) *cluster {
	c := startControllers(b, s)
	c.brokers = c.startListeningBrokers(b, 101, 3)
	return c
}

// startListeningBrokers starts brokers with consecutive ids that do not fetch the log, and returns when they are unfenced.
func (c *cluster) startListeningBrokers(b *testing.B, first int32, count int) []*harness.FakeBroker {
	brokers := c.newBrokers(b, first, count)
	for _, broker := range brokers {
		broker.Strict = false
		broker.ClaimWholeLog()
		broker.Start(b)
	}
	awaitServing(b, brokers)
	return brokers
}

func newCluster(b *testing.B, s system) *cluster {
	c := startControllers(b, s)
	for id := range int32(3) {
		c.brokers = append(c.brokers, c.Login.StartFakeBrokerOf(b, c.ClusterID, 101+id, c.Addrs...))
	}
	c.leader = c.Addrs[c.WaitInSync(b)]
	return c
}

// readOn starts or stops the Apache broker that answers reads. Only rows that read have one, so
// that it takes no time from the others.
func (c *cluster) readOn(b *testing.B, reads bool) {
	switch {
	case c.ofApache && reads && c.reader == nil:
		c.reader = c.StartBroker(b, 201, c.readerProperties...)
	case !reads && c.reader != nil:
		c.reader.Stop(b)
		c.reader = nil
	}
}

// addr returns the address that answers changes, or reads.
func (c *cluster) addr(reads bool) string {
	if reads && c.reader != nil {
		return c.reader.Addr
	}
	return c.leader
}

// dial connects to the active controller.
func (c *cluster) dial(b *testing.B) *harness.Conn {
	b.Helper()
	conn, err := c.Login.Connect(b.Context(), c.leader, "perf")
	if err != nil {
		b.Fatal(err)
	}
	return conn
}

// describe returns the leader, its epoch and the end of the log. It waits for the end of an election.
func (c *cluster) describe(b *testing.B) (p kmsg.DescribeQuorumResponseTopicPartition) {
	b.Helper()
	harness.Eventually(b, time.Minute, "an active controller", func() (err error) {
		p, err = c.Describe(b.Context())
		return err
	})
	return p
}

// findLeader updates the address of the active controller.
func (c *cluster) findLeader(b *testing.B) { c.leader = c.Addrs[c.describe(b).LeaderID-1] }

// cpuTime returns the processor time that all nodes have used so far.
func (c *cluster) cpuTime(b *testing.B) time.Duration {
	b.Helper()
	var sum time.Duration
	for _, p := range c.processes() {
		used, err := p.CPUTime()
		if err != nil {
			b.Fatal(err)
		}
		sum += used
	}
	return sum
}

// processes returns those of the controllers, and that of the broker which answers reads.
func (c *cluster) processes() (all []*harness.Process) {
	for i := range c.Addrs {
		all = append(all, c.Process(i))
	}
	if c.reader != nil {
		all = append(all, c.reader.Process())
	}
	return all
}

// peakResidentBytes returns the most memory that one of the controllers has had.
func (c *cluster) peakResidentBytes(b *testing.B) (highest int64) {
	b.Helper()
	for i := range c.Addrs {
		peak, err := c.Process(i).PeakResidentBytes()
		if err != nil {
			b.Fatal(err)
		}
		highest = max(highest, peak)
	}
	return highest
}
