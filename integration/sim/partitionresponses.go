package sim

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/integration/sim/invariant"
)

// partitionCondition is a claim about a partition in a committed state.
type partitionCondition func(p *image.Partition) bool

// findPartition finds a partition in a committed state.
type findPartition func(s state) (image.Partition, bool)

// exists holds if the partition exists.
func (f findPartition) exists(s state) bool { _, ok := f(s); return ok }

// is holds if the partition exists and meets the condition.
func (f findPartition) is(c partitionCondition) condition {
	return func(s state) bool {
		p, ok := f(s)
		return ok && c(&p)
	}
}

func partitionOf(s state, topic string, id int32) (image.Partition, bool) {
	t, ok := s.TopicByName(topic)
	if !ok {
		return image.Partition{}, false
	}
	return t.Partition(id)
}

func byTopicName(topic string, id int32) findPartition {
	return func(s state) (image.Partition, bool) { return partitionOf(s, topic, id) }
}

func byTopicID(topic [16]byte, id int32) findPartition {
	return func(s state) (image.Partition, bool) {
		t, ok := s.Topic(topic)
		if !ok {
			return image.Partition{}, false
		}
		return t.Partition(id)
	}
}

func (o *oracle) checkAlterPartition(k *call, req *kmsg.AlterPartitionRequest, resp *kmsg.AlterPartitionResponse) {
	switch resp.ErrorCode {
	case 0:
	case kerr.StaleBrokerEpoch.Code:
		o.checkClaim(k, "the broker epoch is stale", staleEpoch(req.BrokerID, req.BrokerEpoch))
		return
	default:
		o.unexpectedError(k, resp.ErrorCode)
	}
	o.requireItems(k, len(resp.Topics), 1)
	o.requireItems(k, len(resp.Topics[0].Partitions), 1)
	asked, told := &req.Topics[0].Partitions[0], &resp.Topics[0].Partitions[0]
	partition := byTopicID(req.Topics[0].TopicID, asked.Partition)
	switch told.ErrorCode {
	case 0:
		checkISRResponse(k, asked, told)
		o.checkDone(k, "the partition had this state", partition.is(func(p *image.Partition) bool {
			return p.Leader == told.LeaderID && p.LeaderEpoch == told.LeaderEpoch &&
				p.PartitionEpoch == told.PartitionEpoch && p.RecoveryState == told.LeaderRecoveryState &&
				slices.Equal(p.ISR, told.ISR)
		}))
	case kerr.UnknownTopicOrPartition.Code, kerr.UnknownTopicID.Code:
		o.checkClaim(k, "the partition does not exist", not(partition.exists))
	case kerr.FencedLeaderEpoch.Code:
		o.checkClaim(k, "the leader epoch is higher", partition.is(func(p *image.Partition) bool {
			return p.LeaderEpoch > asked.LeaderEpoch
		}))
	case kerr.InvalidUpdateVersion.Code:
		o.checkClaim(k, "the partition epoch is higher", partition.is(func(p *image.Partition) bool {
			return p.PartitionEpoch > asked.PartitionEpoch
		}))
	case kerr.OperationNotAttempted.Code:
		o.checkClaim(k, "a restore awaits its review", awaitsReview)
	case kerr.NotController.Code:
		// Otherwise a broker knows only committed changes, and so does the leader.
		o.checkClaim(k, "the broker knows an epoch that a restore has lost", func(s state) bool {
			p, ok := partition(s)
			return ok && s.Restore() != nil && (p.LeaderEpoch < asked.LeaderEpoch || p.PartitionEpoch < asked.PartitionEpoch)
		})
	case kerr.NewLeaderElected.Code:
		o.checkClaim(k, "a completed reassignment or a demotion replaced the leader", partition.is(
			func(p *image.Partition) bool {
				return p.Leader != req.BrokerID && p.LeaderEpoch > asked.LeaderEpoch &&
					p.PartitionEpoch == asked.PartitionEpoch+1
			}))
	case kerr.IneligibleReplica.Code:
		o.checkClaim(k, "a member of the ISR could not lead", ineligibleMember(asked, partition))
	default:
		o.unexpectedError(k, told.ErrorCode)
	}
}

// newISR returns the ISR that a request asks for.
func newISR(asked *kmsg.AlterPartitionRequestTopicPartition) []int32 {
	isr := slices.Clone(asked.NewISR)
	for _, m := range asked.NewEpochISR {
		isr = append(isr, m.BrokerID)
	}
	return isr
}

// checkISRResponse checks the epochs and the ISR of a successful response. The change may complete
// a reassignment that removes replicas. Then these leave the ISR, and the leader epoch grows too.
func checkISRResponse(
	k *call, asked *kmsg.AlterPartitionRequestTopicPartition, told *kmsg.AlterPartitionResponseTopicPartition,
) {
	isr := newISR(asked)
	changes := told.PartitionEpoch - asked.PartitionEpoch
	elections := told.LeaderEpoch - asked.LeaderEpoch
	validEpochs := changes >= 0 && changes <= 1 && elections >= 0 && elections <= changes
	validISR := len(without(told.ISR, isr)) == 0 && (elections > 0 || slices.Equal(told.ISR, isr))
	if !validEpochs || !validISR {
		violate(invariant.PartitionEpochPlusOne,
			"node %d answers %v with %s; expected at most one change and the ISR %v, or a part after a reassignment",
			k.node.id, k, describeResponse(k.response), isr)
	}
}

// ineligibleMember holds if a broker of the new ISR is not active or has another epoch, or joins without its directory
// or during a delayed shutdown.
func ineligibleMember(asked *kmsg.AlterPartitionRequestTopicPartition, partition findPartition) condition {
	members := slices.Clone(asked.NewEpochISR)
	for _, id := range asked.NewISR {
		members = append(members, kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: id, BrokerEpoch: -1})
	}
	return func(s state) bool {
		return slices.ContainsFunc(members, func(m kmsg.AlterPartitionRequestTopicPartitionNewEpochISR) bool {
			b, ok := s.Broker(m.BrokerID)
			p, exists := partition(s)
			joins := exists && !p.InISR(m.BrokerID)
			mayNotJoin := ok && (lacksDirectory(s.Image, &p, m.BrokerID) || hasStoredDelay(s.Image, b))
			return !ok || !b.Active() || joins && mayNotJoin || m.BrokerEpoch != -1 && m.BrokerEpoch != b.Epoch
		})
	}
}

func (o *oracle) checkDirectories(
	k *call, req *kmsg.AssignReplicasToDirsRequest, resp *kmsg.AssignReplicasToDirsResponse,
) {
	switch resp.ErrorCode {
	case 0:
	case kerr.StaleBrokerEpoch.Code:
		o.checkClaim(k, "the broker epoch is stale", staleEpoch(req.BrokerID, req.BrokerEpoch))
		return
	case kerr.LogDirNotFound.Code:
		o.checkClaim(k, "the directory is not online", func(s state) bool {
			b, ok := s.Broker(req.BrokerID)
			return ok && !b.HasOnlineDir(req.Directories[0].ID)
		})
		return
	case kerr.LeaderNotAvailable.Code:
		for _, d := range req.Directories {
			for _, t := range d.Topics {
				for _, p := range t.Partitions {
					o.checkDeferred(k, req.BrokerID, byTopicID(t.TopicID, p.Partition))
				}
			}
		}
		return
	default:
		o.unexpectedError(k, resp.ErrorCode)
	}
	for _, d := range resp.Directories {
		for _, t := range d.Topics {
			sameAnswer := func(a, b kmsg.AssignReplicasToDirsResponseDirectoryTopicPartition) bool {
				return a.Partition == b.Partition && a.ErrorCode == b.ErrorCode
			}
			for _, p := range slices.CompactFunc(slices.Clone(t.Partitions), sameAnswer) {
				o.checkDirectory(k, req.BrokerID, d.ID, t.TopicID, p)
			}
		}
	}
}

// checkDirectory checks the response for one replica.
func (o *oracle) checkDirectory(
	k *call, broker int32, dir, topic [16]byte, told kmsg.AssignReplicasToDirsResponseDirectoryTopicPartition,
) {
	partition := byTopicID(topic, told.Partition)
	switch told.ErrorCode {
	case 0:
		o.checkDone(k, "the replica is in the directory, or that is stored apart", func(s state) bool {
			p, ok := partition(s)
			if ok && !p.HasLeader() && lacksDirectory(s.Image, &p, broker) && report.BrokersWithNewReplicas(s.Image)[broker] {
				o.w.count("deferred assignments acknowledged")
				return true
			}
			at, hasReplica := p.Directory(broker)
			// The same change may complete a reassignment that removes the replica.
			return ok && (at == dir || !hasReplica && s.api == "AssignReplicasToDirs")
		})
	case kerr.UnknownTopicID.Code:
		o.checkClaim(k, "the topic does not exist", func(s state) bool { _, ok := s.Topic(topic); return !ok })
	case kerr.NotLeaderForPartition.Code:
		o.checkClaim(k, "the broker has no replica", partition.is(func(p *image.Partition) bool {
			return !p.HasReplica(broker)
		}))
	case kerr.LeaderNotAvailable.Code:
		o.checkDeferred(k, broker, partition)
	default:
		o.unexpectedError(k, told.ErrorCode)
	}
}

// checkDeferred checks that an assignment had to wait.
func (o *oracle) checkDeferred(k *call, broker int32, partition findPartition) {
	o.w.count("assignments deferred")
	o.checkClaim(k, "the broker lacks its directory in an offline partition that may have other replicas", func(s state) bool {
		p, ok := partition(s)
		// The lost records may have moved even a sole replica to another broker.
		mayHaveOthers := len(p.Replicas) > 1 || s.Restore().Doubts(&p)
		if mayHaveOthers && len(p.Replicas) == 1 {
			o.w.count("assignments of sole replicas deferred")
		}
		return ok && !p.HasLeader() && mayHaveOthers && lacksDirectory(s.Image, &p, broker)
	})
}

func (o *oracle) checkReassignment(
	k *call, req *kmsg.AlterPartitionAssignmentsRequest, resp *kmsg.AlterPartitionAssignmentsResponse,
) {
	if resp.ErrorCode != 0 {
		o.unexpectedError(k, resp.ErrorCode)
	}
	o.requireItems(k, len(resp.Topics), 1)
	o.requireItems(k, len(resp.Topics[0].Partitions), 1)
	asked := &req.Topics[0].Partitions[0]
	cancels := asked.Replicas == nil
	partition := byTopicName(req.Topics[0].Topic, asked.Partition)
	notReassigning := partition.is(func(p *image.Partition) bool { return !p.Reassigning() })
	switch code := resp.Topics[0].Partitions[0].ErrorCode; {
	case code == 0 && cancels:
		o.checkDone(k, "the reassignment was cancelled", notReassigning)
	case code == 0:
		o.checkDone(k, "the reassignment was started", partition.is(func(p *image.Partition) bool {
			return slices.Equal(without(p.Replicas, p.Removing), asked.Replicas)
		}))
	case code == kerr.UnknownTopicOrPartition.Code:
		o.checkClaim(k, "the partition does not exist", not(partition.exists))
	case code == kerr.NoReassignmentInProgress.Code && cancels:
		o.checkClaim(k, "there is no reassignment", notReassigning)
	case code == kerr.InvalidReplicaAssignment.Code && cancels:
		o.checkClaim(k, "no earlier replica is in sync", func(s state) bool {
			p, ok := partition(s)
			if !ok {
				return false
			}
			inSync := without(p.ISR, p.Adding)
			if len(inSync) == 0 || len(without(p.Replicas, p.Adding)) == 0 {
				return true
			}
			return !p.HasLeader() && lacksDirectory(s.Image, &p, inSync[0])
		})
	case code == kerr.InvalidReplicaAssignment.Code:
		o.checkClaim(k, "a new replica's broker takes no replicas", anyUnassignable(asked.Replicas))
	case code == kerr.LeaderNotAvailable.Code:
		o.checkClaim(k, "the partition is in doubt", func(s state) bool {
			p, ok := partition(s)
			return ok && s.Restore().Doubts(&p)
		})
	case code == kerr.InvalidReplicationFactor.Code && !req.AllowReplicationFactorChange:
		o.checkClaim(k, "the number of replicas changes", partition.is(func(p *image.Partition) bool {
			return len(without(p.Replicas, p.Removing)) != len(asked.Replicas)
		}))
	default:
		o.unexpectedError(k, code)
	}
}

func (o *oracle) checkElectLeaders(k *call, req *kmsg.ElectLeadersRequest, resp *kmsg.ElectLeadersResponse) {
	if resp.ErrorCode != 0 {
		o.unexpectedError(k, resp.ErrorCode)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			o.checkElection(k, req.ElectionType == 1, byTopicName(t.Topic, p.Partition), p.ErrorCode)
		}
	}
}

// checkElection checks the response for one partition.
func (o *oracle) checkElection(k *call, unclean bool, partition findPartition, code int16) {
	// As in Apache's controller, a partition without a leader gets another one if the preferred
	// leader cannot lead. The election also succeeds if it corrects something else.
	leaderless := o.wasTrue(k, partition.is(func(p *image.Partition) bool { return !p.HasLeader() }))
	switch code {
	case 0:
		o.checkDone(k, "the leader was elected", func(s state) bool {
			p, ok := partition(s)
			elected := p.HasLeader() && (leaderless || p.Leader == p.Preferred())
			return ok && (elected || s.api == "ElectLeaders")
		})
	case kerr.ElectionNotNeeded.Code:
		o.checkClaim(k, "the partition has such a leader", partition.is(func(p *image.Partition) bool {
			return !unclean && p.Leader == p.Preferred() || unclean && p.HasLeader()
		}))
	case kerr.PreferredLeaderNotAvailable.Code:
		o.checkClaim(k, "the preferred leader cannot lead", func(s state) bool {
			p, ok := partition(s)
			eligible := p.InISR(p.Preferred()) && replicaOnline(s.Image, &p, p.Preferred())
			// Under faults, any broker may look silent or crashed. Another leader then stays.
			spared := p.HasLeader() && (!o.w.faultsOver || o.w.now < o.w.recovery.began+2*o.w.pace.session)
			// Without ELR, the last member of an ISR leads again after a crash only once the logs are compared.
			awaitsLogs := !p.HasLeader() && hasCrashedMember(s.Image, &p) || s.Restore().Doubts(&p)
			// A demoted broker replaces only a leader that is demoted too.
			demoted := report.Demoted(s.Image)
			yields := p.HasLeader() && demoted[p.Preferred()] && !demoted[p.Leader]
			if eligible && yields && !spared {
				o.w.count("preferred elections refused for a demoted broker")
			}
			return ok && p.Leader != p.Preferred() && (!eligible || spared || awaitsLogs || yields)
		})
	case kerr.EligibleLeadersNotAvailable.Code:
		o.checkClaim(k, "no replica can lead", func(s state) bool {
			p, ok := partition(s)
			if ok && !p.HasLeader() && (k.node.guesses.awaitsUntil > 0 || k.mayWaitForLogs() && len(p.Replicas) > 1) {
				return true // a replica may still return, or the answers about the logs were for an earlier state
			}
			return ok && !slices.ContainsFunc(p.Replicas, func(id int32) bool { return replicaOnline(s.Image, &p, id) })
		})
	case kerr.UnknownTopicOrPartition.Code:
		o.checkClaim(k, "the partition does not exist", not(partition.exists))
	default:
		o.unexpectedError(k, code)
	}
}

// replicaOnline reports whether the broker is active and the directory of its replica works.
func replicaOnline(img *image.Image, p *image.Partition, broker int32) bool {
	b, ok := img.Broker(broker)
	dir, hasReplica := p.Directory(broker)
	return ok && hasReplica && b.Active() && b.HasOnlineDir(dir)
}

// lacksDirectory reports whether a replica is in a directory that its broker no longer registers.
func lacksDirectory(img *image.Image, p *image.Partition, broker int32) bool {
	b, registered := img.Broker(broker)
	dir, hasReplica := p.Directory(broker)
	return registered && hasReplica && !b.HasOnlineDir(dir)
}
