package plan

// This file plans AssignReplicasToDirs (KIP-858), with which a broker tells the controller which of its log directories
// holds each replica. The controller needs that to know which replicas are offline when a disk fails.
//
// YAKt adds a rule to those of Apache's controller (docs/design/elections.md#a-replica-in-a-new-directory-cannot-lead).
// A replica is new if its broker assigns it away from a directory that it no longer registers, as after the replacement
// of a disk. Such a replica is probably empty, so its assignment is deferred while the partition has no leader.
// directory_new.go has the rest of that rule.

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
)

const (
	// maxAssignments limits the replicas in one request. Each may take two records: one for its directory, and one that
	// takes it out of the in-sync replicas (ISR).
	maxAssignments = maxRecords / 2
	// fullRequestAssignments is the number of replicas that a broker puts into one request at most. That is the limit of
	// Kafka's AssignmentsManager.
	fullRequestAssignments = 2250
)

// AssignReplicasToDirs (v0, KIP-858) records which log directories hold a broker's replicas.
//
// If a directory has failed, the broker leads none of the partitions there and leaves their ISRs.
// The assignment of a replica whose disk was replaced may have to wait (directory_new.go).
//
// The epoch does not prove who sent this request: a process takes it from the metadata log, even if
// its own registration was refused. So the request may name only directories of the registered
// process. A broker repeats a refused request, and its heartbeats report its failed directories.
func AssignReplicasToDirs(v *View, req *kmsg.AssignReplicasToDirsRequest) Result {
	resp := req.ResponseKind().(*kmsg.AssignReplicasToDirsResponse)
	b, refusal := v.checkDirAssignment(req)
	if refusal != nil {
		resp.ErrorCode = refusal.Err.Code
		return Result{Response: resp, Refusal: refusal}
	}

	total := countAssignments(req)
	a := dirAssignment{
		view: v, broker: b, fullRequest: total >= fullRequestAssignments,
		changes: v.orderedChanges(), deferred: stored.AssignmentsOf(v.Image, b),
	}
	for _, reqDir := range req.Directories {
		respDir := kmsg.AssignReplicasToDirsResponseDirectory{ID: reqDir.ID}
		for _, reqTopic := range reqDir.Topics {
			respDir.Topics = append(respDir.Topics, a.assignTopic(reqDir.ID, reqTopic))
		}
		resp.Directories = append(resp.Directories, respDir)
	}

	// A broker repeats single refused assignments ten times a second, and logs each of them. It backs off only if the
	// whole request fails.
	if a.refused > 0 && a.refused == total {
		resp.ErrorCode = kerr.LeaderNotAvailable.Code
		resp.Directories = nil
	}
	return Result{Response: resp, Records: append(a.partitionRecords(), a.deferred.Records()...)}
}

// countAssignments returns the number of replicas in a request.
func countAssignments(req *kmsg.AssignReplicasToDirsRequest) int {
	total := 0
	for _, dir := range req.Directories {
		for _, topic := range dir.Topics {
			total += len(topic.Partitions)
		}
	}
	return total
}

// checkDirAssignment returns the broker that sent the request, or the refusal of the whole request.
func (v *View) checkDirAssignment(req *kmsg.AssignReplicasToDirsRequest) (*image.Broker, *Refusal) {
	if !v.level().HasDirectories() {
		return nil, v.refuseDirectories(kerr.UnsupportedVersion)
	}
	b, refusal := v.currentBroker(req.BrokerID, req.BrokerEpoch)
	if refusal != nil {
		return nil, refusal
	}

	// A directory that the registered process neither has nor has reported as failed may be that of a second process
	// with the same id. Accepting it would take the replicas of the registered one offline.
	for _, dir := range req.Directories {
		failed := dir.ID == records.DirectoryLost || v.reportedFailedDirectory(b.ID, b.Epoch, dir.ID)
		if !failed && !b.HasOnlineDir(dir.ID) {
			return nil, refuse(kerr.LogDirNotFound,
				"Broker %d has no log directory %v; if a second process has this node.id, stop it or change its id.",
				b.ID, records.UUID(dir.ID))
		}
	}

	total := countAssignments(req)
	if total > maxAssignments {
		return nil, refuse(kerr.InvalidRequest, "The request assigns %d replicas; send at most %d at once.",
			total, maxAssignments)
	}
	return b, nil
}

// reportedFailedDirectory reports whether a broker's latest heartbeat in this epoch named a log directory as failed.
func (v *View) reportedFailedDirectory(broker int32, epoch int64, dir records.UUID) bool {
	return v.DirectoryFailed != nil && v.DirectoryFailed(broker, epoch, dir)
}

// refuseDirectories refuses a request about log directories that is too new for metadata.version.
func (v *View) refuseDirectories(err *kerr.Error) *Refusal {
	return refuse(err, "%s %v does not track log directories; upgrade it with `yakt features set` first.",
		records.FeatureMetadataVersion, v.level())
}

// dirAssignment collects the changes of one AssignReplicasToDirs request.
type dirAssignment struct {
	view *View
	// broker is the sender of the request.
	broker *image.Broker
	// fullRequest says that the broker may have more assignments than fit into the request.
	fullRequest bool

	// changes has a record for each replica that gets another directory.
	changes *orderedChanges
	// lost has the brokers that those changes take out of an ELR.
	lost lostClaims
	// failed has the partitions whose replicas the request has assigned to failed directories.
	failed []image.PartitionKey
	// deferred has the broker's assignments that wait for their partitions to get a leader, with those of earlier requests.
	deferred *stored.Assignments
	// refused counts the deferred assignments that the broker is to repeat.
	refused int
}

// assignTopic assigns the broker's replicas of one topic to a directory, and returns an answer for each.
func (a *dirAssignment) assignTopic(
	dir records.UUID, reqTopic kmsg.AssignReplicasToDirsRequestDirectoryTopic,
) kmsg.AssignReplicasToDirsResponseDirectoryTopic {
	t, known := a.view.Image.Topic(reqTopic.TopicID)
	var rules topicRules
	if known {
		rules = a.view.topicRules(t)
	}

	respTopic := kmsg.AssignReplicasToDirsResponseDirectoryTopic{TopicID: reqTopic.TopicID}
	for _, reqPartition := range reqTopic.Partitions {
		err := kerr.UnknownTopicID
		if known {
			err = a.assignReplica(dir, t, rules, reqPartition.Partition)
		}

		answer := kmsg.AssignReplicasToDirsResponseDirectoryTopicPartition{Partition: reqPartition.Partition}
		if err != nil {
			answer.ErrorCode = err.Code
		}
		respTopic.Partitions = append(respTopic.Partitions, answer)
	}
	return respTopic
}

// assignReplica assigns the broker's replica of one partition to a directory, or defers that.
func (a *dirAssignment) assignReplica(dir records.UUID, t *image.Topic, rules topicRules, partition int32) *kerr.Error {
	p, exists := a.changes.partition(t, partition)
	if !exists {
		return kerr.UnknownTopicOrPartition
	}
	if !p.HasReplica(a.broker.ID) {
		return kerr.NotLeaderForPartition
	}

	c := a.view.newPartitionChange(t, partition, &p, rules)
	c.election = electOnline // The topic's permission for unclean elections does not apply to an assignment.
	c.directories = map[int32]records.UUID{a.broker.ID: dir}
	dirWorks := a.broker.HasOnlineDir(dir)
	at := image.PartitionKey{Topic: t.ID, ID: partition}

	// Once it is assigned, a new replica could be elected, and the others would truncate their logs to its empty one.
	// So it waits, unless no replica with records can return: all are new, or there is no other. Even if all are new, only
	// some may have got their files. So they wait for an election by their logs too, if the controller can ask for those.
	// After a restore they always do, because the lost metadata may have had the replica's move to that directory.
	oldDir, _ := p.Directory(a.broker.ID)
	isNew := dir != oldDir && c.lostDirectory(a.broker.ID)
	if isNew && !p.HasLeader() {
		// A report of a failed directory does not show that this replica's records are gone.
		allNew := dirWorks && !c.othersMayHaveRecords(a.broker.ID)
		if (!allNew && len(p.Replicas) > 1) || c.canCompareLogs() || c.isInDoubt() {
			return a.postpone(at, stored.Assignment{From: oldDir, To: dir})
		}

		// Accept all at once. Otherwise the others would wait for this replica, which no longer looks new.
		c.acceptNewReplicas()
	}

	// An election in this change would still take the replica for online, and could give it a claim that it does not have.
	// The change that follows knows of the failure (partitionRecords).
	if !dirWorks && !p.HasLeader() {
		c.election = electLater
	}

	a.changes.add(c)
	a.lost.addChange(c)
	a.deferred.Delete(at)
	if !dirWorks {
		a.failed = append(a.failed, image.PartitionKey{Topic: t.ID, ID: partition})
	}
	return nil
}

// postpone stores an assignment apart from its partition, and returns the broker's answer for it.
//
// That is an error, which makes the broker repeat it. So it also reaches a successor that does not read what is stored:
// Apache's controller, or an older release. But a broker would repeat the same full request for ever, and never send
// its other assignments. So those of a full request are acknowledged.
func (a *dirAssignment) postpone(partition image.PartitionKey, assignment stored.Assignment) *kerr.Error {
	if a.broker.HasOnlineDir(assignment.To) {
		a.deferred.Put(partition, assignment)
	} else {
		a.deferred.Delete(partition) // The replica is offline, which its partition shows already.
	}

	if a.fullRequest {
		return nil
	}
	a.refused++
	return kerr.LeaderNotAvailable
}

// partitionRecords returns the request's changes of partitions: first the assignments, then the changes that take the
// replicas in failed directories out of the ISRs.
func (a *dirAssignment) partitionRecords() []records.Record {
	recs := a.view.appendMarks(a.changes.records, a.lost)
	if len(a.failed) == 0 {
		return recs
	}

	after := a.view.afterRecords(recs)
	failed := after.distinctPartitions(a.failed)
	// All of them fit into the operation, because of maxAssignments.
	recs, _ = after.appendTransition(recs, math.MaxInt, replicasLeaving(a.broker.ID), failed)
	return recs
}

// distinctPartitions iterates over the partitions of a list, and skips repetitions. All of them must exist.
func (v *View) distinctPartitions(list []image.PartitionKey) partitionIterator {
	return func(yield func(*image.Topic, int32, *image.Partition) bool) {
		seen := make(map[image.PartitionKey]bool, len(list))
		for _, at := range list {
			if seen[at] {
				continue
			}
			seen[at] = true

			t, _ := v.Image.Topic(at.Topic)
			p, _ := t.Partition(at.ID)
			if !yield(t, at.ID, &p) {
				return
			}
		}
	}
}

// The next part deals with replicas whose log directory is UNASSIGNED (KIP-858). A broker with several directories chooses one
// for each new replica, and reports it with AssignReplicasToDirs. Until then, nobody knows which disk's failure affects it.
//
// A broker sends that report when it learns of a new partition, or when a record lists the directories of a partition in
// which it had a replica before. The record that adds a replica to an existing partition is neither. So the controller
// repeats the unchanged directories: when the replica joins the in-sync replicas (ISR), and in LocateReplicas.

// owesAssignment reports whether a broker runs, and should report the directory of its replica now. After an upgrade, all
// replicas are MIGRATING until their broker restarts. Those are too many to prompt for, unless a disk has failed.
func (v *View) owesAssignment(p *image.Partition, broker int32) bool {
	dir, _ := p.Directory(broker)
	if dir != records.DirectoryUnassigned && !v.mayBeOnFailedDisk(p, broker) {
		return false
	}
	b, registered := v.Image.Broker(broker)
	tracksDirectories := registered && !b.Manual() && len(b.LogDirs) > 0
	return tracksDirectories && !b.Fenced
}

// joinsUnassigned reports whether a member of the wanted ISR is new to it, and owes its assignment. Its broker has copied
// the log, so it has applied the record that added the replica, and will answer a repetition of the directories.
func (c *partitionChange) joinsUnassigned(broker int32) bool {
	return !c.old.InISR(broker) && c.view.owesAssignment(c.old, broker)
}

// mayBeOnFailedDisk is image.Partition.MayBeOnFailedDisk with the view's heartbeats. Such a replica still counts as online,
// since it may be healthy, and must then be able to join the ISR.
func (v *View) mayBeOnFailedDisk(p *image.Partition, broker int32) bool {
	return p.MayBeOnFailedDisk(broker, v.hasFailedDir)
}

// hasFailedDir reports whether the registered process of a broker has named a log directory as failed.
func (v *View) hasFailedDir(broker int32) bool {
	b, registered := v.Image.Broker(broker)
	return registered && v.AnyDirectoryFailed != nil && v.AnyDirectoryFailed(b.ID, b.Epoch)
}

// replaceLeaderOnFailedDisk chooses another in-sync replica if the leader may be on a failed disk. A dead follower is
// removed from the ISR by its leader, but nothing would remove a dead leader.
func (c *partitionChange) replaceLeaderOnFailedDisk() {
	v := c.view
	if v.mayBeOnFailedDisk(c.old, c.old.Leader) {
		isSafe := func(id int32) bool { return c.eligible(id) && !v.mayBeOnFailedDisk(c.old, id) }
		c.chosenLeader = v.bestLeader(c.replicas, isSafe)
	}
}
