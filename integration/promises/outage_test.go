package promises

import (
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/records"
)

// forOutages keeps the controller from ending an outage, or from fencing a broker, on its own.
var forOutages = []string{"yakt.unclean.recovery.timeout.ms=3600000", "yakt.early.fencing.enable=false"}

// TestRecoveryWaitOfTheReleaseContinues upgrades a controller while an election waits for the replicas' logs. Some releases
// have stored that wait. Today's program begins it again, with the timeout, because the release has marked no replica as required.
func TestRecoveryWaitOfTheReleaseContinues(t *testing.T) {
	eachReleaseFrom(t, withRecovery, func(t *testing.T, commit string) {
		old := programOf(t, commit)
		y, _, lastLeader := serveOfflineTopic(t, old, 1)
		lastLeader.register(t, y) // Its shutdown was not clean, so it may have lost records.
		lastLeader.unfence(t, y)
		if !isSince(commit, withDemotions) {
			awaitStored(t, old, y, "yakt.balance.policy.recovery.")
		}
		awaitExplanation(t, y, waitWithDeadline)
		y.Kill()

		y = todaysProgram(t).serve(t, y.Dir, forOutages...)
		awaitExplanation(t, y, waitWithDeadline)
	})
}

// TestUncleanRestartOfTheReleaseIsAwaited upgrades a controller after both replicas have restarted uncleanly. The follower is
// neither in the ELR nor the last leader, so only its stored mark says that it may have the only copy of some records.
func TestUncleanRestartOfTheReleaseIsAwaited(t *testing.T) {
	eachReleaseFrom(t, withDemotions, func(t *testing.T, commit string) {
		old := programOf(t, commit)
		y, follower, lastLeader := serveOfflineTopic(t, old, 2)
		follower.register(t, y)
		lastLeader.register(t, y)
		lastLeader.unfence(t, y)
		awaitStored(t, old, y, "yakt.balance.policy.recovery.restarted.101")
		y.Kill()

		y = todaysProgram(t).serve(t, y.Dir, forOutages...)
		awaitExplanation(t, y, `101 was last in sync.* may have the only copy`)
	})
}

// TestDeferredAssignmentOfTheReleaseApplies upgrades a controller after a broker has reported a replica on a new disk,
// while its partition has no leader. The broker does not repeat that report here, so only the stored one can tell.
func TestDeferredAssignmentOfTheReleaseApplies(t *testing.T) {
	eachReleaseFrom(t, withRecovery, func(t *testing.T, commit string) {
		old := programOf(t, commit)
		y, follower, lastLeader := serveOfflineTopic(t, old, 1)
		rand.Read(follower.disk[:])
		follower.register(t, y)
		follower.unfence(t, y)
		follower.reportDeferredReplica(t, y)
		awaitStored(t, old, y, "yakt.balance.policy.deferred.")
		y.Kill()

		y = todaysProgram(t).serve(t, y.Dir, forOutages...)
		lastLeader.unfence(t, y)
		harness.Eventually(t, patience, "the election applies the assignment", func() error {
			p := y.MustMetadata(t).Topics[0].Partitions[0]
			if p.Leader != lastLeader.id || p.Directories[0] != follower.disk.String() {
				return fmt.Errorf("the partition is %+v, want leader %d and first the directory %v", p, lastLeader.id, follower.disk)
			}
			return nil
		})
	})
}

// serveTopic returns a node whose topic "orders" has one partition on two brokers. The first one leads it.
func serveTopic(t *testing.T, p program, minISR int) (y *harness.Yakt, first, last *steppedBroker) {
	y = p.serve(t, newDir(t), forOutages...)
	first, last = &steppedBroker{id: 101}, &steppedBroker{id: 102}
	send := connectForHeartbeats(t, y) // A new partition avoids a leader that counts as gone.
	for _, b := range []*steppedBroker{first, last} {
		rand.Read(b.disk[:])
		b.register(t, y)
		send(harness.Heartbeat(b.id, b.epoch))
	}
	ask(t, y, &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: "orders", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{first.id, last.id}}},
		Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new(fmt.Sprint(minISR))}},
	}}})
	must(t, checkLeader(t, y, first))
	return y, first, last
}

// serveOfflineTopic is serveTopic with brokers that have shut down in this order.
func serveOfflineTopic(t *testing.T, p program, minISR int) (y *harness.Yakt, first, last *steppedBroker) {
	y, first, last = serveTopic(t, p, minISR)
	first.shutDown(t, y)
	last.shutDown(t, y)

	// The restart ends the brokers' sessions, which would keep new processes from registering.
	y.Stop(t)
	return p.serve(t, y.Dir, forOutages...), first, last
}

// awaitStored waits until the metadata has a key with a prefix. HTTP hides these keys, so it looks into a backup.
func awaitStored(t *testing.T, p program, y *harness.Yakt, prefix string) {
	t.Helper()
	harness.Eventually(t, patience, "a stored key "+prefix, func() error {
		backup := filepath.Join(t.TempDir(), "backup")
		p.run(t, "backup", backup, "--server", y.Addr)
		if !strings.Contains(readFile(t, backup), prefix) {
			return errors.New("the backup does not have it")
		}
		return nil
	})
}

// waitWithDeadline is in the explanation of an election that waits, and has a deadline.
const waitWithDeadline = `until \d{4}-\d\d-\d\dT[\d:]+Z`

// awaitExplanation returns once the explanation of the topic "orders" matches an expression.
func awaitExplanation(t *testing.T, y *harness.Yakt, expression string) {
	t.Helper()
	harness.Eventually(t, patience, "an explanation with "+expression, func() error {
		_, body := call(t, y, "GET", "/v1/why/orders", "")
		if !regexp.MustCompile(expression).MatchString(body) {
			return fmt.Errorf("the explanation is %s", body)
		}
		return nil
	})
}

// steppedBroker has the ids of a broker whose requests the test sends one by one. It does nothing in between.
type steppedBroker struct {
	id    int32
	disk  records.UUID
	epoch int64
}

// register registers a new process that knows of no clean shutdown.
func (b *steppedBroker) register(t *testing.T, y *harness.Yakt) {
	var incarnation records.UUID
	rand.Read(incarnation[:])
	resp := ask(t, y, harness.Registration(y.ClusterID, b.id, harness.FreeAddr(t), incarnation, b.disk))
	b.epoch = resp.(*kmsg.BrokerRegistrationResponse).BrokerEpoch
}

func (b *steppedBroker) unfence(t *testing.T, y *harness.Yakt) {
	ask(t, y, harness.Heartbeat(b.id, b.epoch))
}

// shutDown goes through a controlled shutdown, after which the broker is fenced.
func (b *steppedBroker) shutDown(t *testing.T, y *harness.Yakt) {
	req := harness.Heartbeat(b.id, b.epoch)
	req.WantShutdown = true
	harness.Eventually(t, patience, "the end of a controlled shutdown", func() error {
		if !ask(t, y, req).(*kmsg.BrokerHeartbeatResponse).ShouldShutdown {
			return fmt.Errorf("broker %d may not stop yet", b.id)
		}
		return nil
	})
}

// reportDeferredReplica assigns the broker's only replica to its disk. The controller must defer that.
func (b *steppedBroker) reportDeferredReplica(t *testing.T, y *harness.Yakt) {
	topicID, err := records.ParseUUID(y.MustMetadata(t).Topics[0].TopicID)
	must(t, err)
	topics := []kmsg.AssignReplicasToDirsRequestDirectoryTopic{
		{TopicID: topicID, Partitions: []kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{{Partition: 0}}},
	}

	conn, err := y.Dial(t.Context(), "promises")
	must(t, err)
	defer conn.Close()
	resp, err := conn.Request(&kmsg.AssignReplicasToDirsRequest{
		BrokerID: b.id, BrokerEpoch: b.epoch, Directories: []kmsg.AssignReplicasToDirsRequestDirectory{{ID: b.disk, Topics: topics}},
	})
	must(t, err)
	if code := resp.(*kmsg.AssignReplicasToDirsResponse).ErrorCode; code != kerr.LeaderNotAvailable.Code {
		t.Fatalf("the assignment has the error code %d, want %v", code, kerr.LeaderNotAvailable)
	}
}
