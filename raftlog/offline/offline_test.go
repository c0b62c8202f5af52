package offline

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/raftlog/store"
	"yakt/records"
)

// server returns a member of the quorum. Node 1 has directory id 1, and so on.
func server(node byte) raft.Server {
	id := records.ReplicaKey{ID: int32(node), DirectoryID: records.UUID{node}}
	return raft.Server{ID: raft.ServerID(id.String()), Address: raft.ServerAddress("node" + string('0'+node) + ":9093")}
}

// newDirectory writes the directory d of node 1. The first entry has the voters, and the other
// entries have the given data. The store stays open until the caller closes it.
func newDirectory(t *testing.T, voters []raft.Server, entries ...[]byte) (vfs.FS, *store.Store) {
	t.Helper()
	fs := vfs.NewMem()
	id := store.Identity{Cluster: "c", Node: 1, Directory: records.UUID{1}}
	err := errors.Join(store.MakeDir(fs, "d/"+store.DatabaseDir), id.Write(fs, "d"))
	if err != nil {
		t.Fatal(err)
	}
	s, err := store.Open(fs, "d/"+store.DatabaseDir, nil, slog.New(slog.DiscardHandler), nil)
	if err != nil {
		t.Fatal(err)
	}
	_, err = id.Claim(fs, s, "d")
	err = errors.Join(err, s.Bootstrap(raft.Configuration{Servers: voters}), store.MakeDir(fs, "d/"+store.MetadataDir))
	for i, data := range entries {
		err = errors.Join(err, s.StoreLog(&raft.Log{Index: uint64(i + 2), Term: 1, Data: data}))
	}
	if err != nil {
		t.Fatal(err)
	}
	return fs, s
}

func open(t *testing.T, fs vfs.FS) *Directory {
	t.Helper()
	d, err := OpenFS(fs, "d")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close() })
	return d
}

// batch returns a batch with the given records, or with a LeaderChange if there are none.
func batch(t *testing.T, offset, timestamp int64, data ...records.Record) records.Batch {
	t.Helper()
	b := records.NewBatchBuilder(offset, 1, timestamp)
	var err error
	if len(data) == 0 {
		err = b.AddControl(&records.LeaderChange{LeaderID: 1})
	}
	for _, r := range data {
		err = errors.Join(err, b.Add(r, 0))
	}
	if err != nil {
		t.Fatal(err)
	}
	return b.Batch()
}

// TestEntriesSayWhyABatchDoesNotCount covers a batch at a wrong offset, and a metadata transaction
// without an end. Another batch has taken the place of the latter.
func TestEntriesSayWhyABatchDoesNotCount(t *testing.T) {
	begin, feature := &records.BeginTransaction{}, &records.FeatureLevel{Name: "kraft.version"}
	fs, s := newDirectory(t, []raft.Server{server(1)},
		batch(t, 0, 1),
		batch(t, 7, 2, feature),
		batch(t, 1, 3, begin, feature),
		batch(t, 1, 4, feature),
	)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	d := open(t, fs)
	var dropped []error
	for e, err := range d.Entries() {
		if err != nil {
			t.Fatal(err)
		}
		dropped = append(dropped, e.Dropped)
	}
	want := []error{nil, nil, records.ErrNotNext, ErrIncomplete, nil}
	if !slices.EqualFunc(dropped, want, func(got, want error) bool { return errors.Is(got, want) }) {
		t.Errorf("%q", dropped)
	}
	if d.EndOffset() != 2 || d.Dropped() != 2 || d.Epoch() != 1 || d.Committed() != 2 {
		t.Errorf("end %d, %d dropped, epoch %d, committed up to %d",
			d.EndOffset(), d.Dropped(), d.Epoch(), d.Committed())
	}
	for b, err := range d.Batches() {
		if err != nil || b.BaseOffset() > 1 {
			t.Error(b.BaseOffset(), err)
		}
	}
}

// TestRecoveredNodeIsTheWholeQuorum covers one of three voters.
func TestRecoveredNodeIsTheWholeQuorum(t *testing.T) {
	recovered := time.Date(2026, time.January, 2, 0, 0, 0, 0, time.UTC)
	fs, s := newDirectory(t, []raft.Server{server(1), server(2), server(3)}, batch(t, 0, 1))
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	d := open(t, fs)
	before := d.Self()
	if d.Alone() || len(d.Members()) != 3 || before != (Member{1, records.UUID{1}, "node1:9093", true}) {
		t.Fatalf("%+v of %+v", before, d.Members())
	}
	if err := errors.Join(d.Recover(records.Restoration{Time: recovered}), d.Close()); err != nil {
		t.Fatal(err)
	}

	d = open(t, fs)
	after := d.Self()
	if !d.Alone() || len(d.Members()) != 1 || after.Addr != before.Addr || after.DirectoryID == before.DirectoryID {
		t.Errorf("%+v of %+v", after, d.Members())
	}
	if d.Term() != 10_000_000+24*3600 || d.Epoch() != d.Term() || d.EndOffset() != 2 || d.Committed() != 2 {
		t.Errorf("term %d, end %d, committed up to %d", d.Term(), d.EndOffset(), d.Committed())
	}
	err := d.Recover(records.Restoration{Time: recovered})
	if err == nil || !strings.Contains(err.Error(), "only voter already") {
		t.Error(err)
	}
}

func TestRunningNodeIsRefused(t *testing.T) {
	fs, s := newDirectory(t, []raft.Server{server(1)})
	defer s.Close() // the store holds the lock
	if _, err := OpenFS(fs, "d"); !errors.Is(err, store.ErrInUse) {
		t.Error(err)
	}
}
