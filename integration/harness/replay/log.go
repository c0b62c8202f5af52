package replay

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/records"
)

// Log is a metadata log as a broker receives it.
type Log struct {
	// Checkpoint is the snapshot with which the log begins. It is empty if the log begins at offset 0.
	Checkpoint []byte
	// CheckpointID is the position of that snapshot.
	CheckpointID records.SnapshotID
	// Batches has the record batches after it, back to back.
	Batches []byte
}

// image returns the state that the controller reaches with the log.
func (l Log) image() (*image.Image, error) {
	start := new(image.Image)
	if len(l.Checkpoint) > 0 {
		var err error
		start, err = image.ReadCheckpoint(l.CheckpointID, bytes.NewReader(l.Checkpoint))
		if err != nil {
			return nil, err
		}
	}
	return replayBatches(start, l.Batches)
}

func replayBatches(start *image.Image, batches []byte) (*image.Image, error) {
	edit := start.Edit()
	for len(batches) > 0 {
		batch, rest, err := records.ParseBatch(batches)
		if err != nil {
			return nil, err
		}
		edit.ReplayBatch(batch)
		batches = rest
	}
	return edit.Image(), nil
}

// Fetch returns the committed log of a server, which must be the leader. Like a new broker, it gets
// the latest snapshot instead of the batches before it. A server takes none within its first hour and
// 20 MB.
func Fetch(t testing.TB, y *harness.Yakt) Log {
	t.Helper()
	f := Follow(t, y)
	f.CatchUp(t)
	return f.Log
}

// followerID is the node id in the requests of a Follower.
const followerID = 902

// Follower reads the log of a server whenever a test asks it to.
type Follower struct {
	// Log is what it has read so far.
	Log Log
	// Image is the metadata at the end of Log.
	Image *image.Image

	conn        *harness.Conn
	clusterID   string
	leaderEpoch int32
}

// Follow connects to a server, which must be the leader. It reads nothing yet.
func Follow(t testing.TB, y *harness.Yakt) *Follower {
	t.Helper()
	conn, err := y.Dial(t.Context(), "replay")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return &Follower{Image: new(image.Image), conn: conn, clusterID: y.ClusterID}
}

// CatchUp reads all records that are committed.
func (f *Follower) CatchUp(t testing.TB) {
	t.Helper()
	for {
		done, err := f.fetch()
		if err != nil {
			t.Fatalf("fetch the metadata log from offset %d: %v", f.Image.EndOffset(), err)
		}
		if done {
			return
		}
	}
}

// fetch sends one Fetch request, and reports whether the follower has reached the high watermark.
func (f *Follower) fetch() (done bool, err error) {
	req := harness.FetchMetadata(f.clusterID, followerID, f.leaderEpoch, f.Image.EndOffset(), f.Image.Epoch())
	req.MaxWaitMillis = 0
	answer, err := f.conn.Request(req)
	if err != nil {
		return false, err
	}
	resp := answer.(*kmsg.FetchResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return false, err
	}

	p := resp.Topics[0].Partitions[0]
	if p.CurrentLeader.LeaderEpoch > f.leaderEpoch {
		f.leaderEpoch = p.CurrentLeader.LeaderEpoch
		return false, nil
	}
	if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
		return false, err
	}
	if p.DivergingEpoch.EndOffset >= 0 {
		return false, errors.New("the server has another log than before")
	}
	if p.SnapshotID.EndOffset >= 0 {
		return false, f.fetchSnapshot(records.SnapshotID{EndOffset: p.SnapshotID.EndOffset, Epoch: p.SnapshotID.Epoch})
	}

	next, err := replayBatches(f.Image, p.RecordBatches)
	if err != nil {
		return false, err
	}
	f.Image = next
	f.Log.Batches = append(f.Log.Batches, p.RecordBatches...)
	return f.Image.EndOffset() >= p.HighWatermark, nil
}

// fetchSnapshot replaces the follower's log with a snapshot.
func (f *Follower) fetchSnapshot(id records.SnapshotID) error {
	var file []byte
	for complete := false; !complete; {
		part, err := f.fetchSnapshotPart(id, int64(len(file)))
		if err != nil {
			return fmt.Errorf("fetch the snapshot at offset %d: %w", id.EndOffset, err)
		}
		file = append(file, part.Bytes...)
		complete = int64(len(file)) >= part.Size
	}

	log := Log{Checkpoint: file, CheckpointID: id}
	loaded, err := log.image()
	if err != nil {
		return err
	}
	f.Log = log
	f.Image = loaded
	return nil
}

func (f *Follower) fetchSnapshotPart(id records.SnapshotID, from int64) (*kmsg.FetchSnapshotResponseTopicPartition, error) {
	asked := kmsg.NewFetchSnapshotRequestTopicPartition()
	asked.CurrentLeaderEpoch = f.leaderEpoch
	asked.SnapshotID.EndOffset = id.EndOffset
	asked.SnapshotID.Epoch = id.Epoch
	asked.Position = from
	req := kmsg.NewPtrFetchSnapshotRequest()
	req.ClusterID = &f.clusterID
	req.ReplicaID = followerID
	req.Topics = []kmsg.FetchSnapshotRequestTopic{
		{Topic: image.MetadataTopic, Partitions: []kmsg.FetchSnapshotRequestTopicPartition{asked}},
	}

	answer, err := f.conn.Request(req)
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.FetchSnapshotResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}
	part := &resp.Topics[0].Partitions[0]
	return part, kerr.ErrorForCode(part.ErrorCode)
}
