//go:build linux

package hunt

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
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

// The hosts of the network: three controllers, a spare machine for the copy of each, and one for a
// fourth controller.
const (
	firstSpareHost = 3
	newcomerHost   = 6
	hostCount      = 7
)

// brokerCount is the least with which the default min.insync.replicas lets writes go on while a broker is down.
const brokerCount = 3

// cluster has controllers, brokers and clients. It lasts for some rounds, or until a finding. Only
// the test's goroutine causes faults.
type cluster struct {
	*hunt
	t      *testing.T
	layout layout
	// logs is the directory with the output of each server, and the diary.
	logs    string
	network *harness.Network
	names   *nameServer
	// certificates is nil without TLS.
	certificates *certificates

	// founders are the three usual controllers, and newcomer is the one that an operation may add.
	founders []*machine
	newcomer *machine
	// controllers are the founders, and the newcomer during such an operation.
	controllers []*machine
	spares      []*machine
	brokers     []*machine

	// operatorDir has the operator's backups, and the two files below.
	operatorDir string
	// commandConfig is the file with the credentials of commands.
	commandConfig string
	// operatorClock is the clock of commands. It is always right.
	operatorClock harness.WallClock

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
func newCluster(t *testing.T, h *hunt, l layout, logs string) *cluster {
	c := &cluster{hunt: h, t: t, layout: l, logs: logs, ledger: newLedger(), calmSince: moment{h.now(), h.stalls()}}
	c.ctx, c.found = context.WithCancelCause(t.Context())

	var err error
	c.diary.file, err = os.Create(filepath.Join(logs, "hunt.log"))
	c.must(err)
	t.Cleanup(func() { c.diary.file.Close() })
	c.network, err = harness.StartNetwork(t, hostCount)
	c.must(err)
	c.applyConditions()

	for i := range 3 {
		c.founders = append(c.founders, c.newController("c", i+1, i))
		c.spares = append(c.spares, c.newController("s", i+1, firstSpareHost+i))
	}
	c.newcomer = c.newController("c", 4, newcomerHost)
	c.newcomer.absent.Store(true)
	c.controllers = c.founders
	if !c.NoBrokers {
		for i := range brokerCount {
			c.brokers = append(c.brokers, c.newBroker(101+i))
		}
	}
	for _, m := range append(c.servers(), c.newcomer) {
		m.listed = c.founders
	}

	hosts := append(slices.Concat(c.founders, c.spares), c.newcomer)
	c.serveNames(hosts)
	c.handOutCredentials(hosts)
	return c
}

// applyConditions slows down the links and the disks. The disks have served the previous cluster, so each is set.
func (c *cluster) applyConditions() {
	conditions := c.layout.distance.conditions()
	for _, disk := range c.disks {
		disk.SetLatency(conditions.Fsync)
	}
	if c.layout.distance != local {
		c.must(c.network.SetLinks(conditions.Link))
	}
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
	return m
}

func (c *cluster) newBroker(id int) *machine {
	m := c.newMachine("b", id, -1)
	m.setAddress(netip.AddrPortFrom(netip.MustParseAddr(c.network.Outside()), uint16(9000+id)))

	// Formatting by hand saves the start of a JVM.
	identity := fmt.Sprintf("version=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=Directory%[2]dAAAAAAAAAA\n", clusterID, id)
	c.must(os.Mkdir(m.data(), 0o755))
	c.must(os.WriteFile(filepath.Join(m.data(), "meta.properties"), []byte(identity), 0o644))
	return m
}

func (c *cluster) newController(prefix string, id, host int) *machine {
	m := c.newMachine(prefix, id, host)
	m.settings = settings{program: c.Programs.Yakt, sends: password, expects: password}
	m.disk = c.disks[host]
	m.clock = harness.WallClock(filepath.Join(m.dir, "clock"))
	c.must(m.clock.Set(0))
	c.setPort(m, usualPort)

	if c.layout.route == viaProxy {
		m.proxy = &proxy{backend: m, spared: netip.MustParseAddr(c.network.Outside())}
		for _, port := range []uint16{usualPort, otherPort} {
			listener, err := c.network.Listen(host, port)
			c.must(err)
			c.background.Go(func() { m.proxy.serve(c.ctx, listener) })
		}
	}
	return m
}

func (c *cluster) serveNames(hosts []*machine) {
	var err error
	c.names, err = startNameServer(c.network.Outside(), hosts)
	c.must(err)
	c.t.Cleanup(func() { c.names.conn.Close() })
	c.must(os.WriteFile(c.resolvConf, []byte("nameserver "+c.network.Outside()+"\n"), 0o644))
}

// handOutCredentials equips the clients of some controllers, and the operator.
func (c *cluster) handOutCredentials(hosts []*machine) {
	if c.layout.security.usesTLS() {
		c.certificates = issueCertificates(c.t, hosts)
	}
	for _, m := range hosts {
		m.login = c.clientLogin()
	}

	c.operatorDir = harness.TempDir(c.t)
	c.commandConfig = filepath.Join(c.operatorDir, "client.properties")
	c.must(writeProperties(c.commandConfig, c.commandProperties()))
	c.operatorClock = harness.WallClock(filepath.Join(c.operatorDir, "clock"))
	c.must(c.operatorClock.Set(0))
}

// servers returns the controllers and the brokers.
func (c *cluster) servers() []*machine { return slices.Concat(c.controllers, c.brokers) }

// boot starts the servers and the clients, and returns when everything works. The controllers run an
// earlier release if its commit is given.
func (c *cluster) boot(release string) error {
	for i, m := range c.founders {
		m.founds = i == 0
		m.waits = i > 0 && c.layout.discovery == adding
		if release != "" {
			m.program = c.Programs.Releases[release]
		}
		if c.Apache {
			c.must(c.configure(m))
			apache.Format(c.t, clusterID, m.file())
		}
	}
	for _, m := range c.servers() {
		c.start(m)
	}

	for _, step := range c.firstCommands() {
		if err := c.awaitWhile(startLimit, c.checkAllRun, demand{recovers, step}); err != nil {
			return err
		}
	}
	for _, m := range append(c.servers(), c.newcomer) {
		c.background.Go(func() { c.write(m) })
		c.background.Go(func() { c.read(m) })
	}
	if len(c.brokers) > 0 {
		c.startProducer()
	}
	err := c.settle(startLimit, c.checkAllRun)

	// From now on, a node with an empty directory must not start another cluster.
	for _, m := range c.founders {
		m.founds = false
		m.waits = false
	}
	return err
}

// checkAllRun returns a violation if a server has refused to start.
func (c *cluster) checkAllRun() error {
	ended := without(c.servers(), running(c.servers())...)
	if len(ended) > 0 {
		return processesStayUp.broken("the processes of %v have ended", ended)
	}
	return nil
}

// firstCommands returns what the operator of a new cluster does, in order.
func (c *cluster) firstCommands() []func() error {
	var commands []func() error
	for _, m := range c.founders {
		if !m.waits {
			continue
		}
		address := c.listedAs(m)
		if c.layout.addsByAddress() {
			address = fmt.Sprint(m.address().Addr(), ":", m.port)
		}
		commands = append(commands, func() error { return c.addToQuorum(m, address) })
	}
	if len(c.brokers) == 0 {
		commands = append(commands, c.registerStandIn)
	}
	return append(commands, c.createFixedTopics)
}

// start starts the process of a machine with its present settings, and does not wait.
func (c *cluster) start(m *machine) {
	c.logEvent("%v starts at %v", m, m.address())
	m.stopped = false
	m.startedAt = c.now()
	c.must(c.configure(m))

	if m.isBroker() {
		// With the JVM's cache of names, each new IP address would be stale DNS for brokers.
		cmd := apache.ServerCommand(c.t, m.file(), "-Dsun.net.inetaddr.ttl=0", "-Dsun.net.inetaddr.negative.ttl=0")
		cmd.Stdout, cmd.Stderr = m.journal.pipe, m.journal.pipe
		m.process = harness.StartProcess(c.t, m.name, cmd)
		return
	}

	words := c.serverCommand(m)
	if c.Apache {
		words = append([]string{"env", "LD_PRELOAD=" + c.Programs.ClockLibrary}, apache.ServerCommand(c.t, m.file()).Args...)
	}
	cmd := c.network.Command(m.host, words...)
	cmd.Env = append(os.Environ(), m.clock.Variable())
	cmd.Stdout, cmd.Stderr = m.journal.pipe, m.journal.pipe
	m.process = m.disk.StartProcess(c.t, m.name, cmd)
}

// setPort sets the port that a controller advertises from its next start on.
func (c *cluster) setPort(m *machine, port uint16) {
	m.port = port
	if c.layout.route == viaProxy {
		port += behindProxy
	}
	ip, _ := c.network.Node(m.host)
	m.setAddress(netip.AddrPortFrom(netip.MustParseAddr(ip), port))
}

// renumber gives a controller another IP address.
func (c *cluster) renumber(m *machine) {
	c.must(c.network.Renumber(m.host))
	c.setPort(m, m.port)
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

// logEvent adds a line to the diary.
func (c *cluster) logEvent(format string, args ...any) {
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
					c.logEvent("%v answers %s with %s (%v)", m, path, oneLine(string(body)), err)
				}
			})
		}
	}
	asking.Wait()
	for _, m := range c.controllers {
		m.journal.resume()
		m.process.Signal(syscall.SIGABRT) // prints the goroutines and ends it; fails if it has ended
	}
	for _, m := range c.controllers {
		m.process.Wait(time.Second)
	}
}
