package plan

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/records"
)

const (
	// maxAssignments is the number of replicas in one request, because each may take two records.
	maxAssignments = maxRecords / 2
	// fullRequestAssignments is the number of replicas that a broker puts into one request at most.
	fullRequestAssignments = 2250
)

// AssignReplicasToDirs (v0, KIP-858) records which log directories hold a broker's replicas.
//
// If a directory has failed, the broker leads none of the partitions there and leaves their ISRs.
// The assignment of a replica whose disk was replaced may have to wait (newdirectories.go).
//
// The epoch does not prove who sent this request: a process takes it from the metadata log, even if
// its own registration was refused. So the request may name only directories of the registered
// process. A broker repeats a refused request, and its heartbeats report its failed directories.
func AssignReplicasToDirs(v *View, req *kmsg.AssignReplicasToDirsRequest) Result {
	resp := req.ResponseKind().(*kmsg.AssignReplicasToDirsResponse)
	b, err := v.checkDirAssignment(req)
	if err != nil {
		resp.ErrorCode = err.Err.Code
		return Result{Response: resp, Refusal: err}
	}

	total := countAssignments(req)
	a := dirAssignment{view: v, broker: b, changes: v.orderedChanges(), full: total >= fullRequestAssignments}
	for _, rd := range req.Directories {
		out := kmsg.AssignReplicasToDirsResponseDirectory{ID: rd.ID}
		for _, rt := range rd.Topics {
			out.Topics = append(out.Topics, a.assignTopic(rd.ID, rt))
		}
		resp.Directories = append(resp.Directories, out)
	}

	result := Result{Response: resp, Records: a.finalRecords()}
	if len(a.deferred) == 0 {
		return result
	}
	result.Session = &SessionChange{BrokerID: b.ID, Epoch: b.Epoch, Deferred: &a.deferred}

	// A broker repeats single refused assignments ten times a second, and logs each of them. It backs
	// off only if the whole request fails.
	if len(a.deferred) == total && !a.full {
		resp.ErrorCode = kerr.LeaderNotAvailable.Code
		resp.Directories = nil
	}
	return result
}

// countAssignments returns the number of replicas in a request.
func countAssignments(req *kmsg.AssignReplicasToDirsRequest) int {
	total := 0
	for _, d := range req.Directories {
		for _, t := range d.Topics {
			total += len(t.Partitions)
		}
	}
	return total
}

// checkDirAssignment returns the broker that sent the request, or the refusal of the whole request.
func (v *View) checkDirAssignment(req *kmsg.AssignReplicasToDirsRequest) (*image.Broker, *Refusal) {
	if !v.level().HasDirectories() {
		return nil, v.refuseDirectories(kerr.UnsupportedVersion)
	}
	b, err := v.currentBroker(req.BrokerID, req.BrokerEpoch)
	if err != nil {
		return nil, err
	}
	for _, d := range req.Directories {
		failed := d.ID == records.DirectoryLost || v.DirectoryFailed != nil && v.DirectoryFailed(b.ID, b.Epoch, d.ID)
		if !failed && !b.HasOnlineDir(d.ID) {
			return nil, refuse(kerr.LogDirNotFound,
				"Broker %d has no log directory %v; if a second process has this node.id, stop it or change its id.",
				b.ID, records.UUID(d.ID))
		}
	}
	if total := countAssignments(req); total > maxAssignments {
		return nil, refuse(kerr.InvalidRequest, "The request assigns %d replicas; send at most %d at once.",
			total, maxAssignments)
	}
	return b, nil
}

// refuseDirectories refuses a request about log directories that is too new for metadata.version.
func (v *View) refuseDirectories(e *kerr.Error) *Refusal {
	return refuse(e, "%s %v does not track log directories; raise it first.", records.FeatureMetadataVersion, v.level())
}

// dirAssignment collects the changes of one AssignReplicasToDirs request.
type dirAssignment struct {
	view    *View
	broker  *image.Broker
	changes *orderedChanges
	failed  []topicPartition // replicas that are now in failed directories

	// deferred has the assignments that must wait until their partitions have a leader.
	deferred map[goals.Partition]DeferredAssignment
	// full is set if the broker may have more assignments than fit into the request.
	full bool
}

type topicPartition struct {
	topic     records.UUID
	partition int32
}

// assignTopic assigns the broker's replicas of one topic to a directory.
func (a *dirAssignment) assignTopic(
	dir records.UUID, rt kmsg.AssignReplicasToDirsRequestDirectoryTopic,
) kmsg.AssignReplicasToDirsResponseDirectoryTopic {
	out := kmsg.AssignReplicasToDirsResponseDirectoryTopic{TopicID: rt.TopicID}
	t, known := a.view.Image.Topic(rt.TopicID)
	var rules topicRules
	if known {
		rules = a.view.topicRules(t)
	}
	for _, rp := range rt.Partitions {
		err := kerr.UnknownTopicID
		if known {
			err = a.assignReplica(dir, t, rules, rp.Partition)
		}
		one := kmsg.AssignReplicasToDirsResponseDirectoryTopicPartition{Partition: rp.Partition}
		if err != nil {
			one.ErrorCode = err.Code
		}
		out.Partitions = append(out.Partitions, one)
	}
	return out
}

// assignReplica assigns the broker's replica of one partition to a directory.
func (a *dirAssignment) assignReplica(dir records.UUID, t *image.Topic, rules topicRules, partition int32) *kerr.Error {
	p, ok := a.changes.partition(t, partition)
	switch {
	case !ok:
		return kerr.UnknownTopicOrPartition
	case !p.HasReplica(a.broker.ID):
		return kerr.NotLeaderForPartition
	}
	c := a.view.newPartitionChange(t, partition, &p, rules)
	c.election = electOnline
	c.directories = map[int32]records.UUID{a.broker.ID: dir}

	named, _ := p.Directory(a.broker.ID)
	isNew := dir != named && c.lostDirectory(a.broker.ID)
	if isNew && !p.HasLeader() {
		// A report of a failed directory does not show that this replica's records are gone.
		allNew := a.broker.HasOnlineDir(dir) && !c.othersMayHaveRecords(a.broker.ID)
		if !allNew && len(p.Replicas) > 1 {
			return a.postpone(goals.Partition{Topic: t.ID, ID: partition}, DeferredAssignment{From: named, To: dir})
		}
		// Accept all at once. Otherwise the others would wait for this replica, which no longer looks new.
		c.acceptNewReplicas()
	}

	a.changes.add(c)
	if !a.broker.HasOnlineDir(dir) {
		a.failed = append(a.failed, topicPartition{t.ID, partition})
	}
	return nil
}

// postpone defers an assignment, and returns the error that makes the broker repeat it.
//
// A broker would repeat the same full request for ever, and never send its other assignments. So
// those of a full request get no error. Only this controller then remembers them, and after a
// failover the broker has to restart to report them again.
func (a *dirAssignment) postpone(partition goals.Partition, assignment DeferredAssignment) *kerr.Error {
	goals.Put(&a.deferred, partition, assignment)
	if a.full {
		return nil
	}
	return kerr.LeaderNotAvailable
}

// finalRecords returns all records of the request. The last ones take the replicas in failed
// directories out of the ISRs.
func (a *dirAssignment) finalRecords() []records.Record {
	if len(a.failed) == 0 {
		return a.changes.records
	}
	after := a.view.afterRecords(a.changes.records)
	each := func(yield func(*image.Topic, int32, *image.Partition) bool) {
		seen := make(map[topicPartition]bool, len(a.failed))
		for _, at := range a.failed {
			if seen[at] {
				continue
			}
			seen[at] = true
			t, _ := after.Image.Topic(at.topic)
			p, _ := t.Partition(at.partition)
			if !yield(t, at.partition, &p) {
				return
			}
		}
	}
	recs, _ := after.appendTransition(a.changes.records, maxRecords, brokerLeaving(a.broker.ID), each)
	return recs
}
