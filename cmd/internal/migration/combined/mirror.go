package combined

// This file has the mirror: the copy of Apache's metadata log that a node of YAKt keeps while it waits beside
// combined nodes. It is the only state of a take-over that outlasts the process.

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
	"yakt/cmd/internal/samelog"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/records"
	"yakt/wire"
)

const (
	// mirrorBytes is the growth after which a mirror starts again at the leader's checkpoint. During a take-over YAKt
	// reads the whole mirror while changes of the metadata wait, so it must stay short.
	mirrorBytes = 32 << 20
	// tailBytes is how much of the end of a log stays in memory. An old voter that lags further cannot get the log
	// from this node.
	tailBytes = 16 << 20

	// votersNote is the file with the voters that the last leader has reported. No log has those of a static quorum,
	// and the configuration of this node may be wrong about them.
	votersNote = "voters.json"
)

// A mirror is a waiting node's copy of Apache's log. It replays each batch as it arrives, so a record
// that YAKt cannot read shows before the election. It serves one goroutine, and implements
// samelog.Follower.
type mirror struct {
	// Copy is the log on disk. It is nil until the cluster is known.
	*migrate.Copy
	// dir is the folder of the copy.
	dir string
	// cluster is the id of the cluster that the copy belongs to.
	cluster string
	// listener is the name of the controller listener, which the addresses of the voters belong to.
	listener string
	// reportedVoters has the addresses of the voters by their ids, as the last leader has reported them.
	reportedVoters map[int32]string
	// broken says that a change has failed, so the state in memory may not be that on disk.
	broken bool
	// appendedBytes counts towards mirrorBytes. It is negative after a fresh start, see Committed.
	appendedBytes int

	// tail is the end of the log.
	tail tail
	// electorate is what the log says about its voters.
	electorate election.Electorate
	// image is the metadata at the end of the log. Any goroutine may load it.
	image atomic.Pointer[image.Image]

	// caughtUp is called whenever the mirror has all committed records. If it returns true, the fetching ends.
	caughtUp func() bool
}

// Begin implements wire.MetadataLog. It opens the copy, and refuses a cluster other than the one that it has followed.
func (m *mirror) Begin(cluster string) error {
	if m.Copy != nil {
		if cluster != m.cluster {
			return fmt.Errorf("the controllers belong to cluster %s, but this node has followed %s; correct the properties file, or move "+
				"the data directory elsewhere", cluster, m.cluster)
		}
		return nil
	}

	opened, err := migrate.OpenCopy(m.dir, cluster)
	if err != nil {
		return err
	}
	m.Copy = opened
	m.cluster = cluster
	m.broken = false

	if err := migrate.ReadNote(filepath.Join(m.dir, votersNote), &m.reportedVoters); err != nil {
		m.reportedVoters = nil // Among no voters no election can be won, which is safer than to guess them.
	}
	return m.load()
}

// closeIfOpen closes the copy, if it has been opened.
func (m *mirror) closeIfOpen() error {
	if m.Copy == nil {
		return nil
	}
	return m.Close()
}

// remove deletes a mirror that is closed, and frees its memory.
func (m *mirror) remove() error {
	m.tail = tail{}
	m.image.Store(new(image.Image))
	return migrate.RemoveCopy(m.dir)
}

// reopenIfBroken reads the mirror from disk again after a failure, such as a full disk.
func (m *mirror) reopenIfBroken() error {
	if !m.broken {
		return nil
	}
	_ = m.closeIfOpen() // This only repeats that failure.
	m.Copy = nil
	return m.Begin(m.cluster)
}

// noteFailure marks the mirror as broken if there is an error, and returns that error.
func (m *mirror) noteFailure(err error) error {
	if err != nil {
		m.broken = true
	}
	return err
}

// load builds the state in memory from the copy on disk.
func (m *mirror) load() error {
	m.tail = tail{}
	m.electorate = election.Electorate{Voters: m.staticVoters()}
	if end, _ := m.End(); end == 0 {
		m.image.Store(new(image.Image))
		return nil
	}

	log, err := m.Read()
	if err != nil {
		return m.noteFailure(err)
	}
	img, err := datadir.CheckpointOf(log)
	if err != nil {
		return m.noteFailure(err)
	}

	if log.Checkpoint != nil {
		m.tail.start = election.Position{Epoch: log.Checkpoint.Epoch, End: log.Checkpoint.EndOffset}
	}
	if voters := img.Voters(); voters != nil {
		m.electorate.Apply(voters)
	}
	return m.noteFailure(m.replay(img, log.Batches()))
}

// staticVoters returns the voters that count as long as the log names none: those that the last leader has reported.
func (m *mirror) staticVoters() []records.Voter {
	var voters []records.Voter
	for _, id := range slices.Sorted(maps.Keys(m.reportedVoters)) {
		endpoints := []records.VoterEndpoint{endpoint(m.listener, m.reportedVoters[id])}
		voters = append(voters, records.Voter{ID: id, Endpoints: endpoints})
	}
	return voters
}

// replay applies batches to an image, which then becomes the mirror's, and adds them to the electorate and the tail.
func (m *mirror) replay(base *image.Image, batches iter.Seq2[records.Batch, error]) error {
	// This passes each batch on to the image, so that the log is read only once.
	observed := func(yield func(records.Batch, error) bool) {
		for b, err := range batches {
			if err == nil {
				err = m.electorate.ApplyBatch(b)
			}
			if !yield(b, err) {
				return
			}
			m.tail.add(b)
		}
	}

	img, err := datadir.Replay(base, observed)
	if err != nil {
		return fmt.Errorf("YAKt cannot read this log: %w", err)
	}
	m.image.Store(img)
	return nil
}

// Leader implements wire.MetadataLog. It stores the voters that the leader reports, if they have changed.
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

// Distrust implements samelog.Follower. The mirror is copied again, as after the combined nodes were formatted again.
func (m *mirror) Distrust(samelog.Reason) error { return m.empty() }

// empty removes all records, so that the mirror is copied again.
func (m *mirror) empty() error { return m.Truncate(0, 0) }

// Replace implements wire.MetadataLog. It replaces the whole copy with a checkpoint.
func (m *mirror) Replace(offset int64, epoch int32, size int64, file io.Reader) error {
	if err := m.Copy.Replace(offset, epoch, size, file); err != nil {
		return m.noteFailure(err)
	}
	return m.load()
}

// Truncate implements wire.MetadataLog. It loads the mirror again even after a failure, which may have removed a part.
func (m *mirror) Truncate(offset int64, epoch int32) error {
	truncateErr := m.Copy.Truncate(offset, epoch)
	loadErr := m.load()
	return m.noteFailure(errors.Join(truncateErr, loadErr))
}

// Append implements wire.MetadataLog. It appends batches to the copy on disk, and replays them.
func (m *mirror) Append(data []byte) error {
	if err := m.Copy.Append(data); err != nil {
		return m.noteFailure(err)
	}
	m.appendedBytes += len(data)
	return m.noteFailure(m.replay(m.image.Load(), wholeBatchesIn(data)))
}

// wholeBatchesIn yields the batches in some bytes, up to the first one that is incomplete or invalid.
func wholeBatchesIn(data []byte) iter.Seq2[records.Batch, error] {
	return func(yield func(records.Batch, error) bool) {
		remaining := data
		for {
			b, rest, err := records.ParseBatch(remaining)
			if err != nil || !yield(b, nil) {
				return
			}
			remaining = rest
		}
	}
}

// Committed implements wire.MetadataLog. Once the mirror has caught up, it asks the node whether to stop fetching.
// If not, this is also the moment to start a mirror afresh that has grown long.
func (m *mirror) Committed(highWatermark int64) (done bool, err error) {
	end, _ := m.End()
	if highWatermark < 0 || end < highWatermark {
		return false, nil
	}
	if m.caughtUp() {
		return true, nil
	}
	if m.appendedBytes < mirrorBytes {
		return false, nil
	}

	// If the leader has no newer checkpoint, the next copy is as long as this one. That much must not count as growth,
	// or the mirror would start afresh for ever.
	m.appendedBytes = -m.appendedBytes
	return false, m.empty()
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

// checkUsable returns an error unless YAKt can continue the log of the mirror.
func (m *mirror) checkUsable() error {
	if m.Copy == nil || m.broken || m.tail.last().End == 0 {
		return errors.New("this node has no copy of the log")
	}

	// The evidence that a voter is retired comes from its broker, so this way works only among combined nodes.
	img := m.image.Load()
	for _, v := range m.electorate.Voters {
		if _, isBroker := img.Broker(v.ID); !isBroker {
			return fmt.Errorf("the voter %d is not a broker. If it is a YAKt node, list it with -e; otherwise see docs/migration.md", v.ID)
		}
	}
	return datadir.CheckEnd(img, election.IDs(m.electorate.Voters))
}

// A tail is the end of a log, in memory. A node serves the old voters from it while it leads them.
type tail struct {
	// start is the position before the first of the batches.
	start election.Position
	// batches has the last batches of the log, the oldest first.
	batches []records.Batch
	// size is the bytes of these batches.
	size int
}

// positionOf returns the position after a batch.
func positionOf(b records.Batch) election.Position {
	return election.Position{Epoch: b.LeaderEpoch(), End: b.EndOffset()}
}

// add takes a copy of the next batch, and forgets the oldest ones beyond tailBytes.
func (t *tail) add(b records.Batch) {
	t.batches = append(t.batches, slices.Clone(b))
	t.size += len(b)

	for t.size > tailBytes && len(t.batches) > 1 {
		oldest := t.batches[0]
		t.start = positionOf(oldest)
		t.size -= len(oldest)
		t.batches = t.batches[1:]
	}
}

// last returns the position at which the log ends.
func (t *tail) last() election.Position {
	if len(t.batches) == 0 {
		return t.start
	}
	return positionOf(t.batches[len(t.batches)-1])
}

// positions returns the position before the first batch, and that after each batch.
func (t *tail) positions() []election.Position {
	all := []election.Position{t.start}
	for _, b := range t.batches {
		all = append(all, positionOf(b))
	}
	return all
}
