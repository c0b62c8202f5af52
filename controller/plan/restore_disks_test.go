package plan

// These tests are about partitions that wait after a restore, and whose disks or brokers have changed since the backup.

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

// returnWithNewDisk restarts a broker with only the directory "new", and reports its replica of orders-0 there. evidence prepares
// the views. It returns the risks that the history would show.
func (s *story) returnWithNewDisk(broker int32, evidence func(*View)) []events.Cause {
	request(s, FenceBroker, broker)
	registration := s.registration(broker)
	registration.IncarnationID, registration.LogDirs = incarnation("second"), [][16]byte{dirID("new")}
	request(s, RegisterBroker, registration)
	s.do(AcceptLoss)
	s.do(func(v *View) Result { return AdmitBrokers(v, []report.ShownLog{{Broker: broker}}) })

	topic := kmsg.AssignReplicasToDirsRequestDirectoryTopic{
		TopicID: ordersID, Partitions: []kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{{}},
	}
	req := &kmsg.AssignReplicasToDirsRequest{BrokerID: broker, BrokerEpoch: s.epoch(broker), Directories: []kmsg.AssignReplicasToDirsRequestDirectory{
		{ID: dirID("new"), Topics: []kmsg.AssignReplicasToDirsRequestDirectoryTopic{topic}},
	}}
	risks := s.risksOf(evidence, func(v *View) Result { return AssignReplicasToDirs(v, req) })
	return append(risks, s.risksOf(evidence, s.heartbeat(broker, nil))...)
}

// risksOf runs a plan, and returns the risks that the history would show for its changes of orders-0.
func (s *story) risksOf(evidence func(*View), plan func(*View) Result) (risks []events.Cause) {
	img := s.image
	_, before := image.PartitionKey{Topic: ordersID}.Lookup(img)
	for _, r := range s.doAll(evidence, plan).Records {
		if change, ok := r.(*records.PartitionChange); ok {
			risks = append(risks, events.RiskOf(img, before, change, func(int32) bool { return false }))
		}
	}
	return slices.DeleteFunc(risks, func(cause events.Cause) bool { return cause == "" })
}

func TestNewDirectoryAfterARestoreIsALossOnlyIfTheRecordsAreGone(t *testing.T) {
	for name, test := range map[string]struct {
		// ends has the log of each replica. The first one is the backup's leader, and is in a new directory.
		ends   []int64
		isLoss bool
	}{
		"the disk was drained":                    {ends: []int64{300, 300}},
		"the only replica's disk was drained":     {ends: []int64{300}},
		"the only replica's disk was replaced":    {ends: []int64{0}, isLoss: true},
		"nobody has written to the drained disks": {ends: []int64{0, 0}},
	} {
		ends := map[int32]int64{}
		p := records.Partition{Leader: 0}
		for id, end := range test.ends {
			ends[int32(id)] = end
			p.Replicas, p.ISR = append(p.Replicas, int32(id)), append(p.ISR, int32(id))
		}
		s := awaitingLogs(t, p)
		keptMetadata := func(ends map[int32]int64) func(*View) {
			return func(v *View) {
				s.logsOf(ends)(v)
				v.Continuity = func(*image.Broker) Continuity { return MetadataKept }
			}
		}

		risks := s.returnWithNewDisk(0, keptMetadata(nil))
		risks = append(risks, s.risksOf(keptMetadata(ends), electOrdersByLogs)...)
		if dir, _ := s.orders(0).Directory(0); s.orders(0).Leader != 0 || dir != dirID("new") {
			t.Errorf("%s: the partition is %s, expected it to be led from the new directory", name, partitionText(s.orders(0)))
		}
		if (len(risks) > 0) != test.isLoss {
			t.Errorf("%s: the risks are %v, expected a possible loss: %v", name, risks, test.isLoss)
		}
	}
}

// This follows the remedy of RESTORE_AWAITS_LOGS.
func TestWaitAfterARestoreEndsWithoutABrokerThatIsGoneForGood(t *testing.T) {
	force := func(includeEmpty bool) func(*View) Result {
		return func(v *View) Result {
			result, _ := ElectRestored(v, electOrders(electionTypePreferred), includeEmpty)
			return result
		}
	}
	// Broker 3 is the backup's leader, and is unregistered. It has the first replica.
	withoutThree := func(others ...int32) *story {
		replicas := append(idList(3), others...)
		s := awaitingLogs(t, records.Partition{Replicas: replicas, ISR: replicas, Leader: 3})
		request(s, UnregisterBroker, &kmsg.UnregisterBrokerRequest{BrokerID: 3})
		return s
	}

	s := withoutThree(0, 1)
	if s.doAll(s.logsOf(map[int32]int64{0: 100, 1: 300}), force(false)); s.orders(0).Leader != 1 {
		t.Errorf("with other replicas, the partition is %s, expected the best of their logs to lead", partitionText(s.orders(0)))
	}

	for name, hasAccess := range map[string]bool{"with access": true, "without unclean recovery": false} {
		s = withoutThree()
		if r := s.doAll(s.logsOf(nil), force(true)); electionError(r) == nil {
			t.Fatalf("%s: an election without any replica succeeds", name)
		}
		evidence := noEvidence
		if hasAccess {
			evidence = s.logsOf(nil)
		}
		s.returnWithNewDisk(3, evidence)
		if s.doAll(evidence, force(true)); s.orders(0).Leader != 3 {
			t.Errorf("%s: with an empty broker of that id, the partition is %s", name, partitionText(s.orders(0)))
		}
	}
}
