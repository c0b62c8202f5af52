package node

// A node with an empty directory and no peers starts a new cluster, even if it has only lost its disk. When a broker
// or a controller of the real, older cluster then turns up, the node stops; see
// controller/internal/observers/oldcontrollers.go. This file does the stopping, and leaves a state file in the data
// directory that keeps the node from starting again. Otherwise each restart by a supervisor would be another chance
// for a broker or a client to join the wrong cluster.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"yakt/raftlog/migrate"
)

// olderClusterFile is the file in a data directory that holds an olderClusterState.
const olderClusterFile = "older-cluster.json"

// olderClusterState is the stored reason why a node has stopped.
type olderClusterState struct {
	// Witness describes the broker or controller that belongs to the older cluster.
	Witness string `json:"witness"`
}

// explain returns the error that tells the operator what has happened in a data directory, and the ways out.
func (stored olderClusterState) explain(dir string) error {
	return fmt.Errorf(`this node started a new, empty cluster in %s, but %s belongs to an older one; the node refuses to run
if the real data directory exists, mount it, or pass it with -d
if other YAKt controllers run, move the files of %[1]s elsewhere, and start this node with -e ID/HOST:PORT of one of them
if the controllers are Apache's, begin a migration with "yakt migrate check"
if all controllers are lost, move the files of %[1]s elsewhere, leave the brokers running, and see
  "Restore the metadata" in docs/recover/disasters.md
if you do want a new cluster, stop that node or give it a new directory, and delete %[3]s`,
		dir, stored.Witness, filepath.Join(dir, olderClusterFile))
}

// checkNoOlderCluster refuses a directory on which a node has stopped for an older cluster.
func checkNoOlderCluster(dir string) error {
	var stored olderClusterState
	err := migrate.ReadStateFile(filepath.Join(dir, olderClusterFile), &stored)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return stored.explain(dir)
}

// olderClusterCallback returns the function with which the controller and the log report a node of an older cluster.
// Only its first call has an effect.
func (n *Node) olderClusterCallback() func(witness string) {
	var once sync.Once
	return func(witness string) {
		once.Do(func() { n.stopForOlderCluster(witness) })
	}
}

// stopForOlderCluster writes the state file, and makes Wait return with the explanation.
func (n *Node) stopForOlderCluster(witness string) {
	n.logger.Error("this node started a new cluster, but a node of an existing cluster expects its controller here; "+
		"stopping", "node", witness,
		"advice", "this node may have started on an empty directory by mistake; its exit message lists the remedies")

	dir := n.settings.DataDir
	stored := olderClusterState{Witness: witness}
	writeErr := migrate.WriteStateFile(filepath.Join(dir, olderClusterFile), stored)

	select {
	case n.failed <- errors.Join(stored.explain(dir), writeErr):
	default: // The channel is full, so the node is ending already.
	}
}
