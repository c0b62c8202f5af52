//go:build linux

package hunt

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"yakt/integration/harness"
)

// These select packets, in the words of iptables.
var (
	calls    = fmt.Sprint("-p tcp --dport ", usualPort, ":", otherPort)
	newCalls = calls + " --syn"
	// Heartbeats are smaller than this, and so is about half of the ledger's changes.
	largePackets = "-m length --length 700:65535"
)

// powerCut kills all controllers at once, and starts them again.
var powerCut = newFault("power-cut", clean|harmless|atAll, (*cluster).cutPower)

var faults = []*kind{
	newFault("hung-disk", stall, breakDisk(harness.DiskFault{Delay: time.Hour})),
	newFault("crawling-disk", stall, breakDisk(harness.DiskFault{Delay: 3 * time.Second})),
	newFault("slow-disk", stall|harmless, breakDisk(harness.DiskFault{Delay: 120 * time.Millisecond})),
	newFault("read-only-disk", fatal, breakDisk(harness.DiskFault{Error: syscall.EROFS})),
	newFault("full-disk", fatal, fillDisk(0)),
	newFault("low-disk", 0, fillDisk(32<<20)), // less than YAKt's reserve

	newFault("stalled-log", stall|harmless, func(_ *cluster, m *machine) func() { return m.journal.stall() }),
	newFault("frozen-process", stall|halts, (*cluster).freeze),

	newFault("calls-out-dropped", 0, filter(calls, harness.Sent)),
	newFault("calls-in-dropped", 0, filter(calls, harness.Received)),
	newFault("new-calls-out-dropped", 0, filter(newCalls, harness.Sent)),
	newFault("new-calls-in-dropped", 0, filter(newCalls, harness.Received)),
	newFault("large-packets-dropped", 0, filter(largePackets, harness.Sent, harness.Received)),
	newFault("slow-link", 0, (*cluster).slowLink),
	newFault("network-down-for-all", siteOutage|atAll, (*cluster).separateAll),

	newFault("proxy-hangs-up-in-turn", needsProxy, func(_ *cluster, m *machine) func() {
		return m.proxy.fail(everySecondCall())
	}),
	newFault("proxy-hangs-up-at-random", needsProxy, func(_ *cluster, m *machine) func() {
		return m.proxy.fail(func(netip.Addr) bool { return rand.IntN(2) == 0 })
	}),

	newFault("dns-refused", blinds|harmless, func(c *cluster, m *machine) func() { return c.names.fail(refuses, m) }),
	newFault("dns-silent", blinds|harmless, func(c *cluster, m *machine) func() { return c.names.fail(silent, m) }),
	newFault("dns-down-for-all", blinds|harmless|siteOutage|atAll, func(c *cluster, _ *machine) func() {
		return c.names.fail(silent, c.controllers...)
	}),
	newFault("dns-stale", renumbers, func(c *cluster, m *machine) func() {
		expire := c.names.cache(m)
		c.restart(m, func() { c.renumber(m) })
		return expire
	}),
	newFault("new-ip", renumbers|routine|harmless, func(c *cluster, m *machine) func() {
		c.restart(m, func() { c.renumber(m) })
		return func() {}
	}),

	newFault("clock-ahead", jumps|harmless, setClock(time.Hour)),
	newFault("clock-behind", jumps|harmless, setClock(-time.Hour)),

	newFault("password-sent-wrong", needsPasswords|fatal, func(c *cluster, m *machine) func() {
		return c.reconfigure(m, &m.sends, "wrong")
	}),
	newFault("password-expected-wrong", needsPasswords|fatal, func(c *cluster, m *machine) func() {
		return c.reconfigure(m, &m.expects, "wrong")
	}),

	newFault("copy-with-list", copies|harmless, func(c *cluster, m *machine) func() {
		listed := slices.Clone(c.controllers)
		listed[m.host] = c.spares[m.host]
		return c.runCopies(listed, m)
	}),
	newFault("copy-without-list", copies|harmless|yaktOnly, func(c *cluster, m *machine) func() {
		return c.runCopies(nil, m)
	}),
	newFault("staging-cluster", copies|harmless|atAll, func(c *cluster, _ *machine) func() {
		return c.runCopies(c.spares, c.controllers...)
	}),
	newFault("old-volume", rewinds|harmless, (*cluster).rewind),

	release(harness.PreviousRelease()),

	newFault("killed-process", clean|halts, (*cluster).kill),
	newFault("restart", clean|routine|harmless, func(c *cluster, m *machine) func() {
		c.restart(m, func() {})
		return func() {}
	}),
	powerCut,
	newFault("blackout", clean|halts|atEveryServer, (*cluster).blackOut),
	newFault("broker-killed", clean|halts|atBroker, (*cluster).kill),
	newFault("broker-frozen", clean|halts|atBroker, (*cluster).freeze),
}

func newFault(name string, traits trait, begin func(*cluster, *machine) (end func())) *kind {
	return &kind{name: name, traits: traits, begin: begin}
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
		c.must(harness.Poll(waitTimeout, func() error { return m.leaveFree(free) }))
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

func (c *cluster) slowLink(m *machine) (end func()) {
	c.must(c.network.Slow(m.host, 200))
	return func() { c.must(c.network.Heal()) }
}

// separateAll drops all calls between controllers.
func (c *cluster) separateAll(*machine) (end func()) {
	var ends []func()
	for _, m := range c.controllers {
		ends = append(ends, filter(calls, harness.Received)(c, m))
	}
	return func() {
		for _, end := range ends {
			end()
		}
	}
}

// reconfigure restarts a node with another value for a setting, and at the end with the one that it had.
func (c *cluster) reconfigure(m *machine, setting *string, value string) (end func()) {
	before := *setting
	c.restart(m, func() { *setting = value })
	return func() { c.restart(m, func() { *setting = before }) }
}

// release returns the fault of a node that runs an earlier release.
func release(commit string) *kind {
	k := newFault("release-"+commit, released|harmless|yaktOnly, func(c *cluster, m *machine) func() {
		return c.reconfigure(m, &m.program, c.Programs.Releases[commit])
	})
	k.release = commit
	return k
}

// cutPower kills the controllers that run, and starts them again. Brokers and clients keep their power.
func (c *cluster) cutPower(*machine) (end func()) {
	powered := running(c.controllers)
	killTogether(powered)
	for _, m := range powered {
		c.start(m)
	}
	return func() {}
}

// blackOut kills all servers. They stay down until the operator starts them.
func (c *cluster) blackOut(*machine) (end func()) {
	killTogether(c.servers())
	return func() {}
}

// killTogether leaves no server the time to react to the death of another.
func killTogether(servers []*machine) {
	for _, m := range servers {
		m.process.Signal(syscall.SIGKILL) // It fails if the process has ended.
	}
	for _, m := range servers {
		m.kill()
	}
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
