// Package yakttest runs a Kafka cluster for the tests of other modules. A cluster has one or three YAKt controllers, each in
// a process of its own. By default its brokers are dummies, which need no Java. They manage topics, configs, ACLs and quotas,
// but store no messages. With Options.RealBrokers they are Apache's brokers.
//
//	cluster := yakttest.Start(t, yakttest.Options{Controllers: 3})
//	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...))
//	...
//	cluster.Kill(cluster.Leader())
//
// Copy this folder into your own module, and put the program yakt on the PATH. The folder needs only Go 1.23 and the standard
// library, and its exported names keep working in later releases. YAKt's docs/start/test-cluster.md has the steps.
//
// The folder contains no tests, whose imports would break your module. YAKt has them in integration/testcluster.
package yakttest

import (
	"context"
	"crypto/tls"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

// Options describe a cluster. The zero value is one controller with three dummy brokers.
type Options struct {
	// Controllers is the size of the quorum: 1 or 3. Their node ids start at 1. The default is 1.
	Controllers int
	// Brokers is the number of brokers: at most 1,000 dummies, or 20 real ones. Their node ids start at 101. The default is 3.
	// Use at most six dummies in a test that kills a controller without calling Refresh.
	Brokers int

	// RealBrokers starts Apache's brokers instead of dummies. They need Java 17 or later, and Kafka, which `yakt get-kafka` downloads.
	RealBrokers bool
	// Kafka is the version of a downloaded release, or the folder of another one or of its jars. The default is the
	// environment variable KAFKA_HOME, or else the newest downloaded release.
	Kafka string
	// BrokerProperties are further properties of each real broker, such as "auto.create.topics.enable": "false". The
	// controllers get those that they apply, such as num.partitions and min.insync.replicas.
	BrokerProperties map[string]string
	// Advertise puts something between the clients and the real brokers, such as a proxy. Each broker then gets a further
	// listener on 127.0.0.1, which no node uses. Advertise is called once for each broker before it starts, with its id and the
	// HOST:PORT of that listener. It returns the HOST:PORT that clients get, and which must lead there.
	Advertise func(broker int32, addr string) (string, error)

	// Args are further arguments for each `yakt server`, such as "--override", "num.partitions=3". This package needs
	// the HTTP API, so they must not turn it off, or demand TLS or a login. Use Users and TLS for those.
	Args []string
	// Binary is the path of the yakt program. By default, Start uses the program that the environment variable
	// YAKT_BINARY names. Without that, a copy of this package uses the one on the PATH. If you import it from the module
	// yakt instead, it builds the program of that version.
	Binary string
	// LogDir keeps the full logs of the nodes, in a new folder for each cluster. The default is the environment variable
	// YAKTTEST_LOG_DIR. Without either, the logs are deleted with the cluster.
	LogDir string

	// Users has the password of each user by name. If there are any, clients must log in with SCRAM-SHA-256 or
	// SCRAM-SHA-512. The HTTP API takes the same passwords by Basic authentication.
	Users map[string]string
	// SuperUsers has the names of the Users who need no ACL.
	SuperUsers []string
	// ACLs are the cluster's first ACLs. If there are ACLs or SuperUsers, all other users may do only what an ACL allows.
	ACLs []ACL
	// TLS creates a CA and certificates, and gives all ports TLS, also those of the HTTP API. Clients need Cluster.TLSConfig.
	TLS TLSMode
}

// A Cluster is a running cluster. Its methods end the test if they fail, so call them from the test's own goroutine.
type Cluster struct {
	t     testing.TB
	nodes *nodes
	// down has an entry for each node that this test has disturbed. It is true until the test brings the node back.
	down map[int32]bool
	// reconfigured has the ids of the brokers whose properties it has set.
	reconfigured map[int32]bool
	// logStart is where the lines of this test begin.
	logStart logPosition
	// err is the error of the last operation that has ended the test.
	err error
}

func newCluster(t testing.TB, n *nodes) *Cluster {
	return &Cluster{t: t, nodes: n, down: map[int32]bool{}, reconfigured: map[int32]bool{}}
}

// Start starts a cluster on free ports of 127.0.0.1, and returns when it accepts changes. With real brokers, producers,
// groups and transactions work by then. When the test ends, the processes are killed and their files are deleted. If the test
// has failed, the last lines that the nodes have logged during it are printed.
func Start(t testing.TB, options Options) *Cluster {
	t.Helper()
	c := newCluster(t, newNodes())
	dir := t.TempDir()

	// Cleanups run in reverse: the processes end, their complete logs are printed, and the directory is deleted.
	t.Cleanup(c.printLogsIfFailed)
	t.Cleanup(func() {
		c.nodes.stop()
		c.nodes.keepLogs(t.Logf)
	})

	c.do(func() error { return c.nodes.prepareLogDir(options, t.Name()) })
	c.do(func() error { return c.nodes.start(options, dir, t.Logf) })
	c.logStart = c.nodes.logEnd()
	return c
}

// Addrs returns the bootstrap servers for a Kafka client, as HOST:PORT in the order of their ids. These are the real brokers,
// or else the controllers. They do not change when a node restarts. With Options.Advertise, they are its results.
func (c *Cluster) Addrs() []string { return c.nodes.addrs() }

// ControllerAddrs returns the HOST:PORT of each controller, in the order of their ids. They serve the HTTP API and the
// commands of yakt.
func (c *Cluster) ControllerAddrs() []string { return c.nodes.controllerAddrs() }

// TLSConfig returns a new config with which a client trusts the cluster's CA. With MutualTLS, it also has a client
// certificate. It is nil without Options.TLS.
func (c *Cluster) TLSConfig() *tls.Config { return c.nodes.tls.Clone() }

// Leader returns the id of the active controller. During a failover, it waits for the new one.
func (c *Cluster) Leader() int32 {
	c.t.Helper()
	var leader *controller
	c.do(func() (err error) {
		leader, err = c.nodes.awaitQuorum()
		return err
	})
	return leader.id
}

// PartitionLeader returns the id of the broker that leads a partition. If that broker is down, it waits for the next one.
func (c *Cluster) PartitionLeader(topic string, partition int32) (id int32) {
	c.t.Helper()
	c.do(func() (err error) {
		id, err = c.nodes.awaitPartitionLeader(topic, partition)
		return err
	})
	return id
}

// GroupCoordinator returns the id of the real broker that coordinates a group, which need not exist yet. If that broker is
// down, it waits for the next one.
func (c *Cluster) GroupCoordinator(group string) (id int32) {
	c.t.Helper()
	c.do(func() (err error) {
		id, err = c.nodes.awaitGroupCoordinator(group)
		return err
	})
	return id
}

// AwaitISRs waits until the in-sync replicas of each partition are exactly its replicas on running brokers. While no broker
// is down, all ISRs are then complete. A frozen broker counts as down.
func (c *Cluster) AwaitISRs() {
	c.t.Helper()
	c.do(c.nodes.awaitISRs)
}

// Kill stops a controller or a broker, as a crash would.
//
// The process of a controller or a real broker is killed. Kill does not wait for the failover, so a client's next request
// meets it. After a standby's crash, Kill returns when its dummy brokers have moved to the other controllers.
// A dummy broker is fenced: it leaves the ISRs, and other brokers take over its partitions.
func (c *Cluster) Kill(id int32) {
	c.t.Helper()
	c.disturb(id)
	c.do(func() error { return c.nodes.kill(id, c.t.Logf) })
	c.down[id] = true
}

// Restart starts a controller or a broker again. If it is still running, Restart kills it first.
//
// A controller keeps its address and its data. If a majority of the controllers is then running, Restart returns when they
// have all caught up. A dummy broker is unfenced, and rejoins the ISRs shortly after Restart has returned.
// A real broker keeps its address and its data. Restart returns when it serves clients, and AwaitISRs when it has caught up.
func (c *Cluster) Restart(id int32) {
	c.t.Helper()
	c.disturb(id)
	c.do(func() error { return c.nodes.restart(id, c.t.Logf) })
	c.down[id] = false
}

// Stop gives a real broker a controlled shutdown, as SIGTERM does, and returns when its process has ended.
// It does not work on Windows.
func (c *Cluster) Stop(id int32) {
	c.t.Helper()
	c.applyToRealBroker("Stop", id)
	c.down[id] = true
}

// Freeze suspends the process of a controller or a real broker. Its connections stay open, as when a machine hangs. So a broker
// is fenced only when its session expires, and an active controller is replaced after a timeout. While a controller is
// frozen, methods such as Leader take some seconds longer. It does not work on Windows.
func (c *Cluster) Freeze(id int32) {
	c.t.Helper()
	if controller := c.nodes.controller(id); controller != nil {
		c.do(controller.freeze)
	} else {
		c.applyToRealBroker("Freeze", id)
	}
	c.down[id] = true
}

// Thaw lets a frozen controller or broker continue. For a controller, it then waits as Restart does.
func (c *Cluster) Thaw(id int32) {
	c.t.Helper()
	if controller := c.nodes.controller(id); controller != nil {
		c.do(func() error { return c.nodes.thaw(controller, c.t.Logf) })
	} else {
		c.applyToRealBroker("Thaw", id)
	}
	c.down[id] = false
}

// Wipe kills a real broker and deletes its data. Restart then starts it with an empty disk.
func (c *Cluster) Wipe(id int32) {
	c.t.Helper()
	c.applyToRealBroker("Wipe", id)
	c.down[id] = true
}

// SetProperties gives one real broker properties beyond Options.BrokerProperties, such as broker.rack. They replace those of
// an earlier call, and take effect at the broker's next Restart.
func (c *Cluster) SetProperties(id int32, properties map[string]string) {
	c.t.Helper()
	c.do(func() error {
		if err := c.nodes.checkRealBroker("SetProperties", id); err != nil {
			return err
		}
		return c.nodes.real.setProperties(id, properties)
	})
	c.reconfigured[id] = true
}

// applyToRealBroker runs the operation with the name of a method.
func (c *Cluster) applyToRealBroker(method string, id int32) {
	c.t.Helper()
	c.do(func() error {
		if err := c.nodes.checkRealBroker(method, id); err != nil {
			return err
		}
		c.disturb(id)
		return c.nodes.real.apply(strings.ToLower(method), id)
	})
}

// disturb counts a node with a process as down, before an operation that may fail after it has ended that process.
func (c *Cluster) disturb(id int32) {
	isRealBroker := c.nodes.real != nil && id >= firstBrokerID && int(id-firstBrokerID) < len(c.nodes.real.addrs)
	if isRealBroker || c.nodes.controller(id) != nil {
		c.down[id] = true
	}
}

// Refresh gives a client the present addresses of the dummy brokers, which move after Kill and Restart. It waits until they
// have stopped moving, and then calls fetchMetadata, again if that fails. With franz-go:
//
//	cluster.Refresh(func(ctx context.Context) error {
//		_, err := client.Request(ctx, kmsg.NewPtrMetadataRequest())
//		return err
//	})
//
// fetchMetadata must wait for the response, which franz-go's ForceMetadataRefresh does not. A client that learns of a move
// later closes a connection under the test's next request, and repeats a change that may have succeeded.
func (c *Cluster) Refresh(fetchMetadata func(context.Context) error) {
	c.t.Helper()
	c.do(func() error { return c.nodes.awaitDummies(c.t.Logf) })

	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	defer cancel()
	var err error
	for range refreshAttempts {
		if err = fetchMetadata(ctx); err == nil {
			return
		}
		<-time.After(refreshBackoff)
	}
	c.t.Fatalf("yakttest: the client cannot fetch the metadata: %v", err)
}

// A client may try several dummy brokers at a killed controller's address before it finds a running one.
const (
	refreshAttempts = 20
	refreshBackoff  = 100 * time.Millisecond
)

// do runs an operation on the nodes, and ends the test if it fails.
func (c *Cluster) do(operation func() error) {
	c.t.Helper()
	c.nodes.mu.Lock()
	defer c.nodes.mu.Unlock()
	if err := operation(); err != nil {
		c.err = err
		c.t.Fatalf("yakttest: %v", err)
	}
}

// restore restarts the nodes that the test has left down or with other properties. The controllers have the lowest ids, so
// the quorum is back before a broker needs it.
func (c *Cluster) restore() {
	c.t.Helper()
	for id := range c.reconfigured {
		c.SetProperties(id, nil)
		c.Kill(id) // If its properties have made it exit, the restart of any other broker would report that.
	}
	for _, id := range slices.Sorted(maps.Keys(c.down)) {
		if c.down[id] {
			c.Restart(id)
		}
	}
	if len(c.down) > 0 && c.nodes.real != nil {
		c.AwaitISRs()
	}
}

func (c *Cluster) printLogsIfFailed() {
	c.t.Helper()
	if c.t.Failed() {
		c.nodes.printLogs(c.logStart, c.t.Logf)
	}
}
