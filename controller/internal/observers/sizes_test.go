package observers

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/records"
)

const (
	// brokerTimeout and brokerMaxBytes are the defaults of Apache's broker.
	brokerTimeout  = 2 * time.Second
	brokerMaxBytes = 1 << 20

	slowLink  = 32 << 10
	quickLink = 100 << 20
	// fewTimeouts is how often a broker may time out until its responses fit.
	fewTimeouts = 3
)

// arrives waits for a response on a link with that many bytes per second, and reports whether it arrives in time.
func arrives(response []byte, rate int) bool {
	needed := time.Millisecond + time.Duration(len(response))*time.Second/time.Duration(rate)
	time.Sleep(min(needed, brokerTimeout))
	return needed < brokerTimeout
}

// loadSnapshot fetches a snapshot as a broker does, which begins anew after a timeout.
func loadSnapshot(t *testing.T, s *Server, l *fixedLog, rate int) (requests, timeouts int) {
	t.Helper()
	id := records.SnapshotID{EndOffset: l.EndOffset(), Epoch: 1}
	const size = 8 << 20
	l.snapshots = map[records.SnapshotID][]byte{id: make([]byte, size)}

	for position := 0; position < size; requests++ {
		part := fetchSnapshotPart(t, s, id, int64(position), brokerMaxBytes).Bytes
		position += len(part)
		if !arrives(part, rate) {
			position = 0
			timeouts++
		}
		if timeouts > fewTimeouts {
			t.Fatalf("at %d bytes per second, the snapshot does not arrive", rate)
		}
	}
	return requests, timeouts
}

func TestBrokerGetsASnapshotOverASlowLink(t *testing.T) {
	for _, rate := range []int{slowLink, 100 << 10, 500 << 10} {
		synctest.Test(t, func(t *testing.T) {
			s, l := start(t)
			loadSnapshot(t, s, l, rate)
		})
	}
}

func TestPartsOfASnapshotStayClearOfTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l := start(t)
		if requests, timeouts := loadSnapshot(t, s, l, 600<<10); requests != 15 || timeouts != 0 {
			t.Errorf("%d requests and %d timeouts, expected one whole part and 14 halves", requests, timeouts)
		}
	})
}

func TestQuickLinkGetsWholePartsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l := start(t)
		if requests, _ := loadSnapshot(t, s, l, quickLink); requests != 8 {
			t.Errorf("a quick link needs %d requests for 8 MiB", requests)
		}
		loadSnapshot(t, s, l, slowLink)
		if requests, _ := loadSnapshot(t, s, l, quickLink); requests > 16 {
			t.Errorf("a link that has become quick needs %d requests for 8 MiB", requests)
		}
	})
}

// longLog is a fixedLog with many batches.
type longLog struct {
	*fixedLog
	batches []records.Batch
}

func (l longLog) EndOffset() int64 { return int64(len(l.batches)) }

func (l longLog) EpochEnd(int32) (found int32, end int64, ok bool) { return 1, l.EndOffset(), true }

func (l longLog) Read(offset int64, maxBytes int) (data []byte, _ error) {
	for _, batch := range l.batches[offset:] {
		if len(data) > 0 && len(data)+len(batch) > maxBytes {
			break
		}
		data = append(data, batch...)
	}
	return data, nil
}

// startWithLongLog returns a server whose log has some megabytes.
func startWithLongLog(t *testing.T) *Server {
	s, fixed := start(t)
	l := longLog{fixedLog: fixed}
	for offset := range int64(40_000) {
		builder := records.NewBatchBuilder(offset, 1, 1000)
		if err := builder.AddControl(&records.LeaderChange{LeaderID: 1}); err != nil {
			t.Fatal(err)
		}
		l.batches = append(l.batches, builder.Batch())
	}
	s.Attach(l)
	return s
}

func fetchBatches(t *testing.T, s *Server, offset int64) []byte {
	p := kmsg.NewFetchRequestTopicPartition()
	p.CurrentLeaderEpoch, p.LastFetchedEpoch, p.FetchOffset = 1, 1, offset
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxBytes, req.ReplicaState.ID = 17, brokerMaxBytes, 101
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: records.MetadataTopicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, _ := s.Fetch(t.Context(), access.Caller{Internal: true}, req)
	return resp.Topics[0].Partitions[0].RecordBatches
}

func TestBrokerGetsRecordsOverASlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startWithLongLog(t)
		timeouts := 0
		for ; !arrives(fetchBatches(t, s, 0), slowLink); timeouts++ {
			if timeouts == fewTimeouts {
				t.Fatal("the records do not arrive")
			}
		}
		if timeouts == 0 {
			t.Error("the first response was too small to test anything")
		}
	})
}

func TestBusyBrokerKeepsItsResponseSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startWithLongLog(t)
		first := fetchBatches(t, s, 0)
		time.Sleep(brokerTimeout)
		if second := fetchBatches(t, s, 1); len(second) < len(first)/2 {
			t.Errorf("a response of %d bytes has arrived, and the next one has %d", len(first), len(second))
		}
	})
}

// keepingLog is a fixedLog that asks its readers before it deletes anything.
type keepingLog struct {
	*fixedLog
	needsLogBefore func(int64) bool
}

func (l *keepingLog) KeepForReaders(needsLogBefore func(int64) bool) {
	l.needsLogBefore = needsLogBefore
}

func TestLogIsKeptOnlyWhileAnObserverCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, fixed := start(t)
		l := &keepingLog{fixedLog: fixed}
		s.Attach(l)
		loadSnapshot(t, s, fixed, slowLink)

		end := fixed.EndOffset()
		if !l.needsLogBefore(end + 1) {
			t.Error("the observer does not need the log after its snapshot")
		}
		if l.needsLogBefore(end) {
			t.Error("the observer needs the log before its snapshot")
		}
		time.Sleep(catchUpSilence)
		if l.needsLogBefore(end + 1) {
			t.Error("an observer that has left still needs the log")
		}
	})
}
