//go:build linux

package hunt

import (
	"context"
	"slices"
	"sync"
	"syscall"
	"time"

	"yakt/integration/harness"
)

// kind is a kind of fault. begin causes it, and returns the function that ends it. That function
// need not start a process which the fault has ended.
type kind struct {
	name   string
	traits trait
	begin  func(c *cluster, m *machine) (end func())
}

// trait is what the schedule and the checks know about a kind of fault.
type trait uint

const (
	harmless trait = 1 << iota // the node stays sound
	routine                    // it is no fault at all, so nobody may log an error
	stall                      // the controller is only late, so no live broker may be fenced
	clean                      // other suites cause it alone, so here it comes second
	halts                      // the process does nothing until the fault ends
	fatal                      // the process may end by itself
	blinds                     // the node cannot resolve names
	copies                     // it runs an earlier snapshot of a volume on a spare machine
	rewinds                    // it puts such a snapshot back
	released                   // it runs a released version
	jumps                      // the wall clock jumps
	yaktOnly                   // it does not apply to Apache's controllers
	atAll                      // it hits all controllers
	atBroker                   // it hits a broker
)

func (k *kind) String() string    { return k.name }
func (k *kind) is(t trait) bool   { return k.traits&t != 0 }
func (k *kind) hitsOneNode() bool { return !k.is(atAll | atBroker) }

func (k *kind) targets() []target {
	if k.hitsOneNode() {
		return []target{theLeader, aFollower}
	}
	return []target{noTarget}
}

const (
	calls    = "-p tcp --dport " + controllerPort
	newCalls = calls + " --syn"
	// Heartbeats are smaller than this, and so is about half of the ledger's changes.
	largePackets = "-m length --length 700:65535"
)

var kinds = []*kind{
	{"hung-disk", stall, breakDisk(harness.DiskFault{Delay: time.Hour})},
	{"crawling-disk", stall, breakDisk(harness.DiskFault{Delay: 3 * time.Second})},
	{"slow-disk", stall | harmless, breakDisk(harness.DiskFault{Delay: 120 * time.Millisecond})},
	{"read-only-disk", fatal, breakDisk(harness.DiskFault{Error: syscall.EROFS})},
	{"full-disk", fatal, fillDisk(0)},
	{"low-disk", 0, fillDisk(32 << 20)}, // less than YAKt's reserve

	{"stalled-log", stall | harmless, func(_ *cluster, m *machine) func() { return m.journal.stall() }},
	{"frozen-process", stall | halts, (*cluster).freeze},

	{"calls-out-dropped", 0, filter(calls, harness.Sent)},
	{"calls-in-dropped", 0, filter(calls, harness.Received)},
	{"new-calls-out-dropped", 0, filter(newCalls, harness.Sent)},
	{"new-calls-in-dropped", 0, filter(newCalls, harness.Received)},
	{"large-packets-dropped", 0, filter(largePackets, harness.Sent, harness.Received)},
	{"slow-link", 0, func(c *cluster, m *machine) func() {
		c.must(c.network.Slow(m.host, 200))
		return func() { c.must(c.network.Heal()) }
	}},

	{"dns-refused", blinds | harmless, func(c *cluster, m *machine) func() { return c.names.fail(refuses, m) }},
	{"dns-silent", blinds | harmless, func(c *cluster, m *machine) func() { return c.names.fail(silent, m) }},
	{"dns-down-for-all", blinds | harmless | atAll, func(c *cluster, _ *machine) func() {
		return c.names.fail(silent, c.controllers...)
	}},
	{"dns-stale", 0, func(c *cluster, m *machine) func() {
		expire := c.names.cache(m)
		c.restart(m, func() { c.renumber(m) })
		return expire
	}},
	{"new-ip", routine | harmless, func(c *cluster, m *machine) func() {
		c.restart(m, func() { c.renumber(m) })
		return func() {}
	}},

	{"clock-ahead", jumps | harmless, setClock(time.Hour)},
	{"clock-behind", jumps | harmless, setClock(-time.Hour)},

	{"password-sent-wrong", fatal, reconfigure(func(_ *cluster, s *settings) { s.sends = "wrong" })},
	{"password-expected-wrong", fatal, reconfigure(func(_ *cluster, s *settings) { s.expects = "wrong" })},

	{"copy-with-list", copies | harmless, func(c *cluster, m *machine) func() {
		voters := slices.Clone(c.controllers)
		voters[m.host] = c.spares[m.host]
		return c.runCopies(voters, m)
	}},
	{"copy-without-list", copies | harmless | yaktOnly, func(c *cluster, m *machine) func() { return c.runCopies(nil, m) }},
	{"staging-cluster", copies | harmless | atAll, func(c *cluster, _ *machine) func() {
		return c.runCopies(c.spares, c.controllers...)
	}},
	{"old-volume", rewinds | harmless, (*cluster).rewind},

	release("6b80c1f"),
	release("d1c5545"),

	{"killed-process", clean | halts, (*cluster).kill},
	{"restart", clean | routine | harmless, func(c *cluster, m *machine) func() {
		c.restart(m, func() {})
		return func() {}
	}},
	{"broker-killed", clean | halts | atBroker, (*cluster).kill},
	{"broker-frozen", clean | halts | atBroker, (*cluster).freeze},
}

func breakDisk(f harness.DiskFault) func(*cluster, *machine) func() {
	return func(c *cluster, m *machine) func() {
		repair := m.disk.Break(f)
		c.t.Cleanup(repair) // the next cluster gets this disk
		return repair
	}
}

func fillDisk(free uint64) func(*cluster, *machine) func() {
	return func(c *cluster, m *machine) func() {
		// The volume refuses to shrink if a file has grown in between.
		c.must(harness.Poll(patience, func() error { return m.leaveFree(free) }))
		return func() { c.must(m.leaveFree(volumeSize)) }
	}
}

// filter drops packets between a node and the other controllers. Brokers and clients still reach it.
func filter(match string, directions ...harness.Direction) func(*cluster, *machine) func() {
	return func(c *cluster, m *machine) func() {
		var ends []func() error
		for _, d := range directions {
			end, err := c.network.Filter(m.host, d, match)
			c.must(err)
			ends = append(ends, end)
		}
		return func() {
			for _, end := range ends {
				c.must(end())
			}
		}
	}
}

func setClock(ahead time.Duration) func(*cluster, *machine) func() {
	return func(c *cluster, m *machine) func() {
		c.must(m.clock.Set(ahead))
		return func() { c.must(m.clock.Set(0)) }
	}
}

// reconfigure restarts a node with other settings, and at the end with those that it had.
func reconfigure(change func(*cluster, *settings)) func(*cluster, *machine) func() {
	return func(c *cluster, m *machine) func() {
		before := m.settings
		c.restart(m, func() { change(c, &m.settings) })
		return func() { c.restart(m, func() { m.settings = before }) }
	}
}

const releasePrefix = "release-"

func release(commit string) *kind {
	run := reconfigure(func(c *cluster, s *settings) { s.program = c.Programs.Releases[commit] })
	return &kind{releasePrefix + commit, released | harmless | yaktOnly, run}
}

func (c *cluster) kill(m *machine) (end func()) {
	m.kill()
	return func() {}
}

func (c *cluster) freeze(m *machine) (end func()) {
	thaw, _ := m.process.Freeze() // fails if another fault has ended the process
	return func() { thaw() }
}

// restart stops a controller as an operator does, changes something, and starts it again.
func (c *cluster) restart(m *machine, change func()) {
	m.stop()
	change()
	c.start(m)
}

// rewind puts a node's volume back to its snapshot. If the others commit a change while it is down,
// both have everything that it forgets. Otherwise the promises about data do not hold.
func (c *cluster) rewind(m *machine) (end func()) {
	m.kill()
	if c.await(10*time.Second, c.changeSucceeds(c.now())) != nil {
		c.note("%v may have been needed for changes that it now forgets", m)
		c.ledger.forgive(m.snapshotAt)
	}
	c.must(m.restore(m))
	c.start(m)
	return func() {}
}

// runCopies starts the snapshots of some nodes on their spare machines, whose files list the given
// voters. Clients write to the copies, and an operator restarts them in turn.
func (c *cluster) runCopies(voters []*machine, originals ...*machine) (end func()) {
	ctx, cancel := context.WithCancel(c.ctx)
	var running sync.WaitGroup
	var started []*machine
	for _, original := range originals {
		m := c.spares[original.host]
		m.voters = voters
		c.must(m.restore(original))
		c.start(m)
		started = append(started, m)
		running.Go(func() { c.useCopy(ctx, m) })
	}
	running.Go(func() {
		for i := 0; ; i++ {
			m := started[i%len(started)]
			if harness.Pause(ctx, c.lifeOfCopy(len(started))); ctx.Err() != nil {
				return
			}
			c.restart(m, func() { harness.Pause(ctx, 2*time.Second) })
		}
	})
	c.background.Go(running.Wait)
	return func() {
		cancel()
		running.Wait()
		for _, m := range started {
			m.kill()
		}
	}
}

// lifeOfCopy returns the time between two restarts among n copies. A JVM needs longer to start.
func (c *cluster) lifeOfCopy(n int) time.Duration {
	if c.Apache {
		return 24 * time.Second / time.Duration(n)
	}
	return 9 * time.Second / time.Duration(n)
}
