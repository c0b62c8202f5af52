package link

import (
	"context"
	"io"
	"net"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// follower is a Node that knows a leader.
type follower struct{ plainNode }

func (follower) LastLeader() (raft.ServerID, int32) { return "1:a", 7 }

func (follower) Servers() []raft.Server { return []raft.Server{{ID: "1:a", Address: "node1:1"}} }

// TestRefusedPortShowsAnEndedLeader covers the moment in which a process still resets connections.
func TestRefusedPortShowsAnEndedLeader(t *testing.T) {
	for _, c := range []struct {
		name  string
		dials []error
		want  bool
	}{
		{"refused", []error{syscall.ECONNREFUSED}, true},
		{"open, then refused", []error{nil, syscall.ECONNREFUSED}, true},
		{"reset, then refused", []error{syscall.ECONNRESET, syscall.ECONNREFUSED}, true},
		{"ended in the handshake, then refused", []error{io.EOF, syscall.ECONNREFUSED}, true},
		{"open", []error{nil, nil, nil, nil, nil, nil}, false},
		{"unreachable", []error{syscall.EHOSTUNREACH}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			dials := c.dials
			dial := func(context.Context, string) (net.Conn, error) {
				err := dials[0]
				dials = dials[1:]
				if err != nil {
					return nil, err
				}
				conn, _ := net.Pipe()
				return conn, nil
			}
			node := &Transport{node: follower{}, conns: &Connections{dial: dial}, done: make(chan struct{})}
			if got := node.leaderProcessEnded("1:a", 7, portProbes); got != c.want || len(dials) > 0 {
				t.Errorf("%s: %v, and %d probes are left", c.name, got, len(dials))
			}
		})
	}
}

// TestLeaderThatCannotBeDialedHasNotEnded prevents a panic, and an election on the refusal of a port that is not the leader's.
func TestLeaderThatCannotBeDialedHasNotEnded(t *testing.T) {
	refuse := func(context.Context, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
	for name, test := range map[string]struct {
		leader raft.ServerID
		dial   Dialer
	}{
		"its address is unknown": {"9:z", refuse},
		"this node dials nobody": {"1:a", nil},
	} {
		transport := &Transport{node: follower{}, conns: &Connections{dial: test.dial}}
		if transport.leaderProcessEnded(test.leader, 7, 1) {
			t.Errorf("%s: the leader counts as ended", name)
		}
	}
}
