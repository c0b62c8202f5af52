package migrate

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

// A combined node is a broker and a controller in one process, with one directory for both. The
// directory cannot stay sealed, because it has the data of topics. But a process with the old log
// would elect itself, even if its properties file has the role of a broker only: the log names it
// as a voter. So the new quorum's log replaces the old one before the process starts again.

// BrokerCopy returns the directory for a copy of the new quorum's log, in that of a combined node.
func BrokerCopy(dir string) string { return vfs.Default.PathJoin(dir, "yakt-copy") }

// ToBroker gives a sealed directory back to a combined node, with the log in BrokerCopy. The node
// can then start as a broker, and never leads again. The directory is sealed until the last step,
// so after an interruption the same steps can be repeated.
func ToBroker(dir string) error { return toBroker(vfs.Default, dir, BrokerCopy(dir)) }

func toBroker(fs vfs.FS, dir, copied string) error {
	id, _, err := readIdentity(fs, dir)
	if err != nil {
		return err
	}
	if err := checkNewQuorum(fs, copied, id); err != nil {
		return errors.Join(err, removeCopy(fs, copied))
	}
	owner, err := firstOwner(fs, fs.PathJoin(dir, store.SealedFile), dir)
	if err == nil {
		err = owner.chownAll(fs, copied)
	}
	if err == nil {
		if err = owner.chownAll(fs, fs.PathJoin(dir, lockFile)); isMissing(err) {
			err = nil
		}
	}
	if err != nil {
		return err
	}
	log := fs.PathJoin(dir, store.MetadataDir)
	if err := fs.RemoveAll(log); err != nil {
		return err
	}
	if err := fs.Rename(fs.PathJoin(copied, store.MetadataDir), log); err != nil {
		return err
	}
	if err := store.SyncDir(fs, dir); err != nil {
		return err
	}
	return errors.Join(removeCopy(fs, copied), unseal(fs, dir))
}

// checkNewQuorum refuses the log of another cluster, and that of a quorum in which the node votes.
func checkNewQuorum(fs vfs.FS, copied string, node store.Identity) error {
	a, err := openApache(fs, copied)
	if err != nil {
		return err
	}
	defer a.Close()
	_, votes := a.Voters.Address(node.Node)
	switch {
	case a.Cluster != node.Cluster:
		return fmt.Errorf("the controllers belong to cluster %s, and the directory to %s; name the new controllers",
			a.Cluster, node.Cluster)
	case votes:
		return fmt.Errorf("node %d is a controller of this quorum; name the new controllers, "+
			"which have other ids than the brokers", node.Node)
	case a.Voters == nil:
		return fmt.Errorf("the log of this quorum names no controllers; wait until YAKt leads")
	}
	return nil
}
