package migrate

// This file turns a combined node of Apache Kafka into a plain broker, after YAKt has continued its quorum's log.
//
// A combined node is a broker and a controller in one process, with one directory for both. The
// directory cannot stay sealed (see seal.go), because it has the data of topics. But a process with the old log
// would elect itself, even if its properties file has the role of a broker only: the log names it
// as a voter. So the new quorum's log replaces the old one before the process starts again.

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

// BrokerCopy returns the directory for a copy of the new quorum's log, in that of a combined node.
func BrokerCopy(dir string) string { return vfs.Default.PathJoin(dir, "yakt-copy") }

// ToBroker gives a sealed directory back to a combined node, with the log that the caller has fetched into BrokerCopy.
// The node can then start as a broker, and never leads again. The directory is sealed until the last step,
// so after an interruption the same steps can be repeated.
func ToBroker(dir string) error { return toBroker(vfs.Default, dir, BrokerCopy(dir)) }

func toBroker(fs vfs.FS, dir, copyDir string) error {
	node, _, err := readIdentity(fs, dir)
	if err != nil {
		return err
	}
	if err := checkNewQuorum(fs, copyDir, node); err != nil {
		return errors.Join(err, removeCopy(fs, copyDir))
	}

	// A command that runs as root would otherwise leave a log that Kafka's user cannot write.
	kafkaUser, err := firstOwner(fs, fs.PathJoin(dir, store.SealedFile), dir)
	if err != nil {
		return err
	}
	if err := kafkaUser.chownAll(fs, copyDir); err != nil {
		return err
	}
	if err := kafkaUser.chownLockFile(fs, dir); err != nil {
		return err
	}

	if err := replaceLogByCopy(fs, dir, copyDir); err != nil {
		return err
	}
	return errors.Join(removeCopy(fs, copyDir), unseal(fs, dir))
}

// checkNewQuorum refuses the log of another cluster, and one with which the node could still act as a controller:
// a log that names it as a voter, or that names no voters at all.
func checkNewQuorum(fs vfs.FS, copyDir string, node store.Identity) error {
	copied, err := openApache(fs, copyDir)
	if err != nil {
		return err
	}
	defer copied.Close()

	_, isVoter := copied.Voters.Address(node.Node) // Address accepts nil voters.
	switch {
	case copied.Cluster != node.Cluster:
		return fmt.Errorf("the controllers belong to cluster %s, and the directory to %s; set --server to the new controllers",
			copied.Cluster, node.Cluster)
	case isVoter:
		return fmt.Errorf("node %d is a controller of this quorum, so --server has the old quorum; set it to the new controllers, "+
			"whose ids differ from the brokers'", node.Node)
	case copied.Voters == nil:
		return fmt.Errorf("the log of this quorum lists no controllers; wait until a YAKt node is the active controller")
	}
	return nil
}

// replaceLogByCopy deletes the metadata log in dir, and durably moves the one of a copy into its place.
func replaceLogByCopy(fs vfs.FS, dir, copyDir string) error {
	logDir := fs.PathJoin(dir, store.MetadataDir)
	if err := fs.RemoveAll(logDir); err != nil {
		return err
	}
	if err := fs.Rename(fs.PathJoin(copyDir, store.MetadataDir), logDir); err != nil {
		return err
	}
	return store.SyncDir(fs, dir)
}
