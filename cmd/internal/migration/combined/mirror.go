package combined

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"path/filepath"
	"slices"
	"sync/atomic"

	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/election"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/records"
	"yakt/wire"
)

// mirrorBytes is the growth after which a mirror starts again at the leader's checkpoint. YAKt reads the
// whole mirror while changes wait.
const mirrorBytes = 32 << 20

// votersNote has the voters that the last leader has reported. No log has those of a static quorum, and the
// file of this node may be wrong.
const votersNote = "voters.json"

// A mirror is a waiting node's copy of Apache's log. It replays each batch as it arrives, so a record
// that YAKt cannot read shows before the election. It serves one goroutine, and implements
// wire.MetadataLog.
type mirror struct {
	*migrate.Copy          // nil until the cluster is known
	dir, cluster, listener string
	reportedVoters         map[int32]string // the addresses of the voters, from the last leader
	broken                 bool             // a change has failed, so the state in memory may not be that on disk

	tail          tail
	electorate    election.Electorate
	appendedBytes int
	image         atomic.Pointer[image.Image] // any goroutine may load it

	// caughtUp is called whenever the mirror has all committed records. If it returns true, Follow returns.
	caughtUp func() bool
}

// Begin implements wire.MetadataLog.
func (m *mirror) Begin(cluster string) (err error) {
	if m.Copy != nil && cluster != m.cluster {
		return fmt.Errorf("the controllers belong to cluster %s, but this node has followed %s; "+
			"correct the file, or empty the data directory", cluster, m.cluster)
	}
	if m.Copy != nil {
		return nil
	}
	if m.Copy, err = migrate.OpenCopy(m.dir, cluster); err != nil {
		return err
	}
	m.cluster, m.broken = cluster, false
	if err := migrate.ReadNote(filepath.Join(m.dir, votersNote), &m.reportedVoters); err != nil {
		m.reportedVoters = nil // without voters, nobody stands
	}
	return m.load()
}

// reopenIfBroken opens the mirror again after a failure, such as a full disk.
func (m *mirror) reopenIfBroken() error {
	if !m.broken {
		return nil
	}
	if m.Copy != nil {
		_ = m.Close() // it repeats that failure
	}
	m.Copy = nil
	return m.Begin(m.cluster)
}

func (m *mirror) noteFailure(err error) error {
	m.broken = m.broken || err != nil
	return err
}

// load reads the mirror from disk.
func (m *mirror) load() (err error) {
	defer func() { m.noteFailure(err) }()
	m.tail, m.electorate = tail{}, election.Electorate{}
	for _, id := range slices.Sorted(maps.Keys(m.reportedVoters)) {
		static := records.Voter{ID: id, Endpoints: []records.VoterEndpoint{endpoint(m.listener, m.reportedVoters[id])}}
		m.electorate.Voters = append(m.electorate.Voters, static)
	}
	if end, _ := m.End(); end == 0 {
		m.image.Store(new(image.Image))
		return nil
	}
	old, err := m.Read()
	if err != nil {
		return err
	}
	img, err := datadir.CheckpointOf(old)
	if err != nil {
		return err
	}
	if old.Checkpoint != nil {
		m.tail.start = election.Position{Epoch: old.Checkpoint.Epoch, End: old.Checkpoint.EndOffset}
	}
	if voters := img.Voters(); voters != nil {
		m.electorate.Apply(voters)
	}
	return m.replay(img, old.Batches())
}

func (m *mirror) replay(base *image.Image, batches iter.Seq2[records.Batch, error]) error {
	img, err := datadir.Replay(base, func(yield func(records.Batch, error) bool) {
		for b, err := range batches {
			if err == nil {
				err = m.electorate.ApplyBatch(b)
			}
			if !yield(b, err) {
				return
			}
			m.tail.add(b)
		}
	})
	if err != nil {
		return fmt.Errorf("YAKt cannot read this log: %w", err)
	}
	m.image.Store(img)
	return nil
}

// Leader implements wire.MetadataLog.
func (m *mirror) Leader(q wire.Quorum) error {
	if maps.Equal(q.Voters, m.reportedVoters) {
		return nil
	}
	if err := migrate.WriteNote(filepath.Join(m.dir, votersNote), q.Voters); err != nil {
		return err
	}
	m.reportedVoters = q.Voters
	return m.load()
}

// Replace implements wire.MetadataLog.
func (m *mirror) Replace(offset int64, epoch int32, size int64, file io.Reader) error {
	if err := m.Copy.Replace(offset, epoch, size, file); err != nil {
		return m.noteFailure(err)
	}
	return m.load()
}

// Truncate implements wire.MetadataLog.
func (m *mirror) Truncate(offset int64, epoch int32) error {
	return m.noteFailure(errors.Join(m.Copy.Truncate(offset, epoch), m.load()))
}

// Append implements wire.MetadataLog.
func (m *mirror) Append(data []byte) error {
	if err := m.Copy.Append(data); err != nil {
		return m.noteFailure(err)
	}
	m.appendedBytes += len(data)
	return m.noteFailure(m.replay(m.image.Load(), func(yield func(records.Batch, error) bool) {
		for b, rest, err := records.ParseBatch(data); err == nil && yield(b, nil); {
			b, rest, err = records.ParseBatch(rest)
		}
	}))
}

// Committed implements wire.MetadataLog.
func (m *mirror) Committed(highWatermark int64) (done bool, err error) {
	if end, _ := m.End(); highWatermark < 0 || end < highWatermark {
		return false, nil
	}
	if done = m.caughtUp(); done || m.appendedBytes < mirrorBytes {
		return done, nil
	}
	m.appendedBytes = -m.appendedBytes // the next copy may be as long as this one
	return false, m.Truncate(0, 0)
}

// write appends batches of this node's own epoch, and returns once they are on disk.
func (m *mirror) write(batches ...records.Batch) error {
	for _, b := range batches {
		if err := m.Append(b); err != nil {
			return err
		}
	}
	return m.noteFailure(m.Sync())
}

// checkUsable returns an error unless YAKt can continue the mirror.
func (m *mirror) checkUsable() error {
	if m.Copy == nil || m.broken || m.tail.last().End == 0 {
		return errors.New("this node has no copy of the log")
	}
	img := m.image.Load()
	for _, v := range m.electorate.Voters {
		if _, isBroker := img.Broker(v.ID); !isBroker {
			return fmt.Errorf("the voter %d is no broker. If it is a node of YAKt, name it with -e; "+
				"otherwise see docs/migration.md", v.ID)
		}
	}
	return datadir.CheckEnd(img)
}

// tailBytes is how far an old voter may lag and still get the log from a term.
const tailBytes = 16 << 20

// A tail is the end of a log, in memory.
type tail struct {
	start   election.Position // before the batches
	batches []records.Batch
	size    int
}

func positionOf(b records.Batch) election.Position {
	return election.Position{Epoch: b.LeaderEpoch(), End: b.EndOffset()}
}

// add takes a copy of the next batch, and forgets the oldest ones.
func (t *tail) add(b records.Batch) {
	t.batches, t.size = append(t.batches, slices.Clone(b)), t.size+len(b)
	for t.size > tailBytes && len(t.batches) > 1 {
		t.start, t.size, t.batches = positionOf(t.batches[0]), t.size-len(t.batches[0]), t.batches[1:]
	}
}

func (t *tail) last() election.Position {
	if len(t.batches) == 0 {
		return t.start
	}
	return positionOf(t.batches[len(t.batches)-1])
}

func (t *tail) positions() []election.Position {
	all := []election.Position{t.start}
	for _, b := range t.batches {
		all = append(all, positionOf(b))
	}
	return all
}
