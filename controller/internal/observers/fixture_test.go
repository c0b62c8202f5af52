package observers

import (
	"bytes"
	"io"
	"io/fs"
	"log/slog"
	"testing"
	"time"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/observers/shared"
	"yakt/records"
)

// fixedLog is a log of one batch in epoch 1, which node 1 leads. It never grows.
type fixedLog struct {
	Log   // The tests here reach none of the other methods.
	batch records.Batch
	// snapshots has at most one checkpoint.
	snapshots map[records.SnapshotID][]byte
}

// start returns the server of an active controller, and its log.
func start(t *testing.T) (*Server, *fixedLog) {
	t.Helper()
	builder := records.NewBatchBuilder(0, 1, 1000)
	if err := builder.AddControl(&records.LeaderChange{LeaderID: 1}); err != nil {
		t.Fatal(err)
	}
	batch := builder.Batch()
	l := &fixedLog{batch: batch}
	edit := new(image.Image).Edit()
	edit.ReplayBatch(batch)
	img := edit.Image()

	endpoint := records.VoterEndpoint{Name: "CONTROLLER", Host: "controller.example", Port: 5010}
	s := New(Config{
		NodeID: 1,
		Node: Node{
			Image:  func() *image.Image { return img },
			Active: func() bool { return true },
			Leads:  func(epoch int32) bool { return epoch == 1 },
			Voters: func() []records.Voter {
				return []records.Voter{{ID: 1, Endpoints: []records.VoterEndpoint{endpoint}}}
			},
			VoterEndpoint: func(id int32, _ access.Caller) (records.VoterEndpoint, bool) { return endpoint, id == 1 },
		},
		Reader:         new(shared.Reader),
		Clock:          time.Now,
		Logger:         slog.New(slog.DiscardHandler),
		SessionTimeout: 9 * time.Second,
	})
	s.Attach(l)
	return s, l
}

func (l *fixedLog) ClusterID() string            { return "AAAAAAAAAAAAAAAAAAAABQ" }
func (l *fixedLog) Confirmed(time.Duration) bool { return true }

func (l *fixedLog) StartsWithOldVoters() bool { return false }

func (l *fixedLog) Voters() []records.Voter { return make([]records.Voter, 3) }

func (l *fixedLog) KeepForReaders(func(int64) bool) {}
func (l *fixedLog) Leader() (id, epoch int32)       { return 1, 1 }
func (l *fixedLog) StartOffset() int64              { return 0 }
func (l *fixedLog) EndOffset() int64                { return l.batch.EndOffset() }

func (l *fixedLog) Read(offset int64, _ int) ([]byte, error) {
	if offset >= l.EndOffset() {
		return nil, nil
	}
	return l.batch, nil
}

func (l *fixedLog) EpochEnd(epoch int32) (found int32, end int64, ok bool) {
	if epoch < 1 {
		return 0, 0, false
	}
	return 1, l.EndOffset(), true
}

func (l *fixedLog) OldestSnapshot() (records.SnapshotID, bool) { return l.LatestSnapshot() }

func (l *fixedLog) LatestSnapshot() (records.SnapshotID, bool) {
	for id := range l.snapshots {
		return id, true
	}
	return records.SnapshotID{}, false
}

func (l *fixedLog) OpenSnapshot(id records.SnapshotID) (interface {
	io.ReaderAt
	io.Closer
	Size() int64
}, error) {
	content, ok := l.snapshots[id]
	if !ok {
		return nil, fs.ErrNotExist
	}
	return memorySnapshot{bytes.NewReader(content)}, nil
}

type memorySnapshot struct{ *bytes.Reader }

func (memorySnapshot) Close() error { return nil }
