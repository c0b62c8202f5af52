package observers

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

// fetchSnapshot returns the response to a FetchSnapshot, which must not end its connection.
func fetchSnapshot(t *testing.T, s *Server, req *kmsg.FetchSnapshotRequest) *kmsg.FetchSnapshotResponse {
	t.Helper()
	resp, disconnect := s.FetchSnapshot(access.Caller{Internal: true}, req)
	if disconnect {
		t.Fatalf("the connection ends after %+v", resp)
	}
	return resp
}

func fetchSnapshotPart(
	t *testing.T, s *Server, id records.SnapshotID, position int64, size int32,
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
	return &fetchSnapshot(t, s, req).Topics[0].Partitions[0]
}

func TestFetchSnapshotRefusals(t *testing.T) {
	s, l := start(t)
	id := records.SnapshotID{EndOffset: l.EndOffset(), Epoch: 1}
	l.snapshots = map[records.SnapshotID][]byte{id: make([]byte, 300)}
	unknown := records.SnapshotID{EndOffset: 99, Epoch: 1}
	if p := fetchSnapshotPart(t, s, unknown, 0, 100); p.ErrorCode != kerr.SnapshotNotFound.Code || p.Bytes == nil {
		t.Errorf("unknown snapshot: %+v", p)
	}
	for _, position := range []int64{-1, int64(len(l.snapshots[id]))} {
		if p := fetchSnapshotPart(t, s, id, position, 100); p.ErrorCode != kerr.PositionOutOfRange.Code {
			t.Errorf("position %d: %+v", position, p)
		}
	}
	req := kmsg.NewPtrFetchSnapshotRequest()
	req.Version = 1
	if resp := fetchSnapshot(t, s, req); resp.ErrorCode != kerr.InvalidRequest.Code {
		t.Errorf("without topics: %+v", resp)
	}
}
