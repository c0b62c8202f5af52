//go:build linux

package hunt

import (
	"context"
	"sync"
	"time"

	"yakt/integration/harness"
)

// rewind puts a node's volume back to its snapshot. If the others commit a change while it is down,
// both have everything that it forgets. Otherwise the promises about data do not hold.
func (c *cluster) rewind(m *machine) (end func()) {
	m.kill()
	if c.await(10*time.Second, c.changeSucceeds(c.now())) != nil {
		c.logEvent("%v may have been needed for changes that it now forgets", m)
		c.ledger.forgive(m.snapshotAt)
	}
	c.must(m.restore(m))
	c.start(m)
	return func() {}
}

// runCopies starts the snapshots of some nodes on their spare machines, whose files list the given
// controllers. Clients write to the copies, and an operator restarts them in turn.
func (c *cluster) runCopies(listed []*machine, originals ...*machine) (end func()) {
	ctx, cancel := context.WithCancel(c.ctx)
	var working sync.WaitGroup
	var started []*machine
	later := c.ledger.latest(c.controllers)
	for _, original := range originals {
		m := c.spares[original.host]
		m.listed = listed
		c.must(m.restore(original))
		c.start(m)
		started = append(started, m)
		working.Go(func() { c.useCopy(ctx, m, later) })
	}
	working.Go(func() {
		for i := 0; ; i++ {
			m := started[i%len(started)]
			harness.Pause(ctx, c.lifeOfCopy(len(started)))
			if ctx.Err() != nil {
				return
			}
			c.restart(m, func() { harness.Pause(ctx, 2*time.Second) })
		}
	})
	c.background.Go(working.Wait)
	c.tally.apply(copiesStayApart)

	return func() {
		cancel()
		working.Wait()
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
