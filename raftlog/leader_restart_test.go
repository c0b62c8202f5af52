package raftlog

import (
	"testing"
	"testing/synctest"
	"time"

	"yakt/integration/harness/tier"
)

// longTimeout is a controller.quorum.fetch.timeout.ms from the file of a real cluster. It is longer than
// cluster.elected waits, so no election in these tests comes from raft's own timer.
const longTimeout = 90 * time.Second

func withLongTimeout(config *Config) { config.LeaderTimeout = longTimeout }

// clusterWithLongTimeout returns three voters with one value in their log, and their leader.
func clusterWithLongTimeout(t *testing.T) (*cluster, *node) {
	c := emptyCluster(t, 3)
	var ups []<-chan error
	for i := range c.nodes {
		ups = append(ups, c.startListed(i, withLongTimeout))
	}
	return c, c.awaitQuorum(ups...)
}

// kill ends a node without a transfer of its leadership.
func (c *cluster) kill(i int) {
	c.net.endProcess(address(i))
	c.stop(i)
	c.net.startProcess(address(i))
}

// startAgain starts stopped nodes with a changed configuration.
func (c *cluster) startAgain(change func(*Config), nodes ...int) {
	c.t.Helper()
	for _, i := range nodes {
		n, err := c.tryStart(i, change)
		if err != nil {
			c.t.Fatal(err)
		}
		c.compare(n)
	}
}

func TestRestartedMajorityElectsDespiteALongTimeout(t *testing.T) {
	tier.Gate(t)
	for name, test := range map[string]struct {
		// The leader is 0, and its followers are 1 and 2.
		killed, started []int
		write           time.Duration
	}{
		"all":                         {killed: []int{1, 2, 0}, started: []int{0, 1, 2}},
		"all with slow disks":         {killed: []int{1, 2, 0}, started: []int{0, 1, 2}, write: 400 * time.Millisecond},
		"all but the leader":          {killed: []int{1, 2, 0}, started: []int{1, 2}},
		"beside a voter with no vote": {killed: []int{1, 0}, started: []int{1}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, l := clusterWithLongTimeout(t)
				nodes := append([]int{c.index(l)}, c.others(l)...)

				c.kill(nodes[test.killed[0]])
				l.set("a", "the first killed node lacks this")
				for _, i := range test.killed[1:] {
					c.kill(nodes[i])
				}
				time.Sleep(time.Second) // virtual

				for _, i := range test.started {
					c.startAgain(func(config *Config) {
						withLongTimeout(config)
						config.slowWrite = func() { time.Sleep(test.write) } // virtual
					}, nodes[i])
				}
				// With slow disks, a second voter may have stood too. Its term then deposes the first winner.
				next := c.elected(0, 1, 2)
				if _, err := next.takeOver(); err != nil {
					next = c.leader(0, 1, 2)
				}
				if got := next.machine.get("a"); got != "the first killed node lacks this" {
					t.Errorf("the new leader has the value %q", got)
				}
			})
		})
	}
}

func TestRestartedFollowersLeaveTheirLeaderInOffice(t *testing.T) {
	tier.Gate(t)
	for _, followers := range []int{1, 2} {
		synctest.Test(t, func(t *testing.T) {
			c, l := clusterWithLongTimeout(t)
			term, _ := l.Leading()
			restarted := c.others(l)[:followers]
			for _, i := range restarted {
				c.kill(i)
			}
			time.Sleep(20 * time.Second) // virtual; the leader backs off, so they hear nothing of it at first
			c.startAgain(withLongTimeout, restarted...)

			time.Sleep(2 * longTimeout) // virtual
			c.mustStillLead(l, term)
		})
	}
}

// TestNoEarlyElectionBesideALeaderThatIsCutOff restarts both followers, which then know no leader and are a majority.
// The leader cannot be asked, and has its lease.
func TestNoEarlyElectionBesideALeaderThatIsCutOff(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c, l := clusterWithLongTimeout(t)
		term, _ := l.Leading()
		followers := c.others(l)
		for _, i := range followers {
			c.kill(i)
		}
		c.net.isolate(address(c.index(l)), true)
		c.startAgain(withLongTimeout, followers...)

		time.Sleep(longTimeout * 3 / 4) // virtual
		c.mustStillLead(l, term)

		time.Sleep(3 * longTimeout) // virtual
		c.leader(followers...)
	})
}
