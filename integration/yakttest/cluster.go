// Package yakttest runs a Kafka cluster for the tests of other modules, without Java. A cluster has one or three YAKt
// controllers, each in a process of its own, and dummy brokers. These manage topics, configs, ACLs and quotas, but store no
// messages.
//
//	cluster := yakttest.Start(t, yakttest.Options{Controllers: 3})
//	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...))
//	...
//	cluster.Kill(cluster.Leader())
//
// The package imports only the standard library. Unlike the rest of the folder integration, its exported names keep working
// in later releases. docs/testing.md shows how to import it.
package yakttest

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// Options describe a cluster. The zero value is one controller with three dummy brokers.
type Options struct {
	// Controllers is the size of the quorum: 1 or 3. Their node ids start at 1. The default is 1.
	Controllers int
	// Brokers is the number of dummy brokers, at most 1,000. Their node ids start at 101. The default is 3.
	// With more than nine, franz-go can run out of attempts when a controller is killed.
	Brokers int
	// Args are further arguments for each `yakt server`, such as "--override", "num.partitions=3". This package needs
	// the HTTP API, so they must not turn it off, or demand TLS or a login. Use Users for logins.
	Args []string
	// Binary is the path of the yakt program. By default, Start uses the program that the environment variable
	// YAKT_BINARY names, or else the one on the PATH. Otherwise it builds the program from the module yakt.
	Binary string

	// Users has the password of each user by name. If there are any, clients must log in with SCRAM-SHA-256 or
	// SCRAM-SHA-512, without TLS. The HTTP API takes the same passwords by Basic authentication.
	Users map[string]string
	// SuperUsers has the names of the Users who need no ACL.
	SuperUsers []string
	// ACLs are the cluster's first ACLs. If there are ACLs or SuperUsers, all other users may do only what an ACL allows.
	ACLs []ACL
}

const (
	defaultBrokers = 3
	// dummyCatchUp is how long a replica on a dummy broker takes to join the ISR.
	dummyCatchUp = "50ms"
)

// A Cluster is a running cluster. Its methods end the test if they fail, so call them from the test's own goroutine.
type Cluster struct {
	t testing.TB
	// controllers are sorted by id.
	controllers []*controller
	http        *http.Client
	// password is that of ownUser. It is empty if the cluster has no users.
	password string
}

// Start starts a cluster on free ports of 127.0.0.1, and returns when it accepts changes. When the test ends, the processes
// are killed and their files are deleted. If the test has failed, the ends of their logs are printed.
func Start(t testing.TB, options Options) *Cluster {
	t.Helper()
	size := cmp.Or(options.Controllers, 1)
	if size != 1 && size != 3 {
		t.Fatalf("yakttest: Options.Controllers is %d; use 1 or 3", size)
	}
	if options.Brokers < 0 {
		t.Fatalf("yakttest: Options.Brokers is %d; use a positive number", options.Brokers)
	}
	if err := options.checkSecurity(); err != nil {
		t.Fatalf("yakttest: %v", err)
	}
	binary, err := findBinary(options.Binary)
	if err != nil {
		t.Fatalf("yakttest: %v", err)
	}

	c := &Cluster{t: t, http: newHTTPClient()}
	dir := t.TempDir()
	t.Cleanup(c.stop) // It runs before the directory is deleted.

	args := []string{"--dummy-brokers", strconv.Itoa(cmp.Or(options.Brokers, defaultBrokers)), "--dummy-catch-up", dummyCatchUp}
	if len(options.Users) > 0 {
		c.password = rand.Text()
		args = append(args, options.securityArgs(c.password)...)
	}
	args = append(args, options.Args...)
	for id := int32(1); id <= int32(size); id++ {
		// The first controller creates the cluster, and each further one joins those before it.
		added := newController(id, binary, filepath.Join(dir, fmt.Sprint(id)), append(c.peersArgs(), args...))
		c.controllers = append(c.controllers, added)
		c.check(added.start())
		c.awaitQuorum()
		if id == 1 {
			c.check(c.createUsersAndACLs(added, options)) // The others then have them as soon as they have joined.
		}
	}
	c.awaitDummies()
	return c
}

// peersArgs returns the arguments with which a new controller joins the existing ones.
func (c *Cluster) peersArgs() []string {
	if len(c.controllers) == 0 {
		return nil
	}
	var peers []string
	for _, peer := range c.controllers {
		peers = append(peers, fmt.Sprintf("%d/%s", peer.id, peer.addr))
	}
	return []string{"--peers", strings.Join(peers, ",")}
}

// Addrs returns the HOST:PORT of each controller, in the order of their ids. Use them as a Kafka client's bootstrap
// servers. They also serve the HTTP API, and do not change when a controller restarts.
func (c *Cluster) Addrs() []string {
	var addrs []string
	for _, controller := range c.controllers {
		addrs = append(addrs, controller.addr)
	}
	return addrs
}

// Leader returns the id of the active controller. During a failover, it waits for the new one.
func (c *Cluster) Leader() int32 {
	c.t.Helper()
	return c.awaitQuorum().id
}

// Kill stops a controller or a broker, as a crash would.
//
// A controller's process is killed. Kill does not wait for the failover, so a client's next request meets it.
// After a standby's crash, Kill returns when its dummy brokers have moved to the other controllers.
// A dummy broker is fenced: it leaves the ISRs, and other brokers take over its partitions.
func (c *Cluster) Kill(id int32) {
	c.t.Helper()
	controller := c.controller(id)
	if controller == nil {
		c.setFenced(id, true)
		return
	}

	wasStandby := c.isStandby(controller)
	controller.kill()
	if wasStandby && c.hasMajority() {
		c.awaitDummies() // Until then, even fresh metadata would send a client to the closed port.
	}
}

// Restart starts a controller or a broker again. If it is still running, Restart kills it first.
//
// A controller keeps its address and its data. If a majority of the controllers is then running, Restart returns when they
// have all caught up. A dummy broker is unfenced, and rejoins the ISRs shortly after Restart has returned.
func (c *Cluster) Restart(id int32) {
	c.t.Helper()
	controller := c.controller(id)
	if controller == nil {
		c.setFenced(id, true)
		c.setFenced(id, false)
		return
	}

	controller.kill()
	c.check(controller.start())
	if c.hasMajority() {
		c.awaitDummies()
	}
}

// controller returns the controller with an id, or nil.
func (c *Cluster) controller(id int32) *controller {
	if id < 1 || int(id) > len(c.controllers) {
		return nil
	}
	return c.controllers[id-1]
}

func (c *Cluster) stop() {
	c.t.Helper()
	for _, controller := range c.controllers {
		controller.kill()
	}
	if !c.t.Failed() {
		return
	}
	for _, controller := range c.controllers {
		c.t.Logf("yakttest: the log of controller %d ends with:\n%s", controller.id, controller.log.tail())
	}
}

func (c *Cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatalf("yakttest: %v", err)
	}
}
