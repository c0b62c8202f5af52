package controller

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestOnlyTheRegisteredProcessAssignsDirectories has a request with the right epoch and a directory
// that the broker has not registered. It counts only once the broker's heartbeat names the directory
// as failed, which a process whose registration was refused cannot make it do.
func TestOnlyTheRegisteredProcessAssignsDirectories(t *testing.T) {
	c, _ := startTimeless(t)
	b := register(t, c, 101)
	unfence, _ := beat(t, c, b, nil)
	unfence()
	createOn(t, c, "orders", 101)
	topic, _ := c.Image().TopicByName("orders")
	other := [16]byte{0: 77}
	assign := func() int16 {
		return handle[*kmsg.AssignReplicasToDirsResponse](t, c, &kmsg.AssignReplicasToDirsRequest{
			BrokerID: 101, BrokerEpoch: b.BrokerEpoch,
			Directories: []kmsg.AssignReplicasToDirsRequestDirectory{{
				ID: other, Topics: []kmsg.AssignReplicasToDirsRequestDirectoryTopic{{
					TopicID: topic.ID, Partitions: make([]kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition, 1),
				}},
			}},
		}).ErrorCode
	}
	report := func(epoch int64) {
		finish, _ := beat(t, c, b, func(r *kmsg.BrokerHeartbeatRequest) {
			r.Version, r.BrokerEpoch, r.OfflineLogDirs = 1, epoch, [][16]byte{other}
		})
		finish()
	}
	before := c.Image().EndOffset()
	report(-1) // the epoch of a process that is not registered
	if code := assign(); code != kerr.LogDirNotFound.Code || c.Image().EndOffset() != before {
		t.Fatalf("error %d, %d records", code, c.Image().EndOffset()-before)
	}
	report(b.BrokerEpoch)
	if code := assign(); code != 0 {
		t.Fatal(kerr.ErrorForCode(code))
	}
	wantLeaderless(t, c, 1)
}
