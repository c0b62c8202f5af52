package plan

import (
	"slices"
	"testing"

	"yakt/controller/image"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
)

func electOrdersByLogs(v *View) Result { return ElectByLogs(v, []image.Place{{Topic: "orders"}}) }

// amendEvidence changes what a view with an inquiry knows about each partition.
func amendEvidence(v *View, amend func(*bestlog.Evidence)) {
	gathered := v.Inquiry.Evidence
	v.Inquiry.Evidence = func(at image.PartitionKey, p *image.Partition) bestlog.Evidence {
		e := gathered(at, p)
		amend(&e)
		return e
	}
}

// deferFromOld stores that a broker has reported its replica of orders-0, which was in the directory "old", in another one.
func (s *story) deferFromOld(broker int32, to records.UUID) {
	b, _ := s.image.Broker(broker)
	assignments := stored.AssignmentsOf(s.image, b)
	assignments.Put(image.PartitionKey{Topic: ordersID}, stored.Assignment{From: dirID("old"), To: to})
	s.write(assignments.Records()...)
}

// movedFromOld is deferFromOld to the broker's present directory.
func (s *story) movedFromOld(broker int32) { s.deferFromOld(broker, s.registration(broker).LogDirs[0]) }

// Broker 2 was the default candidate until an operator forbade unclean elections. Broker 1 has the claim, but has moved.
func TestFirstCandidateDoesNotOutlastThePermissionForUncleanElections(t *testing.T) {
	s := withOrders(t, records.Partition{
		Replicas: idList(1, 2), EligibleLeaderReplicas: idList(1), Leader: records.NoLeader, Directories: []records.UUID{dirID("old")},
	})
	s.movedFromOld(1)
	evidence := func(v *View) {
		s.logsOf(map[int32]int64{1: 5, 2: 9})(v)
		amendEvidence(v, func(e *bestlog.Evidence) { e.FirstCandidate = new(int32(2)) })
	}
	s.doAll(evidence, electOrdersByLogs)
	if p := s.orders(0); p.HasLeader() {
		t.Errorf("the partition is %s", partitionText(p))
	}
}

// The broker that is being fenced still sends heartbeats, but will not answer. A wait for it would only prolong the outage.
func TestUncleanElectionDoesNotWaitForTheLogOfTheBrokerThatLeaves(t *testing.T) {
	s := withOrders(t, records.Partition{Replicas: idList(1, 2), ISR: idList(1), Leader: 1})
	s.settings.UncleanElection = true
	s.doAll(s.logsOf(nil), func(v *View) Result { return FenceBroker(v, 1) })
	if p := s.orders(0); p.Leader != 2 {
		t.Errorf("the partition is %s, expected the leader 2", partitionText(p))
	}
}

// Broker 1 was the last leader, and broker 2 may have the only copy of some records. A broker that has just started also
// answers that it has no log.
func TestElectionDoesWithoutALogOnlyIfItsDiskHasFailed(t *testing.T) {
	for name, test := range map[string]struct {
		dir    records.UUID
		noLog  bool
		leader int32
	}{
		"its disk is gone, and so is its log": {records.DirectoryLost, true, 1},
		"its disk is gone, and it is silent":  {records.DirectoryLost, false, records.NoLeader},
		"its disk works":                      {dirID("d2"), true, records.NoLeader},
	} {
		s := withOrders(t, records.Partition{
			Replicas: idList(1, 2), LastKnownELR: idList(1), Leader: records.NoLeader, Directories: []records.UUID{dirID("d1"), test.dir},
		})
		s.write(stored.RestartedMarks.Of(2).Set(true))
		answer := bestlog.Answer{Broker: 2, BrokerEpoch: s.epoch(2), NoLog: test.noLog}
		evidence := func(v *View) {
			s.logsOf(map[int32]int64{1: 5})(v)
			amendEvidence(v, func(e *bestlog.Evidence) { e.Answers = append(e.Answers, answer) })
		}
		s.doAll(evidence, electOrdersByLogs)
		if p := s.orders(0); p.Leader != test.leader {
			t.Errorf("%s: the partition is %s, expected the leader %d", name, partitionText(p), test.leader)
		}
	}
}

// Any other change would void the answers that the brokers have given so far, or be recorded as a comparison of logs.
func TestElectByLogsWritesOnlyElectionsThatTheLogsHaveDecided(t *testing.T) {
	staleELR := records.Partition{Replicas: idList(8, 9, 1, 2), ISR: idList(8, 9), Leader: records.NoLeader}
	staleELR.EligibleLeaderReplicas = idList(1)
	led := records.Partition{Replicas: idList(3, 1, 2), ISR: idList(3), Leader: 3, Directories: []records.UUID{dirID("old")}}
	for name, test := range map[string]struct {
		partition records.Partition
		ends      map[int32]int64
	}{
		"it has a leader":             {led, map[int32]int64{1: 5, 2: 5}},
		"a clean leader has returned": {records.Partition{Replicas: idList(1, 2), ISR: idList(1), Leader: records.NoLeader}, nil},
		"the ELR is out of date":      {staleELR, nil},
	} {
		s := withOrders(t, test.partition)
		s.settings.UncleanElection = true
		if r := s.doAll(s.logsOf(test.ends), electOrdersByLogs); len(r.Records) > 0 {
			t.Errorf("%s: the plan writes %s", name, s.result(r))
		}
	}
}

// Both replicas are on replaced disks, and only one may have got its files. Broker 3 cannot be asked.
func TestReplicasThatAreAllNewWaitOnlyIfTheirLogsCanBeCompared(t *testing.T) {
	for other, waits := range map[int32]bool{2: true, 3: false} {
		s := withOrders(t, records.Partition{
			Replicas: idList(1, other), ISR: idList(1), Leader: records.NoLeader, Directories: []records.UUID{dirID("old"), dirID("old")},
		})
		s.movedFromOld(other)
		s.doAll(s.logsOf(nil), s.assignOrders(1, dirID("d1")))
		if p := s.orders(0); (p.Directories[0] == dirID("old")) != waits {
			t.Errorf("with broker %d, the directories are %s", other, dirs(p.Directories))
		}
	}
}

// The balancer moves the partition from broker 3, which is gone, to broker 0. Broker 1 has an earlier replica.
func TestReplicaThatIsStillBeingCopiedWinsOnlyAsALastResort(t *testing.T) {
	copying := records.Partition{Replicas: idList(0, 1, 3), ISR: idList(3), AddingReplicas: idList(0), Leader: 3}
	replaced := records.Partition{Replicas: idList(0, 1, 3), ISR: idList(3), RemovingReplicas: idList(1), Leader: 3}
	requested := func(v *View) Result { return ElectLeaders(v, electOrders(electionTypeUnclean)) }
	for name, test := range map[string]struct {
		partition records.Partition
		fenced    []int32
		plan      func(*View) Result
		leader    int32
	}{
		"the topic allows it":              {copying, idList(3), ElectLeaderless, 1},
		"an operator asks":                 {copying, idList(3), requested, 1},
		"the topic allows it, it is alone": {copying, idList(1, 3), ElectLeaderless, records.NoLeader},
		"an operator asks, it is alone":    {copying, idList(1, 3), requested, 0},
		"another move has taken over":      {replaced, idList(1, 3), ElectLeaderless, 0},
	} {
		s := withOrders(t, test.partition)
		move := stored.Move{Add: 0, Remove: 3, FinalReplicas: idList(0, 1)}
		s.write(goals.State{Moves: map[image.PartitionKey]stored.Move{{Topic: ordersID}: move}}.Records(s.image)...)
		for _, id := range test.fenced {
			request(s, FenceBroker, id)
		}
		s.settings.UncleanElection = true
		s.do(test.plan)
		if p := s.orders(0); p.Leader != test.leader {
			t.Errorf("%s: the partition is %s, expected the leader %d", name, partitionText(p), test.leader)
		}
	}
}

// The history tells an operator afterwards whether records may have been lost.
func TestElectionByLogsRecordsWhatWasCompared(t *testing.T) {
	requested := func(v *View) Result { return ElectLeaders(v, electOrders(electionTypeUnclean)) }
	for name, plan := range map[string]func(*View) Result{"on its own": electOrdersByLogs, "on request": requested} {
		s := withOrders(t, records.Partition{Replicas: idList(1, 2), LastKnownELR: idList(1), Leader: records.NoLeader})
		r := s.doAll(s.logsOf(map[int32]int64{1: 5, 2: 9}), plan)
		if s.orders(0).Leader != 2 || r.Compared.Logs[0] == "" || string(r.Compared.Marks) != "y" {
			t.Errorf("%s: the partition is %s, with %v and the marks %q", name, partitionText(s.orders(0)), r.Compared.Logs, r.Compared.Marks)
		}
	}
}

// Broker 1 was the last leader, and broker 2 is down. Only a required replica keeps the partition offline beyond the timeout.
func TestReplicaIsRequiredOnlyIfItMayHaveTheOnlyCopy(t *testing.T) {
	for name, test := range map[string]struct {
		minISR                    string
		marked, unclean, required bool
	}{
		"it is marked":             {"2", true, false, true},
		"it is not marked":         {"2", false, false, false},
		"the minimum is 1":         {"1", true, false, false},
		"unclean elections are on": {"2", true, true, false},
	} {
		s := withOrders(t, records.Partition{Replicas: idList(1, 2), LastKnownELR: idList(1), Leader: records.NoLeader})
		request(s, FenceBroker, 2)
		s.write(&records.Config{ResourceType: image.ConfigTopic, ResourceName: "orders", Name: "min.insync.replicas", Value: &test.minISR})
		if test.marked {
			s.write(stored.RestartedMarks.Of(2).Set(true))
		}
		s.settings.UncleanElection = test.unclean

		v := s.view()
		s.logsOf(nil)(v)
		var required []bool
		EachContest(v, nil, func(p bestlog.PendingElection) { required = append(required, p.Election.Replicas[1].Required) })
		if !slices.Equal(required, []bool{test.required}) {
			t.Errorf("%s: required is %v", name, required)
		}
	}
}

// Broker 2 was the default candidate when the wait began. All logs are equal.
func TestFirstCandidateYieldsToAClaimAndToItsOwnFailure(t *testing.T) {
	for name, test := range map[string]struct {
		lastLeader, fenced []int32
		leader             int32
	}{
		"nothing has changed":          {nil, nil, 2},
		"it has been fenced":           {nil, idList(2), 1},
		"the last leader has returned": {idList(1), nil, 1},
	} {
		s := withOrders(t, records.Partition{Replicas: idList(1, 2), LastKnownELR: test.lastLeader, Leader: records.NoLeader})
		for _, id := range test.fenced {
			request(s, FenceBroker, id)
		}
		s.settings.UncleanElection = true
		evidence := func(v *View) {
			s.logsOf(map[int32]int64{1: 5, 2: 5})(v)
			amendEvidence(v, func(e *bestlog.Evidence) { e.FirstCandidate = new(int32(2)) })
		}
		s.doAll(evidence, electOrdersByLogs)
		if p := s.orders(0); p.Leader != test.leader {
			t.Errorf("%s: the partition is %s, expected the leader %d", name, partitionText(p), test.leader)
		}
	}
}

// Broker 0 has the longer log. One that has never joined the ISR may lack earlier records, but any other may have the only copy.
func TestOnlyAReplicaThatTheBalancerHasNotFilledYetDisplacesNobody(t *testing.T) {
	for name, test := range map[string]struct {
		adding  []int32
		hasMove bool
		leader  int32
	}{
		"the balancer is filling it":  {idList(0), true, 1},
		"it has once joined the ISR":  {nil, true, 0},
		"an operator has assigned it": {idList(0), false, 0},
	} {
		s := withOrders(t, records.Partition{
			Replicas: idList(1, 0, 9), ISR: idList(9), AddingReplicas: test.adding, Leader: records.NoLeader,
		})
		moving := image.PartitionKey{Topic: ordersID, ID: 7}
		if test.hasMove {
			moving.ID = 0
		}
		move := stored.Move{Add: 0, Remove: 9, FinalReplicas: idList(1, 0)}
		s.write(goals.State{Moves: map[image.PartitionKey]stored.Move{moving: move}}.Records(s.image)...)
		s.settings.UncleanElection = true
		s.doAll(s.logsOf(map[int32]int64{0: 9, 1: 5}), electOrdersByLogs)
		if p := s.orders(0); p.Leader != test.leader {
			t.Errorf("%s: the partition is %s, expected the leader %d", name, partitionText(p), test.leader)
		}
	}
}

// Broker 2 had described the longer log before its disk failed. As the leader it would serve nothing.
func TestReplicaOnAFailedDiskDoesNotWinWithItsEarlierAnswer(t *testing.T) {
	s := withOrders(t, records.Partition{
		Replicas: idList(1, 2), LastKnownELR: idList(1), Leader: records.NoLeader, Directories: []records.UUID{dirID("d1"), dirID("old")},
	})
	s.doAll(s.logsOf(map[int32]int64{1: 5, 2: 9}), electOrdersByLogs)
	if p := s.orders(0); p.HasLeader() {
		t.Errorf("the partition is %s", partitionText(p))
	}
}
