package store

import (
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"yakt/records"
)

// Bootstrap writes the first entry, a configuration, and the first term into an empty store. raft's
// own BootstrapCluster makes two writes. A crash between them would leave a node with a term and no
// quorum.
func (s *Store) Bootstrap(members raft.Configuration) error {
	b := s.db.NewBatch()
	setConfiguration(b, 1, 1, members)
	if err := s.writeSynced(b, "bootstrap the log"); err != nil {
		return err
	}
	s.mu.Lock()
	s.firstIndex, s.lastIndex, s.term = 1, 1, 1
	s.mu.Unlock()
	return nil
}

// Takeover makes the members of a configuration the whole quorum of an existing log.
type Takeover struct {
	Members     raft.Configuration
	Index, Term uint64          // of the entry with the members
	Then        []records.Batch // the entries behind it
}

func (t Takeover) addTo(b *pebble.Batch) {
	setConfiguration(b, t.Index, t.Term, t.Members)
	for i, data := range t.Then {
		setEntry(b, &raft.Log{Index: t.Index + 1 + uint64(i), Term: t.Term, Data: data})
	}
}

// TakeOver ends the copy of a log. It is the last write to the copy. The caller closes the store
// afterwards.
func (s *Store) TakeOver(t Takeover) error {
	b := s.db.NewBatch()
	t.addTo(b)
	return s.writeSynced(b, "end the copy of the log")
}

// Recover makes this node the whole quorum, in one write. It also replaces the identity former with
// now. The caller closes the store afterwards.
func (s *Store) Recover(now, former Identity, alone Takeover) error {
	b := s.db.NewBatch()
	alone.addTo(b)
	must(b.Set([]byte(keyFormerIdentity), []byte(former.databaseText()), nil))
	must(b.Set([]byte{keyIdentity}, []byte(now.databaseText()), nil))
	if now.Joined { // it is a member without asking
		must(b.Set(stableKey(string(KeyAdmitted)), []byte{1}, nil))
	}
	return s.writeSynced(b, "make this node the whole quorum")
}

// setConfiguration adds an entry with the members of the quorum to b, and its term as the current
// one.
func setConfiguration(b *pebble.Batch, index, term uint64, members raft.Configuration) {
	data := raft.EncodeConfiguration(members)
	setEntry(b, &raft.Log{Index: index, Term: term, Type: raft.LogConfiguration, Data: data})
	must(b.Set(stableKey(currentTermName), binary.BigEndian.AppendUint64(nil, term), nil))
}
