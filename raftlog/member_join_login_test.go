package raftlog

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"testing"
	"testing/synctest"

	"yakt/raftlog/quorum"
)

// wrongPassword is the error of a dialer whose login a peer has rejected.
type wrongPassword struct{}

func (wrongPassword) Error() string { return "wrong password" }
func (wrongPassword) Is(target error) bool {
	return target == os.ErrInvalid || target == quorum.ErrLoginRejected
}

// rejectedAt lets a node join through the first two nodes, of which those at the addresses reject its login.
func rejectedAt(addresses ...string) func(*Config) {
	return func(config *Config) {
		config.Peers = peersOf(1, 0)

		dial := config.Dial
		config.Dial = func(ctx context.Context, to string) (net.Conn, error) {
			if slices.Contains(addresses, to) {
				return nil, wrongPassword{}
			}
			return dial(ctx, to)
		}
	}
}

func TestNodeJoinsAlthoughOnePeerRejectsItsLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)

		if _, err := c.tryStart(2, rejectedAt(address(1))); err != nil {
			t.Fatalf("the node has not joined through the other peer: %v", err)
		}
		c.awaitVoters(c.nodes[0], 1, 3)
	})
}

func TestNodeGivesUpIfAllPeersRejectItsLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)

		_, err := c.tryStart(2, rejectedAt(address(0), address(1)))
		if !errors.Is(err, wrongPassword{}) {
			t.Fatalf("the start ends with %v, expected the rejection", err)
		}
	})
}
