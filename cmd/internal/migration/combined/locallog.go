package combined

// This file has the local log: the copy of Apache's metadata log that a node of YAKt keeps while it waits beside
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
	"yakt/cmd/internal/migration/combined/election"
	"yakt/cmd/internal/migration/samelog"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/records"
	"yakt/wire"
)

const (
	// maxLocalLogBytes is the growth after which a local log starts again at the leader's checkpoint. During a take-over YAKt
	// reads the whole local log while changes of the metadata wait, so it must stay short.
	maxLocalLogBytes = 32 << 20
	// tailBytes is how much of the end of a log stays in memory. An old voter that lags further cannot get the log
	// from this node.
	tailBytes = 16 << 20

	// votersFile is the file with the voters that the last leader has reported. No log has those of a static quorum,
	// and the configuration of this node may be wrong about them.
	votersFile = "voters.json"
)

// A localLog is a waiting node's copy of Apache's log. It replays each batch as it arrives, so a record
// that YAKt cannot read shows before the election. It serves one goroutine, and implements
// samelog.Follower.
type localLog struct {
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
	// appendedBytes counts towards maxLocalLogBytes. It is negative after a fresh start, see Committed.
	appendedBytes int

	// tail is the end of the log.
	tail tail
	// electorate is what the log says about its voters.
	electorate election.Electorate
	// image is the metadata at the end of the log. Any goroutine may load it.
	image atomic.Pointer[image.Image]

	// caughtUp is called whenever the local log has all committed records. If it returns true, the fetching ends.
	caughtUp func() bool
}

// Begin implements wire.MetadataLog. It opens the copy, and refuses a cluster other than the one that it has followed.
func (l *localLog) Begin(cluster string) error {
	if l.Copy != nil {
		if cluster != l.cluster {
			return fmt.Errorf("the controllers belong to cluster %s, but this node has followed %s; correct the properties file, or move "+
				"the data directory elsewhere", cluster, l.cluster)
		}
		return nil
	}

	opened, err := migrate.OpenCopy(l.dir, cluster)
	if err != nil {
		return err
	}
	l.Copy = opened
	l.cluster = cluster
	l.broken = false

	if err := migrate.ReadStateFile(filepath.Join(l.dir, votersFile), &l.reportedVoters); err != nil {
		l.reportedVoters = nil // Among no voters no election can be won, which is safer than to guess them.
	}
	return l.load()
}

// closeIfOpen closes the copy, if it has been opened.
func (l *localLog) closeIfOpen() error {
	if l.Copy == nil {
		return nil
	}
	return l.Close()
}

// remove deletes a local log that is closed, and frees its memory.
func (l *localLog) remove() error {
	l.tail = tail{}
	l.image.Store(new(image.Image))
	return migrate.RemoveCopy(l.dir)
}

// reopenIfBroken reads the local log from disk again after a failure, such as a full disk.
func (l *localLog) reopenIfBroken() error {
	if !l.broken {
		return nil
	}
	_ = l.closeIfOpen() // This only repeats that failure.
	l.Copy = nil
	return l.Begin(l.cluster)
}

// recordFailure marks the local log as broken if there is an error, and returns that error.
func (l *localLog) recordFailure(err error) error {
	if err != nil {
		l.broken = true
	}
	return err
}

// load builds the state in memory from the copy on disk.
func (l *localLog) load() error {
	l.tail = tail{}
	l.electorate = election.Electorate{Voters: l.staticVoters()}
	if end, _ := l.End(); end == 0 {
		l.image.Store(new(image.Image))
		return nil
	}

	log, err := l.Read()
	if err != nil {
		return l.recordFailure(err)
	}
	img, err := datadir.CheckpointOf(log)
	if err != nil {
		return l.recordFailure(err)
	}

	if log.Checkpoint != nil {
		l.tail.start = election.Position{Epoch: log.Checkpoint.Epoch, End: log.Checkpoint.EndOffset}
	}
	if voters := img.Voters(); voters != nil {
		l.electorate.Apply(voters)
	}
	return l.recordFailure(l.replay(img, log.Batches()))
}

// staticVoters returns the voters that count as long as the log names none: those that the last leader has reported.
func (l *localLog) staticVoters() []records.Voter {
	var voters []records.Voter
	for _, id := range slices.Sorted(maps.Keys(l.reportedVoters)) {
		endpoints := []records.VoterEndpoint{endpoint(l.listener, l.reportedVoters[id])}
		voters = append(voters, records.Voter{ID: id, Endpoints: endpoints})
	}
	return voters
}

// replay applies batches to an image, which then becomes the local log's, and adds them to the electorate and the tail.
func (l *localLog) replay(base *image.Image, batches iter.Seq2[records.Batch, error]) error {
	// This passes each batch on to the image, so that the log is read only once.
	observed := func(yield func(records.Batch, error) bool) {
		for b, err := range batches {
			if err == nil {
				err = l.electorate.ApplyBatch(b)
			}
			if !yield(b, err) {
				return
			}
			l.tail.add(b)
		}
	}

	img, err := datadir.Replay(base, observed)
	if err != nil {
		return fmt.Errorf("YAKt cannot read this log: %w", err)
	}
	l.image.Store(img)
	return nil
}

// Leader implements wire.MetadataLog. It stores the voters that the leader reports, if they have changed.
func (l *localLog) Leader(q wire.Quorum) error {
	if maps.Equal(q.Voters, l.reportedVoters) {
		return nil
	}
	if err := migrate.WriteStateFile(filepath.Join(l.dir, votersFile), q.Voters); err != nil {
		return err
	}
	l.reportedVoters = q.Voters
	return l.load()
}

// Distrust implements samelog.Follower. The local log is copied again, as after the combined nodes were formatted again.
func (l *localLog) Distrust(samelog.Reason) error { return l.empty() }

// empty removes all records, so that the local log is copied again.
func (l *localLog) empty() error { return l.Truncate(0, 0) }

// Replace implements wire.MetadataLog. It replaces the whole copy with a checkpoint.
func (l *localLog) Replace(offset int64, epoch int32, size int64, file io.Reader) error {
	if err := l.Copy.Replace(offset, epoch, size, file); err != nil {
		return l.recordFailure(err)
	}
	return l.load()
}

// Truncate implements wire.MetadataLog. It loads the local log again even after a failure, which may have removed a part.
func (l *localLog) Truncate(offset int64, epoch int32) error {
	truncateErr := l.Copy.Truncate(offset, epoch)
	loadErr := l.load()
	return l.recordFailure(errors.Join(truncateErr, loadErr))
}

// Append implements wire.MetadataLog. It appends batches to the copy on disk, and replays them.
func (l *localLog) Append(data []byte) error {
	if err := l.Copy.Append(data); err != nil {
		return l.recordFailure(err)
	}
	l.appendedBytes += len(data)
	return l.recordFailure(l.replay(l.image.Load(), wholeBatchesIn(data)))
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

// Committed implements wire.MetadataLog. Once the local log has caught up, it asks the node whether to stop fetching.
// If not, this is also the moment to start a local log afresh that has grown long.
func (l *localLog) Committed(highWatermark int64) (done bool, err error) {
	end, _ := l.End()
	if highWatermark < 0 || end < highWatermark {
		return false, nil
	}
	if l.caughtUp() {
		return true, nil
	}
	if l.appendedBytes < maxLocalLogBytes {
		return false, nil
	}

	// If the leader has no newer checkpoint, the next copy is as long as this one. That much must not count as growth,
	// or the local log would start afresh for ever.
	l.appendedBytes = -l.appendedBytes
	return false, l.empty()
}

// write appends batches of this node's own epoch, and returns once they are on disk.
func (l *localLog) write(batches ...records.Batch) error {
	for _, b := range batches {
		if err := l.Append(b); err != nil {
			return err
		}
	}
	return l.recordFailure(l.Sync())
}

// checkUsable returns an error unless YAKt can import the local log.
func (l *localLog) checkUsable() error {
	if l.Copy == nil || l.broken || l.tail.last().End == 0 {
		return errors.New("this node has no copy of the log")
	}

	// The evidence that a voter is retired comes from its broker, so this way works only among combined nodes.
	img := l.image.Load()
	for _, v := range l.electorate.Voters {
		if _, isBroker := img.Broker(v.ID); !isBroker {
			return fmt.Errorf("the voter %d is not a broker. If it is a YAKt node, list it with --peers; "+
				"otherwise see docs/migrate/online.md", v.ID)
		}
	}
	return datadir.CheckEnd(img, election.IDs(l.electorate.Voters))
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
