// Package yakttest runs a Kafka cluster for the tests of other modules, without Java. A cluster has one or three YAKt
// controllers, each in a process of its own, and dummy brokers. These manage topics, configs, ACLs and quotas, but store no
// messages.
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
	"maps"
	"slices"
	"testing"
	"time"
)

// Options describe a cluster. The zero value is one controller with three dummy brokers.
type Options struct {
	// Controllers is the size of the quorum: 1 or 3. Their node ids start at 1. The default is 1.
	Controllers int
	// Brokers is the number of dummy brokers, at most 1,000. Their node ids start at 101. The default is 3.
	// Use at most six in a test that kills a controller without calling Refresh.
	Brokers int
	// Args are further arguments for each `yakt server`, such as "--override", "num.partitions=3". This package needs
	// the HTTP API, so they must not turn it off, or demand TLS or a login. Use Users for logins.
	Args []string
	// Binary is the path of the yakt program. By default, Start uses the program that the environment variable
	// YAKT_BINARY names, or else the one on the PATH. Otherwise it builds the program, if your module requires the module yakt.
	Binary string

	// Users has the password of each user by name. If there are any, clients must log in with SCRAM-SHA-256 or
	// SCRAM-SHA-512, without TLS. The HTTP API takes the same passwords by Basic authentication.
	Users map[string]string
	// SuperUsers has the names of the Users who need no ACL.
	SuperUsers []string
	// ACLs are the cluster's first ACLs. If there are ACLs or SuperUsers, all other users may do only what an ACL allows.
	ACLs []ACL
}

// A Cluster is a running cluster. Its methods end the test if they fail, so call them from the test's own goroutine.
type Cluster struct {
	t     testing.TB
	nodes *nodes
	// killed has the ids of the nodes that this test has killed, and not restarted.
	killed map[int32]bool
}

func newCluster(t testing.TB, n *nodes) *Cluster {
	return &Cluster{t: t, nodes: n, killed: map[int32]bool{}}
}

// Start starts a cluster on free ports of 127.0.0.1, and returns when it accepts changes. When the test ends, the processes
// are killed and their files are deleted. If the test has failed, the ends of their logs are printed.
func Start(t testing.TB, options Options) *Cluster {
	t.Helper()
	c := newCluster(t, newNodes())
	dir := t.TempDir()

	// Cleanups run in reverse: the processes end, their complete logs are printed, and the directory is deleted.
	t.Cleanup(c.printLogsIfFailed)
	t.Cleanup(c.nodes.stop)

	c.do(func() error { return c.nodes.start(options, dir, t.Logf) })
	return c
}

// Addrs returns the HOST:PORT of each controller, in the order of their ids. Use them as a Kafka client's bootstrap
// servers. They also serve the HTTP API, and do not change when a controller restarts.
func (c *Cluster) Addrs() []string { return c.nodes.addrs() }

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

// Kill stops a controller or a broker, as a crash would.
//
// A controller's process is killed. Kill does not wait for the failover, so a client's next request meets it.
// After a standby's crash, Kill returns when its dummy brokers have moved to the other controllers.
// A dummy broker is fenced: it leaves the ISRs, and other brokers take over its partitions.
func (c *Cluster) Kill(id int32) {
	c.t.Helper()
	c.do(func() error { return c.nodes.kill(id, c.t.Logf) })
	c.killed[id] = true
}

// Restart starts a controller or a broker again. If it is still running, Restart kills it first.
//
// A controller keeps its address and its data. If a majority of the controllers is then running, Restart returns when they
// have all caught up. A dummy broker is unfenced, and rejoins the ISRs shortly after Restart has returned.
func (c *Cluster) Restart(id int32) {
	c.t.Helper()
	c.do(func() error { return c.nodes.restart(id, c.t.Logf) })
	delete(c.killed, id)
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
		c.t.Fatalf("yakttest: %v", err)
	}
}

// restartKilled restarts the nodes that the test has left killed. The controllers have the lowest ids, so the quorum is
// back before a dummy broker needs it.
func (c *Cluster) restartKilled() {
	c.t.Helper()
	for _, id := range slices.Sorted(maps.Keys(c.killed)) {
		c.Restart(id)
	}
}

func (c *Cluster) printLogsIfFailed() {
	c.t.Helper()
	if c.t.Failed() {
		c.nodes.printLogs(c.t.Logf)
	}
}
