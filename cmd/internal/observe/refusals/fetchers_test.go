package refusals

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

func TestOnlyABrokerWhoseOtherRequestsNeverArriveIsListed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture()
		fetch := func(seconds int, clientID string, code int16) {
			topic := kmsg.FetchResponseTopic{Partitions: []kmsg.FetchResponseTopicPartition{{ErrorCode: code}}}
			f.exchange(seconds, clientID, new(kmsg.FetchRequest), &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{topic}})
		}
		expect := func(when string, want int) {
			t.Helper()
			if got := f.OnlyFetching(); len(got) != want {
				t.Errorf("%s: %+v, want %d", when, got, want)
			}
		}

		fetch(60, "backup", 0)
		expect("with another client", 0)
		fetch(60, "raft-client-101", kerr.NotLeaderForPartition.Code)
		fetch(5, "raft-client-101", 0)
		expect("just after a long election", 0)
		fetch(20, "raft-client-101", 0)
		expect("without any heartbeat", 1)

		f.heartbeats(1, 0, 0)
		fetch(60, "raft-client-101", 0)
		expect("in a long shutdown", 0)

		time.Sleep(time.Minute) // virtual
		fetch(20, "raft-client-101", 0)
		expect("after a restart", 1)
		time.Sleep(time.Minute) // virtual
		expect("after its end", 0)
	})
}

func TestOnlyABrokerThatKeepsComingBackIsRedirected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture()
		expect := func(when string, seconds int, leader, epoch int32, want int) {
			t.Helper()
			partition := kmsg.FetchResponseTopicPartition{ErrorCode: kerr.NotLeaderForPartition.Code}
			partition.CurrentLeader.LeaderID, partition.CurrentLeader.LeaderEpoch = leader, epoch
			topic := kmsg.FetchResponseTopic{Partitions: []kmsg.FetchResponseTopicPartition{partition}}
			f.exchange(seconds, "raft-client-101", new(kmsg.FetchRequest), &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{topic}})
			if got := f.Redirected(); len(got) != want {
				t.Errorf("%s: %v, want %d", when, got, want)
			}
		}

		expect("in a long election", 60, -1, 1, 0)
		expect("after a failover", 10, 1, 2, 0)
		expect("after another failover", 10, 2, 3, 0)
		expect("while it is cut off", 20, 2, 3, 1)
		time.Sleep(time.Minute) // virtual
		expect("after its end", 0, 2, 3, 0)
	})
}

func TestBrokerIsListedIfTheFirstACLWouldLockItOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for superUsers, endangered := range map[string]bool{"User:admin": true, "User:brokers": false} {
			f := newFixture()
			f.heartbeats(1, 0, 0)
			authorizer, _ := access.New(superUsers, "true")
			if got := f.BrokersWithoutACL(authorizer); (len(got) == 1) != endangered {
				t.Errorf("with the super user %s: %v", superUsers, got)
			}

			edit := f.img.Edit()
			edit.Replay(&records.AccessControlEntry{
				ResourceType: int8(access.ClusterType), ResourceName: access.Cluster.Name, PatternType: image.ACLLiteral,
				Principal: "User:brokers", Host: "*", Operation: int8(access.All), PermissionType: int8(kmsg.ACLPermissionTypeAllow),
			}, f.img.EndOffset())
			f.img = edit.Image()
			if got := f.BrokersWithoutACL(authorizer); len(got) > 0 {
				t.Errorf("with an ACL of its own: %v", got)
			}
		}
	})
}

func TestTopicOfAClientIsListedOnlyForItsReplicationFactor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture()
		f.exchange(3, "101", new(kmsg.CreateTopicsRequest), &kmsg.CreateTopicsResponse{Topics: []kmsg.CreateTopicsResponseTopic{
			{Topic: "orders", ErrorCode: kerr.InvalidReplicationFactor.Code},
			{Topic: "typo", ErrorCode: kerr.InvalidConfig.Code},
		}})
		if got := f.UnplacedTopics(); len(got) != 1 || got[0].Topic != "orders" || len(f.RefusedTopics()) > 0 {
			t.Errorf("want only orders, and no internal topic; got %+v and %+v", got, f.RefusedTopics())
		}
	})
}
