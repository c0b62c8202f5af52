package raftlog

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"yakt/integration/harness/tier"
)

// droppingConn is a connection through a proxy that may hang up at the first bytes.
type droppingConn struct {
	net.Conn
	drops   func(first []byte) bool
	decided bool
}

func (c *droppingConn) Write(b []byte) (int, error) {
	if !c.decided && c.drops(b) {
		c.Close()
		return 0, io.ErrClosedPipe
	}
	c.decided = true
	return c.Conn.Write(b)
}

// behindProxy lets a node reach an address through a proxy that drops some of the new connections.
func behindProxy(address string, drops func(first []byte) bool) func(*Config) {
	return func(config *Config) {
		dial := config.Dial
		config.Dial = func(ctx context.Context, to string) (net.Conn, error) {
			c, err := dial(ctx, to)
			if err != nil || to != address {
				return c, err
			}
			return &droppingConn{Conn: c, drops: drops}, nil
		}
	}
}

func TestDroppedConnectionsQuarantineNobody(t *testing.T) {
	tier.Gate(t)
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(1, 2))
	share := func(percent int) func([]byte) bool {
		return func([]byte) bool {
			mu.Lock()
			defer mu.Unlock()
			return random.IntN(100) < percent
		}
	}

	for name, drops := range map[string]func([]byte) bool{
		"half of them": share(50),
		"most of them": share(85),
		"all that name a process": func(first []byte) bool {
			return bytes.HasPrefix(first, []byte("YAKtraft\x02"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, _ := copiedCluster(t)
				var flaky atomic.Bool
				c.restartEach(behindProxy(address(2), func(first []byte) bool { return flaky.Load() && drops(first) }))

				flaky.Store(true)
				time.Sleep(2 * time.Minute) // virtual
				c.nodes[0].set("a", "2")
				c.converge() // over the connections that were open before
				flaky.Store(false)

				c.mustNotBeQuarantined(0, 1, 2)
				c.crash(0)
				c.leader(1, 2).set("a", "3")
			})
		})
	}
}

// wrongReason is what release 4171c717 stores after a broken handshake.
const wrongReason = "it is a copy: the controllers [1 2] reach another process with its ids at node3:9093. " +
	"A copy needs addresses of its own"

// readmit does what `yakt quorum readmit` does for the node that listens at an address.
func (c *cluster) readmit(node int32, address string) error {
	conn, err := c.net.dialer("operator")(c.t.Context(), address)
	if err != nil {
		c.t.Fatal(err)
	}
	defer conn.Close()
	return AskReadmit(conn, node)
}

// TestOnlyAnOperatorEndsAWrongQuarantine has two such voters, so no leader can help.
func TestOnlyAnOperatorEndsAWrongQuarantine(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		for _, i := range []int{1, 2} {
			contactNode{c.nodes[i].Log}.Quarantine(wrongReason)
		}
		c.stop(2)
		c.join(2)
		time.Sleep(time.Minute) // virtual
		if c.nodes[1].QuarantineReason() == "" || c.nodes[2].QuarantineReason() == "" {
			t.Fatal("a quarantine has ended by itself")
		}

		if err := errors.Join(c.readmit(2, address(1)), c.readmit(3, address(2))); err != nil {
			t.Fatal(err)
		}
		c.mustWrite("2")
		c.converge()

		c.stop(2)
		c.join(2)
		c.crash(0)
		c.mustWrite("3")
		c.mustNotBeQuarantined(1, 2)
	})
}

// TestACLsReadmitNobody has a caller whom only the node's own ACLs allow, and those may be outdated.
func TestACLsReadmitNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		c.stop(2)
		n := c.moveTo(2, address(2), func(config *Config) {
			config.Sender = func(net.Conn) Sender { return Sender{Operator: true} }
		})
		contactNode{n.Log}.Quarantine(wrongReason)

		if err := c.readmit(3, address(2)); !mentions(err, "super user") || n.QuarantineReason() == "" {
			t.Errorf("got %v, and the quarantine reason is %q", err, n.QuarantineReason())
		}
	})
}

func TestCopyIsNotReadmitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		original, copies := copiedCluster(t)
		copied := copies.moveTo(2, stagingAddrs[2], func(config *Config) { config.Advertise = address(2) })
		await(t, copied, "a quarantine", func() bool { return copied.QuarantineReason() != "" })
		original.leader(0).set("since", "1")
		original.converge()
		mustRefuse := func(situation, at, reason string) {
			t.Helper()
			time.Sleep(10 * time.Second) // virtual
			err := copies.readmit(3, at)
			if !mentions(err, reason) || copies.nodes[2].QuarantineReason() == "" {
				t.Errorf("%s: got %v, want a refusal with %q", situation, err, reason)
			}
		}

		mustRefuse("beside its member", stagingAddrs[2], "another process answers")

		original.crash(2)
		copies.stop(2)
		copies.moveTo(2, address(2))
		mustRefuse("in the place of its member", address(2), "is missing entries")

		original.crash(0)
		copies.stop(2)
		copies.moveTo(2, stagingAddrs[2], func(config *Config) { config.Advertise = address(2) })
		mustRefuse("without its member and a leader", stagingAddrs[2], "too few voters")
	})
}

func TestNodeWithAnotherLogIsNotReadmitted(t *testing.T) {
	for name, takenForCopyFirst := range map[string]bool{"its own quarantine": false, "behind that of a copy": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := clusterToDamage(t)
				c.stop(2)
				c.rewrite(2, saying("yes", 0))
				c.stop(1) // without a majority, the difference leads to no quarantine yet
				n := c.join(2)
				await(t, n, "a difference", func() bool { return len(n.Standing().Differing) > 0 || n.QuarantineReason() != "" })
				if takenForCopyFirst {
					contactNode{n.Log}.Quarantine(wrongReason)
				}
				c.join(1)
				await(t, n, "a quarantine", func() bool { return n.QuarantineReason() != "" })

				if err := c.readmit(3, address(2)); !mentions(err, "log") || n.QuarantineReason() == "" {
					t.Errorf("got %v, and the quarantine reason is %q", err, n.QuarantineReason())
				}
			})
		})
	}
}

// TestReadmissionEndsOnlyTheQuarantineThatItHasChecked keeps a late request from readmitting a node whose log has diverged.
func TestReadmissionEndsOnlyTheQuarantineThatItHasChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := loneVoter(t, func(*Config) {})
		n.quarantine("the present reason")
		n.quarantine("a later reason")
		for _, step := range []struct{ checked, want string }{
			{"a former reason", "the present reason"},
			{"the present reason", ""},
		} {
			err := contactNode{n.Log}.EndQuarantine(step.checked)
			restarted := &Log{store: n.store, self: n.self, logger: discard}
			must(restarted.loadQuarantine())
			now, stored := n.QuarantineReason(), restarted.QuarantineReason()
			if (err == nil) != (step.want == "") || now != step.want || stored != step.want {
				t.Errorf("%s: the reason is %q, and %q after a restart, with %v", step.checked, now, stored, err)
			}
		}
	})
}

// TestReadmissionThatCannotBeStoredChangesNothing prevents that a node votes now, and is quarantined again at its next start.
func TestReadmissionThatCannotBeStoredChangesNothing(t *testing.T) {
	l := logWithEntries(t)
	l.adoptQuarantine("a reason")
	makeReadOnly(l)
	if err := (contactNode{l}).EndQuarantine("a reason"); err == nil || l.QuarantineReason() == "" {
		t.Errorf("the reason is %q, with %v", l.QuarantineReason(), err)
	}
}
