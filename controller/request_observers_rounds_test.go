package controller

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// fleetMember is a broker that follows the log by the batches that it gets.
type fleetMember struct {
	*brokerProcess
	end, responses atomic.Int64 // only responses with records count
	delay          atomic.Int64 // for each of these
}

// inFleet runs a test on a quiet cluster of 200 brokers.
func inFleet(t *testing.T, test func(*site, []*fleetMember)) {
	inSite(t, longSessions, func(s *site) {
		var fleet []*fleetMember
		for i := range int32(200) {
			fleet = append(fleet, &fleetMember{brokerProcess: s.startBroker(11+i, "")})
		}
		for _, m := range fleet {
			m.end.Store(s.l.EndOffset())
			go m.followBatches()
		}
		s.pass(time.Second)
		test(s, fleet)
	})
}

func (m *fleetMember) followBatches() {
	for _, epoch := m.l.Leader(); m.fetches.Err() == nil; {
		req := fetchRequest(18, epoch, m.end.Load(), epoch)
		req.Topics[0].Partitions[0].HighWatermark = m.end.Load()
		req.ReplicaState.ID, req.MaxWaitMillis = m.id, 500
		resp, _ := m.c.Handle(m.fetches, access.Caller{}, req)
		rest := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches
		if len(rest) > 0 {
			m.responses.Add(1)
			if delay := time.Duration(m.delay.Load()); delay > 0 { // many timers of 0 crash Go's race detector
				<-time.After(delay)
			}
		}
		for len(rest) > 0 {
			var b records.Batch
			var err error
			if b, rest, err = records.ParseBatch(rest); err != nil || b.BaseOffset() != m.end.Load() {
				m.t.Errorf("broker %d: no batch continues offset %d: %v", m.id, m.end.Load(), err)
				return
			}
			m.end.Store(b.EndOffset())
		}
	}
}

// behind returns the number of brokers that lack committed records.
func behind(fleet []*fleetMember) (n int) {
	fleet[0].pass(0)
	for _, m := range fleet {
		if m.end.Load() < m.l.EndOffset() {
			n++
		}
	}
	return n
}

// createEachMillisecond is a load whose responses do not wait for the brokers.
func (s *site) createEachMillisecond(topics int) {
	for range topics {
		s.pass(time.Millisecond)
		handle[*kmsg.CreateTopicsResponse](s.t, s.c, createTopics(fmt.Sprint("t", s.l.EndOffset())))
	}
}

// loadFleet leaves the brokers waiting for a round.
func loadFleet(s *site, fleet []*fleetMember) {
	s.t.Helper()
	if s.createEachMillisecond(10); behind(fleet) != len(fleet) {
		s.t.Fatalf("only %d brokers are behind", behind(fleet))
	}
}

func TestManyBrokersGetManyChangesInFewResponses(t *testing.T) {
	tier.Gate(t)
	inFleet(t, func(s *site, fleet []*fleetMember) {
		s.createEachMillisecond(100)
		if s.pass(100 * time.Millisecond); behind(fleet) > 0 {
			s.t.Errorf("%d brokers are still behind", behind(fleet))
		}
		for _, m := range fleet {
			if n := m.responses.Load(); n > 12 {
				s.t.Fatalf("broker %d got 100 changes in %d responses", m.id, n)
			}
		}
		for range 3 {
			s.pass(time.Second)
			if s.createEachMillisecond(2); behind(fleet) > 0 {
				s.t.Errorf("%d brokers wait in a quiet cluster", behind(fleet))
			}
		}
	})
}

func TestLargeRoundTakesOneResponse(t *testing.T) {
	tier.Gate(t)
	inFleet(t, func(s *site, fleet []*fleetMember) {
		loadFleet(s, fleet)
		before := fleet[0].responses.Load()
		for i := range 10 { // Together they are several times shared.ShortRead.
			req := createTopics(fmt.Sprint("large", i))
			req.Topics[0].NumPartitions = 500
			handle[*kmsg.CreateTopicsResponse](s.t, s.c, req)
		}

		if s.pass(100 * time.Millisecond); behind(fleet) > 0 {
			s.t.Errorf("%d brokers are still behind", behind(fleet))
		}
		if n := fleet[0].responses.Load() - before; n != 1 {
			s.t.Errorf("the round took %d responses", n)
		}
	})
}

func TestFencingAndShutdownWaitForNoRound(t *testing.T) {
	inFleet(t, func(s *site, fleet []*fleetMember) {
		for i, change := range []func(*kmsg.BrokerHeartbeatRequest){
			func(r *kmsg.BrokerHeartbeatRequest) { r.WantFence = true },
			func(r *kmsg.BrokerHeartbeatRequest) { r.WantShutdown = true },
		} {
			loadFleet(s, fleet[i:])
			if fleet[i].beat(change); behind(fleet) > 0 {
				s.t.Errorf("%d brokers have not learned that broker %d leaves", behind(fleet), fleet[i].id)
			}
		}
	})
}

func TestCrashUnderLoadIsFencedWithoutARound(t *testing.T) {
	tier.Gate(t)
	inFleet(t, func(s *site, fleet []*fleetMember) {
		topic := kmsg.CreateTopicsRequestTopic{Topic: "orders", NumPartitions: -1, ReplicationFactor: -1}
		topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{11, 12, 13}}}
		handle[*kmsg.CreateTopicsResponse](s.t, s.c, &kmsg.CreateTopicsRequest{
			Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{topic},
		})
		s.run(3*time.Second, fleet[0].brokerProcess, fleet[1].brokerProcess, fleet[2].brokerProcess)
		loadFleet(s, fleet)
		fleet[0].crash()
		if s.wantLeader(12); behind(fleet[1:]) > 0 {
			s.t.Errorf("%d brokers do not know the new leader", behind(fleet[1:]))
		}
	})
}

// TestChangeUnderLoadIsReadAtAnyBroker has a broker that only just keeps up. Its wait for the round
// must not count against it.
func TestChangeUnderLoadIsReadAtAnyBroker(t *testing.T) {
	inFleet(t, func(s *site, fleet []*fleetMember) {
		loadFleet(s, fleet)
		fleet[1].delay.Store(int64(48 * time.Millisecond))
		from := access.Caller{ClientID: fmt.Sprint(fleet[0].id)}
		finish, _ := s.c.Begin(s.t.Context(), from, forward(createTopics("forwarded")))
		done := make(chan struct{})
		go func() {
			finish()
			close(done)
		}()
		if behind(fleet[:1]) > 0 {
			s.t.Error("the forwarding broker waits for a round")
		}
		if <-done; behind(fleet) > 0 {
			s.t.Errorf("the response has left while %d brokers lack the change", behind(fleet))
		}
	})
}

// TestResponseWaitsBesideOneFencingButNotBesideMany has brokers that need 30 ms for each response. Each fencing changes
// about 300 partitions, and the brokers fetch it before the next one, so none of them is ever far behind.
func TestResponseWaitsBesideOneFencingButNotBesideMany(t *testing.T) {
	tier.Gate(t)
	inFleet(t, func(s *site, fleet []*fleetMember) {
		failing, others := fleet[:10], fleet[10:]
		for _, m := range failing {
			topic := kmsg.CreateTopicsRequestTopic{Topic: fmt.Sprint("on-", m.id), NumPartitions: -1, ReplicationFactor: -1}
			for id := range int32(300) {
				assignment := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: id, Replicas: []int32{m.id, others[0].id}}
				topic.ReplicaAssignment = append(topic.ReplicaAssignment, assignment)
			}
			handle[*kmsg.CreateTopicsResponse](s.t, s.c, &kmsg.CreateTopicsRequest{
				Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{topic},
			})
		}
		s.pass(2 * time.Second)
		for _, m := range fleet {
			m.delay.Store(int64(30 * time.Millisecond))
		}

		fence := func(m *fleetMember) {
			s.pass(200 * time.Millisecond)
			m.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.WantFence = true })
		}
		wantBehindAfter := func(req kmsg.Request, want int, when string) {
			finish, _ := s.c.Begin(s.t.Context(), access.Caller{ClientID: "admin"}, req)
			if _, err := finish(); err != nil || behind(others) != want {
				s.t.Errorf("%s, %d brokers lack a change at its response, want %d: %v", when, behind(others), want, err)
			}
		}

		fence(failing[0])
		wantBehindAfter(createTopics("one"), 0, "beside one fencing")
		for _, m := range failing[1:] {
			fence(m)
		}
		wantBehindAfter(createTopics("many"), len(others), "beside many fencings")
		s.pass(200 * time.Millisecond)
		wantBehindAfter(createTopics("after"), 0, "after the fencings")
		wantBehindAfter(&kmsg.UnregisterBrokerRequest{BrokerID: failing[0].id}, 0, "for the client's own change of a broker")
	})
}
