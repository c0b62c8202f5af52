package store

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/records"
)

// An Identity names the cluster and the node that a data directory belongs to.
//
// It is the first thing that a new directory stores, as meta.properties in Kafka's format, version
// 1. The database also has the three ids. So a node notices if files of two directories were mixed.
type Identity struct {
	Cluster   string       // cluster id
	Node      int32        // node id
	Directory records.UUID // directory id; each empty directory gets a new one

	// Joined means that the node joined an existing quorum. Its directory never begins a new log.
	Joined bool
	// Listed has the ids of all voters, such as 1,2,3, if this node bootstrapped a quorum for them.
	Listed string
}

// NewIdentity returns an identity with a new directory id. If cluster is empty, the cluster id is
// new too.
func NewIdentity(cluster string, node int32) Identity {
	if cluster == "" {
		cluster = records.RandomUUID(rand.Reader).String()
	}
	return Identity{Cluster: cluster, Node: node, Directory: records.RandomUUID(rand.Reader)}
}

// OpenIdentity reads the identity of dir, or creates one if dir is empty. It refuses a directory of
// another node or cluster; an empty cluster matches any. If learn is not nil, it completes a new
// identity before OpenIdentity writes it.
func OpenIdentity(
	fs vfs.FS, dir, cluster string, node int32, learn func(Identity) (Identity, error),
) (id Identity, isNew bool, err error) {
	if err := CheckSealed(fs, dir); err != nil {
		return id, false, err
	}
	id, err = ReadIdentity(fs, dir)
	if err == nil {
		return id, false, id.checkConfigured(dir, cluster, node)
	}
	if !errors.Is(err, os.ErrNotExist) {
		return id, false, err
	}
	if err := checkEmpty(fs, dir); err != nil {
		return id, false, err
	}
	id = NewIdentity(cluster, node)
	if learn != nil {
		id.Cluster = cluster // learn must see whether a cluster id is configured
		id, err = learn(id)
		if err != nil {
			return id, false, err
		}
	}
	return id, true, id.Write(fs, dir)
}

// checkConfigured returns an error if the identity is not the configured one.
func (id Identity) checkConfigured(dir, cluster string, node int32) error {
	if id.Node != node {
		return fmt.Errorf("raftlog: %s belongs to node %d, not to node %d. "+
			"Start it with --node-id %d, or give node %d another directory", dir, id.Node, node, id.Node, node)
	}
	if cluster != "" && cluster != id.Cluster {
		return fmt.Errorf("raftlog: %s belongs to cluster %s, not to %s. "+
			"Start it without --cluster-id, or with an empty directory", dir, id.Cluster, cluster)
	}
	return nil
}

// checkEmpty returns an error if a directory without meta.properties contains a log or snapshots.
func checkEmpty(fs vfs.FS, dir string) error {
	for _, name := range []string{DatabaseDir, MetadataDir} {
		names, err := fs.List(fs.PathJoin(dir, name))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("raftlog: list %s: %w", dir, err)
		}
		if len(names) > 0 && !slices.Equal(names, []string{"LOCK"}) {
			return fmt.Errorf("raftlog: %s holds %s but no %s, so its owner is unknown. "+
				"Restore that file, or start with an empty directory", dir, name, MetaFile)
		}
	}
	return nil
}

// Claim makes meta.properties and the database agree, and returns the valid identity.
func (id Identity) Claim(fs vfs.FS, s *Store, dir string) (Identity, error) {
	valid, known, err := id.Confirm(s, dir)
	if err != nil {
		return id, err
	}
	if !known {
		b := s.db.NewBatch()
		must(b.Set([]byte{keyIdentity}, []byte(id.databaseText()), nil))
		return id, s.writeSynced(b, "store the identity")
	}
	if valid != id {
		return valid, valid.Write(fs, dir)
	}
	return id, nil
}

// Confirm compares the identity in meta.properties with the one in the database, and returns the
// valid one. known is false if the database has none yet. A recovery changes the database first. If
// it was interrupted, the file has the former identity, and the database has the valid one.
func (id Identity) Confirm(s *Store, dir string) (valid Identity, known bool, err error) {
	stored, err := s.identityRow([]byte{keyIdentity})
	if err != nil {
		return id, false, err
	}
	if stored == "" || stored == id.databaseText() {
		return id, stored != "", nil
	}
	former, err := s.identityRow([]byte(keyFormerIdentity))
	if err != nil {
		return id, false, err
	}
	if former != id.databaseText() {
		return id, true, fmt.Errorf("raftlog: the database in %s was written with a different %s, with %q instead of %q. "+
			"Restore the directory, or start with an empty one", dir, MetaFile, stored, id.databaseText())
	}
	valid, err = parseIdentity("the database in "+dir, stored)
	valid.Joined = id.Joined
	return valid, true, err
}

// identityRow returns the text of an identity in the database, or "" if there is none.
func (s *Store) identityRow(key []byte) (string, error) {
	value, closer, err := s.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("raftlog: read the identity: %w", err)
	}
	text := string(value)
	if id, err := parseIdentity("", text); err == nil {
		text = id.databaseText() // a migrated cluster id may be stored with Java's escapes
	}
	return text, closer.Close()
}
