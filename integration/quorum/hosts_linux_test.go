package quorum

// This file has quorums with an authorizer but no authentication, whose ACLs tell hosts apart. Linux routes all of
// 127.0.0.0/8 to this machine, and gives each connection to it the source 127.0.0.1. So a node that listens at another
// address there is like one behind NAT.

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const (
	// sourceHost is where the connections of the nodes and of the test come from.
	sourceHost = "127.0.0.1"
	// strangerHost has neither a node nor an ACL.
	strangerHost = "127.0.0.9"
)

// A hostQuorum has three nodes. Their source host has all permissions on the cluster, unless the test denies one.
type hostQuorum struct {
	*harness.Quorum
	t *testing.T
}

// startHostQuorum follows the steps in docs/reference/access-control.md. hosts has those at which the nodes listen.
func startHostQuorum(t *testing.T, program string, hosts ...string) hostQuorum {
	q := hostQuorum{Quorum: &harness.Quorum{}, t: t}
	for i, host := range hosts {
		y := newHostNode(t, i+1, host)
		y.Program = program
		y.Configure(t, withAuthorizer[0], "super.users=User:ANONYMOUS")
		if i > 0 {
			y.Args = append(y.Args, "-e", "1/"+q.Nodes[0].Addr)
		}
		y.Start(t)
		q.Nodes = append(q.Nodes, y)
	}
	q.WaitVoters(t, len(hosts))
	q.acl("create", "allow", "all")

	for _, y := range q.Nodes {
		y.Stop(t)
		y.Configure(t, withAuthorizer[0])
		y.Start(t)
	}
	q.WaitVoters(t, len(hosts))
	return q
}

// newHostNode returns a node with an authorizer that has not been started.
func newHostNode(t *testing.T, id int, host string, args ...string) *harness.Yakt {
	file := t.TempDir() + "/controller.properties"
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	y := harness.NewYakt(t, append([]string{"--config", file, "-i", fmt.Sprint(id)}, args...)...)
	y.Addr = strings.Replace(y.Addr, sourceHost, host, 1)
	y.Configure(t, withAuthorizer[0])
	return y
}

// acl creates or deletes an ACL of the source host. That also shows that the quorum can commit.
func (q hostQuorum) acl(verb, permission, operation string) {
	q.t.Helper()
	harness.Eventually(q.t, stepTimeout, verb+" an ACL", func() error {
		out, err := harness.RunYakt(q.t, "acls", verb, "--"+permission+"-principal", "User:ANONYMOUS", "--"+permission+"-host", sourceHost,
			"--operation", operation, "--cluster", "--yes", "--server", q.Nodes[q.Leader(q.t)].Addr)
		if err != nil {
			err = fmt.Errorf("%w: %s", err, out)
		}
		return err
	})
}

// coldStart kills all nodes, so that none takes a snapshot, and starts some of them again.
func (q hostQuorum) coldStart(nodes ...*harness.Yakt) {
	for _, y := range q.Nodes {
		y.Kill()
	}
	for _, y := range nodes {
		y.Launch()
	}
}

// checkKeepsStrangerOut fails the test if a host without an ACL may speak raft with a node.
func (q hostQuorum) checkKeepsStrangerOut(y *harness.Yakt) {
	q.t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(strangerHost)}}
	conn, err := dialer.Dial("tcp", y.Addr)
	if err != nil {
		q.t.Fatal(err)
	}
	defer conn.Close()
	if why, err := y.AskForRaft(conn); !strings.Contains(why, "--allow-host "+strangerHost) {
		q.t.Errorf("a host without an ACL may speak raft: %q, %v", why, err)
	}
}

// awaitMissingACL waits until a joining node has logged that it lacks an operation, and checks that it is no member.
func (q hostQuorum) awaitMissingACL(y *harness.Yakt, operation string, voters int) {
	q.t.Helper()
	harness.Eventually(q.t, stepTimeout, "the node names the missing ACL", func() error {
		if out := y.Process().Output().String(); !strings.Contains(out, "--operation "+operation) {
			return fmt.Errorf("it has printed:\n%s", out)
		}
		return nil
	})
	if p, err := q.Describe(q.t.Context()); err != nil || len(p.CurrentVoters) != voters || len(p.Observers) != 0 {
		q.t.Fatalf("the quorum has changed: %+v, %v", p, err)
	}
}

func TestVotersNeedNoACLAmongEachOther(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	for name, hosts := range map[string][]string{
		"addresses": {sourceHost, sourceHost, sourceHost},
		"names":     {"localhost", "localhost", "localhost"},
		"NAT":       {"127.0.0.2", "127.0.0.3", "127.0.0.4"},
	} {
		t.Run(name, func(t *testing.T) {
			q := startHostQuorum(t, "", hosts...)
			q.acl("create", "deny", "cluster-action")
			q.coldStart(q.Nodes[1:]...)
			q.acl("create", "deny", "idempotent-write")

			q.Nodes[0].Launch()
			q.WaitVoters(t, 3)
			for _, y := range q.Nodes {
				q.checkKeepsStrangerOut(y)
			}
		})
	}
}

func TestJoiningNeedsTheACLsThatKafkaDemands(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := startHostQuorum(t, "", sourceHost, sourceHost, sourceHost)
	throughFollower := fmt.Sprintf("%d/%s", 2, q.Nodes[1].Addr)

	// An operator cannot add a node that may not fetch.
	waiting := newHostNode(t, 5, "127.0.0.5", "--wait", "-e", throughFollower)
	waiting.Launch()
	waiting.WaitUp(t)
	if out, err := quorumCommand(t, q.Nodes[0], "add", "5/"+waiting.Addr); err == nil || !strings.Contains(out, "--allow-host 127.0.0.5") {
		t.Errorf("a node at a host without an ACL is added: %v", err)
	}
	waiting.Kill()

	// A voter with an empty disk needs CLUSTER_ACTION, and joins as soon as it has that.
	q.acl("create", "deny", "cluster-action")
	emptied := q.Nodes[2]
	emptied.Stop(t)
	if err := os.RemoveAll(emptied.Dir); err != nil {
		t.Fatal(err)
	}
	emptied.Launch()
	q.awaitMissingACL(emptied, "cluster-action", 3)
	q.acl("delete", "deny", "cluster-action")
	emptied.WaitReady(t)
	q.WaitVoters(t, 3)

	// It needs no ALTER, but a new voter does.
	q.acl("create", "deny", "alter")
	emptied.Stop(t)
	if err := os.RemoveAll(emptied.Dir); err != nil {
		t.Fatal(err)
	}
	emptied.Start(t)
	q.WaitVoters(t, 3)
	fourth := newHostNode(t, 4, sourceHost, "-e", throughFollower)
	fourth.Launch()
	q.awaitMissingACL(fourth, "alter", 3)
}

// TestMovedVotersNeedNoACL moves all nodes to other hosts at once, which their settings name.
func TestMovedVotersNeedNoACL(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := startHostQuorum(t, "", "127.0.0.2", "127.0.0.3", "127.0.0.4")
	q.acl("create", "deny", "cluster-action")

	q.coldStart()
	for i, y := range q.Nodes {
		y.Addr = strings.Replace(harness.FreeAddr(t), sourceHost, fmt.Sprint("127.0.1.", i+1), 1)
	}
	for i, y := range q.Nodes {
		relocate(q.Quorum, i, y.Addr)
		y.Launch()
	}
	q.acl("create", "deny", "idempotent-write")
	q.WaitVoters(t, 3)
}

// TestNodeFollowsALeaderThatHasJoinedWhileItWasDown has a leader at a host that the node's log lacks, like an ACL for it.
func TestNodeFollowsALeaderThatHasJoinedWhileItWasDown(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := startHostQuorum(t, "", "127.0.0.2", "127.0.0.3", "127.0.0.4")
	q.acl("create", "deny", "cluster-action")
	q.WaitVoters(t, 3)
	stale := q.Nodes[2]
	stale.Stop(t)

	q.acl("delete", "deny", "cluster-action")
	fourth := newHostNode(t, 4, "127.0.0.5", "-e", "1/"+q.Nodes[0].Addr)
	fourth.Start(t)
	q.Nodes = append(q.Nodes, fourth)
	harness.Eventually(t, stepTimeout, "the new node leads", func() error {
		_, err := quorumCommand(t, q.Nodes[0], "transfer", "4")
		return err
	})

	stale.Start(t)
	q.WaitVoters(t, 4)
}

func TestQuorumWithHostACLsUpgrades(t *testing.T) {
	tier.Soak(t, "releases")
	t.Parallel()
	q := startHostQuorum(t, harness.BinaryOf(t, harness.PreviousRelease()), "127.0.0.2", "127.0.0.3", "127.0.0.4")
	if out, status := yakt(t, "acls", "create", "--allow-principal", "User:ANONYMOUS", "--operation", "all", "--topic", "*", "--yes",
		"--server", q.Nodes[0].Addr); status != 0 {
		t.Fatal(out)
	}
	register(t, q.Quorum, q.Leader(t), 101)

	u := &upgrade{Quorum: q.Quorum, t: t, load: &load{client: newClient(t, q.Quorum), topics: map[string]bool{}}}
	for i := range q.Nodes {
		u.step(fmt.Sprint("restart node ", i+1), func() { u.restart(i, harness.Binary(t)) })
		u.step(fmt.Sprint("node ", i+1, " leads"), func() { u.lead(i) })
	}
}
