package plan

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/internal/stored"
	"yakt/controller/report"
	"yakt/records"
)

// inSyncOnThree is led by broker 1.
func inSyncOnThree() records.Partition {
	return records.Partition{Replicas: idList(0, 1, 2), ISR: idList(0, 1, 2), Leader: 1}
}

// loseRecords writes what a restore writes.
func (s *story) loseRecords(at time.Time) {
	for r := range s.image.AfterLoss(at).Records {
		s.write(r)
	}
}

var restoreTime = time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC)

// continuities gives some brokers a continuity. The others have run throughout.
func continuities(of map[int32]Continuity) func(*View) {
	return func(v *View) {
		v.Continuity = func(b *image.Broker) Continuity {
			if continuity, listed := of[b.ID]; listed {
				return continuity
			}
			return RanThroughout
		}
	}
}

func reviewWith(anyAhead bool) func(*View) Result {
	shown := []report.ShownLog{{Broker: 9, End: records.SnapshotID{EndOffset: 1000, Epoch: 1}, Ahead: anyAhead}}
	return func(v *View) Result { return ReviewRestore(v, shown) }
}

// awaitingLogs returns a cluster whose partitions wait after a restore.
func awaitingLogs(t *testing.T, partitions ...records.Partition) *story {
	s := withOrders(t, partitions...)
	s.loseRecords(restoreTime)
	s.doAll(noEvidence, reviewWith(true))
	return s
}

func TestRestoreKeepsOnlyALeaderThatNoOtherCanHaveReplaced(t *testing.T) {
	const away = ContinuityUnknown
	withoutTwo := records.Partition{Replicas: idList(0, 1, 2), ISR: idList(0, 1), Leader: 1}
	alone := records.Partition{Replicas: idList(0, 1, 2), ISR: idList(1), EligibleLeaderReplicas: idList(2), Leader: 1}
	for name, test := range map[string]struct {
		partition  records.Partition
		minISR     string
		fenced     []int32
		diesLater  []int32
		continuity map[int32]Continuity
		anyAhead   bool
		unclean    bool
		keeps      bool
	}{
		"all have run throughout":       {partition: inSyncOnThree(), minISR: "1", keeps: true},
		"another broker is ahead":       {partition: inSyncOnThree(), minISR: "2", anyAhead: true},
		"the leader has restarted":      {partition: inSyncOnThree(), minISR: "2", continuity: map[int32]Continuity{1: MetadataKept}},
		"the leader has died since":     {partition: inSyncOnThree(), minISR: "2", diesLater: idList(1)},
		"a follower is back":            {partition: inSyncOnThree(), minISR: "1", continuity: map[int32]Continuity{2: MetadataKept}, keeps: true},
		"one is away, and two it takes": {partition: inSyncOnThree(), minISR: "2", continuity: map[int32]Continuity{2: away}, keeps: true},
		"one is away, and one it takes": {partition: inSyncOnThree(), minISR: "1", continuity: map[int32]Continuity{2: away}},
		"two are away":                  {partition: inSyncOnThree(), minISR: "2", continuity: map[int32]Continuity{0: away, 2: away}},
		"it was fenced before": {
			partition: withoutTwo, minISR: "1", fenced: idList(2), continuity: map[int32]Continuity{2: away}, keeps: true,
		},
		"it was fenced, but may lead uncleanly": {
			partition: withoutTwo, minISR: "1", fenced: idList(2), continuity: map[int32]Continuity{2: away}, unclean: true,
		},
		"it was fenced, but eligible": {
			partition: alone, minISR: "2", fenced: idList(0, 2), continuity: map[int32]Continuity{0: away, 2: away},
		},
		"it was about to join the ISR": {partition: withoutTwo, minISR: "1", continuity: map[int32]Continuity{2: away}},
	} {
		s := withOrders(t, test.partition, test.partition, test.partition)
		s.settings.StepRecords, s.settings.UncleanElection = 2, test.unclean
		s.write(&records.Config{ResourceType: image.ConfigTopic, ResourceName: "orders", Name: "min.insync.replicas", Value: &test.minISR})
		for _, id := range test.fenced {
			request(s, FenceBroker, id)
		}
		s.loseRecords(restoreTime)
		for _, id := range test.diesLater {
			request(s, FenceBroker, id)
		}
		s.doAll(continuities(test.continuity), reviewWith(test.anyAhead))

		restore := s.image.Restore()
		for id := range int32(3) {
			p := s.orders(id)
			if p.HasLeader() != test.keeps || restore.Doubts(p) == test.keeps || p.LeaderEpoch < 1_000_000 {
				t.Errorf("%s: partition %d is %s, expected it to keep its leader: %v", name, id, partitionText(p), test.keeps)
			}
		}
		if s.do(ForgetRestore); (s.image.Restore() == nil) != test.keeps {
			t.Errorf("%s: the stored restore is %+v", name, s.image.Restore())
		}
	}
}

func TestReviewEndsIfAnotherLossBeginsBetweenItsSteps(t *testing.T) {
	s := withOrders(t, inSyncOnThree(), inSyncOnThree())
	s.settings.StepRecords = 2
	s.loseRecords(restoreTime)
	firstStep := s.do(reviewWith(true))
	s.do(func(v *View) Result { return BeginLoss(v, report.RevealedLoss{}) })
	s.doAll(noEvidence, firstStep.Rest)

	s.doAll(noEvidence, reviewWith(true))
	for id := range int32(2) {
		if p := s.orders(id); !s.image.Restore().AwaitsLogs(p) {
			t.Errorf("partition %d is %s, expected it to await the logs", id, partitionText(p))
		}
	}
}

func TestElectionAfterARestoreEndsAMoveToItsWinner(t *testing.T) {
	s := awaitingLogs(t, records.Partition{
		Replicas: idList(2, 1), AddingReplicas: idList(2), RemovingReplicas: idList(1), ISR: idList(1), Leader: 1,
	})
	s.doAll(s.logsOf(map[int32]int64{1: 0, 2: 300}), electOrdersByLogs)
	if p := s.orders(0); p.Leader != 2 || !slices.Equal(p.Replicas, idList(2)) || p.Reassigning() {
		t.Errorf("the partition is %s, expected it on broker 2 alone", partitionText(p))
	}
}

// A smaller ISR would let a deposed leader acknowledge records, and a new process would truncate its log to that leader's.
func TestUnreviewedPartitionDoesNotChange(t *testing.T) {
	s := withOrders(t, inSyncOnThree())
	s.loseRecords(restoreTime)
	before := *s.orders(0)

	request(s, FenceBroker, 2)
	shrink := kmsg.AlterPartitionRequestTopicPartition{PartitionEpoch: before.PartitionEpoch, NewISR: idList(1)}
	r := request(s, AlterPartition, &kmsg.AlterPartitionRequest{
		Version: 2, BrokerID: 1, BrokerEpoch: s.epoch(1),
		Topics: []kmsg.AlterPartitionRequestTopic{{TopicID: ordersID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{shrink}}},
	})
	if got := r.Response.(*kmsg.AlterPartitionResponse).Topics[0].Partitions[0].ErrorCode; got != kerr.OperationNotAttempted.Code {
		t.Errorf("the leader's request gets %s", code(got))
	}
	restart := s.registration(2)
	restart.IncarnationID = incarnation("second")
	if r := request(s, RegisterBroker, restart); r.Refusal == nil {
		t.Error("a new process registers before the review")
	}
	if p := s.orders(0); p.PartitionEpoch != before.PartitionEpoch || p.LeaderEpoch != 0 {
		t.Errorf("the partition is %s, expected %s", partitionText(p), partitionText(&before))
	}

	s.doAll(continuities(map[int32]Continuity{2: ContinuityUnknown}), reviewWith(false))
	if p := s.orders(0); p.Leader != 1 || !slices.Equal(p.ISR, idList(0, 1)) {
		t.Errorf("after the review the partition is %s, expected the ISR without the fenced broker", partitionText(p))
	}
	if r := request(s, RegisterBroker, restart); r.Refusal != nil {
		t.Errorf("after the review the registration gets %v", r.Refusal)
	}
}

func TestOnlyTheLogsOrAnOperatorEndTheWaitAfterARestore(t *testing.T) {
	stale := map[int32]int64{0: 300, 1: 100, 2: 300}
	moved := map[int32]int64{0: 0, 1: 0, 2: 0}
	force := func(includeEmpty bool) func(*View) Result {
		return func(v *View) Result {
			result, _ := ElectRestored(v, electOrders(electionTypePreferred), includeEmpty)
			return result
		}
	}
	electUncleanly := func(v *View) Result { return ElectLeaders(v, electOrders(electionTypeUnclean)) }
	for name, test := range map[string]struct {
		ends   map[int32]int64
		plan   func(*View) Result
		leader int32
	}{
		"the logs are known":         {stale, electOrdersByLogs, 0},
		"one is unknown":             {map[int32]int64{0: 300, 1: 100}, electOrdersByLogs, records.NoLeader},
		"unclean elections are on":   {nil, ElectLeaderless, records.NoLeader},
		"all are empty":              {moved, electOrdersByLogs, records.NoLeader},
		"forced without logs":        {nil, force(false), 1},
		"forced with a better log":   {map[int32]int64{0: 300, 1: 100}, force(false), 0},
		"forced, and all are empty":  {moved, force(false), records.NoLeader},
		"forced for empty logs too":  {moved, force(true), 1},
		"an unclean election":        {stale, electUncleanly, 0},
		"a reassignment's cancelled": {nil, cancelOrders, records.NoLeader},
	} {
		moving := inSyncOnThree()
		moving.AddingReplicas = idList(2)
		s := awaitingLogs(t, moving)
		s.settings.UncleanElection = true
		s.doAll(s.logsOf(test.ends), test.plan)

		p := s.orders(0)
		if waits := s.image.Restore().AwaitsLogs(p); p.Leader != test.leader || waits == p.HasLeader() {
			t.Errorf("%s: the partition is %s, expected the leader %d", name, partitionText(p), test.leader)
		}
	}
}

func TestForcedElectionNamesTheStrayFoldersOnlyAfterAMove(t *testing.T) {
	for name, test := range map[string]struct {
		ends  map[int32]int64
		named bool
	}{
		"one log is empty": {map[int32]int64{0: 0, 1: 100, 2: 100}, true},
		"none is":          {map[int32]int64{0: 300, 1: 100, 2: 100}, false},
	} {
		s := awaitingLogs(t, inSyncOnThree())
		var text string
		s.doAll(s.logsOf(test.ends), func(v *View) Result {
			const includeEmpty = true
			req := &kmsg.ElectLeadersRequest{Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "orders", Partitions: []int32{0}}}}
			result, findings := ElectRestored(v, req, includeEmpty)
			text = findings[image.Place{Topic: "orders"}].Text
			return result
		})
		if strings.Contains(text, "-stray") != test.named {
			t.Errorf("%s: the finding is %q", name, text)
		}
	}
}

// Broker 1 has led, and is down.
func TestElectionAfterARestoreDoesWithoutTooFewToHaveAcknowledged(t *testing.T) {
	for name, test := range map[string]struct {
		minISR   string
		other    Continuity
		anyAhead bool
		leader   int32
	}{
		"the others have run throughout": {"2", RanThroughout, false, 2},
		"it has acknowledged alone":      {"1", RanThroughout, false, records.NoLeader},
		"another one has restarted":      {"2", MetadataKept, false, records.NoLeader},
		"metadata is known to be lost":   {"2", RanThroughout, true, records.NoLeader},
	} {
		s := withOrders(t, inSyncOnThree())
		s.write(&records.Config{ResourceType: image.ConfigTopic, ResourceName: "orders", Name: "min.insync.replicas", Value: &test.minISR})
		s.loseRecords(restoreTime)
		evidence := func(v *View) {
			continuities(map[int32]Continuity{0: test.other, 1: ContinuityUnknown})(v)
			s.logsOf(map[int32]int64{0: 5, 2: 9})(v)
			v.Inquiry.Status = func(b *image.Broker) bestlog.BrokerStatus {
				return bestlog.BrokerStatus{Askable: true, Runs: b.ID != 1}
			}
		}
		s.doAll(evidence, reviewWith(test.anyAhead))
		s.doAll(evidence, electOrdersByLogs)
		if p := s.orders(0); p.Leader != test.leader {
			t.Errorf("%s: the partition is %s, expected the leader %d", name, partitionText(p), test.leader)
		}
	}
}

// Brokers 0 and 2 have given up their replicas in the metadata that the first restore has lost.
func TestSecondRestoreKeepsTheDoubtsOfTheFirst(t *testing.T) {
	for name, logs := range map[string]map[int32]int64{"broker 1 is down": {0: 5, 2: 9}, "all logs are empty": {0: 0, 1: 0, 2: 0}} {
		s := awaitingLogs(t, inSyncOnThree())
		s.write(&records.Config{ResourceType: image.ConfigTopic, ResourceName: "orders", Name: "min.insync.replicas", Value: new("2")})
		s.loseRecords(restoreTime.Add(time.Hour))
		evidence := func(v *View) {
			continuities(nil)(v)
			s.logsOf(logs)(v)
			v.Inquiry.Status = func(b *image.Broker) bestlog.BrokerStatus {
				_, runs := logs[b.ID]
				return bestlog.BrokerStatus{Askable: true, Runs: runs}
			}
		}
		s.doAll(evidence, reviewWith(false))
		s.doAll(evidence, electOrdersByLogs)
		if p := s.orders(0); p.HasLeader() {
			t.Errorf("%s: the partition is %s, expected no leader", name, partitionText(p))
		}
	}
}

func TestForcedElectionSkipsWhatCanStillBeSaved(t *testing.T) {
	force := func(v *View) Result {
		result, _ := ElectRestored(v, electOrders(electionTypePreferred), true)
		return result
	}

	s := awaitingLogs(t, inSyncOnThree())
	if r := s.doAll(continuities(map[int32]Continuity{2: MetadataAhead}), force); !errors.Is(electionError(r), kerr.EligibleLeadersNotAvailable) {
		t.Errorf("beside a broker that is ahead, the election gets %v", electionError(r))
	}
	request(s, FenceBroker, 2)
	if r := s.doAll(s.logsOf(nil), force); !errors.Is(electionError(r), kerr.EligibleLeadersNotAvailable) {
		t.Errorf("beside a broker that is starting, the election gets %v", electionError(r))
	}
	if s.doAll(noEvidence, force); s.orders(0).Leader != 1 || s.orders(0).RecoveryState != image.Recovering {
		t.Errorf("beside a broker that is down, the partition is %s", partitionText(s.orders(0)))
	}
}

// The brokers' logs have the epochs of the first attempt.
func TestSecondRestoreOfABackupSkipsTheEpochsOfTheFirst(t *testing.T) {
	var epochs []int32
	for _, at := range []time.Time{restoreTime, restoreTime.Add(time.Minute)} {
		s := withOrders(t, inSyncOnThree())
		s.loseRecords(at)
		epochs = append(epochs, s.image.Restore().Epoch)
	}
	if epochs[1] <= epochs[0] {
		t.Errorf("the epochs are %v", epochs)
	}
}

// Otherwise an older release would show the key as a config, or wake its balancer.
func TestRestoreIsStoredWithTheStateOfUncleanRecovery(t *testing.T) {
	for _, key := range []string{image.RestoreKey, image.LossKey, image.LineageKey} {
		if !strings.HasPrefix(key, stored.RecoveryPrefix) {
			t.Errorf("%s does not begin with %s", key, stored.RecoveryPrefix)
		}
	}
}

// The backup is older than two other restores, and the brokers have discarded the metadata logs that would have shown that.
func TestElectionAfterARestoreExceedsTheEpochsOfAllLogs(t *testing.T) {
	s := awaitingLogs(t, inSyncOnThree())
	inLogs := s.image.Restore().Epoch + 20_000_000
	withLogs := func(v *View) {
		s.logsOf(map[int32]int64{0: 100, 1: 100, 2: 100})(v)
		evidence := v.Inquiry.Evidence
		v.Inquiry.Evidence = func(at image.PartitionKey, p *image.Partition) bestlog.Evidence {
			e := evidence(at, p)
			for i := range e.Answers {
				e.Answers[i].SetLog(bestlog.Log{End: 100, MinEpoch: inLogs, MaxEpoch: inLogs})
			}
			return e
		}
	}
	s.doAll(withLogs, electOrdersByLogs)
	s.do(ForgetRestore)

	if p := s.orders(0); !p.HasLeader() || p.LeaderEpoch <= inLogs {
		t.Errorf("the partition is %s, expected a leader in an epoch above %d", partitionText(p), inLogs)
	}
	if lowest := s.image.Lineage().MinLeaderEpoch; lowest <= inLogs {
		t.Errorf("new partitions begin in epoch %d, expected one above %d", lowest, inLogs)
	}
}
