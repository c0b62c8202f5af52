package controller

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/integration/harness/brokerstub"
	"yakt/records"
)

// fetchRequest returns the Fetch of an observer, as brokers send it.
func fetchRequest(version int16, epoch int32, offset int64, lastEpoch int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version = version
	req.ReplicaID, req.ReplicaState.ID = 101, 101
	req.MaxBytes, req.SessionEpoch = 1<<20, -1
	p := kmsg.NewFetchRequestTopicPartition()
	p.CurrentLeaderEpoch, p.FetchOffset, p.LastFetchedEpoch, p.HighWatermark = epoch, offset, lastEpoch, -1
	topic := kmsg.NewFetchRequestTopic()
	topic.TopicID = records.MetadataTopicID
	topic.Partitions = []kmsg.FetchRequestTopicPartition{p}
	req.Topics = []kmsg.FetchRequestTopic{topic}
	return req
}

func fetchOnce(t *testing.T, c *Controller, req *kmsg.FetchRequest) *kmsg.FetchResponse {
	t.Helper()
	resp, err := c.Handle(t.Context(), access.Caller{}, req)
	if err != nil {
		t.Fatal(err)
	}
	return resp.(*kmsg.FetchResponse)
}

func TestFetchReturnsWholeBatches(t *testing.T) {
	c, l := start(t)
	req := fetchRequest(18, 1, 2, 1) // the last record of the first batch
	req.MaxBytes = 1
	got := fetchOnce(t, c, req).Topics[0].Partitions[0].RecordBatches
	first, rest, err := records.ParseBatch(got)
	if err != nil || len(rest) != 0 || first.BaseOffset() != 0 {
		t.Fatalf("%d bytes, %d more, %v", len(first), len(rest), err)
	}
	controls, err := first.DecodeControl()
	if err != nil {
		t.Fatal(err)
	}
	if len(controls) != 3 {
		t.Fatalf("%d control records, want LeaderChange, KRaftVersion and KRaftVoters", len(controls))
	}
	if _, ok := controls[0].(*records.LeaderChange); !ok {
		t.Errorf("%T", controls[0])
	}
	if l.EndOffset() <= first.EndOffset() {
		t.Error("there are no bootstrap records")
	}
}

func TestFetchReturnsNothingAboveItsHighWatermark(t *testing.T) {
	c, l := start(t)
	l.mu.Lock()
	l.reading = func() { register(t, c, 101) } // commits a batch during the Fetch
	l.mu.Unlock()
	p := fetchOnce(t, c, fetchRequest(18, 1, 0, 0)).Topics[0].Partitions[0]
	end := int64(0)
	for rest := p.RecordBatches; len(rest) > 0; {
		var b records.Batch
		var err error
		if b, rest, err = records.ParseBatch(rest); err != nil {
			t.Fatal(err)
		}
		end = b.EndOffset()
	}
	if end == l.EndOffset() || p.HighWatermark != end {
		t.Errorf("records up to %d of %d, high watermark %d", end, l.EndOffset(), p.HighWatermark)
	}
}

func TestFetchWaitsForRecords(t *testing.T) {
	c, l := start(t)
	end := l.EndOffset()
	req := fetchRequest(18, 1, end, 1)
	req.MaxWaitMillis = 60_000
	req.Topics[0].Partitions[0].HighWatermark = end
	responses := make(chan *kmsg.FetchResponse)
	go func() { responses <- fetchOnce(t, c, req) }()
	if got := register(t, c, 101).BrokerEpoch; got != end {
		t.Errorf("broker epoch %d, want the offset of its registration %d", got, end)
	}
	p := (<-responses).Topics[0].Partitions[0]
	if len(p.RecordBatches) == 0 && p.HighWatermark <= end {
		t.Errorf("the response is empty: %+v", p)
	}
}

func TestFetchFromTheStartReturnsASnapshotID(t *testing.T) {
	c, l := start(t)
	id, err := l.snapshot()
	if err != nil {
		t.Fatal(err)
	}
	register(t, c, 101)
	for name, req := range map[string]*kmsg.FetchRequest{
		"from 0":           fetchRequest(18, 1, 0, 0),
		"below the start":  fetchRequest(18, 1, 2, 1),
		"of another epoch": fetchRequest(18, 1, id.EndOffset, 0),
	} {
		p := fetchOnce(t, c, req).Topics[0].Partitions[0]
		if p.SnapshotID.EndOffset != id.EndOffset || p.SnapshotID.Epoch != id.Epoch {
			t.Errorf("%s: %+v", name, p)
		}
		if p.ErrorCode != 0 || len(p.RecordBatches) != 0 {
			t.Errorf("%s: error %d, %d bytes", name, p.ErrorCode, len(p.RecordBatches))
		}
	}
	p := fetchOnce(t, c, fetchRequest(18, 1, id.EndOffset, id.Epoch)).Topics[0].Partitions[0]
	if p.SnapshotID.EndOffset != -1 || len(p.RecordBatches) == 0 {
		t.Errorf("from the snapshot's end: %+v", p)
	}

	got := readSnapshot(t, c, id, 300)
	if !bytes.Equal(got, l.snapshots[id]) {
		t.Fatalf("FetchSnapshot returned %d bytes, the file has %d", len(got), len(l.snapshots[id]))
	}
	other := New(Config{NodeID: 2, Brokers: new(brokerstub.Brokers), Settings: plan.Settings{SessionTimeout: time.Second}})
	if err := other.Restore(id, bytes.NewReader(got)); err != nil {
		t.Fatal(err)
	}
	if other.Image().EndOffset() != id.EndOffset || other.Image().MetadataVersion() != c.Image().MetadataVersion() {
		t.Errorf("the restored image ends at %d", other.Image().EndOffset())
	}
	if err := other.Restore(id, bytes.NewReader(got[:len(got)-1])); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("without the last byte: %v", err)
	}
}

// readSnapshot reads a checkpoint in parts of a given size, as a broker does.
func readSnapshot(t *testing.T, c *Controller, id records.SnapshotID, size int32) []byte {
	t.Helper()
	var all []byte
	for {
		p := fetchSnapshotPart(t, c, id, int64(len(all)), size)
		if p.ErrorCode != 0 || p.Position != int64(len(all)) {
			t.Fatalf("%+v", p)
		}
		all = append(all, p.Bytes...)
		if int64(len(all)) == p.Size {
			return all
		}
	}
}

func fetchSnapshotPart(
	t *testing.T, c *Controller, id records.SnapshotID, position int64, size int32,
) *kmsg.FetchSnapshotResponseTopicPartition {
	t.Helper()
	req := kmsg.NewPtrFetchSnapshotRequest()
	req.Version, req.MaxBytes, req.ReplicaID = 1, size, 101
	p := kmsg.NewFetchSnapshotRequestTopicPartition()
	p.CurrentLeaderEpoch, p.Position = 1, position
	p.SnapshotID.EndOffset, p.SnapshotID.Epoch = id.EndOffset, id.Epoch
	topic := kmsg.NewFetchSnapshotRequestTopic()
	topic.Topic, topic.Partitions = image.MetadataTopic, []kmsg.FetchSnapshotRequestTopicPartition{p}
	req.Topics = []kmsg.FetchSnapshotRequestTopic{topic}
	return &handle[*kmsg.FetchSnapshotResponse](t, c, req).Topics[0].Partitions[0]
}
