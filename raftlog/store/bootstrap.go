package store

// This file has the writes that decide the members of a quorum without raft, before it starts: for a new cluster, for
// a log that a migration or a restore has copied, and for a recovery after a majority is lost. Each stores a
// configuration, which is raft's entry with the members, and the term of that entry in one atomic write.

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"yakt/records"
)

// A new log begins with an entry of this index and term.
const (
	bootstrapIndex = 1
	bootstrapTerm  = 1
)

// admittedAsMember is the value of KeyAdmitted for a node that its quorum has admitted.
const admittedAsMember = 1

// Bootstrap writes the first entry, a configuration, and the first term into an empty store. raft's
// own BootstrapCluster makes two writes. A crash between them would leave a node with a term and no
// quorum.
func (s *Store) Bootstrap(members raft.Configuration) error {
	batch := database(s).NewBatch()
	setConfiguration(batch, bootstrapIndex, bootstrapTerm, members)
	if err := writeSynced(s, batch, "bootstrap the log"); err != nil {
		return err
	}

	s.mu.Lock()
	s.firstIndex = bootstrapIndex
	s.lastIndex = bootstrapIndex
	s.term = bootstrapTerm
	s.mu.Unlock()
	return nil
}

// Takeover describes the entries with which new members become the whole quorum of an existing log.
type Takeover struct {
	// Members replaces all earlier members of the quorum.
	Members raft.Configuration
	// Index and Term are those of the entry with the members. Term also becomes the current term.
	Index, Term uint64
	// Then has the record batches that follow that entry, each as one entry of the same term.
	Then []records.Batch
}

// addTakeover adds the entries and the new term of a Takeover to a write.
func addTakeover(batch *pebble.Batch, t Takeover) {
	setConfiguration(batch, t.Index, t.Term, t.Members)

	index := t.Index
	for _, data := range t.Then {
		index++
		setEntry(batch, &raft.Log{Index: index, Term: t.Term, Data: data})
	}
}

// TakeOver appends a Takeover to a log that was copied into this store, as the last write to that copy. The caller
// closes the store afterwards, because LastIndex and Term do not reflect this write.
func (s *Store) TakeOver(t Takeover) error {
	batch := database(s).NewBatch()
	addTakeover(batch, t)
	return writeSynced(s, batch, "append the new quorum's first entries to the copied log")
}

// Recover appends a Takeover that has this node as the only member, and gives the database a new identity. Old members
// that return do not know that identity, so they can neither use this node's vote nor replace its log
// (docs/design/raft-quorum.md#a-recovery-changes-the-directory-id).
//
// All of that is one write. The caller closes the store afterwards, because LastIndex and Term do not reflect it.
func (s *Store) Recover(newIdentity, formerIdentity Identity, takeover Takeover) error {
	batch := database(s).NewBatch()
	addTakeover(batch, takeover)

	// The caller replaces meta.properties after this write. If it crashes before that, Identity.Confirm recognizes
	// the old file by the former identity.
	must(batch.Set([]byte(keyFormerIdentity), []byte(formerIdentity.databaseText()), nil))
	must(batch.Set([]byte{keyIdentity}, []byte(newIdentity.databaseText()), nil))

	// A node that once joined a quorum is a member of this one without asking for admission.
	if newIdentity.Joined {
		setStable(batch, string(KeyAdmitted), []byte{admittedAsMember})
	}
	return writeSynced(s, batch, "make this node the only voter")
}

// setConfiguration adds an entry with the members of the quorum to a write, and makes its term the current one.
func setConfiguration(batch *pebble.Batch, index, term uint64, members raft.Configuration) {
	data := raft.EncodeConfiguration(members)
	setEntry(batch, &raft.Log{Index: index, Term: term, Type: raft.LogConfiguration, Data: data})
	setStable(batch, currentTermName, encodeUint64(term))
}
