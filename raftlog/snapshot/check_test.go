package snapshot

import (
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/raftlog/store"
	"yakt/records"
)

// fill appends four entries. Each has one record, so entry 1 has offset 0.
func fill(t *testing.T, log *store.Store) {
	t.Helper()
	control := []records.ControlRecord{
		&records.LeaderChange{LeaderID: 1},
		&records.KRaftVoters{Voters: []records.Voter{{ID: 1}}},
		&records.KRaftVoters{Voters: []records.Voter{{ID: 1}, {ID: 2}}},
		&records.LeaderChange{LeaderID: 1},
	}
	for i, record := range control {
		b := records.NewBatchBuilder(int64(i), 1, int64(i))
		if err := b.AddControl(record); err != nil {
			t.Fatal(err)
		}
		if err := log.StoreLog(&raft.Log{Index: uint64(i + 1), Term: 1, Data: b.Batch()}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestCheckReturnsTheLastVoters(t *testing.T) {
	s, log := openTest(t, vfs.NewMem())
	if voters, err := CheckLog("d", log, s); voters != nil || err != nil {
		t.Error("empty log:", voters, err)
	}
	fill(t, log)
	if voters, err := CheckLog("d", log, s); err != nil || len(voters.Voters) != 2 {
		t.Error(voters, err)
	}
}

func TestDamagedLogIsRefused(t *testing.T) {
	for _, c := range []struct {
		name, want string
		damage     func(*Store, *store.Store) error
	}{
		{"an entry without a batch", "damaged at offset 4: entry 5 is damaged",
			func(_ *Store, log *store.Store) error {
				return log.StoreLog(&raft.Log{Index: 5, Term: 1, Data: []byte("text")})
			}},
		{"no entries after the snapshot", "entries 1 to 1",
			func(s *Store, log *store.Store) error {
				mustTake(t, s, 3, 3)
				return log.DeleteRange(2, 4)
			}},
		{"no snapshot before the entries", "begins at entry 3, and no good snapshot",
			func(_ *Store, log *store.Store) error {
				log.KeepFrom(3)
				return log.DeleteRange(1, 4)
			}},
	} {
		s, log := openTest(t, vfs.NewMem())
		fill(t, log)
		if err := c.damage(s, log); err != nil {
			t.Fatal(err)
		}
		if _, err := CheckLog("d", log, s); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}
