package observers

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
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

// fetchOnce returns the response to a Fetch, which must not end its connection.
func fetchOnce(t *testing.T, s *Server, req *kmsg.FetchRequest) *kmsg.FetchResponse {
	t.Helper()
	resp, disconnect := s.Fetch(t.Context(), access.Caller{}, req)
	if disconnect {
		t.Fatalf("the connection ends after %+v", resp)
	}
	return resp
}

// TestFetchRefusals has Apache's error codes, in Apache's order.
func TestFetchRefusals(t *testing.T) {
	s, l := start(t)
	end := l.EndOffset()
	wrongCluster := fetchRequest(18, 1, 0, 0)
	wrongCluster.ClusterID = kmsg.StringPtr("nonsense")
	wrongTopic := fetchRequest(18, 1, 0, 0)
	wrongTopic.Topics[0].TopicID = [16]byte{1}
	wrongPartition := fetchRequest(18, 1, 0, 0)
	wrongPartition.Topics[0].Partitions[0].Partition = 1
	none := fetchRequest(18, 1, 0, 0)
	none.Topics = nil
	for name, tc := range map[string]struct {
		req  *kmsg.FetchRequest
		code int16
	}{
		"wrong cluster":   {wrongCluster, kerr.InconsistentClusterID.Code},
		"wrong topic":     {wrongTopic, kerr.InvalidRequest.Code},
		"wrong partition": {wrongPartition, kerr.InvalidRequest.Code},
		"no topic":        {none, kerr.InvalidRequest.Code},
		"topic by name":   {fetchRequestByName(), kerr.InvalidRequest.Code},
	} {
		if resp := fetchOnce(t, s, tc.req); resp.ErrorCode != tc.code || len(resp.Topics) != 0 {
			t.Errorf("%s: %+v", name, resp)
		}
	}
	for name, tc := range map[string]struct {
		req  *kmsg.FetchRequest
		code int16
		hw   int64
	}{
		"negative offset":     {fetchRequest(18, 1, -1, 0), kerr.InvalidRequest.Code, -1},
		"negative last epoch": {fetchRequest(18, 1, 0, -1), kerr.InvalidRequest.Code, -1},
		"a new broker":        {fetchRequest(18, 0, 0, 0), kerr.FencedLeaderEpoch.Code, -1},
		"a future epoch":      {fetchRequest(18, 2, 0, 0), kerr.UnknownLeaderEpoch.Code, -1},
		"from the beginning":  {fetchRequest(18, 1, 0, 0), 0, end},
		"at the end":          {fetchRequest(18, 1, end, 1), 0, end},
	} {
		resp := fetchOnce(t, s, tc.req)
		p := resp.Topics[0].Partitions[0]
		leader := p.CurrentLeader
		if p.ErrorCode != tc.code || p.HighWatermark != tc.hw || leader.LeaderID != 1 || leader.LeaderEpoch != 1 {
			t.Errorf("%s: %+v", name, p)
		}
		if len(resp.Brokers) != 1 || resp.Brokers[0].Host != "controller.example" || resp.Brokers[0].Port != 5010 {
			t.Errorf("%s: the leader's endpoint: %+v", name, resp.Brokers)
		}
	}
}

func fetchRequestByName() *kmsg.FetchRequest {
	req := fetchRequest(12, 1, 0, 0)
	req.Topics[0].Topic, req.Topics[0].TopicID = image.MetadataTopic, [16]byte{}
	return req
}

func TestFetchHasNoLeaderEndpointBeforeVersion17(t *testing.T) {
	s, _ := start(t)
	if resp := fetchOnce(t, s, fetchRequest(16, 1, 0, 0)); resp.Brokers != nil {
		t.Errorf("v16 has the leader's endpoint: %+v", resp.Brokers)
	}
}

func TestFetchBeyondTheEndDiverges(t *testing.T) {
	s, l := start(t)
	p := fetchOnce(t, s, fetchRequest(18, 1, l.EndOffset()+5, 1)).Topics[0].Partitions[0]
	if p.DivergingEpoch.Epoch != 1 || p.DivergingEpoch.EndOffset != l.EndOffset() {
		t.Errorf("%+v", p)
	}
	if p.ErrorCode != 0 || len(p.RecordBatches) != 0 {
		t.Errorf("error %d, %d bytes", p.ErrorCode, len(p.RecordBatches))
	}
}

// TestFetchIgnoresAnEmptyCheckpoint serves a log that Apache's controllers have begun. They write a
// checkpoint at offset 0, and an observer that got its id would never leave that offset.
func TestFetchIgnoresAnEmptyCheckpoint(t *testing.T) {
	s, l := start(t)
	l.snapshots = map[records.SnapshotID][]byte{{}: nil}
	p := fetchOnce(t, s, fetchRequest(18, 1, 0, 0)).Topics[0].Partitions[0]
	if p.SnapshotID.EndOffset != -1 || len(p.RecordBatches) == 0 {
		t.Errorf("from offset 0: %+v", p)
	}
}
