package store

// This file decides whether a node may use a data directory. It compares the identity in the file meta.properties
// with the node's settings, and with the copy in the database. metaproperties.go has the format of that file.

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
	// Cluster is the cluster id.
	Cluster string
	// Node is the node id.
	Node int32
	// Directory is the directory id (KIP-853). Each empty directory gets a new one, so a node that has lost its disk
	// does not count as the voter that it was.
	Directory records.UUID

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

// OpenIdentity reads the identity of dir, or creates one if dir is empty. It refuses a sealed directory, and one of
// another node or cluster; an empty cluster matches any. If learn is not nil, it completes a new
// identity before OpenIdentity writes it. It gets cluster as it is, and must supply a cluster id if that is empty.
func OpenIdentity(
	fs vfs.FS, dir, cluster string, node int32, learn func(Identity) (Identity, error),
) (id Identity, isNew bool, err error) {
	// Another directory continues the log of a sealed one. A node on this one would start a second history.
	if err := CheckSealed(fs, dir); err != nil {
		return Identity{}, false, err
	}

	id, err = ReadIdentity(fs, dir)
	if err == nil {
		return id, false, id.checkConfigured(dir, cluster, node)
	}
	if !errors.Is(err, os.ErrNotExist) {
		return id, false, err
	}

	// The directory has no identity. It only gets one if it has no data either.
	if err := checkEmpty(fs, dir); err != nil {
		return id, false, err
	}
	id = NewIdentity(cluster, node)
	if learn != nil {
		// learn must see whether a cluster id is configured, so it does not get one that NewIdentity has made up.
		id.Cluster = cluster
		id, err = learn(id)
		if err != nil {
			return id, false, err
		}
	}
	return id, true, id.Write(fs, dir)
}

// checkConfigured returns an error unless the identity has the configured node id and cluster id. An empty cluster
// matches any.
func (id Identity) checkConfigured(dir, cluster string, node int32) error {
	if id.Node != node {
		return fmt.Errorf("raftlog: %s belongs to node %d, not to node %d. "+
			"Start it with --node-id %d, or give node %d another directory", dir, id.Node, node, id.Node, node)
	}
	if cluster != "" && cluster != id.Cluster {
		return fmt.Errorf("raftlog: %s belongs to cluster %s, not to %s. "+
			"Start it without --cluster-id, or with another directory", dir, id.Cluster, cluster)
	}
	return nil
}

// checkEmpty returns an error if a directory without meta.properties contains a log or snapshots. Nothing says whose
// they are, so a new identity must not adopt them.
func checkEmpty(fs vfs.FS, dir string) error {
	for _, folder := range []string{DatabaseDir, MetadataDir} {
		names, err := fs.List(fs.PathJoin(dir, folder))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("raftlog: list %s: %w", dir, err)
		}

		// A node locks its directory before it writes anything, so the lock file is no data.
		hasOnlyLockFile := slices.Equal(names, []string{"LOCK"})
		if len(names) > 0 && !hasOnlyLockFile {
			return fmt.Errorf("raftlog: %s holds %s but no %s, so its owner is unknown. Put that file back. "+
				"If it is lost: %s", dir, folder, MetaFile, AdviceOnDamage())
		}
	}
	return nil
}

// Claim makes meta.properties, whose content is id, and the database agree, and returns the valid identity. It stores
// id in a database that has no identity, and replaces the file after an interrupted recovery. Any other difference is an
// error.
//
// Such a database may be new or lost. Store.HadLog tells them apart later in the start, and refuses a lost one, so that
// no node votes under its old directory id without its log.
func (id Identity) Claim(fs vfs.FS, s *Store, dir string) (Identity, error) {
	valid, inDatabase, err := id.Confirm(s, dir)
	if err != nil {
		return id, err
	}
	s.directoryID.Store(&valid.Directory)

	if !inDatabase {
		batch := database(s).NewBatch()
		must(batch.Set([]byte{keyIdentity}, []byte(id.databaseText()), nil))
		return id, writeSynced(s, batch, "store the identity")
	}
	if valid != id {
		return valid, valid.Write(fs, dir)
	}
	return id, nil
}

// Confirm compares id, the identity in meta.properties, with the one in the database, and returns the
// valid one. known is false if the database has none yet. It changes nothing.
//
// The two may differ in one case. A recovery (Store.Recover) changes the database first. If it was interrupted, the
// file has the former identity, and the database has the valid one.
func (id Identity) Confirm(s *Store, dir string) (valid Identity, known bool, err error) {
	stored, err := s.identityRow([]byte{keyIdentity})
	if err != nil {
		return id, false, err
	}
	if stored == "" {
		return id, false, nil
	}
	if stored == id.databaseText() {
		return id, true, nil
	}

	former, err := s.identityRow([]byte(keyFormerIdentity))
	if err != nil {
		return id, false, err
	}
	if former != id.databaseText() {
		// The files of two directories were mixed. The node would vote under one name with the log of another.
		return id, true, fmt.Errorf("raftlog: the database in %s was written with a different %s, with %q instead of %q. "+
			"If the files of two directories were mixed up, put the originals back, but never an older copy of the log. Otherwise: %s",
			dir, MetaFile, stored, id.databaseText(), AdviceOnDamage())
	}

	// The database has only the three ids. A recovery keeps Joined, and empties Listed.
	valid, err = parseIdentity("the database in "+dir, stored)
	valid.Joined = id.Joined
	return valid, true, err
}

// identityRow returns the text of the identity under a key of the database, or "" if there is none.
func (s *Store) identityRow(key []byte) (string, error) {
	value, closer, err := database(s).Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return "", nil
	}
	if err != nil {
		return "", s.explainFailedRead(fmt.Errorf("raftlog: read the identity: %w", err))
	}

	// A migrated cluster id may be stored with Java's escapes. Callers compare texts, so each identity is brought
	// into the one spelling of databaseText.
	text := string(value)
	if id, err := parseIdentity("", text); err == nil {
		text = id.databaseText()
	}
	return text, closer.Close()
}
