package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"yakt/raftlog/migrate"
)

// A node that has started a new cluster in the place of an older one stops, see
// controller/unused.go. A note keeps it from starting again. Otherwise each restart by a supervisor
// would be another chance for a broker or a client to join the wrong cluster.

// olderClusterFile is the note in a data directory that has an olderCluster.
const olderClusterFile = "older-cluster.json"

type olderCluster struct {
	Node string `json:"witness"` // the broker or controller that belongs to it
}

func (o olderCluster) err(dir string) error {
	return fmt.Errorf(`this node started a new, empty cluster in %s, but %s belongs to an older one; it serves neither
if the real data directory exists, mount it, or name it with -d
if other YAKt controllers run, empty %[1]s and start this node with -e ID/HOST:PORT of one of them
if the controllers are Apache's, use "yakt migrate"
if all controllers are lost, empty %[1]s, leave the brokers running, and see
  "Start again without controllers" in docs/recovery.md
if you do want a new cluster, stop that node or format it again, and delete %[3]s`,
		dir, o.Node, filepath.Join(dir, olderClusterFile))
}

// checkNoOlderCluster refuses a directory on which a node has stopped for an older cluster.
func checkNoOlderCluster(dir string) error {
	var older olderCluster
	switch err := migrate.ReadNote(filepath.Join(dir, olderClusterFile), &older); {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return err
	}
	return older.err(dir)
}

// stopForOlderCluster returns the function that ends the node. Only its first call counts.
func (n *Node) stopForOlderCluster() func(node string) {
	dir, logger := n.settings.DataDir, n.logger
	var once sync.Once
	return func(node string) {
		once.Do(func() {
			logger.Error("a node of an older cluster expects its controller here; stopping", "node", node)
			older := olderCluster{node}
			err := errors.Join(older.err(dir), migrate.WriteNote(filepath.Join(dir, olderClusterFile), older))
			select {
			case n.failed <- err:
			default: // the node is ending already
			}
		})
	}
}
