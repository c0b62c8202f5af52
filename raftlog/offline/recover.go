package offline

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
// The others may have committed records that this log lacks. So the recovered log begins the epoch
// of a restoration.
//
// The recovery is one write to the database. Afterwards Recover changes meta.properties. If a crash
// prevents that, the next start does it.
func (d *Directory) Recover(r records.Restoration) error {
	self := d.Self()
	// The new directory id ends a verdict, so an operator can decide for the side that has lost.
	if d.Alone() && d.Verdict() == "" {
		return fmt.Errorf("raftlog: the node of %s is the only voter already. Start it as usual", d.dir)
	}
	if self.Addr == "" {
		return fmt.Errorf("raftlog: by its own log, the node of %s is not a member of the quorum, so its log may be old. "+
			"Use the directory of a member", d.dir)
	}
	if d.handBack != nil {
		return fmt.Errorf("raftlog: the log in %s ends with a hand-back to Apache's controllers. If none of them "+
			"is left, write new directories for them with `yakt migrate out DIR --to OUT`", d.dir)
	}
	term, err := d.termAfterRecovery(r)
	if err != nil {
		return err
	}
	r.LastEpoch = d.Epoch()
	first, err := r.Batches(d.EndOffset(), int32(term), d.identity.Node)
	if err != nil {
		return err
	}
	now := d.identity
	now.Directory = records.RandomUUID(rand.Reader)
	now.Listed = "" // it no longer waits for the other listed voters
	id := raft.ServerID(records.ReplicaKey{ID: now.Node, DirectoryID: now.Directory}.String())
	last, _ := d.store.LastIndex()
	alone := store.Takeover{
		Members: raft.Configuration{Servers: []raft.Server{{ID: id, Address: raft.ServerAddress(self.Addr)}}},
		Index:   last + 1, Term: term, Then: first,
	}

	err = d.store.Close()
	d.store = nil
	if err != nil {
		return fmt.Errorf("raftlog: %w", err)
	}
	return store.CatchPanic(func() error {
		database := d.fs.PathJoin(d.dir, store.DatabaseDir)
		s, err := store.Open(d.fs, database, d.lock, slog.New(slog.DiscardHandler), nil)
		if err != nil {
			return err
		}
		err = s.Recover(now, d.identity, alone)
		if err == nil {
			err = now.Write(d.fs, d.dir)
		}
		return errors.Join(err, s.Close())
	})
}

// termAfterRecovery returns the first term of the recovered quorum.
func (d *Directory) termAfterRecovery(r records.Restoration) (uint64, error) {
	term := d.store.Term()
	// A forged vote may have raised the stored term without an election. No broker has seen it as a
	// leader epoch, so the term of the last entry is enough.
	if store.CheckTerm(term, r.Time) != nil {
		term = uint64(d.lastTerm)
	}
	term = uint64(r.Epoch(int32(term)))
	if err := store.CheckTerm(term, r.Time); err != nil {
		return 0, fmt.Errorf("%w. The log in %s cannot continue; start a new cluster with an empty directory",
			err, d.dir)
	}
	return term, nil
}
