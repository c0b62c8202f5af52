package promises

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// forOutages keeps the controller from ending an outage, or from fencing a broker, on its own.
var forOutages = []string{"yakt.unclean.recovery.timeout.ms=3600000", "yakt.early.fencing.enable=false"}

// recoveryWait has an election that waits for the replicas' logs. Some releases have stored that wait. Today's program begins it
// again, with the timeout, because the release has marked no replica as required. Later releases store a departure.
var recoveryWait = format{
	name: "recovery-wait", since: withRecovery, before: withRestoreWaits, write: writeRecoveryWait, check: checkRecoveryWait,
}

func writeRecoveryWait(t *testing.T, s sample) {
	y, _, lastLeader := serveOfflineTopic(t, s, 1)
	lastLeader.register(t, y) // Its shutdown was not clean, so it may have lost records.
	lastLeader.unfence(t, y)
	if !isSince(s.commit, withDemotions) {
		awaitStored(t, s.release, y, "yakt.balance.policy.recovery.")
	}
	awaitExplanation(t, y, waitWithDeadline)
	s.kill(t, y, forOutages...)
}

func checkRecoveryWait(t *testing.T, s sample) {
	awaitExplanation(t, todaysProgram(t).serve(t, s.node(), forOutages...), waitWithDeadline)
}

// TestDepartureOfTheReleaseIsAwaited upgrades a controller while an election waits, in a topic with a minimum of 1. Only the
// stored mark says that the follower has left the ISR just before the outage.
func TestDepartureOfTheReleaseIsAwaited(t *testing.T) {
	tier.Soak(t, "releases")
	departure.checkLive(t)
}

var departure = format{name: "departure", since: withRestoreWaits, write: writeDeparture, check: checkFollowerIsAwaited}

func writeDeparture(t *testing.T, s sample) {
	y, _, lastLeader := serveOfflineTopic(t, s, 1)
	lastLeader.register(t, y) // Its shutdown was not clean, so it may have lost records.
	lastLeader.unfence(t, y)
	awaitStored(t, s.release, y, "yakt.balance.policy.recovery.left.101")
	s.kill(t, y, forOutages...)
}

// TestUncleanRestartOfTheReleaseIsAwaited upgrades a controller after both replicas have restarted uncleanly. The follower is
// neither in the ELR nor the last leader, so only its stored mark says that it may have the only copy of some records.
func TestUncleanRestartOfTheReleaseIsAwaited(t *testing.T) {
	tier.Soak(t, "releases")
	uncleanRestart.checkLive(t)
}

var uncleanRestart = format{name: "unclean-restart", since: withDemotions, write: writeUncleanRestart, check: checkFollowerIsAwaited}

func writeUncleanRestart(t *testing.T, s sample) {
	y, follower, lastLeader := serveOfflineTopic(t, s, 2)
	follower.register(t, y)
	lastLeader.register(t, y)
	lastLeader.unfence(t, y)
	awaitStored(t, s.release, y, "yakt.balance.policy.recovery.restarted.101")
	s.kill(t, y, forOutages...)
}

func checkFollowerIsAwaited(t *testing.T, s sample) {
	awaitExplanation(t, todaysProgram(t).serve(t, s.node(), forOutages...), `101 was last in sync.* may have the only copy`)
}

// TestDeferredAssignmentOfTheReleaseApplies upgrades a controller after a broker has reported a replica on a new disk,
// while its partition has no leader. The broker does not repeat that report here, so only the stored one can tell.
func TestDeferredAssignmentOfTheReleaseApplies(t *testing.T) {
	tier.Soak(t, "releases")
	deferredAssignment.checkLive(t)
}

var deferredAssignment = format{name: "deferred", since: withRecovery, write: writeDeferred, check: checkDeferred}

// newDisk replaces the disk of the follower.
var newDisk = records.UUID{1, 2, 3}

func writeDeferred(t *testing.T, s sample) {
	y, follower, _ := serveOfflineTopic(t, s, 1)
	follower.disk = newDisk
	follower.register(t, y)
	follower.unfence(t, y)
	follower.reportDeferredReplica(t, y)
	awaitStored(t, s.release, y, "yakt.balance.policy.deferred.")
	s.kill(t, y, forOutages...)
}

func checkDeferred(t *testing.T, s sample) {
	y := todaysProgram(t).serve(t, s.node(), forOutages...)
	lastLeader := registeredBroker(t, y, 102)
	lastLeader.unfence(t, y)
	harness.Eventually(t, waitTimeout, "the election applies the assignment", func() error {
		p := y.MustMetadata(t).Topics[0].Partitions[0]
		if p.Leader != lastLeader.id || p.Directories[0] != newDisk.String() {
			return fmt.Errorf("the partition is %+v, want leader %d and first the directory %v", p, lastLeader.id, newDisk)
		}
		return nil
	})
}

// serveTopic returns a node whose topic "orders" has one partition on the brokers 101 and 102. The first one leads it.
func serveTopic(t *testing.T, p program, dir string, minISR int) (y *harness.Yakt, first, last *steppedBroker) {
	y = p.serve(t, dir, forOutages...)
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
func serveOfflineTopic(t *testing.T, s sample, minISR int) (y *harness.Yakt, first, last *steppedBroker) {
	y, first, last = serveTopic(t, s.release, s.node(), minISR)
	first.shutDown(t, y)
	last.shutDown(t, y)

	// The restart ends the brokers' sessions, which would keep new processes from registering.
	y.Stop(t)
	return s.release.serve(t, y.Dir, forOutages...), first, last
}

// awaitStored waits until the metadata has a key with a prefix. HTTP hides these keys, so it looks into a backup.
func awaitStored(t *testing.T, p program, y *harness.Yakt, prefix string) {
	t.Helper()
	harness.Eventually(t, waitTimeout, "a stored key "+prefix, func() error {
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
	harness.Eventually(t, waitTimeout, "an explanation with "+expression, func() error {
		_, body := call(t, y, "GET", "/v1/why/orders", "")
		if !regexp.MustCompile(expression).MatchString(body) {
			return fmt.Errorf("the explanation is %s", body)
		}
		return nil
	})
}

// steppedBroker has the ids of a broker whose requests the test sends one by one. It does nothing in between.
type steppedBroker struct {
	id                int32
	disk, incarnation records.UUID
	// furtherDisks has the log directories beside disk.
	furtherDisks []records.UUID
	epoch        int64
}

// registeredBroker returns the process of a broker that a release has registered.
func registeredBroker(t *testing.T, y *harness.Yakt, id int32) *steppedBroker {
	var metadata struct {
		Brokers []struct {
			BrokerID      int32
			BrokerEpoch   int64
			IncarnationID records.UUID
			LogDirs       []records.UUID
		}
	}
	_, body := call(t, y, "GET", "/get_metadata", "")
	must(t, json.Unmarshal([]byte(body), &metadata))
	for _, b := range metadata.Brokers {
		if b.BrokerID == id {
			return &steppedBroker{id: id, disk: b.LogDirs[0], furtherDisks: b.LogDirs[1:], incarnation: b.IncarnationID, epoch: b.BrokerEpoch}
		}
	}
	t.Fatalf("broker %d is not registered: %s", id, body)
	return nil
}

// register registers a new process that knows of no clean shutdown.
func (b *steppedBroker) register(t *testing.T, y *harness.Yakt) {
	rand.Read(b.incarnation[:])
	b.moveTo(t, y, nowhere)
}

// moveTo registers the present process with an address. One that is registered already keeps its epoch.
func (b *steppedBroker) moveTo(t *testing.T, y *harness.Yakt, addr string) {
	req := harness.Registration(y.ClusterID, b.id, addr, b.incarnation, b.disk)
	for _, disk := range b.furtherDisks {
		req.LogDirs = append(req.LogDirs, disk)
	}
	resp := ask(t, y, req)
	b.epoch = resp.(*kmsg.BrokerRegistrationResponse).BrokerEpoch
}

func (b *steppedBroker) unfence(t *testing.T, y *harness.Yakt) {
	ask(t, y, harness.Heartbeat(b.id, b.epoch))
}

func (b *steppedBroker) shutdownRequest() *kmsg.BrokerHeartbeatRequest {
	req := harness.Heartbeat(b.id, b.epoch)
	req.WantShutdown = true
	return req
}

// shutDown goes through a controlled shutdown, after which the broker is fenced.
func (b *steppedBroker) shutDown(t *testing.T, y *harness.Yakt) {
	harness.Eventually(t, waitTimeout, "the end of a controlled shutdown", func() error {
		if !ask(t, y, b.shutdownRequest()).(*kmsg.BrokerHeartbeatResponse).ShouldShutdown {
			return fmt.Errorf("broker %d may not stop yet", b.id)
		}
		return nil
	})
}

// assignmentRequest assigns the broker's only replica to its first disk.
func (b *steppedBroker) assignmentRequest(t *testing.T, y *harness.Yakt) *kmsg.AssignReplicasToDirsRequest {
	topicID, err := records.ParseUUID(y.MustMetadata(t).Topics[0].TopicID)
	must(t, err)
	topics := []kmsg.AssignReplicasToDirsRequestDirectoryTopic{
		{TopicID: topicID, Partitions: []kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{{Partition: 0}}},
	}
	return &kmsg.AssignReplicasToDirsRequest{
		BrokerID: b.id, BrokerEpoch: b.epoch, Directories: []kmsg.AssignReplicasToDirsRequestDirectory{{ID: b.disk, Topics: topics}},
	}
}

// reportDeferredReplica sends that request. The controller must defer it.
func (b *steppedBroker) reportDeferredReplica(t *testing.T, y *harness.Yakt) {
	conn, err := y.Dial(t.Context(), "promises")
	must(t, err)
	defer conn.Close()
	resp, err := conn.Request(b.assignmentRequest(t, y))
	must(t, err)
	if code := resp.(*kmsg.AssignReplicasToDirsResponse).ErrorCode; code != kerr.LeaderNotAvailable.Code {
		t.Fatalf("the assignment has the error code %d, want %v", code, kerr.LeaderNotAvailable)
	}
}
