package brokerinfo

import (
	"context"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/rules/bestlog"
)

// Brokers after Kafka 4.4 deny ListOffsets with a replica id to a user without ClusterAction.
func TestReadPermissionAloneDescribesEachLog(t *testing.T) {
	logs := randomLogs(rand.New(rand.NewPCG(3, 4)))
	withListOffsets := (&logBroker{logs: logs}).describe(t)
	for i, got := range (&logBroker{logs: logs, deniesListOffsets: true}).describe(t) {
		if want := withListOffsets[i]; got.Err != nil || got.Log != want.Log {
			t.Fatalf("the log %+v is described as %#v, expected %#v", logs[i], got, want)
		}
	}
}

func TestReadPermissionAloneGivesTheOffsetsOfALeaderInOneFetch(t *testing.T) {
	b := &logBroker{logs: []storedLog{{epochs: []int32{1, 1, 3}, start: 1, latestEpoch: offlineEpoch}}, deniesListOffsets: true}
	img, partitions := b.metadata()
	collector, log := Collector{Client: b, Runner: b}, ReplicaOf(partitions[0], 1)
	for what, want := range map[int64]int64{LogStart: 1, LogEnd: 3} {
		b.fetches = 0
		if got := collector.Positions(img, time.Now(), what, []Replica{log})[log]; got.Err != nil || got.Offset != want || b.fetches != 1 {
			t.Errorf("%d requests give %+v, expected the offset %d", b.fetches, got, want)
		}
	}
}

func TestLogWithoutEpochsIsEmptyOnlyIfItHasNoRecords(t *testing.T) {
	for end := range 4 {
		for start := range min(end, 1) + 1 {
			for _, log := range []storedLog{{epochs: make([]int32, end), start: start}, {epochs: make([]int32, end), start: end}} {
				log.latestEpoch = bestlog.NoEpoch
				answer := (&logBroker{deniesListOffsets: true, logs: []storedLog{log}}).describe(t)[0]
				isEmpty := answer.Err == nil && answer.Log.End == 0
				isUnknown := answer.Err != nil && !answer.Unfinished && strings.Contains(answer.Err.Error(), "ClusterAction")
				if hasRecords := log.start < end; isEmpty == hasRecords || isUnknown != hasRecords {
					t.Errorf("the log from %d to %d is described as %#v", log.start, end, answer)
				}
			}
		}
	}
}

func TestFailedFetchAfterADenialDescribesNoLog(t *testing.T) {
	logs := []storedLog{{epochs: []int32{2}, latestEpoch: 2}}
	for code, refused := range map[int16]bool{kerr.TopicAuthorizationFailed.Code: true, kerr.FencedLeaderEpoch.Code: false} {
		b := &logBroker{logs: logs, deniesListOffsets: true}
		b.spoil = func(p *kmsg.FetchResponseTopicPartition) error { p.ErrorCode = code; return nil }
		if answer := b.describe(t)[0]; answer.Err == nil || answer.Unfinished || answer.Refused != refused {
			t.Errorf("after the error code %d, the answer is %#v", code, answer)
		}
	}

	b := &logBroker{logs: logs, deniesListOffsets: true}
	b.spoil = func(*kmsg.FetchResponseTopicPartition) error { return context.DeadlineExceeded }
	img, partitions := b.metadata()
	collector := Collector{Client: b, Runner: b}
	query := LogsQuery{Image: img, Broker: 1, Subjects: SubjectsIn(img, partitions[0]), Timeout: LogsTimeout}
	if answer, err := collector.Logs(query); err == nil {
		t.Errorf("after a timeout, the answer is %#v", answer)
	}
}
