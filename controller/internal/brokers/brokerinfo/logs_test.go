package brokerinfo

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/transport"
	"yakt/records"
)

// offlineEpoch is the leader epoch in which the partitions of these tests have no leader.
const offlineEpoch = 64

// storedLog is a replica on a logBroker.
type storedLog struct {
	// epochs has the leader epoch of each record, also of those before start, which are deleted.
	epochs []int32
	start  int
	// newest is the offset of the record with the highest timestamp.
	newest int
	// latestEpoch is the last one that the broker knows for the log. It need not have records.
	latestEpoch int32
	// forgetful says that the broker has lost its list of the epochs before latestEpoch.
	forgetful bool
}

// logBroker answers about the partitions of one topic as Apache's broker does.
type logBroker struct {
	Client
	Runner
	logs []storedLog
	// deniesListOffsets makes it one that demands ClusterAction for that request.
	deniesListOffsets bool
	// spoil may change a response to Fetch, or make it fail.
	spoil   func(*kmsg.FetchResponseTopicPartition) error
	fetches int
	// throttles reports whether a quota throttles the Fetch with some number. It may be nil.
	throttles func(fetch int) bool
	// lookups counts the requests for the highest timestamp, and lookupErr makes them fail.
	lookups   int
	lookupErr error
	// signsOfLife counts the calls of LogsQuery.Responded.
	signsOfLife int
	// restored makes the partitions await the logs after a restore.
	restored bool
}

func (*logBroker) Context() context.Context { return context.Background() }

func (b *logBroker) ListOffsets(_ context.Context, _ *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	if req.Topics[0].Partitions[0].Timestamp == NewestRecord {
		b.lookups++
		if b.lookupErr != nil {
			return nil, b.lookupErr
		}
	}

	topic := kmsg.ListOffsetsResponseTopic{Topic: req.Topics[0].Topic}
	for _, asked := range req.Topics[0].Partitions {
		log := b.logs[asked.Partition]
		p := kmsg.ListOffsetsResponseTopicPartition{Partition: asked.Partition, Offset: -1, LeaderEpoch: -1}
		if b.deniesListOffsets {
			p.ErrorCode = kerr.TopicAuthorizationFailed.Code
		} else if asked.Timestamp == LogEnd {
			p.Offset, p.LeaderEpoch = int64(len(log.epochs)), offlineEpoch
		} else if asked.Timestamp == LogStart {
			p.Offset = int64(log.start)
		} else if log.newest < len(log.epochs) {
			p.Offset, p.LeaderEpoch = int64(log.newest), log.epochs[log.newest]
		}
		topic.Partitions = append(topic.Partitions, p)
	}
	return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{topic}}, nil
}

func (b *logBroker) FetchEpochs(_ context.Context, _ *image.Broker, req *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	b.fetches++
	if b.throttles != nil && b.throttles(b.fetches) {
		return &kmsg.FetchResponse{ThrottleMillis: 1000}, nil
	}
	topic := kmsg.FetchResponseTopic{TopicID: req.Topics[0].TopicID}
	for _, asked := range req.Topics[0].Partitions {
		p := b.logs[asked.Partition].endOfEpoch(asked.LastFetchedEpoch)
		if asked.LastFetchedEpoch == bestlog.NoEpoch {
			p = b.logs[asked.Partition].read(asked.FetchOffset)
		}
		p.Partition = asked.Partition
		if b.spoil != nil {
			if err := b.spoil(&p); err != nil {
				return nil, err
			}
		}
		topic.Partitions = append(topic.Partitions, p)
	}
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{topic}}, nil
}

func (l storedLog) read(offset int64) kmsg.FetchResponseTopicPartition {
	p := kmsg.NewFetchResponseTopicPartition()
	if offset < int64(l.start) || offset > int64(len(l.epochs)) {
		p.ErrorCode = kerr.OffsetOutOfRange.Code
	}
	p.LogStartOffset = int64(l.start)
	return p
}

func (l storedLog) endOfEpoch(epoch int32) kmsg.FetchResponseTopicPartition {
	p := kmsg.NewFetchResponseTopicPartition()
	if epoch > l.latestEpoch {
		p.ErrorCode = kerr.OffsetOutOfRange.Code
		return p
	}
	next, _ := slices.BinarySearch(l.epochs, epoch+1)
	if l.forgetful {
		p.DivergingEpoch.Epoch, p.DivergingEpoch.EndOffset = epoch, int64(len(l.epochs))
		return p
	}
	p.LogStartOffset = int64(l.start)
	p.DivergingEpoch.Epoch = epoch
	p.DivergingEpoch.EndOffset = int64(max(next, l.start))
	if next > l.start && epoch < l.latestEpoch {
		p.DivergingEpoch.Epoch = l.epochs[next-1]
	}
	return p
}

// metadata returns an image with a partition for each log of the broker.
func (b *logBroker) metadata() (*image.Image, []image.PartitionKey) {
	topic := records.UUID{9}
	edit := new(image.Image).Edit()
	edit.Replay(&records.RegisterBroker{BrokerID: 1}, 0)
	edit.Replay(&records.Topic{Name: "orders", TopicID: topic}, 1)
	var partitions []image.PartitionKey
	for id := range int32(len(b.logs)) {
		p := &records.Partition{TopicID: topic, PartitionID: id, Replicas: []int32{1}, Leader: -1, LeaderEpoch: offlineEpoch}
		edit.Replay(p, int64(2+id))
		partitions = append(partitions, image.PartitionKey{Topic: topic, ID: id})
	}
	if b.restored {
		edit.Replay((&image.Restore{Epoch: offlineEpoch, Reviewed: true}).Record(), int64(2+len(b.logs)))
	}
	return edit.Image(), partitions
}

// describe returns what Logs learns about all logs of the broker.
func (b *logBroker) describe(t *testing.T) []LogAnswer {
	t.Helper()
	img, partitions := b.metadata()
	collector := Collector{Client: b, Runner: b}
	reported := map[int]LogAnswer{}
	query := LogsQuery{Image: img, Broker: 1, Subjects: SubjectsIn(img, partitions...), Timeout: LogsTimeout}
	query.Progress = func(indexes []int, answers []LogAnswer) {
		for _, i := range indexes {
			reported[i] = answers[i]
		}
	}
	query.Responded = func() { b.signsOfLife++ }
	answers, err := collector.Logs(query)
	if err != nil {
		t.Fatal(err)
	}

	for i, answer := range answers {
		if early, found := reported[i]; !found || early != answer {
			t.Fatalf("the answer %#v was reported as %#v", answer, early)
		}
	}
	return answers
}

// A second loss in the lost history can have raised the epochs further than the restore has.
func TestSearchAfterARestoreFindsEpochsAboveThePartitions(t *testing.T) {
	for _, epoch := range []int32{3, offlineEpoch, 52_000_000} {
		b := &logBroker{restored: true, logs: []storedLog{{epochs: []int32{1, epoch}, latestEpoch: epoch}}}
		want := bestlog.Log{End: 2, MinEpoch: epoch, MaxEpoch: epoch}
		if got := b.describe(t)[0]; got.Err != nil || got.Log != want {
			t.Errorf("a log that %v is taken for one that %v, with the error %v", want, got.Log, got.Err)
		}
	}
}

func randomLogs(random *rand.Rand) []storedLog {
	logs := make([]storedLog, 2000)
	for i := range logs {
		log := &logs[i]
		log.latestEpoch = random.Int32N(offlineEpoch)
		for range 1 + random.IntN(12) {
			log.epochs = append(log.epochs, random.Int32N(log.latestEpoch+1))
		}
		slices.Sort(log.epochs)
		log.start = random.IntN(len(log.epochs) + 1)
		log.newest = log.start + random.IntN(max(len(log.epochs)-log.start, 1))
	}
	return logs
}

func TestLastEpochIsFoundUnlessAllRecordsAreDeleted(t *testing.T) {
	b := logBroker{logs: randomLogs(rand.New(rand.NewPCG(1, 2)))}
	for i, answer := range b.describe(t) {
		log := b.logs[i]
		last := slices.Max(log.epochs)
		want := bestlog.Log{End: int64(len(log.epochs)), MinEpoch: last, MaxEpoch: last}
		if log.start == len(log.epochs) {
			want.MinEpoch, want.MaxEpoch, want.AllDeleted = bestlog.NoEpoch, offlineEpoch-1, true
		}
		if answer.Err != nil || answer.Log != want {
			t.Fatalf("the log %+v is described as %#v, expected %#v", log, answer, want)
		}

		mayHaveForked := want.MinEpoch > 0 && last < offlineEpoch-1
		if tail := max(slices.Index(log.epochs, last), log.start); mayHaveForked && answer.TailStart != int64(tail) {
			t.Fatalf("the last epoch of the log %+v begins at %d, and not at %d", log, tail, answer.TailStart)
		}
	}
	if b.fetches > 8 {
		t.Errorf("the search among %d epochs took %d requests", offlineEpoch, b.fetches)
	}
}

func TestSearchForTheEpochEndsWhateverTheBrokerSays(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	b := logBroker{logs: randomLogs(random)}
	b.spoil = func(p *kmsg.FetchResponseTopicPartition) error {
		if b.fetches > 8 {
			t.Fatal("the search goes on")
		}
		p.ErrorCode = int16(random.IntN(2)) * kerr.OffsetOutOfRange.Code
		p.DivergingEpoch.Epoch += random.Int32N(5) - 3
		p.DivergingEpoch.EndOffset += random.Int64N(3) - 1
		return nil
	}
	for _, answer := range b.describe(t) {
		if answer.Err == nil && answer.Log.MinEpoch > answer.Log.MaxEpoch {
			t.Fatalf("the range is empty: %#v", answer)
		}
	}
}

var errFailedLogin error = transport.RefusalError{Err: errors.New("wrong password")}

func TestColdDiskHidesNoEpochThatFetchCanTell(t *testing.T) {
	b := logBroker{logs: []storedLog{{epochs: []int32{2, 5, 7}, latestEpoch: 7}, {epochs: []int32{0}}}, lookupErr: context.DeadlineExceeded}
	for i, answer := range b.describe(t) {
		if last := slices.Max(b.logs[i].epochs); answer.Err != nil || answer.Log.MinEpoch != last || answer.Log.MaxEpoch != last {
			t.Errorf("the log %+v is described as %#v", b.logs[i], answer)
		}
	}
	if b.lookups > 0 {
		t.Errorf("the broker was asked %d times for the highest timestamp", b.lookups)
	}
}

// A broker that restarts with such a log knows no epoch of it, and so answers no Fetch.
func TestLogWithoutRecordsIsNoticedWithoutFetch(t *testing.T) {
	b := logBroker{logs: []storedLog{{epochs: []int32{2, 5}, start: 2, latestEpoch: -1}}, lookupErr: context.DeadlineExceeded}
	if answer := b.describe(t)[0]; answer.Err != nil || !answer.Log.AllDeleted || answer.Log.End != 2 {
		t.Errorf("the answer is %#v", answer)
	}
}

func TestLostListOfEpochsMakesNoLogLookOlder(t *testing.T) {
	for newest := range 3 {
		b := logBroker{logs: []storedLog{{epochs: []int32{2, 5, 7}, newest: newest, latestEpoch: 9, forgetful: true}}}
		if log := b.describe(t)[0].Log; log.MinEpoch > 7 || log.MaxEpoch < 7 {
			t.Errorf("a log that ends in epoch 7 is described as %#v", log)
		}
	}
}

// An election must not rest on an end that the log has passed since.
func TestLogThatGrowsBetweenTwoRequestsIsUnknown(t *testing.T) {
	b := logBroker{logs: []storedLog{{epochs: []int32{2, 5}, latestEpoch: 7}}}
	b.spoil = func(*kmsg.FetchResponseTopicPartition) error {
		b.logs[0] = storedLog{epochs: []int32{2, 5, 7}, newest: 2, latestEpoch: 7}
		return transport.ErrNotAsked
	}
	if answer := b.describe(t)[0]; answer.Err == nil || answer.Unfinished {
		t.Errorf("the answer is %#v", answer)
	}
}

func TestEachStepOfASearchShowsThatTheBrokerResponds(t *testing.T) {
	b := logBroker{logs: []storedLog{{epochs: []int32{2, 5, 7}, latestEpoch: 7}}}
	b.describe(t)
	if b.fetches < 3 || b.signsOfLife < b.fetches {
		t.Errorf("%d steps have given %d signs of life", b.fetches, b.signsOfLife)
	}
}

func TestWideRangeIsFinalOnlyIfAnotherAttemptCannotHelp(t *testing.T) {
	wide := bestlog.Log{End: 3, MinEpoch: 2, MaxEpoch: offlineEpoch - 1}
	for name, tc := range map[string]struct {
		err   error
		code  int16
		final bool
	}{
		"no Fetch":             {err: fmt.Errorf("wrapped: %w", transport.ErrNotAsked), final: true},
		"no permission":        {code: kerr.TopicAuthorizationFailed.Code},
		"no list of epochs":    {code: kerr.OffsetOutOfRange.Code, final: true},
		"a failed login":       {err: errFailedLogin},
		"a broken connection":  {err: errors.New("connection reset by peer")},
		"another leader epoch": {code: kerr.FencedLeaderEpoch.Code},
	} {
		b := logBroker{logs: []storedLog{{epochs: []int32{2, 5, 7}, latestEpoch: 7}, {epochs: []int32{4}}, {}}}
		b.spoil = func(p *kmsg.FetchResponseTopicPartition) error {
			p.ErrorCode = tc.code
			return tc.err
		}

		answers := b.describe(t)
		loose, exact, empty := answers[0], answers[1], answers[2]
		if final := loose.Err == nil; final != tc.final || (final || loose.Unfinished) && loose.Log != wide {
			t.Errorf("%s: the answer is %#v", name, loose)
		}
		if empty.Err != nil || (tc.final && (exact.Err != nil || !exact.Log.Beats(empty.Log))) {
			t.Errorf("%s: the logs that need no search are %#v and %#v", name, exact, empty)
		}
	}
}

func TestThrottledFetchIsRepeatedAndIsNoEvidence(t *testing.T) {
	logs := []storedLog{{epochs: []int32{2, 5, 7}, latestEpoch: 7}}
	now := logBroker{logs: logs, throttles: func(fetch int) bool { return fetch%2 == 1 }}
	if answer := now.describe(t)[0]; answer.Err != nil || answer.Log.MinEpoch != 7 || answer.Log.MaxEpoch != 7 {
		t.Errorf("if every other Fetch is throttled, the answer is %#v", answer)
	}

	always := logBroker{logs: logs, throttles: func(int) bool { return true }}
	if answer := always.describe(t)[0]; !errors.Is(answer.Err, errThrottled) || !answer.Unfinished || answer.Refused {
		t.Errorf("if each Fetch is throttled, the answer is %#v", answer)
	}
}
