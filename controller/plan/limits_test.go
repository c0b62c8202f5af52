package plan

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// largeTopic returns a story with three brokers and one topic, "large". Broker 1 leads all its
// partitions, and with two replicas broker 2 follows.
func largeTopic(t *testing.T, partitions, factor int) *story {
	s := newStory(t)
	s.startBrokers(3)
	var replicas []int32
	var dirs []records.UUID
	for i := range factor {
		id := int32(1 + i)
		replicas = append(replicas, id)
		dirs = append(dirs, s.registration(id).LogDirs[0])
	}
	topic := incarnation("large")
	s.write(&records.Topic{Name: "large", TopicID: topic})
	var recs []records.Record
	for p := range partitions {
		recs = append(recs, &records.Partition{
			PartitionID: int32(p), TopicID: topic, Replicas: replicas, ISR: replicas, Leader: 1, Directories: dirs,
		})
		if len(recs) == maxRecords {
			s.write(recs...)
			recs = nil
		}
	}
	s.write(recs...)
	return s
}

// ledBy returns the number of partitions that the broker leads.
func (s *story) ledBy(broker int32) (n int) {
	s.image.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		if p.Leader == broker {
			n++
		}
		return true
	})
	return n
}

// fenced reports whether the broker is fenced.
func (s *story) fenced(broker int32) bool {
	b, _ := s.image.Broker(broker)
	return b.Fenced
}

// epoch returns the epoch of the broker.
func (s *story) epoch(broker int32) int64 {
	b, _ := s.image.Broker(broker)
	return b.Epoch
}

func onlyPartitionChanges(recs []records.Record) bool {
	for _, r := range recs {
		if _, ok := r.(*records.PartitionChange); !ok {
			return false
		}
	}
	return true
}

func TestFencingManyPartitionsTakesSteps(t *testing.T) {
	s := largeTopic(t, 2*maxRecords, 2)
	for i := range 2 {
		r := request(s, FenceBroker, 1)
		if len(r.Records) != maxRecords || !onlyPartitionChanges(r.Records) || r.Session != nil || r.Rest == nil {
			t.Fatalf("step %d: %s", i, s.result(r))
		}
		if s.fenced(1) {
			t.Fatalf("step %d fenced the broker before the last partition changed", i)
		}
	}
	r := request(s, FenceBroker, 1)
	if len(r.Records) != 1 || r.Session == nil || !r.Session.End {
		t.Fatalf("last step: %s", s.result(r))
	}
	if !s.fenced(1) || s.ledBy(1) != 0 || s.ledBy(2) != 2*maxRecords {
		t.Fatalf("broker 1: fenced %v, leads %d partitions; broker 2 leads %d", s.fenced(1), s.ledBy(1), s.ledBy(2))
	}
}

// Other operations may run between two steps. The last step must notice their changes.
func TestFencingReturnsToEarlierPartitions(t *testing.T) {
	s := largeTopic(t, 2*maxRecords+500, 3)
	r := request(s, FenceBroker, 1)
	r = s.do(r.Rest)
	at, ok := r.Records[0].(*records.PartitionChange)
	if !ok || at.PartitionID != maxRecords || len(r.Records) != maxRecords || r.Rest == nil {
		t.Fatalf("the second step begins at %v and has %d records", at, len(r.Records))
	}
	// Broker 1 is not fenced yet, so the new leader of an earlier partition may return it to the
	// ISR.
	topic, _ := s.image.TopicByName("large")
	back := records.NewPartitionChange(topic.ID, 7)
	back.ISR = []int32{2, 3, 1}
	s.write(back)
	if p, _ := topic.Partition(7); p.Leader == 1 || s.inSyncWith(1) != 501 {
		t.Fatalf("broker 1 is in sync with %d partitions, want 501", s.inSyncWith(1))
	}
	r = s.do(r.Rest)
	if r.Rest != nil || len(r.Records) != 502 || !s.fenced(1) || s.inSyncWith(1) != 0 || s.ledBy(1) != 0 {
		t.Fatalf("the last step has %d records; broker 1: fenced %v, in sync with %d partitions, leads %d",
			len(r.Records), s.fenced(1), s.inSyncWith(1), s.ledBy(1))
	}
}

func TestHeartbeatFencesInSteps(t *testing.T) {
	s := largeTopic(t, maxRecords, 2)
	r := s.do(s.heartbeat(1, func(r *kmsg.BrokerHeartbeatRequest) { r.WantFence = true }))
	if s.fenced(1) || len(r.Records) != maxRecords || r.Rest == nil {
		t.Fatalf("first step: %s", s.result(r))
	}
	r = s.do(r.Rest)
	if resp := r.Response.(*kmsg.BrokerHeartbeatResponse); !resp.IsFenced || len(r.Records) != 1 || r.Rest != nil {
		t.Fatalf("second step: %s", s.result(r))
	}
}

// TestControlledShutdownTakesSteps has one heartbeat that moves all leaders. Other brokers must
// then read these changes.
func TestControlledShutdownTakesSteps(t *testing.T) {
	s := largeTopic(t, maxRecords+500, 2)
	stop := func(r *kmsg.BrokerHeartbeatRequest) { r.WantShutdown = true }
	r := s.do(s.heartbeat(1, stop))
	if len(r.Records) != maxRecords || !r.Session.BeginShutdown || r.Rest == nil {
		t.Fatalf("first step: %s", s.result(r))
	}
	first, _ := s.sessions.ShutdownOffset(1, s.epoch(1))
	s.do(s.heartbeat(2, nil))
	s.do(s.heartbeat(3, nil))
	r = s.do(r.Rest)
	if len(r.Records) != 501 || !r.Session.BeginShutdown || s.ledBy(1) != 0 || r.Rest != nil {
		t.Fatalf("second step: %s", s.result(r))
	}
	if second, _ := s.sessions.ShutdownOffset(1, s.epoch(1)); second <= first {
		t.Fatalf("the shutdown offset is %d after %d and ignores the last changes", second, first)
	}
	r = s.do(s.heartbeat(1, stop))
	if resp := r.Response.(*kmsg.BrokerHeartbeatResponse); resp.ShouldShutdown {
		t.Fatal("the broker may stop before other brokers have read the last changes")
	}
	s.do(s.heartbeat(2, nil))
	s.do(s.heartbeat(3, nil))
	r = s.do(s.heartbeat(1, stop))
	if resp := r.Response.(*kmsg.BrokerHeartbeatResponse); !resp.ShouldShutdown {
		t.Fatalf("the broker may not stop: %s", s.result(r))
	}
}

func TestUnfencingLeavesTheRestToElectLeaderless(t *testing.T) {
	tier.Gate(t)
	s := largeTopic(t, maxRecords+500, 1)
	for range 2 {
		request(s, FenceBroker, 1)
	}
	if s.ledBy(1) != 0 {
		t.Fatalf("the fenced broker leads %d partitions", s.ledBy(1))
	}

	// The operation has no room to record a cordon or to forget a delay.
	s.write(stored.ShutdownDelay{Epoch: s.epoch(1)}.Record(1))
	cordon := func(r *kmsg.BrokerHeartbeatRequest) { r.CordonedLogDirs = [][16]byte{dirID("d1")} }
	if r := s.do(s.heartbeat(1, cordon)); len(r.Records) != maxRecords || s.ledBy(1) != maxRecords-1 {
		t.Fatalf("unfencing wrote %d records; the broker leads %d partitions", len(r.Records), s.ledBy(1))
	}
	if r := s.do(ElectLeaderless); len(r.Records) != 501 || s.ledBy(1) != maxRecords+500 {
		t.Fatalf("ElectLeaderless wrote %d records; the broker leads %d partitions", len(r.Records), s.ledBy(1))
	}
	if r := s.do(ElectLeaderless); len(r.Records) != 0 {
		t.Fatalf("the second ElectLeaderless wrote %d records", len(r.Records))
	}
}

func TestRegistrationAfterACrashTakesSteps(t *testing.T) {
	s := largeTopic(t, maxRecords, 2)
	s.sessions.forget(1)
	req := s.registration(1)
	req.IncarnationID = incarnation("second")
	r := request(s, RegisterBroker, req)
	if r.Rest == nil || len(r.Records) != maxRecords || !onlyPartitionChanges(r.Records) {
		t.Fatalf("first step: %s", s.result(r))
	}
	r = s.do(r.Rest)
	code := r.Response.(*kmsg.BrokerRegistrationResponse).ErrorCode
	if code != 0 || len(r.Records) != 1 || s.ledBy(1) != 0 {
		t.Fatalf("second step: %s", s.result(r))
	}
}

func TestFailedDirectoryOfManyPartitionsTakesSteps(t *testing.T) {
	s := largeTopic(t, maxRecords, 2)
	s.write(&records.BrokerRegistrationChange{
		BrokerID: 1, BrokerEpoch: s.epoch(1), LogDirs: []records.UUID{dirID("d1"), dirID("other")},
	})
	fail := func(r *kmsg.BrokerHeartbeatRequest) {
		r.OfflineLogDirs = [][16]byte{dirID("d1")}
		r.CordonedLogDirs = [][16]byte{}
	}
	r := s.do(s.heartbeat(1, fail))
	if len(r.Records) != maxRecords || !onlyPartitionChanges(r.Records) || r.Rest == nil {
		t.Fatalf("first step: %s", s.result(r))
	}
	if r = s.do(r.Rest); len(r.Records) != 2 || s.ledBy(1) != 0 || r.Rest != nil {
		t.Fatalf("second step: %s", s.result(r))
	}
}

// unregister sends UnregisterBroker and returns the error code too.
func (s *story) unregister(broker int32) (Result, int16) {
	req := kmsg.NewPtrUnregisterBrokerRequest()
	req.BrokerID = broker
	r := request(s, UnregisterBroker, req)
	return r, r.Response.(*kmsg.UnregisterBrokerResponse).ErrorCode
}

func TestUnregisteringABrokerIsOneOperation(t *testing.T) {
	s := largeTopic(t, 2*maxRecords, 2)
	if r, code := s.unregister(1); code != 0 || len(r.Records) != 2*maxRecords+1 || s.ledBy(2) != 2*maxRecords {
		t.Errorf("error %d, broker 2 leads %d partitions: %s", code, s.ledBy(2), s.result(r))
	}
}

// There are no transactions before metadata.version 13. The plan refuses a larger operation there.
func TestUnregisteringNeedsTransactionsForManyPartitions(t *testing.T) {
	s := largeTopic(t, maxRecords, 2)
	s.write(&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: 12})
	if r, code := s.unregister(1); code != kerr.PolicyViolation.Code || len(r.Records) != 0 {
		t.Fatalf("the plan accepts a large operation: %s", s.result(r))
	}
	for range 2 {
		request(s, FenceBroker, 1)
	}
	if r, code := s.unregister(1); code != 0 {
		t.Fatalf("the plan refuses a fenced broker: %s", s.result(r))
	}
}

func TestAlterPartitionOmitsExcessPartitions(t *testing.T) {
	s := largeTopic(t, maxRecords+500, 2)
	req := kmsg.NewPtrAlterPartitionRequest()
	req.Version = 3
	req.BrokerID = 1
	req.BrokerEpoch = s.epoch(1)
	rt := kmsg.NewAlterPartitionRequestTopic()
	rt.TopicID = incarnation("large")
	for p := range maxRecords + 500 {
		rp := kmsg.NewAlterPartitionRequestTopicPartition()
		rp.Partition = int32(p)
		m := kmsg.NewAlterPartitionRequestTopicPartitionNewEpochISR()
		m.BrokerID = 1
		rp.NewEpochISR = append(rp.NewEpochISR, m)
		rt.Partitions = append(rt.Partitions, rp)
	}
	unknown := kmsg.NewAlterPartitionRequestTopic()
	unknown.TopicID = incarnation("unknown")
	unknown.Partitions = rt.Partitions[:1]
	req.Topics = append(req.Topics, rt, unknown)
	r := request(s, AlterPartition, req)
	resp := r.Response.(*kmsg.AlterPartitionResponse)
	if len(r.Records) != maxRecords || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != maxRecords {
		t.Fatalf("the result has %d records and %d topics", len(r.Records), len(resp.Topics))
	}
}

func TestRegistrationRefusesValuesThatDoNotFitARecord(t *testing.T) {
	long := strings.Repeat("x", 1<<15)
	broken := "not \xff UTF-8"
	for name, change := range map[string]func(*kmsg.BrokerRegistrationRequest){
		"rack too long":      func(r *kmsg.BrokerRegistrationRequest) { r.Rack = &long },
		"rack not UTF-8":     func(r *kmsg.BrokerRegistrationRequest) { r.Rack = &broken },
		"host too long":      func(r *kmsg.BrokerRegistrationRequest) { r.Listeners[0].Host = long },
		"host not UTF-8":     func(r *kmsg.BrokerRegistrationRequest) { r.Listeners[0].Host = broken },
		"listener too long":  func(r *kmsg.BrokerRegistrationRequest) { r.Listeners[0].Name = long },
		"listener not UTF-8": func(r *kmsg.BrokerRegistrationRequest) { r.Listeners[0].Name = broken },
		"negative protocol":  func(r *kmsg.BrokerRegistrationRequest) { r.Listeners[0].SecurityProtocol = -1 },
		"feature too long": func(r *kmsg.BrokerRegistrationRequest) {
			r.Features[0].Name = long
			r.Features[0].MinSupportedVersion = 0
		},
		"repeated feature": func(r *kmsg.BrokerRegistrationRequest) { r.Features = append(r.Features, r.Features[0]) },
		"too many listeners": func(r *kmsg.BrokerRegistrationRequest) {
			for i := range 500 {
				r.Listeners = append(r.Listeners, kmsg.BrokerRegistrationRequestListener{
					Name: strings.Repeat("l", i+1), Host: long[1:], Port: 1,
				})
			}
		},
		"too many directories": func(r *kmsg.BrokerRegistrationRequest) {
			for i := range 1 << 17 {
				r.LogDirs = append(r.LogDirs, [16]byte{1, byte(i >> 16), byte(i >> 8), byte(i)})
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			req := s.registration(1)
			change(req)
			r := request(s, RegisterBroker, req)
			code := r.Response.(*kmsg.BrokerRegistrationResponse).ErrorCode
			if code != kerr.InvalidRegistration.Code && code != kerr.UnsupportedVersion.Code {
				t.Errorf("the error code is %d", code)
			}
			if len(r.Records) != 0 || r.Refusal == nil || r.Refusal.Message == "" {
				t.Errorf("the plan does not refuse the request: %s", s.result(r))
			}
		})
	}
}

func TestHeartbeatRefusesTooManyCordonedDirectories(t *testing.T) {
	s := newStory(t)
	request(s, RegisterBroker, s.registration(1))
	cordon := func(r *kmsg.BrokerHeartbeatRequest) { r.CordonedLogDirs = make([][16]byte, 1<<17) }
	r := s.do(s.heartbeat(1, cordon))
	code := r.Response.(*kmsg.BrokerHeartbeatResponse).ErrorCode
	if code != kerr.InvalidRequest.Code || len(r.Records) != 0 {
		t.Errorf("the plan does not refuse the request: %s", s.result(r))
	}

	most := func(r *kmsg.BrokerHeartbeatRequest) { r.CordonedLogDirs = make([][16]byte, maxDirectoriesInRecord) }
	if r := s.do(s.heartbeat(1, most)); r.Refusal != nil {
		t.Errorf("the plan refuses as many as fit a record: %s", r.Refusal.Message)
	}
}

// The replay of a record that an image cannot hold ends the process, and then that of each new
// leader. So the plan must refuse it.
func TestTopicCannotExceedTheMaximumOfPartitions(t *testing.T) {
	s := largeTopic(t, 1, 1)
	req := kmsg.NewCreatePartitionsRequestTopic()
	req.Topic = "large"
	req.Count = image.MaxPartitions + 1
	recs, r := s.view().growTopic(&req, nil, nil)
	if len(recs) > 0 || r == nil || r.Err != kerr.InvalidPartitions {
		t.Errorf("the plan returns %d records and the refusal %v", len(recs), r)
	}
}

// The answer for a deleted topic can take the response of ElectLeaders past its limit in one go.
func TestElectLeadersLimitsOtherTopicsAfterADeletion(t *testing.T) {
	s := newStory(t)
	name := func(i int) string { return fmt.Sprintf("t%05d", i) }
	edit := s.image.Edit()
	for i := range maxRecords + 10 {
		edit.Replay(&records.Topic{Name: name(i), TopicID: incarnation(name(i))}, s.image.EndOffset()+int64(i))
	}
	v := &View{Image: edit.Image()}

	if topics := v.withOtherTopics(nil); len(topics) != maxRecords {
		t.Errorf("the response has %d topics, want %d", len(topics), maxRecords)
	}

	// This name comes just before that of the last topic that fits.
	deleted := kmsg.ElectLeadersResponseTopic{Topic: name(maxRecords-2) + "-deleted"}
	topics := v.withOtherTopics([]kmsg.ElectLeadersResponseTopic{deleted})
	if len(topics) != maxRecords+1 {
		t.Fatalf("the response has %d topics, want %d and the deleted one", len(topics), maxRecords)
	}
}

// The writer may plan a step twice. If both plans shared the earlier answers, one would overwrite the results of the other.
func TestStepsOfElectLeadersDoNotShareTheirAnswers(t *testing.T) {
	earlier := []kmsg.ElectLeadersResponseTopic{{Topic: "orders", Partitions: make([]kmsg.ElectLeadersResponseTopicPartition, 1, 4)}}
	first := appendElectionAnswer(cloneElectionAnswers(earlier), "orders", electionAnswer(1, nil))
	appendElectionAnswer(cloneElectionAnswers(earlier), "orders", electionAnswer(2, nil))
	if answers := first[0].Partitions; len(answers) != 2 || answers[1].Partition != 1 {
		t.Errorf("the first plan has the answers %+v", answers)
	}
}
