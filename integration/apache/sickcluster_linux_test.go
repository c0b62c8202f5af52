package apache

// This file has a cluster under load, and the faults that stop its writes although no broker is dead.

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const (
	// sickTimeout limits each wait for a state. It is longer than the five minutes for which a broker waits to shut down.
	sickTimeout = 6 * time.Minute

	sickTopic = "writes"
	// followedTopic has one idle partition, in which the first broker follows. It exists only with sickOptions.twoDisks.
	followedTopic = "followed"
	// The controllers have the first three network namespaces, and each broker has one of the next three.
	firstBrokerNode, sickNodes = 3, 6
	// sickPort is the port of each broker in its namespace.
	sickPort = "9092"
)

// sickReplicas has the replicas of each partition: the three brokers in every order.
var sickReplicas = [][]int32{
	{101, 102, 103}, {101, 103, 102}, {102, 101, 103}, {102, 103, 101}, {103, 101, 102}, {103, 102, 101},
}

// sickCluster has three brokers, and producers that write to each partition of a topic with min.insync.replicas=2.
type sickCluster struct {
	// balanced has the brokers. Its quorum is nil under Apache's controller.
	balanced
	network *harness.Network
	// disk is the file system of the first broker that can hang. Its metadata log is elsewhere.
	disk    string
	writers *partitionWriters
	// replicas has the replicas of each partition of sickTopic.
	replicas [][]int32
}

// sickOptions describes a sickCluster. The zero value has YAKt, and the default timeouts everywhere.
type sickOptions struct {
	apache bool
	// twoDisks gives the first broker a healthy disk for sickTopic. The disk that can hang then has only followedTopic.
	twoDisks bool
	// allClients adds a consumer and a producer with acks=1 to each partition.
	allClients bool
	// manyPartitions gives the topic so many partitions. They share two producers and a consumer group.
	manyPartitions int
	// These are further properties.
	controller, broker, producer []string
}

// replicas returns the replicas of each partition of sickTopic.
func (o sickOptions) replicas() (all [][]int32) {
	for id := range cmp.Or(o.manyPartitions, len(sickReplicas)) {
		all = append(all, sickReplicas[id%len(sickReplicas)])
	}
	return all
}

// startSickCluster returns when all replicas are in sync, and all partitions take writes. A process can have only one
// network, so the test must not be parallel.
func startSickCluster(t *testing.T, o sickOptions) *sickCluster {
	needJava(t)
	network, err := harness.StartNetwork(t, sickNodes)
	if err != nil {
		tier.Lacks(t, tier.Namespaces, "cannot give each broker its own link: %v", err)
	}
	c := &sickCluster{network: network, disk: mountOwnDisk(t), replicas: o.replicas()}
	controllers := c.startControllers(t, o)

	logDirs := []string{filepath.Join(c.disk, "data")}
	if o.twoDisks {
		logDirs = append(logDirs, harness.TempDir(t))
	}

	var addrs []string
	for i := range 3 {
		host, prefix := network.Node(firstBrokerNode + i)
		addr := net.JoinHostPort(host, sickPort)
		b := newBroker(t, Current, int32(101+i), controllers.quorum, o.broker...)
		b.Addr, b.prefix = addr, prefix
		setProperties(t, b.file, "listeners=PLAINTEXT://"+addr, "metadata.log.dir="+harness.TempDir(t))
		if i == 0 {
			setProperties(t, b.file, "log.dirs="+strings.Join(logDirs, ","))
		}
		b.formatFor(t, controllers.ClusterID)
		b.Start(t)
		c.brokers = append(c.brokers, b)
		addrs = append(addrs, addr)
	}
	for _, b := range c.brokers {
		awaitSlowStart(t, b)
	}

	c.connect(t)
	if o.twoDisks {
		c.createTopicIn(t, logDirs[0], followedTopic, [][]int32{{102, 103, 101}})
		c.createTopicIn(t, logDirs[1], sickTopic, c.replicas)
	} else {
		c.createTopic(t, sickTopic, c.replicas)
	}
	c.writers = startPartitionWriters(t, addrs, o)
	c.writers.takeFigures(t) // those of the start say nothing about a fault
	c.awaitInSync(t)
	return c
}

func (c *sickCluster) startControllers(t *testing.T, o sickOptions) *Controllers {
	if o.apache {
		// No fault concerns a controller, so one JVM is enough.
		one := Apache{Version: Current, Voters: 1, Network: c.network, JVM: []string{shortLivedFlags}, Properties: o.controller}
		controllers := one.Start(t)
		controllers.WaitInSync(t)
		return controllers
	}
	file := filepath.Join(harness.TempDir(t), "controller.properties")
	setProperties(t, file, append(o.controller, "process.roles=controller")...)
	c.q = c.network.StartQuorum(t, "--config", file)
	return controllersOf(t, c.q)
}

// createTopicIn creates a topic whose replicas on the first broker are in one of its log directories.
func (c *sickCluster) createTopicIn(t *testing.T, dir, name string, partitions [][]int32) {
	// The broker reports an error for each replica that does not exist yet, but remembers the directory.
	var replicas kadm.TopicsSet
	for id := range partitions {
		replicas.Add(name, int32(id))
	}
	c.await(t, "the broker is told the directory", func() error {
		_, err := c.admin.AlterBrokerReplicaLogDirs(t.Context(), c.brokers[0].ID, kadm.AlterReplicaLogDirsReq{dir: replicas})
		return err
	})

	c.createTopic(t, name, partitions)
	for id := range partitions {
		c.await(t, "the replica is in its directory", func() error {
			_, err := os.Stat(filepath.Join(dir, fmt.Sprint(name, "-", id)))
			return err
		})
	}
}

func (c *sickCluster) createTopic(t *testing.T, name string, partitions [][]int32) {
	topic := kmsg.CreateTopicsRequestTopic{
		Topic: name, NumPartitions: -1, ReplicationFactor: -1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new("2")}},
	}
	for id, replicas := range partitions {
		assignment := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(id), Replicas: replicas}
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, assignment)
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, topic)
	if resp, err := req.RequestWith(t.Context(), c.client); err != nil || resp.Topics[0].ErrorCode != 0 {
		t.Fatal(resp, err)
	}
}

// partitions returns the state of the topic, as the last broker knows it. Only the first broker ever gets sick.
func (c *sickCluster) partitions(t *testing.T) []kmsg.MetadataResponseTopicPartition {
	t.Helper()
	conn, err := harness.DialKafka(t.Context(), c.brokers[2].Addr, "test")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	resp, err := conn.Request(&kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: new(sickTopic)}}})
	if err != nil {
		t.Fatal(err)
	}
	partitions := resp.(*kmsg.MetadataResponse).Topics[0].Partitions
	if len(partitions) != len(c.replicas) {
		t.Fatalf("the topic has the partitions %+v", partitions)
	}
	return partitions
}

// leads reports whether a broker leads any partition.
func (c *sickCluster) leads(t *testing.T, b *Broker) bool {
	t.Helper()
	return slices.ContainsFunc(c.partitions(t), func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == b.ID })
}

// await is harness.Eventually at a pace that leaves the CPU to the brokers. A failure shows YAKt's status.
func (c *sickCluster) await(t *testing.T, name string, f func() error) {
	t.Helper()
	err := harness.Poll(sickTimeout, func() error {
		harness.Pause(t.Context(), 250*time.Millisecond)
		return f()
	})
	if err != nil && c.q != nil {
		t.Log(c.status(t))
	}
	if err != nil {
		t.Fatalf("%s: not within %v: %v", name, sickTimeout, err)
	}
}

func (c *sickCluster) awaitInSync(t *testing.T) {
	t.Helper()
	c.await(t, "all replicas are in sync", func() error {
		for _, p := range c.partitions(t) {
			if len(p.ISR) < len(p.Replicas) {
				return fmt.Errorf("partition %d has the ISR %v", p.Partition, p.ISR)
			}
		}
		return nil
	})
}

func (c *sickCluster) awaitPreferredLeaders(t *testing.T) {
	t.Helper()
	c.await(t, "the preferred replicas lead", func() error {
		for _, p := range c.partitions(t) {
			if p.Leader != c.replicas[p.Partition][0] {
				return fmt.Errorf("partition %d has the leader %d", p.Partition, p.Leader)
			}
		}
		return nil
	})
	c.awaitInSync(t)
	c.awaitWrites(t)
}

// awaitWrites waits until each partition has acknowledged a record that was sent after this call began.
func (c *sickCluster) awaitWrites(t *testing.T) {
	t.Helper()
	now := time.Now()
	c.await(t, "all partitions take writes", func() error { return c.writers.writtenSince(now) })
}

// checkNothingLost ends the load, and reads each record that was acknowledged with acks=all.
func (c *sickCluster) checkNothingLost(t *testing.T) (lostAcksOne int) {
	t.Helper()
	return c.writers.checkStored(t, c.brokers[2].Client(t, kgo.ConsumeTopics(sickTopic)))
}

// diskKeeper mounts the file system in the file $1 at $2. It thaws and unmounts it when its input ends, so also when the test
// process dies. Not even SIGKILL ends a broker that waits for a frozen file system.
const diskKeeper = `trap '' INT TERM HUP PIPE
truncate -s 2G "$1" && mkfs.ext4 -q "$1" && mount -o loop "$1" "$2" || exit
echo mounted
cat
fsfreeze --unfreeze "$2"
umount --lazy "$2"`

// mountOwnDisk returns a new file system, which the test may freeze.
func mountOwnDisk(t *testing.T) string {
	dir := harness.TempDir(t)
	keeper := exec.Command("sh", "-c", diskKeeper, "sh", filepath.Join(harness.TempDir(t), "disk"), dir)
	var problems strings.Builder
	keeper.Stderr = &problems
	input, errInput := keeper.StdinPipe()
	output, errOutput := keeper.StdoutPipe()
	if err := cmp.Or(errInput, errOutput, keeper.Start()); err != nil {
		t.Fatal(err)
	}
	unmount := sync.OnceFunc(func() {
		input.Close()
		keeper.Wait()
	})
	t.Cleanup(unmount)

	if _, err := fmt.Fscanf(output, "mounted\n"); err != nil {
		unmount()
		tier.Lacks(t, tier.Feature, "hung disks need a loop device and mkfs.ext4: %s", &problems)
	}
	return dir
}

// sickFault makes the first broker sick until heal is called.
type sickFault func(c *sickCluster, t *testing.T) (heal func())

// hangDisk blocks each write to the broker's partitions. Its metadata log and its heartbeats go on.
func (c *sickCluster) hangDisk(t *testing.T) (heal func()) {
	mustSucceed(t, exec.Command("fsfreeze", "--freeze", c.disk))
	heal = sync.OnceFunc(func() { mustSucceed(t, exec.Command("fsfreeze", "--unfreeze", c.disk)) })
	t.Cleanup(heal)
	return heal
}

// hangDiskUnderFollower blocks only a replica fetcher of a broker with two disks. The broker's metadata stalls once the leader
// drops it from that ISR, but the partitions that it leads go on working.
func (c *sickCluster) hangDiskUnderFollower(t *testing.T) (heal func()) {
	heal = c.hangDisk(t)
	producer := c.brokers[1].Client(t, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: followedTopic}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	return heal
}

// dropFollowers loses the packets that the other brokers send to the broker's port.
func (c *sickCluster) dropFollowers(t *testing.T) (heal func()) { return c.blockFollowers(t, "DROP") }

// refuseFollowers answers those packets with a reset.
func (c *sickCluster) refuseFollowers(t *testing.T) (heal func()) {
	return c.blockFollowers(t, "REJECT --reject-with tcp-reset")
}

// blockFollowers keeps both other brokers from the broker's port, with a target of iptables. Clients and controllers still
// reach that port, and the broker still fetches from the others.
func (c *sickCluster) blockFollowers(t *testing.T, target string) (heal func()) {
	second, _ := c.network.Node(firstBrokerNode + 1)
	third, _ := c.network.Node(firstBrokerNode + 2)
	rule := fmt.Sprintf("INPUT -s %s,%s -p tcp --dport %s -j %s", second, third, sickPort, target)
	c.iptables(t, "--append %s", rule)
	return func() { c.iptables(t, "--delete %s", rule) }
}

// iptables runs that program in the network namespace of the first broker, and returns its output.
func (c *sickCluster) iptables(t *testing.T, format string, args ...any) string {
	t.Helper()
	command := "iptables --wait " + fmt.Sprintf(format, args...)
	return mustSucceed(t, c.network.Command(firstBrokerNode, strings.Fields(command)...))
}

// restartInTurn restarts each broker with SIGTERM, and waits only for its port. A restarted broker stays behind for catchUp
// after that. It returns how long each broker took to stop.
//
// Writes can pause for catchUp under any controller, without being refused: a leader's high watermark waits for a follower
// that was in sync within replica.lag.time.max.ms, as soon as that is unfenced.
func (c *sickCluster) restartInTurn(t *testing.T, catchUp time.Duration) (stops []time.Duration) {
	// The records come at 2.4 Mbit/s. A limit just above that would make the time to catch up depend on the machine's load.
	const slowKilobits, fastKilobits = 1000, 1_000_000
	var slowLinks sync.WaitGroup
	defer slowLinks.Wait()

	for i, b := range c.brokers {
		began := time.Now()
		if err := stopJVM(b.Process(), sickTimeout); err != nil {
			t.Fatalf("broker %d after SIGTERM: %v", b.ID, err)
		}
		stops = append(stops, time.Since(began).Round(time.Second))

		if err := c.network.LimitReceiving(firstBrokerNode+i, slowKilobits); err != nil {
			tier.Lacks(t, tier.Feature, "slow links need tc with tbf: %v", err)
		}
		b.Start(t)
		awaitPort(t, b.Addr)
		slowLinks.Go(func() {
			harness.Pause(t.Context(), catchUp)
			if err := c.network.LimitReceiving(firstBrokerNode+i, fastKilobits); err != nil {
				t.Error(err)
			}
		})
	}
	return stops
}

func mustSucceed(t *testing.T, cmd *exec.Cmd) (output string) {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}
