package balance

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/controller/report"
	"yakt/records"
)

// scriptedLog is what a broker answers about its replica.
type scriptedLog struct {
	start, end, newest int64
	epoch              int32
	// refusal is the broker's answer instead of the offsets.
	refusal *kerr.Error
	// closedFor is how long its port refuses connections.
	closedFor time.Duration
}

func logOf(end, newest int64, epoch int32) scriptedLog {
	return scriptedLog{end: end, newest: newest, epoch: epoch}
}

func (l scriptedLog) after(d time.Duration) scriptedLog {
	l.closedFor = d
	return l
}

var (
	emptyLog    = logOf(0, -1, -1)
	staleLog    = logOf(10, 9, 0)
	completeLog = logOf(1000, 999, 8)
	silentLog   = completeLog.after(time.Hour)
)

// uncleanCase is an unclean election among the brokers 1, 2 and 3. Broker 2 has led last, in epoch 8. The only
// eligible replica, broker 4, is dead.
type uncleanCase struct {
	logs [3]scriptedLog
	// prepare changes the cluster before the election. It may be nil.
	prepare func(*world)
	// named is the operator's choice, or 0.
	named int32
	// want is the leader afterwards, or -1.
	want int32
	// says is a part of what the operator reads.
	says string
}

var offlineTopic = records.UUID{9}

// loseDirectory puts the replica of broker 2 into a directory that the broker lacks.
func loseDirectory(w *world) {
	change := records.NewPartitionChange(offlineTopic, 0)
	change.Directories = []records.UUID{{}, records.DirectoryLost, {}, {}}
	w.write(change)
}

// replaceDirectory also lets broker 2 report the replica in another directory.
func replaceDirectory(w *world) {
	loseDirectory(w)
	b, _ := w.img.Broker(2)
	assignments := stored.AssignmentsOf(w.img, b)
	assignments.Put(image.PartitionKey{Topic: offlineTopic}, stored.Assignment{From: records.DirectoryLost, To: records.DirectoryUnassigned})
	w.write(assignments.Records()...)
}

// leaveOnlyNewDisk also fences the brokers of the other replicas.
func leaveOnlyNewDisk(w *world) {
	w.kill(1)
	w.kill(3)
	replaceDirectory(w)
}

// fenceAs fences broker 2, and gives it a condition.
func fenceAs(condition report.Condition) func(*world) {
	return func(w *world) {
		w.kill(2)
		w.conditions[2] = condition
	}
}

// onlyFetch fences broker 2, which then fetches metadata without any heartbeat.
func onlyFetch(w *world) {
	w.kill(2)
	w.fetching = 2
}

func (c uncleanCase) answer(began time.Time, broker int32, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	if broker > 3 || time.Since(began) < c.logs[broker-1].closedFor {
		return nil, errors.New("connection refused")
	}
	log := c.logs[broker-1]

	p := kmsg.ListOffsetsResponseTopicPartition{Offset: log.end, LeaderEpoch: 9}
	if req.Topics[0].Partitions[0].Timestamp == brokerinfo.NewestRecord {
		p.Offset = log.newest
		p.LeaderEpoch = log.epoch
	}
	if req.Topics[0].Partitions[0].Timestamp == brokerinfo.LogStart {
		p.Offset = log.start
	}
	if log.refusal != nil {
		p.ErrorCode = log.refusal.Code
	}
	topic := kmsg.ListOffsetsResponseTopic{Topic: "orders", Partitions: []kmsg.ListOffsetsResponseTopicPartition{p}}
	return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{topic}}, nil
}

// setUp returns the cluster before the election.
func (c uncleanCase) setUp(t *testing.T) *world {
	w := newWorld(t, brokers(5)...)
	w.write(&records.FeatureLevel{Name: records.FeatureELRVersion, Level: 1})
	w.kill(4)
	w.write(&records.Topic{Name: "orders", TopicID: offlineTopic}, &records.Partition{
		TopicID: offlineTopic, Replicas: []int32{1, 2, 3, 4}, Leader: -1, LeaderEpoch: 9, Directories: make([]records.UUID, 4),
		EligibleLeaderReplicas: []int32{4}, LastKnownELR: []int32{2},
	})
	if c.prepare != nil {
		c.prepare(w)
	}
	began := time.Now()
	w.client.AskOffsets = func(_ context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
		return c.answer(began, b.ID, req)
	}
	return w
}

func (c uncleanCase) run(t *testing.T) {
	w := c.setUp(t)
	var named *int32
	if c.named != 0 {
		named = &c.named
	}
	text := w.elect(true, named)
	if leader := w.partition("orders", 0).Leader; leader != c.want || !strings.Contains(text, c.says) {
		t.Fatalf("the leader is %d, expected %d and the words %q: %s", leader, c.want, c.says, text)
	}

	// A refusal that advises --broker must leave that way open.
	if c.want == -1 && strings.Contains(text, "with --broker") {
		text = w.elect(true, new(int32(1)))
		if leader := w.partition("orders", 0).Leader; leader != 1 {
			t.Errorf("with --broker 1 the leader is %d: %s", leader, text)
		}
	}
}

func runUncleanCases(t *testing.T, cases map[string]uncleanCase) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) { synctest.Test(t, c.run) })
	}
}

func TestUncleanElectionKeepsTheMostRecords(t *testing.T) {
	type logs = [3]scriptedLog
	runUncleanCases(t, map[string]uncleanCase{
		"the longest": {
			logs: logs{staleLog, logOf(900, 890, 8), logOf(1000, 990, 8)}, want: 3, says: "offset 1000 in epoch 8",
		},
		"a later epoch beats length": {
			logs: logs{logOf(5000, 4999, 0), staleLog, logOf(20, 19, 4)}, want: 3, says: "offset 5000 in epoch 0",
		},
		"a deposed leader does not beat the last one": {
			logs: logs{logOf(61, 60, 4), logOf(100, 99, 3), staleLog}, want: -1, says: "keep those with --broker 2",
		},
		"a timestamp from the future": {
			logs: logs{logOf(5000, 5, 0), logOf(1000, 5, 0), logOf(10, 5, 0)}, want: -1, says: "keep those with --broker 2",
		},
		"that, and an empty leader": {
			logs: logs{logOf(10, 5, 0), emptyLog, logOf(1000, 5, 0)}, want: -1, says: "keep those with --broker 3",
		},
		"the last leader's rest is unknown": {
			logs: logs{logOf(5000, 4999, 4), logOf(1000, 500, 2), emptyLog}, want: -1, says: "keep those with --broker 2",
		},
		"the last leader has probably lost its tail": {
			logs: logs{staleLog, logOf(900, 890, 6), logOf(1000, 990, 6)}, want: 3, says: "offset 900 in epoch 6 or later",
		},
		"a later epoch needs proof to beat length": {
			logs: logs{logOf(5000, 4990, 0), emptyLog, logOf(20, 15, 4)}, want: 1, says: "epochs are unknown",
		},
		"a timestamp from the future hides the epoch of the longest": {
			logs: logs{logOf(5000, 15, 2), emptyLog, logOf(20, 19, 4)}, want: 1, says: "longest",
		},
		"a longer log in doubt": {
			logs: logs{logOf(500, 50, 2), staleLog, logOf(1000, 50, 2)}, want: -1, says: "keep those with --broker 3",
		},
		"retention has emptied the last leader": {
			logs: logs{logOf(300, 250, 6), {start: 200, end: 200, newest: -1}, staleLog}, want: 1, says: "has no records",
		},
		"a new directory with the copied files": {
			logs: logs{staleLog, completeLog, emptyLog}, prepare: replaceDirectory, want: 2,
		},
		"the operator names a silent replica in a new directory": {
			logs: logs{staleLog, silentLog, emptyLog}, prepare: replaceDirectory, named: 2, want: 2,
		},
		"the operator's choice": {
			logs: logs{staleLog, completeLog, emptyLog}, named: 1, want: 1, says: "broker 2 has a more complete log",
		},
		"a broker without a replica": {
			logs: logs{staleLog, completeLog, emptyLog}, named: 5, want: -1, says: "no running replica",
		},
	})
}

func TestUncleanElectionDiscardsNoLogUnseen(t *testing.T) {
	type logs = [3]scriptedLog
	const unknown = "broker 3 could not be inspected"
	runUncleanCases(t, map[string]uncleanCase{
		"a port that opens a moment later": {
			logs: logs{staleLog, staleLog, completeLog.after(time.Second)}, want: 3,
		},
		"all ports open a moment later": {
			logs: logs{staleLog.after(time.Second), staleLog.after(time.Second), completeLog.after(time.Second)}, want: 3,
		},
		"an empty new disk beside frozen brokers": {
			logs: logs{silentLog, emptyLog, silentLog}, prepare: leaveOnlyNewDisk, want: -1, says: "add --broker 2",
		},
		"the operator gives up the frozen brokers": {
			logs: logs{silentLog, emptyLog, silentLog}, prepare: leaveOnlyNewDisk, named: 2, want: 2,
			says: "broker 3 is unreachable",
		},
		"a port that stays closed": {
			logs: logs{staleLog, staleLog, silentLog}, want: -1, says: unknown,
		},
		"a broker that refuses the question": {
			logs: logs{staleLog, staleLog, {refusal: kerr.TopicAuthorizationFailed}}, want: -1, says: unknown,
		},
		"a broker that knows no offset": {
			logs: logs{staleLog, staleLog, logOf(-1, -1, -1)}, want: -1, says: unknown,
		},
		"a silent replica in a new directory": {
			logs: logs{staleLog, silentLog, emptyLog}, prepare: replaceDirectory, want: -1, says: "broker 2 no longer has its old",
		},
		"a silent replica whose directory is missing": {
			logs: logs{staleLog, silentLog, emptyLog}, prepare: loseDirectory, want: -1, says: "broker 2 could not be inspected",
		},
		"a broker that is starting": {
			logs: logs{staleLog, silentLog, emptyLog}, prepare: fenceAs(report.Starting), want: -1, says: "Broker 2 is starting",
		},
		"a broker whose only sign of life is its fetches": {
			logs: logs{staleLog, silentLog, emptyLog}, prepare: onlyFetch, want: -1, says: "Broker 2 is starting",
		},
		"the operator gives up that broker, and overlooks a better log": {
			logs: logs{staleLog, silentLog, completeLog}, prepare: onlyFetch, named: 1, want: 1, says: "instead of --broker 3",
		},
		"the operator gives up a fenced broker with a better log": {
			logs: logs{staleLog, completeLog, silentLog}, prepare: fenceAs(report.Fenced), named: 1, want: 1,
			says: "broker 2 has a more complete log than broker 1, but it runs",
		},
		"the operator prefers an unknown log to a known one": {
			logs: logs{silentLog, completeLog, emptyLog}, named: 1, want: 1, says: "broker 2 may have a more complete log",
		},
		"the operator prefers an equal log": {
			logs: logs{completeLog, completeLog, emptyLog}, named: 2, want: 2, says: "broker 1 would lead",
		},
		"a broker is starting, and nobody answers": {
			logs: logs{silentLog, silentLog, silentLog}, prepare: fenceAs(report.Starting), want: -1, says: "Broker 2 is starting",
		},
		"the operator names a starting broker": {
			logs: logs{staleLog, silentLog, emptyLog}, prepare: fenceAs(report.Starting), named: 2, want: -1, says: "cannot lead now",
		},
		"a fenced broker with old metadata": {
			logs:    logs{staleLog, {refusal: kerr.UnknownLeaderEpoch}, emptyLog},
			prepare: fenceAs(report.Fenced), want: -1, says: "Broker 2 runs, but is fenced",
		},
		"a fenced broker with the best log": {
			logs: logs{staleLog, completeLog, emptyLog}, prepare: fenceAs(report.Fenced), want: -1, says: "Broker 2 has the most complete log",
		},
	})
}

func TestUncleanElectionWaitsForNothingThatCannotHelp(t *testing.T) {
	type logs = [3]scriptedLog
	runUncleanCases(t, map[string]uncleanCase{
		"a dead broker": {
			logs: logs{emptyLog, silentLog, staleLog}, prepare: fenceAs(report.Fenced), want: 3,
		},
		"a fenced broker with an equal log": {
			logs: logs{emptyLog, completeLog, completeLog}, prepare: fenceAs(report.Fenced), want: 3,
		},
		"a failed disk": {
			logs: logs{emptyLog, {refusal: kerr.KafkaStorageError}, staleLog}, prepare: loseDirectory, want: 3,
		},
		"no broker can be asked": {
			logs: logs{silentLog, silentLog, silentLog}, prepare: func(w *world) { w.kill(1) }, want: 2, says: "last known leader",
		},
		"that, and the last leader is not the first": {
			logs: logs{silentLog, silentLog, silentLog}, want: -1, says: "keep those with --broker 2",
		},
		"that, and a new directory": {
			logs: logs{silentLog, silentLog, silentLog}, prepare: replaceDirectory, want: 1, says: "order",
		},
		"that, and a failed disk": {
			logs: logs{silentLog, silentLog, silentLog}, prepare: loseDirectory, want: 1, says: "order",
		},
	})
}

func TestComparisonIsCompleteOnlyIfNoBetterLogLoses(t *testing.T) {
	withoutDeadReplica := func(w *world) {
		change := records.NewPartitionChange(offlineTopic, 0)
		change.Replicas, change.Directories = []int32{1, 2, 3}, make([]records.UUID, 3)
		w.write(change)
	}
	for named, want := range map[int32]bool{1: false, 2: true, 3: true} {
		synctest.Test(t, func(t *testing.T) {
			w := uncleanCase{logs: [3]scriptedLog{staleLog, completeLog, completeLog}, prepare: withoutDeadReplica}.setUp(t)
			req := &kmsg.ElectLeadersRequest{ElectionType: 1, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "orders", Partitions: []int32{0}}}}
			choice := w.elector.Choose(w.Context(), w.look, w.collector, req, &named).Leaders[image.PartitionKey{Topic: offlineTopic}]
			if choice.Leader != named || choice.AllCompared != want {
				t.Errorf("with --broker %d, expected AllCompared to be %t: %+v", named, want, choice)
			}
		})
	}
}
