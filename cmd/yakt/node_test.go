package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"yakt/integration/harness"
)

// runQuorum starts three nodes of one quorum, and returns the address of the first one. The caller
// stops them with stopNode.
func runQuorum(t *testing.T, first Settings) (nodes []*node, addr string) {
	t.Helper()
	n, addr := runNode(t, first)
	nodes = append(nodes, n)
	for id := int32(2); id <= 3; id++ {
		s := settingsIn(t.TempDir())
		s.NodeID = id
		s.Peers = []peer{{1, addr}}
		n, _ := runNode(t, s)
		nodes = append(nodes, n)
	}
	harness.Eventually(t, time.Minute, "all nodes vote and have registered", func() error {
		for id := range int32(3) {
			if _, ok := nodes[0].controller.Image().Controller(id + 1); !ok {
				return fmt.Errorf("node %d has not", id+1)
			}
		}
		return nil
	})
	return nodes, addr
}

// runNode starts a node on a free port and waits until it serves requests. The caller stops the
// node with stopNode.
func runNode(t testing.TB, s Settings) (n *node, addr string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.Addr = l.Addr().String()
	n, err = startNode(t.Context(), s, l, s.advertised(l), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, time.Minute, "the node serves requests", n.ready)
	return n, s.Addr
}

func stopNode(t testing.TB, n *node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	if err := n.stop(ctx); err != nil {
		t.Error(err)
	}
}

// settingsIn returns the default settings with a data directory.
func settingsIn(dir string) Settings {
	s := defaultSettings()
	s.DataDir = dir
	return s
}

// After its removal, a node no longer receives the metadata log. Its image still lists it as a
// voter, but the active controller refuses its registration.
func TestRemovedNodeDoesNotRegister(t *testing.T) {
	first, addr := runNode(t, settingsIn(t.TempDir()))
	defer stopNode(t, first)
	s := settingsIn(t.TempDir())
	s.NodeID = 2
	s.Peers = []peer{{1, addr}}
	second, _ := runNode(t, s)
	defer stopNode(t, second)
	harness.Eventually(t, time.Minute, "node 2 knows that it is a voter", func() error {
		voters := second.controller.Image().Voters()
		if voters == nil || len(voters.Voters) != 2 {
			return fmt.Errorf("voters %+v", voters)
		}
		return nil
	})

	remove := &quorumRemoveCmd{quorumFlags{Server: addr, Timeout: time.Minute}, "2"}
	if err := remove.run(t.Context(), io.Discard); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, time.Minute, "node 2 knows that it was removed", func() error {
		if second.log.Member() {
			return errors.New("it is a member")
		}
		return nil
	})
	request, err := s.registration("127.0.0.1:5020") // of a new process, so it is not registered
	if err != nil {
		t.Fatal(err)
	}
	r := registrar{controller: second.controller, log: second.log, request: request}
	if r.due() {
		t.Error("the removed node still tries to register")
	}
}
