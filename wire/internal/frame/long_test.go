package frame

import (
	"bytes"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestLongFieldsAreEncodedLikeShortOnes(t *testing.T) {
	fetch := func(data []byte) kmsg.Response {
		partition := kmsg.NewFetchResponseTopicPartition()
		partition.HighWatermark, partition.RecordBatches = 7, data
		partition.CurrentLeader.LeaderID = 3
		topic := kmsg.FetchResponseTopic{
			Topic: "t", TopicID: [16]byte{15: 1}, Partitions: []kmsg.FetchResponseTopicPartition{partition},
		}
		return &kmsg.FetchResponse{
			Topics: []kmsg.FetchResponseTopic{topic}, Brokers: []kmsg.FetchResponseBroker{{NodeID: 3, Host: "h"}},
		}
	}
	snapshot := func(data []byte) kmsg.Response {
		partition := kmsg.FetchSnapshotResponseTopicPartition{Size: 9, Bytes: data}
		topic := kmsg.FetchSnapshotResponseTopic{
			Topic: "t", Partitions: []kmsg.FetchSnapshotResponseTopicPartition{partition},
		}
		return &kmsg.FetchSnapshotResponse{Topics: []kmsg.FetchSnapshotResponseTopic{topic}}
	}
	for _, api := range []struct {
		response func([]byte) kmsg.Response
		versions int16
	}{{fetch, 18}, {snapshot, 1}} {
		for version := range api.versions + 1 {
			for _, n := range []int{0, minLongField - 1, minLongField, 1 << 20} {
				data := bytes.Repeat([]byte{1, 2, 3, 4}, n/4+1)[:n]
				h := Header{Key: api.response(nil).Key(), Version: version, CorrelationID: 5}
				want, err := appendResponse(nil, h, api.response(data))
				if err != nil {
					t.Fatal(err)
				}
				out, err := EncodeResponse(nil, h, api.response(data))
				if err != nil || !bytes.Equal(slices.Concat(out.Head, out.Shared, out.Tail), want) {
					t.Fatalf("version %d of %T with %d bytes: %v, another encoding", version, api.response(nil), n, err)
				}
				if isLong := n >= minLongField; isLong != (out.Shared != nil) || isLong && &out.Shared[0] != &data[0] {
					t.Errorf("version %d of %T: %d of %d bytes are shared",
						version, api.response(nil), len(out.Shared), n)
				}
			}
		}
	}
}
