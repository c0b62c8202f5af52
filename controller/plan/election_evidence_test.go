package plan

// These tests give plans the evidence that only a running controller has: crashes, survivors, logs and an operator's choices.

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
)

var ordersID = incarnation("orders")

// withOrders returns a story with the brokers 0 to 3 and the topic "orders", whose min.insync.replicas is 2.
// A partition without directories has those of its brokers.
func withOrders(t *testing.T, partitions ...records.Partition) *story {
	s := newStory(t)
	s.startBrokers(3)
	request(s, RegisterBroker, s.registration(0))
	s.do(s.heartbeat(0, nil))

	recs := []records.Record{
		&records.Topic{Name: "orders", TopicID: ordersID},
		&records.Config{ResourceType: image.ConfigTopic, ResourceName: "orders", Name: "min.insync.replicas", Value: new("2")},
	}
	for id, p := range partitions {
		p.TopicID, p.PartitionID = ordersID, int32(id)
		for _, broker := range p.Replicas[len(p.Directories):] {
			p.Directories = append(p.Directories, s.registration(broker).LogDirs[0])
		}
		recs = append(recs, &p)
	}
	s.write(recs...)
	return s
}

func (s *story) orders(id int32) *image.Partition {
	_, p := image.PartitionKey{Topic: ordersID, ID: id}.Lookup(s.image)
	return p
}

// doAll runs all steps of a plan with some evidence in each view, and returns the last result.
func (s *story) doAll(evidence func(*View), step func(*View) Result) Result {
	for {
		r := s.do(func(v *View) Result {
			evidence(v)
			return step(v)
		})
		if r.Rest == nil {
			return r
		}
		step = r.Rest
	}
}

func noEvidence(*View) {}

func idList(brokers ...int32) []int32 { return brokers }

// offline returns a partition on the brokers 0 to 2. Its last leader, broker 3, must not be able to lead.
func offline() records.Partition {
	return records.Partition{
		Replicas: idList(3, 0, 1, 2), EligibleLeaderReplicas: idList(3), LastKnownELR: idList(3), Leader: records.NoLeader, LeaderEpoch: 1,
		Directories: []records.UUID{records.DirectoryLost},
	}
}

func electOrders(electionType int8) *kmsg.ElectLeadersRequest {
	return &kmsg.ElectLeadersRequest{
		Version: 2, ElectionType: electionType, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "orders", Partitions: idList(0)}},
	}
}

func electionError(r Result) error {
	return kerr.ErrorForCode(r.Response.(*kmsg.ElectLeadersResponse).Topics[0].Partitions[0].ErrorCode)
}

func TestUncleanElectionWaitsForABrokerThatMayStillRun(t *testing.T) {
	for _, awaited := range []bool{false, true} {
		s := withOrders(t, records.Partition{Replicas: idList(9, 1, 2), ISR: idList(1), Leader: 1})
		s.settings.UncleanElection = true
		evidence := func(v *View) { v.Awaited = func(id int32) bool { return id == 9 || awaited && id == 1 } }
		s.doAll(evidence, func(v *View) Result { return FenceBroker(v, 1) })
		if p := s.orders(0); p.HasLeader() == awaited {
			t.Errorf("awaited: %v, but the partition is %s", awaited, partitionText(p))
		}
	}
}

// cancelOrders is the plan that cancels the reassignment of orders-0.
func cancelOrders(v *View) Result {
	return AlterPartitionAssignments(v, &kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: "orders", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{}}},
	}})
}

func TestCancellationWaitsForACrashedBrokerAndKeepsAReplica(t *testing.T) {
	for name, test := range map[string]struct {
		adding   []int32
		awaited  int32
		replicas []int32
	}{
		"nobody has crashed":     {idList(2), records.NoLeader, idList(1, 3)},
		"a replica may return":   {idList(2), 3, idList(1, 2, 3)},
		"all replicas are added": {idList(1, 2, 3), records.NoLeader, idList(1, 2, 3)},
	} {
		s := withOrders(t, records.Partition{Replicas: idList(1, 2, 3), ISR: idList(2), Leader: 2, AddingReplicas: test.adding})
		request(s, FenceBroker, 3)
		s.settings.UncleanElection = true
		evidence := func(v *View) { v.Awaited = func(id int32) bool { return id == test.awaited } }
		s.doAll(evidence, cancelOrders)
		if p := s.orders(0); !slices.Equal(p.Replicas, test.replicas) {
			t.Errorf("%s: the partition is %s, expected the replicas %v", name, partitionText(p), test.replicas)
		}
	}
}

func TestOperatorsChoiceCountsOnlyWhileItsEvidenceHolds(t *testing.T) {
	behind := records.Partition{Replicas: idList(0, 1), ISR: idList(0, 1), Leader: 1}
	leaderless := records.Partition{Replicas: idList(0, 1), ISR: idList(0, 1), Leader: records.NoLeader}
	choose := func(leader int32) goals.Choice { return goals.Choice{Change: goals.Change{Leader: leader}} }
	expired, outdated, objection := choose(2), choose(2), choose(0)
	expired.ValidUntil = time.Unix(1, 0)
	outdated.Epoch = 7
	expiredForNobody := expired
	expiredForNobody.Leader = records.NoLeader
	objection.Objection = "The follower lags."

	for name, test := range map[string]struct {
		partition    records.Partition
		electionType int8
		choice       goals.Choice
		leader       int32
		err          error
	}{
		"it holds":                  {offline(), electionTypeUnclean, choose(2), 2, nil},
		"it names nobody":           {offline(), electionTypeUnclean, choose(records.NoLeader), 0, nil},
		"it has expired":            {offline(), electionTypeUnclean, expired, records.NoLeader, kerr.ReplicaNotAvailable},
		"so, and it names nobody":   {offline(), electionTypeUnclean, expiredForNobody, records.NoLeader, kerr.ReplicaNotAvailable},
		"the partition has changed": {offline(), electionTypeUnclean, outdated, records.NoLeader, kerr.ReplicaNotAvailable},
		"its broker cannot lead":    {offline(), electionTypeUnclean, choose(3), records.NoLeader, kerr.ReplicaNotAvailable},
		"the preferred one is fit":  {behind, electionTypePreferred, choose(0), 0, nil},
		"the preferred one lags":    {behind, electionTypePreferred, objection, 1, kerr.PolicyViolation},
		"no record is at stake":     {leaderless, electionTypePreferred, objection, 0, nil},
	} {
		s := withOrders(t, test.partition)
		choices := map[image.PartitionKey]goals.Choice{{Topic: ordersID}: test.choice}
		r := s.do(func(v *View) Result { return ElectChosen(v, electOrders(test.electionType), choices) })
		if leader, err := s.orders(0).Leader, electionError(r); leader != test.leader || err != test.err {
			t.Errorf("%s: broker %d leads with the error %v, expected %d and %v", name, leader, err, test.leader, test.err)
		}
	}
}

func TestOperatorsChoiceWaitsForABrokerThatMayStillRun(t *testing.T) {
	s := withOrders(t, offline())
	request(s, FenceBroker, 3)
	choices := map[image.PartitionKey]goals.Choice{{Topic: ordersID}: {Change: goals.Change{Leader: 2}}}
	evidence := func(v *View) { v.Awaited = func(id int32) bool { return id == 3 } }
	r := s.doAll(evidence, func(v *View) Result { return ElectChosen(v, electOrders(electionTypeUnclean), choices) })
	message := *r.Response.(*kmsg.ElectLeadersResponse).Topics[0].Partitions[0].ErrorMessage
	if p := s.orders(0); p.HasLeader() || !strings.Contains(message, "waits for broker 3") {
		t.Errorf("the partition is %s, and the message %q", partitionText(p), message)
	}
}

// logsOf returns the evidence that all brokers run, and that these have logs with some end offsets.
func (s *story) logsOf(ends map[int32]int64) func(*View) {
	status := func(b *image.Broker) bestlog.BrokerStatus {
		return bestlog.BrokerStatus{Askable: b.ID != 3, Runs: true}
	}
	evidence := func(_ image.PartitionKey, p *image.Partition) (e bestlog.Evidence) {
		for id, end := range ends {
			answer := bestlog.Answer{Broker: id, BrokerEpoch: s.epoch(id), PartitionEpoch: p.PartitionEpoch}
			answer.SetLog(bestlog.Log{End: end})
			e.Answers = append(e.Answers, answer)
		}
		return e
	}
	return func(v *View) { v.Inquiry = &bestlog.Inquiry{Status: status, Evidence: evidence} }
}

func TestElectionsByLogsAreDecidedAnewInSteps(t *testing.T) {
	led := records.Partition{Replicas: idList(1, 0), ISR: idList(1), Leader: 1}
	places := []image.Place{{Topic: "deleted"}, {Topic: "orders", Partition: 9}}
	for id := range int32(4) {
		places = append(places, image.Place{Topic: "orders", Partition: id})
	}
	for name, test := range map[string]struct {
		ends   map[int32]int64
		leader int32
	}{
		"all have answered": {map[int32]int64{0: 9, 1: 5, 2: 5}, 0},
		"an answer is void": {map[int32]int64{0: 9, 1: 5}, records.NoLeader},
	} {
		s := withOrders(t, offline(), led, offline(), offline())
		s.settings.UncleanElection, s.settings.StepRecords = true, 2
		s.doAll(s.logsOf(test.ends), func(v *View) Result { return ElectByLogs(v, places) })

		leaders := idList(s.orders(0).Leader, s.orders(1).Leader, s.orders(2).Leader, s.orders(3).Leader)
		if want := idList(test.leader, 1, test.leader, test.leader); !slices.Equal(leaders, want) {
			t.Errorf("%s: the leaders are %v, expected %v", name, leaders, want)
		}
	}
}

func TestUncleanRequestWithoutTheLogsIsToldToTryAgain(t *testing.T) {
	s := withOrders(t, offline())
	r := s.doAll(s.logsOf(nil), func(v *View) Result { return ElectLeaders(v, electOrders(electionTypeUnclean)) })
	answer := r.Response.(*kmsg.ElectLeadersResponse).Topics[0].Partitions[0]
	if s.orders(0).HasLeader() || *answer.ErrorMessage != errLogsUnknown.Message {
		t.Errorf("the partition is %s, and the message %q", partitionText(s.orders(0)), *answer.ErrorMessage)
	}
}

func TestOnlyElectionsWithAChoiceOfLogsAwaitThem(t *testing.T) {
	clean := records.Partition{Replicas: idList(1, 2), ISR: idList(1), Leader: records.NoLeader}
	single := records.Partition{Replicas: idList(1), LastKnownELR: idList(1), Leader: records.NoLeader}
	s := withOrders(t, clean, single, offline(), offline())
	v := s.view()
	s.logsOf(nil)(v)

	var pending []int32
	requested := func(at image.Place) bool { return at.Partition != 3 }
	EachContest(v, requested, func(p bestlog.PendingElection) { pending = append(pending, p.At.ID) })
	if !slices.Equal(pending, idList(2)) {
		t.Errorf("the partitions %v await the logs, expected only 2", pending)
	}
}

func TestDemotedBrokerLeadsOnlyIfNoOtherCan(t *testing.T) {
	for want, isr := range map[int32][]int32{3: idList(1, 2, 3), 2: idList(1, 2)} {
		s := withOrders(t, records.Partition{Replicas: idList(1, 2, 3), ISR: isr, Leader: 1})
		s.write(goals.State{Demote: map[int32]bool{2: true}}.Records(s.image)...)
		request(s, FenceBroker, 1)
		if p := s.orders(0); p.Leader != want {
			t.Errorf("the partition is %s, expected the leader %d", partitionText(p), want)
		}
	}
}

func TestRefusedPreferredElectionNamesTheDemotion(t *testing.T) {
	messages := map[string]bool{}
	for _, demote := range []func(*story){
		func(s *story) { s.write(stored.Demotion{Broker: 3, Cause: stored.Stalled}.Record()) },
		func(s *story) { s.write(stored.Demotion{Broker: 1, Cause: stored.Stalled}.Record()) },
		func(s *story) { s.write(goals.State{Demote: map[int32]bool{1: true}}.Records(s.image)...) },
	} {
		s := withOrders(t, records.Partition{Replicas: idList(1, 2), ISR: idList(2), Leader: 2})
		demote(s)
		r := request(s, ElectLeaders, electOrders(electionTypePreferred))
		messages[*r.Response.(*kmsg.ElectLeadersResponse).Topics[0].Partitions[0].ErrorMessage] = true
	}
	if len(messages) != 3 || !messages[errNotPreferred.Message] {
		t.Errorf("three causes give the messages %v", messages)
	}
}

func TestBrokerZeroIsElectedLikeAnyOther(t *testing.T) {
	s := withOrders(t, records.Partition{Replicas: idList(0, 1), ISR: idList(0), Leader: 0})
	request(s, FenceBroker, 0)
	s.do(s.heartbeat(0, nil))
	if p := s.orders(0); p.Leader != 0 || len(p.LastKnownELR) > 0 {
		t.Errorf("the partition is %s, expected the leader 0 and no last known leader", partitionText(p))
	}
}

func TestOfflinePartitionGetsAnyCleanLeaderWithoutARequest(t *testing.T) {
	s := withOrders(t, records.Partition{Replicas: idList(1, 2), ISR: idList(2), Leader: records.NoLeader})
	s.do(ElectLeaderless)
	if p := s.orders(0); p.Leader != 2 {
		t.Errorf("the partition is %s", partitionText(p))
	}
}

func TestRecoveringLeaderStaysAloneInItsISR(t *testing.T) {
	s := withOrders(t, records.Partition{Replicas: idList(1, 2), ISR: idList(1), Leader: 1, LeaderRecoveryState: image.Recovering})
	proposal := kmsg.AlterPartitionRequestTopicPartition{NewISR: idList(1, 2), LeaderRecoveryState: image.Recovering}
	request(s, AlterPartition, &kmsg.AlterPartitionRequest{
		Version: 2, BrokerID: 1, BrokerEpoch: s.epoch(1),
		Topics: []kmsg.AlterPartitionRequestTopic{{TopicID: ordersID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{proposal}}},
	})
	if p := s.orders(0); len(p.ISR) != 1 {
		t.Errorf("the partition is %s", partitionText(p))
	}
}

func TestLeaderThatMayBeOnAFailedDiskYieldsOnlyToTheISR(t *testing.T) {
	unassigned := []records.UUID{records.DirectoryUnassigned}
	s := withOrders(t, records.Partition{Replicas: idList(1, 2, 3), ISR: idList(1, 3), Leader: 1, Directories: unassigned})
	s.sessions.failed[1] = [][16]byte{dirID("other")}
	s.doAll(noEvidence, LocateReplicas)
	if p := s.orders(0); p.Leader != 3 {
		t.Errorf("the partition is %s, expected the leader 3", partitionText(p))
	}
}

// The broker must not count as fenced or lose its directory while it still leads a partition there.
func TestFailedDirectoryIsRecordedOnlyAfterTheLastStep(t *testing.T) {
	for _, wantFence := range []bool{false, true} {
		s := withOrders(t, slices.Repeat([]records.Partition{{Replicas: idList(1, 2), ISR: idList(1, 2), Leader: 1}}, 7)...)
		registration := s.registration(1)
		registration.LogDirs = append(registration.LogDirs, dirID("other"))
		request(s, RegisterBroker, registration)
		s.settings.StepRecords = 2
		s.doAll(noEvidence, s.heartbeat(1, func(req *kmsg.BrokerHeartbeatRequest) {
			req.WantFence, req.OfflineLogDirs = wantFence, [][16]byte{dirID("d1")}
		}))

		b, _ := s.image.Broker(1)
		if s.ledBy(1) > 0 || b.Fenced != wantFence || len(b.LogDirs) != 1 {
			t.Errorf("the broker leads %d partitions, and is %+v", s.ledBy(1), b)
		}
	}
}

func TestChangeOfMinISRThatCannotKeepAllOfflineClaimsIsRefused(t *testing.T) {
	s := withOrders(t, offline(), offline(), records.Partition{Replicas: idList(1), ISR: idList(1), Leader: records.NoLeader})
	v := s.view()
	for room, fits := range map[int]bool{2: true, 1: false} {
		clear := slices.Repeat([]records.Record{&records.ClearELR{}}, v.atomicLimit()-room)
		if _, refusal := v.keepOfflineClaims(clear); (refusal == nil) != fits {
			t.Errorf("with room for %d of two claims, the refusal is %v", room, refusal)
		}
	}
}

func TestOnlyTheSameKnownDirectoriesProveThatAProcessHasEnded(t *testing.T) {
	s := withOrders(t)
	unknown := s.registration(7)
	old := &records.RegisterBroker{BrokerID: 7, BrokerEpoch: 50, IncarnationID: incarnation("old")}
	s.write(old)
	s.sessions.touch(7, 50, 0)
	crashed := func(v *View) {
		v.Crashed = func(int32, int64) bool { return true }
		v.Survivors = func(int32, int64) map[int32]int64 { return map[int32]int64{} }
	}
	if r := s.doAll(crashed, func(v *View) Result { return RegisterBroker(v, unknown) }); r.Refusal == nil {
		t.Error("another process has taken the id of a broker whose directories are unknown")
	}
}

func TestEmptyAssignmentIsNoRefusal(t *testing.T) {
	s := withOrders(t)
	r := request(s, AssignReplicasToDirs, &kmsg.AssignReplicasToDirsRequest{BrokerID: 1, BrokerEpoch: s.epoch(1)})
	if code := r.Response.(*kmsg.AssignReplicasToDirsResponse).ErrorCode; code != 0 {
		t.Errorf("the error is %v", kerr.ErrorForCode(code))
	}
}

// assignOrders returns the plan that assigns a broker's replica of orders-0 to a directory.
func (s *story) assignOrders(broker int32, dir records.UUID) func(*View) Result {
	topics := []kmsg.AssignReplicasToDirsRequestDirectoryTopic{
		{TopicID: ordersID, Partitions: []kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{{}}},
	}
	req := &kmsg.AssignReplicasToDirsRequest{
		BrokerID: broker, BrokerEpoch: s.epoch(broker), Directories: []kmsg.AssignReplicasToDirsRequestDirectory{{ID: dir, Topics: topics}},
	}
	return func(v *View) Result { return AssignReplicasToDirs(v, req) }
}

// The broker's next process has another disk. Its assignment waits only if that can help to find the records.
func TestNewReplicaOfAnOfflinePartitionWaitsOnlyIfOthersMayHaveRecords(t *testing.T) {
	lost := records.DirectoryLost
	for name, test := range map[string]struct {
		replicas []int32
		dir      records.UUID
		waits    bool
	}{
		"another replica may return": {idList(1, 2), dirID("d1"), true},
		"it is the only replica":     {idList(1), dirID("d1"), false},
		"so, on a failed disk":       {idList(1), lost, false},
	} {
		s := withOrders(t, records.Partition{
			Replicas: test.replicas, ISR: idList(1), Leader: records.NoLeader, Directories: []records.UUID{dirID("old")},
		})
		s.doAll(s.logsOf(nil), s.assignOrders(1, test.dir))
		if waits := s.orders(0).Directories[0] != test.dir; waits != test.waits {
			t.Errorf("%s: the assignment waits: %v", name, waits)
		}
	}
}

// Broker 1 is the only member of the ELR, and has its files in another directory now.
func TestMovedMemberOfTheELRLeadsOnceItsLogIsProvedBest(t *testing.T) {
	s := withOrders(t, records.Partition{
		Replicas: idList(1, 2), EligibleLeaderReplicas: idList(1), Leader: records.NoLeader, Directories: []records.UUID{dirID("old")},
	})
	s.movedFromOld(1)
	s.doAll(s.logsOf(map[int32]int64{1: 9, 2: 5}), electOrdersByLogs)
	if p := s.orders(0); p.Leader != 1 {
		t.Errorf("the partition is %s", partitionText(p))
	}
}

// Broker 1 has the only replica, and its partition names a directory that is gone.
func TestDeferredAssignmentCountsOnlyWhileItIsTrue(t *testing.T) {
	elect := func(*story) func(*View) Result { return ElectLeaderless }
	reportLoss := func(s *story) func(*View) Result { return s.assignOrders(1, records.DirectoryLost) }
	for name, test := range map[string]struct {
		deferredTo records.UUID
		plan       func(*story) func(*View) Result
		leader     int32
		dir        records.UUID
	}{
		"it is true":              {dirID("d1"), elect, 1, dirID("d1")},
		"its new disk has failed": {dirID("failed"), elect, records.NoLeader, dirID("old")},
		"the replica is lost":     {dirID("d1"), reportLoss, records.NoLeader, records.DirectoryLost},
	} {
		s := withOrders(t, records.Partition{
			Replicas: idList(1), ISR: idList(1), Leader: records.NoLeader, Directories: []records.UUID{dirID("old")},
		})
		s.deferFromOld(1, test.deferredTo)
		s.doAll(noEvidence, test.plan(s))
		if p := s.orders(0); p.Leader != test.leader || p.Directories[0] != test.dir {
			t.Errorf("%s: the partition is %s in %s", name, partitionText(p), dirs(p.Directories))
		}
	}
}

// The replica may be on the failed disk. With another directory it could lead without its log.
func TestLostDirectoryStaysWhileNothingShowsThatAllDisksWork(t *testing.T) {
	s := withOrders(t, records.Partition{Replicas: idList(1, 2), ISR: idList(1, 2), Leader: 2, Directories: []records.UUID{dirID("old")}})
	if r := s.doAll(func(v *View) { v.DirectoriesWork = nil }, LocateReplicas); len(r.Records) > 0 {
		t.Errorf("the plan writes %s", s.result(r))
	}
}

// Brokers before 3.6 need a new leader epoch to notice that an ISR has shrunk. For later ones it only interrupts clients.
func TestSmallerISRRaisesTheLeaderEpochOnlyForOldBrokers(t *testing.T) {
	for level, epoch := range map[records.MetadataVersion]int32{levelShrinkKeepsLeaderEpoch - 1: 1, levelShrinkKeepsLeaderEpoch: 0} {
		s := newStory(t)
		s.reset(level)
		s.startBrokers(2)
		s.write(&records.Topic{Name: "orders", TopicID: ordersID},
			&records.Partition{TopicID: ordersID, Replicas: idList(1, 2), ISR: idList(1, 2), Leader: 1})
		request(s, FenceBroker, 2)
		if p := s.orders(0); p.LeaderEpoch != epoch {
			t.Errorf("at %v the partition is %s", level, partitionText(p))
		}
	}
}

// Broker 1 leads, and broker 2 comes next in the list. Only broker 3 has proved that it was alive after the crash of broker 1.
func TestSurvivorSucceedsOnlyABrokerThatHasCrashed(t *testing.T) {
	fence := func(*story) func(*View) Result { return func(v *View) Result { return FenceBroker(v, 1) } }
	restart := func(s *story) func(*View) Result {
		req := s.registration(1)
		req.IncarnationID = incarnation("second")
		s.sessions.forget(1)
		return func(v *View) Result { return RegisterBroker(v, req) }
	}
	for name, test := range map[string]struct {
		plan    func(*story) func(*View) Result
		crashed bool
		leader  int32
	}{
		"it is fenced after a crash": {fence, true, 3},
		"it registers after a crash": {restart, true, 3},
		"its session has just ended": {fence, false, 2},
	} {
		s := withOrders(t, onThree(1, 1, 2, 3))
		evidence := func(v *View) {
			v.Crashed = func(id int32, _ int64) bool { return id == 1 && test.crashed }
			v.Survivors = func(int32, int64) map[int32]int64 { return map[int32]int64{3: s.epoch(3)} }
		}
		s.doAll(evidence, test.plan(s))
		if p := s.orders(0); p.Leader != test.leader {
			t.Errorf("%s: the partition is %s, expected the leader %d", name, partitionText(p), test.leader)
		}
	}
}

// Broker 1 was taken for crashed, and has no claim to lead. The last member of the ISR is gone.
func TestUncleanElectionWaitsForASuspectOnlyWhileItIsOutOfService(t *testing.T) {
	leaderless := records.Partition{Replicas: idList(9, 2, 1), ISR: idList(9), Leader: records.NoLeader}
	suspect := func(v *View) { v.Awaited = func(id int32) bool { return id == 1 } }

	s := withOrders(t, leaderless)
	s.settings.UncleanElection = true
	s.doAll(func(v *View) {
		suspect(v)
		v.Crashed = func(id int32, _ int64) bool { return id == 1 }
	}, ElectLeaderless)
	if p := s.orders(0); p.HasLeader() {
		t.Errorf("before the broker is fenced, the partition is %s", partitionText(p))
	}

	request(s, FenceBroker, 1)
	s.doAll(suspect, s.heartbeat(1, nil))
	if p := s.orders(0); !p.HasLeader() {
		t.Errorf("after the broker's return, the partition is %s", partitionText(p))
	}
}

// Only an election may give up records. These plans would do so without the waits that protect an election.
func TestAssignmentsAndReassignmentsHoldNoUncleanElection(t *testing.T) {
	reorder := func(v *View) Result {
		partitions := []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: idList(3, 2, 1)}}
		return AlterPartitionAssignments(v, &kmsg.AlterPartitionAssignmentsRequest{
			Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "orders", Partitions: partitions}},
		})
	}
	for name, plan := range map[string]func(*story) func(*View) Result{
		"an assignment":                       func(s *story) func(*View) Result { return s.assignOrders(2, dirID("d2")) },
		"a reassignment":                      func(*story) func(*View) Result { return reorder },
		"the periodic search for directories": func(*story) func(*View) Result { return LocateReplicas },
	} {
		p := onThree(1, 1)
		p.Directories = []records.UUID{records.DirectoryLost, records.DirectoryUnassigned}
		s := withOrders(t, p)
		s.settings.UncleanElection = true
		if r := s.do(plan(s)); len(r.Records) == 0 || s.orders(0).Leader > 1 {
			t.Errorf("%s writes %s", name, s.result(r))
		}
	}
}

// Brokers acknowledge writes once all replicas are in sync, whatever the config says. So a replica outside a full ISR is stale.
func TestMinISRIsAtMostTheNumberOfReplicas(t *testing.T) {
	rules := topicRules{minISR: 3}
	if rules.needsLastKnownELR(idList(1, 2), idList(1, 2)) || !rules.needsLastKnownELR(idList(1, 2, 3), idList(1, 2)) {
		t.Error("expected that two in-sync replicas are enough only if there is no third")
	}
}

// Nothing keeps the field up to date while ELR is off, so that broker may lack records.
func TestLastKnownLeaderHasNoClaimWhileELRIsOff(t *testing.T) {
	s := withOrders(t, records.Partition{Replicas: idList(1, 2), LastKnownELR: idList(1), Leader: records.NoLeader})
	v := s.view().afterRecords([]records.Record{&records.FeatureLevel{Name: records.FeatureELRVersion}})
	if r := ElectLeaderless(v); len(r.Records) > 0 {
		t.Errorf("the plan writes %s", s.result(r))
	}
}

func TestOrderOfTheReplicasDecidesAmongEquallyDoubtfulBrokers(t *testing.T) {
	s := withOrders(t, onThree(1, 1, 2, 3))
	allSilent := func(v *View) { v.Impaired = func(int32) bool { return true } }
	s.doAll(allSilent, func(v *View) Result { return FenceBroker(v, 1) })
	if p := s.orders(0); p.Leader != 2 {
		t.Errorf("the partition is %s, expected the leader 2", partitionText(p))
	}
}

// The history must not claim a complete comparison of the logs that `yakt elect` has not made.
func TestOperatorsElectionIsMarkedAsItsChoiceSays(t *testing.T) {
	for allCompared, want := range map[bool]string{true: "y", false: "n"} {
		choice := goals.Choice{Change: goals.Change{Leader: 2}}
		choice.AllCompared = allCompared
		choices := map[image.PartitionKey]goals.Choice{{Topic: ordersID}: choice}
		r := withOrders(t, offline()).do(func(v *View) Result { return ElectChosen(v, electOrders(electionTypeUnclean), choices) })
		if string(r.Compared.Marks) != want {
			t.Errorf("the marks are %q, expected %q", r.Compared.Marks, want)
		}
	}
}

// Waiting for the broker to catch up, as the usual message advises, would not help.
func TestRefusedPreferredElectionNamesAnUnregisteredBroker(t *testing.T) {
	s := withOrders(t, records.Partition{Replicas: idList(9, 2), ISR: idList(2), Leader: 2})
	r := request(s, ElectLeaders, electOrders(electionTypePreferred))
	if message := *r.Response.(*kmsg.ElectLeadersResponse).Topics[0].Partitions[0].ErrorMessage; !strings.Contains(message, "drain 9") {
		t.Errorf("the message is %q", message)
	}
}

// Broker 2 is eligible, and broker 1 leads alone. A replica that has only moved between two working disks has all its records.
func TestAssignmentEndsTheClaimOnlyOfAReplicaWhoseDiskWasReplaced(t *testing.T) {
	for from, replaced := range map[records.UUID]bool{dirID("old"): true, records.DirectoryUnassigned: false} {
		p := onThree(1, 1)
		p.EligibleLeaderReplicas, p.Directories = idList(2), []records.UUID{dirID("d1"), from}
		s := withOrders(t, p)
		s.doAll(s.logsOf(nil), s.assignOrders(2, dirID("d2")))
		if p := s.orders(0); (len(p.ELR) == 0) != replaced || s.view().isMarked(2) != replaced {
			t.Errorf("replaced: %v, but the partition is %s, and marked is %v", replaced, partitionText(p), s.view().isMarked(2))
		}
	}
}

func TestSmallerFirstPartitionDoesNotClearTheELROfAnother(t *testing.T) {
	s := withOrders(t,
		records.Partition{Replicas: idList(0), ISR: idList(0), Leader: 0},
		records.Partition{Replicas: idList(1, 2), ISR: idList(1, 2), Leader: 1})
	s.settings.MinISR = 2
	request(s, FenceBroker, 2)
	if p := s.orders(1); !slices.Equal(p.ELR, idList(2)) {
		t.Errorf("the partition is %s, expected that broker 2 stays eligible", partitionText(p))
	}
}
