package raftlog

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"yakt/records"
)

// childVariable gives a test that runs this binary again a way to tell the child its role.
const childVariable = "YAKT_TEST_CHILD"

// The roles of a child.
const (
	// withoutSyncs runs the tests on disks that ignore syncs.
	withoutSyncs = "without syncs"
	// oneSchedule runs the random schedule of -seed.
	oneSchedule = "one schedule"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m,
		// After a failure raft leaves some requests without an answer. In production the process
		// ends then.
		goleak.IgnoreAnyFunction("yakt/raftlog.(*Log).wait.func1"),
	)
}

// machine is a state machine of Config records. It keeps the last value of each name and all
// applied batches.
type machine struct {
	mu            sync.Mutex
	state         map[string]string
	end           int64
	epoch         int32
	batches       []records.Batch
	voters        *records.KRaftVoters
	applied       chan struct{} // gets a token, if there is room, after each Apply
	hold          chan struct{} // if not nil, Apply waits until it is closed
	checkpointErr error         // if not nil, Checkpoint returns it
	checkpointed  chan struct{} // gets a token, if there is room, after each Checkpoint

	beforeRestoreRead func()             // if not nil, Restore calls it before each read of up to 16 KiB
	beforeWrite       func(yield func()) // if not nil, the writing of a checkpoint begins with it
}

func newMachine() *machine {
	return &machine{state: map[string]string{}, applied: make(chan struct{}, 1), checkpointed: make(chan struct{}, 1)}
}

func (m *machine) Apply(batches []records.Batch) {
	m.mu.Lock()
	hold := m.hold
	m.mu.Unlock()
	if hold != nil {
		<-hold
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, b := range batches {
		if b.BaseOffset() != m.end {
			panic(fmt.Sprintf("batch at %d after %d", b.BaseOffset(), m.end))
		}
		m.end, m.epoch = b.EndOffset(), b.LeaderEpoch()
		m.batches = append(m.batches, b)
		if b.Control() {
			m.voters = cmp.Or(b.KRaftVoters(), m.voters)
			continue
		}
		all, err := b.Decode()
		if err != nil {
			panic(err)
		}
		m.load(all)
	}
	select {
	case m.applied <- struct{}{}:
	default:
	}
}

func (m *machine) load(all []records.Record) {
	for _, r := range all {
		if c, ok := r.(*records.Config); ok {
			m.state[c.Name] = *c.Value
		}
	}
}

func (m *machine) Checkpoint() (records.SnapshotID, func(io.Writer, func()) error, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	id := records.SnapshotID{EndOffset: m.end, Epoch: m.epoch}
	select {
	case m.checkpointed <- struct{}{}:
	default:
	}
	if m.checkpointErr != nil {
		return id, nil, m.checkpointErr
	}
	state, voters, beforeWrite := maps.Clone(m.state), m.voters, m.beforeWrite
	return id, func(to io.Writer, yield func()) error {
		if beforeWrite != nil {
			beforeWrite(yield)
		}
		w := (&records.SnapshotHeader{LastContainedLogTimestamp: 1}).NewWriter(to, id, 2, nil, voters)
		for _, name := range slices.Sorted(maps.Keys(state)) {
			if err := w.Append([]records.Record{config(name, state[name])}, records.LatestMetadataVersion); err != nil {
				return err
			}
		}
		return w.Close()
	}, nil
}

// hookedReader reads in small pieces, and calls a function before each.
type hookedReader struct {
	io.Reader
	before func()
}

func (r hookedReader) Read(p []byte) (int, error) {
	r.before()
	return r.Reader.Read(p[:min(len(p), 16<<10)])
}

func (m *machine) Restore(id records.SnapshotID, checkpoint io.Reader) error {
	if m.beforeRestoreRead != nil {
		checkpoint = hookedReader{checkpoint, m.beforeRestoreRead}
	}
	r, err := records.ReadCheckpoint(checkpoint)
	if err != nil {
		return err
	}
	loaded := newMachine()
	for all, err := r.Next(); err != io.EOF; all, err = r.Next() {
		if err != nil {
			return err
		}
		loaded.load(all)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.state, m.batches, m.voters = loaded.state, nil, r.Voters
	m.end, m.epoch = id.EndOffset, id.Epoch
	return nil
}

func (m *machine) get(name string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state[name]
}

func (m *machine) copy() map[string]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.state)
}

func config(name, value string) *records.Config {
	return &records.Config{ResourceType: 4, Name: name, Value: &value}
}
