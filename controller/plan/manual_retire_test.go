package plan

import (
	"strings"
	"testing"

	"yakt/controller/access"
	"yakt/records"
)

func TestOnlyABrokerThatNothingNeedsIsRetired(t *testing.T) {
	s := largeTopic(t, 2, 2) // on the brokers 1 and 2, of three
	impaired := int32(-1)
	retire := func(broker int32, refusal string) {
		t.Helper()
		var resp ManualResponse
		s.do(func(v *View) (r Result) {
			v.Impaired = func(id int32) bool { return id == impaired }
			resp, r = Retirement(broker).Plan(v)
			return r
		})
		_, stays := s.image.Broker(broker)
		if refusal == "" && (stays || resp.Refusal != nil) ||
			refusal != "" && (resp.Refusal == nil || !strings.Contains(resp.Refusal.Message, refusal)) {
			t.Fatalf("broker %d stays: %v, refusal: %v; want %q", broker, stays, resp.Refusal, refusal)
		}
	}
	fence := func(broker int32) {
		s.manually(func(v *View) (ManualResponse, Result) {
			return RegistrationChange{BrokerID: broker, Fenced: new(true)}.Plan(v)
		})
	}
	retire(7, "not registered")
	retire(3000, "yakt quorum remove 3000")
	retire(3, "is running")
	fence(3)
	retire(3, "is running") // it still sends heartbeats
	clear(s.sessions.alive)
	retire(1, "is running") // it is not fenced yet
	retire(3, "")

	fence(1)
	impaired = 2
	retire(1, "only good copy of 2 partitions")
	impaired = -1
	both := s.image
	fence(2)
	retire(1, "only good copy") // it is out of sync, but the disk of the other one may be lost
	retire(2, "only good copy")

	s.image = both
	retire(1, "")
	if s.ledBy(2) != 2 {
		t.Error("a partition has lost its leader")
	}
}

func TestRefusalToRetireNamesOnlyVisibleTopics(t *testing.T) {
	s := largeTopic(t, 1, 1)
	s.manually(func(v *View) (ManualResponse, Result) {
		return RegistrationChange{BrokerID: 1, Fenced: new(true)}.Plan(v)
	})
	clear(s.sessions.alive)
	s.write(&records.AccessControlEntry{
		ID: records.UUID{9}, ResourceType: int8(access.Cluster.Type), ResourceName: access.Cluster.Name, PatternType: 3,
		Principal: "User:alice", Host: "*", Operation: int8(access.Alter), PermissionType: 3,
	})
	s.settings.Authorizer, _ = access.New("User:admin", "")
	for principal, want := range map[string]string{
		"User:admin": "1 partition, such as ", "User:alice": "1 partition: ", "User:bob": "You need the permission",
	} {
		v := s.view()
		v.Caller.Principal = principal
		if resp, _ := Retirement(1).Plan(v); resp.Refusal == nil || !strings.Contains(resp.Refusal.Message, want) {
			t.Errorf("%s gets %v, want %q", principal, resp.Refusal, want)
		}
	}
}

func TestReplicaThatMayBeOnAFailedDiskIsNoGoodCopy(t *testing.T) {
	topic := records.UUID{1}
	v := newStory(t).view().afterRecords([]records.Record{
		&records.RegisterBroker{BrokerID: 1, Fenced: true},
		&records.RegisterBroker{BrokerID: 2, IncarnationID: records.UUID{1}, LogDirs: []records.UUID{dirID("a")}},
		&records.Topic{Name: "orders", TopicID: topic},
		&records.Partition{
			TopicID: topic, Replicas: []int32{1, 2}, ISR: []int32{2}, Leader: 2,
			Directories: []records.UUID{dirID("d1"), records.DirectoryUnassigned},
		},
	})
	for _, disksWork := range []bool{true, false} {
		v.AnyDirectoryFailed = func(int32, int64) bool { return !disksWork }
		if resp, _ := Retirement(1).Plan(v); (resp.Refusal == nil) != disksWork {
			t.Errorf("the other broker's disks work: %v; the refusal is %v", disksWork, resp.Refusal)
		}
	}
}
