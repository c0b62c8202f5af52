package raftlog

import (
	"bytes"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/raftlog/snapshot"
	"yakt/raftlog/store"
	"yakt/records"
)

// logTo returns an option that collects a node's log.
func logTo(text *logBuffer) func(*Config) {
	return func(config *Config) { config.Logger = slog.New(slog.NewTextHandler(text, nil)) }
}

// logBuffer collects log lines. Any goroutine may use it.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (j *logBuffer) Write(b []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(b)
}

// tail returns the last lines.
func (j *logBuffer) tail(lines int) []byte {
	j.mu.Lock()
	defer j.mu.Unlock()
	all := bytes.SplitAfter(j.text.Bytes(), []byte("\n"))
	return bytes.Join(all[max(0, len(all)-lines):], nil)
}

// count returns how often the log has a text.
func (j *logBuffer) count(text string) int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Count(j.text.String(), text)
}

// mustContain fails the test if the log has a text less often than expected.
func (j *logBuffer) mustContain(t *testing.T, text string, times int) {
	t.Helper()
	j.mu.Lock()
	defer j.mu.Unlock()
	if n := strings.Count(j.text.String(), text); n < times {
		t.Errorf("the log has %q %d times, want %d:\n%s", text, n, times, j.text.String())
	}
}

func (j *logBuffer) mustNotContain(t *testing.T, text string) {
	t.Helper()
	j.mu.Lock()
	defer j.mu.Unlock()
	if strings.Contains(j.text.String(), text) {
		t.Errorf("the log has %q:\n%s", text, j.text.String())
	}
}

// awaitEndOf waits until the node has applied as much as another one.
func (n *node) awaitEndOf(with *node) {
	n.t.Helper()
	await(n.t, n, "the node has caught up", func() bool { return n.EndOffset() == with.EndOffset() })
}

// node is an open log with its state machine. Its writer stamps batches like the active controller.
type node struct {
	*Log
	t       testing.TB
	machine *machine
	fatal   chan error

	mu    sync.Mutex
	next  int64
	epoch int32
	stamp int64
}

// timestamp returns the timestamp of the next batch.
func (n *node) timestamp() int64 {
	n.stamp++
	return 1000 + n.stamp
}

// unsynced is a disk that ignores each sync of the database's log.
type unsynced struct{ vfs.FS }

func (u unsynced) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := u.FS.Create(name, category)
	if err != nil || !strings.HasSuffix(name, ".log") {
		return f, err
	}
	return unsyncedFile{f}, nil
}

type unsyncedFile struct{ vfs.File }

func (unsyncedFile) Sync() error { return nil }

func (unsyncedFile) SyncData() error { return nil }

func (unsyncedFile) SyncTo(int64) (bool, error) { return true, nil }

func testConfig(t testing.TB, fs vfs.FS, dir string) (Config, *machine, chan error) {
	if os.Getenv(childVariable) == withoutSyncs {
		fs = unsynced{fs}
	}
	m, fatal := newMachine(), make(chan error, 8)
	return Config{
		NodeID: 1, Dir: dir, FS: fs, Advertise: "node1:9093", Machine: m, Logger: testLogger(t),
		Fatal: func(err error) { fatal <- err }, MinFreeBytes: -1,
	}, m, fatal
}

var logFlag = flag.Bool("log", false, "print the nodes' log lines")

// testLogger returns a logger that writes to stderr with -log.
func testLogger(testing.TB) *slog.Logger {
	if !*logFlag {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

func openNode(t testing.TB, fs vfs.FS, dir string, change ...func(*Config)) *node {
	t.Helper()
	n, err := tryOpen(t, fs, dir, change...)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func tryOpen(t testing.TB, fs vfs.FS, dir string, change ...func(*Config)) (*node, error) {
	c, m, fatal := testConfig(t, fs, dir)
	for _, f := range change {
		f(&c)
	}
	l, err := Open(c)
	if err != nil {
		return nil, err
	}
	n := &node{Log: l, t: t, machine: m, fatal: fatal}
	t.Cleanup(func() { n.Close() })
	return n, nil
}

// await waits until cond returns true, and fails the test after 20 seconds.
func await(t testing.TB, n *node, event string, cond func() bool) {
	t.Helper()
	woken := make(chan struct{}, 1)
	n.Notify(func() {
		select {
		case woken <- struct{}{}:
		default:
		}
	})
	defer n.Notify(nil)
	timeout := time.After(20 * time.Second)
	tick := time.NewTicker(10 * time.Millisecond) // some changes cause no notification, such as a follower's progress
	defer tick.Stop()
	for !cond() {
		select {
		case <-woken:
		case <-n.machine.applied:
		case <-tick.C:
		case <-timeout:
			t.Fatalf("timeout: %s", event)
		}
	}
}

// membership returns the committed members and their version.
func (n *node) membership() (raft.Configuration, uint64) {
	n.Log.mu.Lock()
	defer n.Log.mu.Unlock()
	return n.members, n.membersVersion
}

// call runs f and waits for its result.
func call(f func(func(error))) error {
	done := make(chan error, 1)
	f(func(err error) { done <- err })
	return <-done
}

// lead waits until the node leads and takes over. It returns the term.
func (n *node) lead() int32 {
	n.t.Helper()
	await(n.t, n, "this node leads", func() bool { _, ok := n.Leading(); return ok })
	term, err := n.takeOver()
	if err != nil {
		n.t.Fatal(err)
	}
	return term
}

// takeOver waits for a barrier and writes the LeaderChange. It fails if the node has lost
// leadership again.
func (n *node) takeOver() (int32, error) {
	term, _ := n.Leading()
	if err := call(n.Barrier); err != nil {
		return term, fmt.Errorf("barrier: %w", err)
	}
	n.mu.Lock()
	n.next, n.epoch = n.EndOffset(), term
	n.mu.Unlock()
	if err := n.append(n.leaderChange()); err != nil {
		return term, fmt.Errorf("leader change: %w", err)
	}
	return term, nil
}

// leaderChange returns the next batch, with a LeaderChange.
func (n *node) leaderChange() records.Batch {
	n.mu.Lock()
	defer n.mu.Unlock()
	b := records.NewBatchBuilder(n.next, n.epoch, n.timestamp())
	id := n.config.NodeID
	change := &records.LeaderChange{LeaderID: id, Voters: []int32{id}, GrantingVoters: []int32{id}}
	if err := b.AddControl(change); err != nil {
		n.t.Fatal(err)
	}
	n.next++
	return b.Batch()
}

// batch returns the next batch. It sets name to value and adds more records.
func (n *node) batch(name, value string, more ...records.Record) records.Batch {
	n.mu.Lock()
	defer n.mu.Unlock()
	b := n.build(name, value, more...)
	n.next = b.EndOffset()
	return b
}

// build is like batch, but the following batch gets the same offset.
func (n *node) build(name, value string, more ...records.Record) records.Batch {
	b := records.NewBatchBuilder(n.next, n.epoch, n.timestamp())
	for _, r := range append([]records.Record{config(name, value)}, more...) {
		if err := b.Add(r, 0); err != nil {
			n.t.Fatal(err)
		}
	}
	return b.Batch()
}

func (n *node) append(b records.Batch) error {
	return call(func(done func(error)) { n.Append(b, []byte("test"), done) })
}

// set appends a batch and waits until it is applied.
func (n *node) set(name, value string) {
	n.t.Helper()
	if err := n.append(n.batch(name, value)); err != nil {
		n.t.Fatalf("set %s: %v", name, err)
	}
}

// mentions reports whether err is an error with all these texts.
func mentions(err error, texts ...string) bool {
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			return false
		}
	}
	return true
}

// readAll reads the whole log in pieces and checks that the batches follow each other.
func readAll(t testing.TB, l *Log, maxBytes int) []records.Batch {
	t.Helper()
	var all []records.Batch
	offset := l.StartOffset()
	for end := l.EndOffset(); offset < end; {
		data, err := l.Read(offset, maxBytes)
		if err != nil {
			t.Fatal(err)
		}
		if len(data) == 0 {
			t.Fatalf("no batch at %d; the log ends at %d", offset, end)
		}
		for len(data) > 0 {
			b, rest, err := records.ParseBatch(data)
			if err != nil {
				t.Fatal(err)
			}
			if b.BaseOffset() != offset {
				t.Fatalf("batch at %d, expected %d", b.BaseOffset(), offset)
			}
			all, data, offset = append(all, b), rest, b.EndOffset()
		}
	}
	return all
}

func sameBatches(a, b []records.Batch) bool {
	return slices.EqualFunc(a, b, func(x, y records.Batch) bool { return bytes.Equal(x, y) })
}

// snapshot takes a snapshot and returns its id.
func (n *node) snapshot() records.SnapshotID {
	n.t.Helper()
	if err := n.Snapshot(); err != nil {
		n.t.Fatal(err)
	}
	id, ok := n.LatestSnapshot()
	if !ok {
		n.t.Fatal("no snapshot")
	}
	return id
}

// part returns the next batch of a metadata transaction. It sets name to the batch's offset.
func (n *node) part(name string, begins, ends bool) records.Batch {
	n.mu.Lock()
	defer n.mu.Unlock()
	b := records.NewBatchBuilder(n.next, n.epoch, n.timestamp())
	var all []records.Record
	if begins {
		all = append(all, &records.BeginTransaction{Name: &name})
	}
	all = append(all, config(name, fmt.Sprint(n.next)))
	if ends {
		all = append(all, &records.EndTransaction{})
	}
	for _, r := range all {
		if err := b.Add(r, 0); err != nil {
			n.t.Fatal(err)
		}
	}
	n.next += int64(len(all))
	return b.Batch()
}

func (n *node) mustAppend(b records.Batch) {
	n.t.Helper()
	if err := n.append(b); err != nil {
		n.t.Fatal(err)
	}
}

// logWithEntries returns a log that has only a store with these entries. It runs no raft and no goroutine.
func logWithEntries(t *testing.T, entries ...*raft.Log) *Log {
	t.Helper()
	config, _, _ := testConfig(t, vfs.NewMem(), "d")
	config.setDefaults()
	l := newLog(config)
	must(store.MakeDir(config.FS, "d/raft"))

	var err error
	l.store, err = store.Open(config.FS, "d/raft", nil, discard, nil)
	must(err)
	t.Cleanup(func() { l.store.Close() })
	l.snapshots = snapshot.New(config.FS, "d/"+store.MetadataDir, l.store, discard)
	if len(entries) > 0 {
		must(l.store.StoreLogs(entries))
	}
	return l
}

// controlBatch returns a batch with one control record.
func controlBatch(offset int64, epoch int32, record records.ControlRecord) records.Batch {
	b := records.NewBatchBuilder(offset, epoch, 1)
	must(b.AddControl(record))
	return b.Batch()
}

// makeReadOnly lets each write to the store of a log from logWithEntries fail.
func makeReadOnly(l *Log) {
	must(l.store.Close())
	readOnly, err := store.OpenReadOnly(l.config.FS, "d/raft", nil)
	must(err)
	l.store = readOnly
}
