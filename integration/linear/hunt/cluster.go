//go:build linux

package hunt

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"yakt/integration/apache"
	"yakt/integration/harness"
)

const (
	clusterID = "HuntedClusterAAAAAAAAA"
	// startLimit is for five JVMs on a busy machine.
	startLimit = 3 * time.Minute
)

// cluster has three controllers, a spare machine for the copy of each, two brokers, and clients. It
// lasts for some rounds, or until a finding. Only the test's goroutine causes faults.
type cluster struct {
	*hunt
	t       *testing.T
	logs    string // a directory
	network *harness.Network
	names   *nameServer

	controllers, spares, brokers []*machine

	// ctx ends at the first finding, which is its cause.
	ctx        context.Context
	found      context.CancelCauseFunc
	background sync.WaitGroup
	ledger     *ledger
	records    *records

	calmSince moment // no fault has been in force since then
	diary     diary
}

// moment is a reading of the watch.
type moment struct{ at, stalls time.Duration }

func (c *cluster) moment() moment { return moment{c.now(), c.stalls()} }

// newCluster prepares the machines. Their logs are complete once the test has ended.
func newCluster(t *testing.T, h *hunt, logs string) *cluster {
	c := &cluster{hunt: h, t: t, logs: logs, ledger: newLedger(), calmSince: moment{h.now(), h.stalls()}}
	c.ctx, c.found = context.WithCancelCause(t.Context())
	var err error
	c.diary.file, err = os.Create(filepath.Join(logs, "hunt.log"))
	c.must(err)
	t.Cleanup(func() { c.diary.file.Close() })
	c.network, err = harness.StartNetwork(t, 6)
	c.must(err)
	for i := range 3 {
		c.controllers = append(c.controllers, c.newMachine("c", i+1, i))
		c.spares = append(c.spares, c.newMachine("s", i+1, i+3))
	}
	c.brokers = []*machine{c.newMachine("b", 101, -1), c.newMachine("b", 102, -1)}
	for _, m := range c.servers() {
		m.voters = c.controllers
	}
	c.names, err = startNameServer(c.network.Outside(), slices.Concat(c.controllers, c.spares))
	c.must(err)
	t.Cleanup(func() { c.names.conn.Close() })
	c.must(os.WriteFile(h.resolvConf, []byte("nameserver "+c.network.Outside()+"\n"), 0o644))
	return c
}

func (c *cluster) newMachine(prefix string, id, host int) *machine {
	m := &machine{name: fmt.Sprint(prefix, id), id: int32(id), host: host, dir: harness.TempDir(c.t)}
	var err error
	m.journal, err = openJournal(filepath.Join(c.logs, m.name+".log"), c.now)
	c.must(err)
	c.t.Cleanup(func() { c.must(m.journal.close()) })
	c.must(os.Mkdir(m.volume(), 0o755))
	c.must(syscall.Mount("volume", m.volume(), "tmpfs", 0, fmt.Sprint("size=", volumeSize)))
	c.t.Cleanup(func() { c.must(syscall.Unmount(m.volume(), syscall.MNT_DETACH)) })
	if m.isBroker() {
		m.setAddress(fmt.Sprintf("%s:%d", c.network.Outside(), 9000+id))
		return m
	}
	m.setAddress(c.network.Addr(host))
	m.settings = settings{program: c.Programs.Yakt, sends: password, expects: password}
	m.disk, m.clock = c.disks[host], harness.WallClock(filepath.Join(m.dir, "clock"))
	c.must(m.clock.Set(0))
	return m
}

// servers returns the controllers and the brokers.
func (c *cluster) servers() []*machine { return slices.Concat(c.controllers, c.brokers) }

// boot starts the servers and the clients, and returns when everything works.
func (c *cluster) boot() error {
	for _, m := range c.servers() {
		if m.isBroker() { // this saves the start of a JVM
			identity := fmt.Sprintf("version=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=Directory%[2]dAAAAAAAAAA\n", clusterID, m.id)
			c.must(os.Mkdir(m.data(), 0o755))
			c.must(os.WriteFile(filepath.Join(m.data(), "meta.properties"), []byte(identity), 0o644))
		} else if c.Apache {
			c.must(m.configure())
			apache.Format(c.t, clusterID, m.file())
		}
	}
	for _, m := range c.servers() {
		c.start(m)
	}
	if err := c.await(startLimit, demand{recovers, c.createFixedTopics}); err != nil {
		return err
	}
	for _, m := range c.servers() {
		c.background.Go(func() { c.write(m) })
		c.background.Go(func() { c.read(m) })
	}
	c.startProducer()
	return c.settle(startLimit)
}

// start starts the process of a machine with its present settings, and does not wait.
func (c *cluster) start(m *machine) {
	c.note("%v starts at %v", m, m.address())
	m.stopped, m.startedAt = false, c.now()
	c.must(m.configure())
	if m.isBroker() {
		// With the JVM's cache of names, each new IP address would be stale DNS for brokers.
		cmd := apache.ServerCommand(c.t, m.file(), "-Dsun.net.inetaddr.ttl=0", "-Dsun.net.inetaddr.negative.ttl=0")
		cmd.Stdout, cmd.Stderr = m.journal.pipe, m.journal.pipe
		m.process = harness.StartProcess(c.t, m.name, cmd)
		return
	}
	words := []string{m.program, "server", "--config", m.file(), "--cluster-id", clusterID}
	if c.Apache {
		words = append([]string{"env", "LD_PRELOAD=" + c.Programs.ClockLibrary}, apache.ServerCommand(c.t, m.file()).Args...)
	}
	cmd := c.network.Command(m.host, words...)
	cmd.Env = append(os.Environ(), m.clock.Variable())
	cmd.Stdout, cmd.Stderr = m.journal.pipe, m.journal.pipe
	m.process = m.disk.StartProcess(c.t, m.name, cmd)
}

func (c *cluster) renumber(m *machine) {
	c.must(c.network.Renumber(m.host))
	m.setAddress(c.network.Addr(m.host))
	m.movedAt = c.now()
}

// leader returns the controller that has acknowledged the latest change.
func (c *cluster) leader() *machine { return c.ledger.latest(c.controllers).by }

// pass lets some time pass. It returns a finding of the clients early.
func (c *cluster) pass(d time.Duration) error {
	for end := c.now() + d; c.now() < end && c.ctx.Err() == nil; {
		harness.Pause(c.ctx, end-c.now())
	}
	return context.Cause(c.ctx)
}

// note adds a line to the diary.
func (c *cluster) note(format string, args ...any) {
	c.diary.add(entry{c.now(), fmt.Sprintf(format, args...)})
}

// must ends the hunt after an error of its own.
func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// inspect adds to the logs what each of YAKt's nodes says about the cluster, and the stacks of all
// controllers.
func (c *cluster) inspect() {
	var asking sync.WaitGroup
	for _, m := range c.controllers {
		for _, path := range []string{"/readyz", "/v1/health"} {
			asking.Go(func() {
				if !c.Apache {
					body, err := m.get(c.t.Context(), path)
					c.note("%v answers %s with %s (%v)", m, path, strings.Join(strings.Fields(string(body)), " "), err)
				}
			})
		}
	}
	asking.Wait()
	for _, m := range c.controllers {
		m.journal.resume()
		m.process.Signal(syscall.SIGQUIT) // fails if it has ended
	}
	for _, m := range c.controllers {
		m.process.Wait(time.Second)
	}
}
