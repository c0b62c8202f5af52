package offline

// This file is behind `yakt quorum recover`, which lets one node go on after its quorum has lost the majority. See
// docs/design/raft-quorum.md#a-recovery-changes-the-directory-id.

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"

	"github.com/hashicorp/raft"

	"yakt/raftlog/store"
	"yakt/records"
)

// Recover makes this node the whole quorum. It is the last resort after the loss of a majority. At
// its next start the node leads alone, and its whole log is committed. The Directory can then only
// be closed.
//
// The other nodes may come back. By their own logs they still form a quorum that includes this
// node. A majority of them could elect a leader, which would then overwrite the log of this node.
// Therefore the directory gets a new id. The others no longer know this node, and it neither votes
// for them nor accepts their entries. Their brokers see a leader epoch that ended long ago.
//
// The others may have committed records that this log lacks. So the recovered log goes on as one that was restored
// from a backup does: in a much later epoch, which begins with the batches of the Restoration.
//
// The recovery is one write to the database. Afterwards Recover changes meta.properties. If a crash
// prevents that, the next start does it.
func (d *Directory) Recover(r records.Restoration) error {
	self := d.Self()
	if err := d.checkRecoverable(self); err != nil {
		return err
	}

	term, err := d.termAfterRecovery(r)
	if err != nil {
		return err
	}
	r.LastEpoch = d.Epoch()
	firstBatches, err := r.Batches(d.EndOffset(), int32(term), d.identity.Node)
	if err != nil {
		return err
	}

	newIdentity := d.identity
	newIdentity.Directory = records.RandomUUID(rand.Reader)
	newIdentity.Listed = "" // The node no longer waits for the other voters with which it has started its quorum.

	// The log gets a configuration with this node alone, under its new directory id, and then those batches.
	newKey := records.ReplicaKey{ID: newIdentity.Node, DirectoryID: newIdentity.Directory}
	onlyVoter := raft.Server{ID: raft.ServerID(newKey.String()), Address: raft.ServerAddress(self.Addr)}
	lastIndex, _ := d.store.LastIndex()
	newEntries := store.Takeover{
		Members: raft.Configuration{Servers: []raft.Server{onlyVoter}},
		Index:   lastIndex + 1,
		Term:    term,
		Then:    firstBatches,
	}

	// The database is open for reading only. The directory stays locked while it is opened again.
	err = d.store.Close()
	d.store = nil
	if err != nil {
		return fmt.Errorf("raftlog: %w", err)
	}
	return store.CatchPanic(func() error { return d.writeRecovery(newIdentity, newEntries) })
}

// checkRecoverable returns an error if a recovery from this directory is needless, or would do harm.
func (d *Directory) checkRecoverable(self Member) error {
	// A node that is quarantined does not lead, even as the only voter. The new
	// directory id ends the quarantine, so an operator can decide for the side that has lost.
	if d.Alone() && d.QuarantineReason() == "" {
		return fmt.Errorf("raftlog: the node of %s is the only voter already, so it needs no recovery. Start it as usual", d.dir)
	}

	isMember := self.Addr != ""
	if !isMember {
		return fmt.Errorf("raftlog: according to its own log, the node of %s is not a member of the quorum, so its log may be old. Use "+
			"the directory of a member", d.dir)
	}

	// Apache's controllers may be continuing this log already, and no batch after that entry would count.
	if d.rollback != nil {
		return fmt.Errorf("raftlog: the log in %s ends with a rollback to Apache's controllers. If all their directories are lost, "+
			"write new directories for them with `yakt migrate out DIR --to OUT --yes`", d.dir)
	}
	return nil
}

// termAfterRecovery returns the first term of the recovered quorum. It is far beyond all epochs that brokers know.
func (d *Directory) termAfterRecovery(r records.Restoration) (uint64, error) {
	// CheckTerm refuses a term that no quorum can have reached by now. A forged vote may have raised the stored term so
	// far without an election. No broker has seen it as a leader epoch, so the term of the last entry is enough.
	oldTerm := d.store.Term()
	isForged := store.CheckTerm(oldTerm, r.Time) != nil
	if isForged {
		oldTerm = uint64(d.lastTerm)
	}

	// A node would not start on a directory with such a term.
	newTerm := uint64(r.Epoch(int32(oldTerm)))
	if err := store.CheckTerm(newTerm, r.Time); err != nil {
		return 0, fmt.Errorf("%w. The log in %s cannot be recovered; keep it, and start a new cluster in another directory",
			err, d.dir)
	}
	return newTerm, nil
}

// writeRecovery opens the database for writing, and stores the new entries and the new identity in one write. Then it
// changes meta.properties.
func (d *Directory) writeRecovery(newIdentity store.Identity, newEntries store.Takeover) error {
	databaseDir := d.fs.PathJoin(d.dir, store.DatabaseDir)
	database, err := store.Open(d.fs, databaseDir, d.lock, slog.New(slog.DiscardHandler), nil)
	if err != nil {
		return err
	}

	err = database.Recover(newIdentity, d.identity, newEntries)
	if err == nil {
		err = newIdentity.Write(d.fs, d.dir)
	}
	return errors.Join(err, database.Close())
}
