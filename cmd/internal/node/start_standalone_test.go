package node_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/node"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// A launch is a node that starts in the background.
type launch struct {
	done chan struct{}
	node *node.Node
	err  error

	mu  sync.Mutex
	log strings.Builder
}

// launchNode starts a node with an empty directory on a port, until the test ends.
func launchNode(t *testing.T, id int, port net.Listener, servers []string, args ...string) *launch {
	s := cmdtest.Settings(t, "controller.quorum.bootstrap.servers="+strings.Join(servers, ","),
		append(args, "-i", fmt.Sprint(id), "-a", port.Addr().String(), "-d", t.TempDir(), "--health=off")...)
	l := &launch{done: make(chan struct{})}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	go func() {
		defer close(l.done)
		l.node, l.err = node.Start(ctx, s, node.Options{Port: port, Logger: slog.New(slog.NewTextHandler(l, nil))})
	}()
	t.Cleanup(func() {
		cancel()
		if <-l.done; l.err == nil {
			cmdtest.StopNode(t, l.node)
		}
	})
	return l
}

func (l *launch) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.log.Write(line)
}

func (l *launch) awaitLog(t *testing.T, text string) {
	t.Helper()
	harness.Eventually(t, time.Minute, "the log has "+text, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		if !strings.Contains(l.log.String(), text) {
			return fmt.Errorf("it has %s", &l.log)
		}
		return nil
	})
}

func (l *launch) cluster(t *testing.T) string {
	t.Helper()
	if <-l.done; l.err != nil {
		t.Fatal(l.err)
	}
	return l.node.Log().ClusterID()
}

func openPorts(t *testing.T, n int) (ports []net.Listener, addrs []string) {
	for range n {
		port, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { port.Close() })
		ports, addrs = append(ports, port), append(addrs, port.Addr().String())
	}
	return ports, addrs
}

// The third server never runs.
func TestStandaloneStartsTheClusterThatOthersWaitFor(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	ports, addrs := openPorts(t, 2)
	addrs = append(addrs, harness.FreeAddr(t))
	waiting := launchNode(t, 1, ports[0], []string{addrs[2]})
	waiting.awaitLog(t, "for a new cluster, start one of the nodes with --standalone")
	if id := launchNode(t, 2, ports[1], addrs, "--standalone").cluster(t); id == "" {
		t.Error("the cluster has no id")
	}
}

func TestSeveralStandaloneNodesFormOneCluster(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	ports, addrs := openPorts(t, 4)
	all := []*launch{
		launchNode(t, 3, ports[0], addrs[:3], "--standalone"),
		launchNode(t, 2, ports[1], addrs[:3], "--standalone"),
		launchNode(t, 1, ports[2], addrs[:3], "--cluster-id", cmdtest.SomeClusterID),
	}
	all[1].cluster(t)
	all = append(all, launchNode(t, 0, ports[3], addrs, "--standalone"))
	for i, l := range all {
		if id := l.cluster(t); id != cmdtest.SomeClusterID {
			t.Errorf("launch %d is in cluster %s", i, id)
		}
	}
}

// The port of the peer is open, but nothing answers until the node's request has timed out.
func TestStandaloneWaitsForASlowPeer(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	ports, addrs := openPorts(t, 2)
	wiped := launchNode(t, 1, ports[0], addrs, "--standalone")
	wiped.awaitLog(t, "start any peer that does not respond")
	slow := launchNode(t, 2, ports[1], addrs[1:])
	if got, want := wiped.cluster(t), slow.cluster(t); got != want {
		t.Errorf("a second cluster %s runs beside %s", got, want)
	}
}

func TestStandaloneRefusesAListOfVoters(t *testing.T) {
	t.Parallel()
	s := cmdtest.Settings(t, "controller.quorum.voters=1@127.0.0.1:5010,2@127.0.0.1:5011", "--standalone")
	cmdtest.CheckRefused(t, s.CheckFirstStart(), "--standalone", "controller.quorum.voters")
}
