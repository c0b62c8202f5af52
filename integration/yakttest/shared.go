package yakttest

// This file lets the tests of a package share one cluster.

import (
	"crypto/tls"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"testing"
)

// A SharedCluster is a cluster that outlives single tests. They see each other's topics, users and ACLs, so each needs names
// of its own. Parallel tests may share it, unless one of them disturbs a node.
type SharedCluster struct {
	nodes *nodes
	// dir has the nodes' data.
	dir string
	// restoreErr says why a test has left the cluster incomplete. It is protected by nodes.mu.
	restoreErr error
}

// StartShared is Start for a TestMain, which calls Stop after the tests. After an error, nothing is left running.
func StartShared(options Options) (*SharedCluster, error) {
	dir, err := os.MkdirTemp("", "yakttest-")
	if err != nil {
		return nil, fmt.Errorf("yakttest: %w", err)
	}

	s := &SharedCluster{nodes: newNodes(), dir: dir}
	err = s.nodes.prepareLogDir(options, filepath.Base(packageDir))
	if err == nil {
		err = s.nodes.start(options, dir, log.Printf)
	}
	if err != nil {
		s.nodes.stop()
		s.nodes.printLogs(logPosition{}, log.Printf)
		s.Stop()
		return nil, fmt.Errorf("yakttest: %w", err)
	}
	return s, nil
}

// Addrs is Cluster.Addrs, for the code in a TestMain that prepares the cluster.
func (s *SharedCluster) Addrs() []string { return s.nodes.addrs() }

// ControllerAddrs is Cluster.ControllerAddrs.
func (s *SharedCluster) ControllerAddrs() []string { return s.nodes.controllerAddrs() }

// TLSConfig is Cluster.TLSConfig.
func (s *SharedCluster) TLSConfig() *tls.Config { return s.nodes.tls.Clone() }

// Use returns the cluster for one test. If the test fails, the last lines that the nodes have logged during it are printed.
// When it ends, the nodes that it has left down or with other properties are restarted, so that the next test gets a whole
// cluster. If that has failed, or if a node has exited by itself, Use ends the test with the cause.
func (s *SharedCluster) Use(t testing.TB) *Cluster {
	t.Helper()
	c := newCluster(t, s.nodes)
	c.do(s.checkWhole)
	c.logStart = s.nodes.logEnd()
	t.Cleanup(func() { s.release(c) })
	return c
}

// checkWhole keeps a test from failing, or from passing, because of a node that it does not know to be down.
func (s *SharedCluster) checkWhole() error {
	if s.restoreErr != nil {
		return s.restoreErr
	}
	if err := s.nodes.checkProcesses(); err != nil {
		return fmt.Errorf("the shared cluster has lost a node before this test: %w", err)
	}
	return nil
}

// release ends a test's use of the cluster.
func (s *SharedCluster) release(c *Cluster) {
	c.t.Helper()
	if c.t.Failed() {
		s.nodes.keepLogs(c.t.Logf) // After a panic, Stop is not called.
	}
	c.printLogsIfFailed() // The lines of the restarts would push out those of the test.

	c.err = nil
	defer func() { // A failed restart ends this goroutine.
		s.nodes.mu.Lock()
		defer s.nodes.mu.Unlock()
		if c.err != nil {
			s.restoreErr = fmt.Errorf("the shared cluster could not be restored after %s: %w", c.t.Name(), c.err)
		}
	}()
	c.restore()
}

// Stop kills the processes, and deletes their files.
func (s *SharedCluster) Stop() {
	s.nodes.stop()
	s.nodes.keepLogs(log.Printf)
	if err := os.RemoveAll(s.dir); err != nil {
		log.Printf("yakttest: %v", err)
	}
}
