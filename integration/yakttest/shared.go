package yakttest

// This file lets the tests of a package share one cluster.

import (
	"fmt"
	"log"
	"os"
	"testing"
)

// A SharedCluster is a cluster that outlives single tests. They see each other's topics, users and ACLs, so each needs names
// of its own. Parallel tests may share it, unless one of them disturbs a node.
type SharedCluster struct {
	nodes *nodes
	// dir has the nodes' data.
	dir string
}

// StartShared is Start for a TestMain, which calls Stop after the tests. After an error, nothing is left running.
func StartShared(options Options) (*SharedCluster, error) {
	dir, err := os.MkdirTemp("", "yakttest-")
	if err != nil {
		return nil, fmt.Errorf("yakttest: %w", err)
	}

	s := &SharedCluster{nodes: newNodes(), dir: dir}
	if err := s.nodes.start(options, dir, log.Printf); err != nil {
		s.Stop()
		s.nodes.printLogs(log.Printf)
		return nil, fmt.Errorf("yakttest: %w", err)
	}
	return s, nil
}

// Addrs is Cluster.Addrs, for the code in a TestMain that prepares the cluster.
func (s *SharedCluster) Addrs() []string { return s.nodes.addrs() }

// ControllerAddrs is Cluster.ControllerAddrs.
func (s *SharedCluster) ControllerAddrs() []string { return s.nodes.controllerAddrs() }

// Use returns the cluster for one test. If the test fails, the ends of the nodes' logs are printed. When it ends, the
// nodes that it has left down or with other properties are restarted, so that the next test gets a whole cluster.
func (s *SharedCluster) Use(t testing.TB) *Cluster {
	c := newCluster(t, s.nodes)
	t.Cleanup(c.printLogsIfFailed)
	t.Cleanup(c.restore)
	return c
}

// Stop kills the processes, and deletes their files.
func (s *SharedCluster) Stop() {
	s.nodes.stop()
	if err := os.RemoveAll(s.dir); err != nil {
		log.Printf("yakttest: %v", err)
	}
}
