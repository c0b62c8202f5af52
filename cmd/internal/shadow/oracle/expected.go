package oracle

// This file computes the state that YAKt must reach where Apache's result cannot show it: Apache's controller has refused
// the request, or has ended a reassignment that YAKt continues. It never asks a plan, and never reads YAKt's result.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
	"yakt/records/collections"
)

// proposal returns what an AlterPartition request asks for the partition, or nil.
func (p *partitionCase) proposal() *kmsg.AlterPartitionRequestTopicPartition {
	req, ok := p.Request.(*kmsg.AlterPartitionRequest)
	if !ok {
		return nil
	}
	for _, topic := range req.Topics {
		for _, entry := range topic.Partitions {
			if p.isPartition(topic.TopicID, entry.Partition) {
				return &entry
			}
		}
	}
	return nil
}

// requestedISR returns the ISR that the request asks for, before any election.
func (p *partitionCase) requestedISR() []int32 {
	proposal := p.proposal()
	if proposal == nil {
		return collections.Without(p.old.ISR, p.departingBroker())
	}
	isr := slices.Clone(proposal.NewISR)
	for _, member := range proposal.NewEpochISR {
		isr = append(isr, member.BrokerID)
	}
	return isr
}

// departingBroker returns the broker that the decision takes out of the partition's ISR, or NoLeader.
func (p *partitionCase) departingBroker() int32 {
	switch req := p.Request.(type) {
	case *kmsg.BrokerRegistrationRequest:
		return req.BrokerID
	case *kmsg.UnregisterBrokerRequest:
		return req.BrokerID
	case *kmsg.AssignReplicasToDirsRequest:
		b, registered := p.Before.Broker(req.BrokerID)
		if dir, assigned := p.requestedDirectory(req.BrokerID); assigned && registered && !b.HasOnlineDir(dir) {
			return req.BrokerID
		}
	case *kmsg.BrokerHeartbeatRequest:
		dir, _ := p.old.Directory(req.BrokerID)
		if req.WantFence || req.WantShutdown || slices.Contains(req.OfflineLogDirs, [16]byte(dir)) {
			return req.BrokerID
		}
	case nil: // A session has ended. The last record fences its broker.
		if r, ok := p.Apache.Records[len(p.Apache.Records)-1].(*records.BrokerRegistrationChange); ok {
			return r.BrokerID
		}
	}
	return records.NoLeader
}

// requestedDirectory returns the directory to which the request assigns a broker's replica, if it does.
func (p *partitionCase) requestedDirectory(broker int32) (records.UUID, bool) {
	req, ok := p.Request.(*kmsg.AssignReplicasToDirsRequest)
	if !ok || req.BrokerID != broker {
		return records.UUID{}, false
	}
	for _, dir := range req.Directories {
		for _, topic := range dir.Topics {
			for _, entry := range topic.Partitions {
				if p.isPartition(topic.TopicID, entry.Partition) {
					return dir.ID, true
				}
			}
		}
	}
	return records.UUID{}, false
}

// requestedReplicas returns the replicas that a request for a reassignment names, or nil.
func (p *partitionCase) requestedReplicas() []int32 {
	req, ok := p.Request.(*kmsg.AlterPartitionAssignmentsRequest)
	if !ok {
		return nil
	}
	for _, topic := range req.Topics {
		for _, entry := range topic.Partitions {
			if topic.Topic == p.place.Topic && entry.Partition == p.place.Partition {
				return entry.Replicas
			}
		}
	}
	return nil
}

func (p *partitionCase) isPartition(topic records.UUID, partition int32) bool {
	return partition == p.place.Partition && p.topicName(topic) == p.place.Topic
}

// reassigning returns the state in which the request leaves the partition if no reassignment ends, before any election.
func (p *partitionCase) reassigning() image.Partition {
	state := p.old
	state.ISR = p.requestedISR()
	if proposal := p.proposal(); proposal != nil {
		state.RecoveryState = proposal.LeaderRecoveryState
	}
	if target := p.requestedReplicas(); target != nil {
		established := collections.Without(p.old.Replicas, p.old.Adding...)
		state.Adding = slices.Sorted(slices.Values(collections.Without(target, established...)))
		state.Removing = slices.Sorted(slices.Values(collections.Without(p.old.Replicas, target...)))
		state.Replicas = slices.Concat(target, state.Removing)
	}

	state.Directories = nil
	for _, id := range state.Replicas {
		dir, assigned := p.requestedDirectory(id)
		if !assigned {
			dir, _ = p.old.Directory(id)
		}
		if b, registered := p.Before.Broker(id); registered && !p.old.HasReplica(id) {
			dir = firstDirectory(b)
		}
		state.Directories = append(state.Directories, dir)
	}
	return state
}

// deriveELR sets the ELR that belongs to the wanted ISR.
func (p *partitionCase) deriveELR() {
	p.want.ELR = nil
	if !p.Before.ELREnabled() || len(p.want.ISR) >= p.minISR(p.want) {
		return
	}

	complete := p.old.ISR
	if len(p.old.ISR) < p.minISR(p.old) {
		complete = slices.Concat(p.old.ISR, p.old.ELR)
	}
	for _, id := range p.want.Replicas {
		if slices.Contains(complete, id) && !p.want.InISR(id) && !p.losesClaimToNewDisk(id) && !p.restartsUncleanly(id) {
			p.want.ELR = append(p.want.ELR, id)
		}
	}
}

// restartsUncleanly reports whether the request registers a broker whose previous process may have lost records.
func (p *partitionCase) restartsUncleanly(broker int32) bool {
	req, registers := p.Request.(*kmsg.BrokerRegistrationRequest)
	if !registers || req.BrokerID != broker {
		return false
	}
	old, known := p.Before.Broker(broker)
	return !known || req.PreviousBrokerEpoch != old.Epoch
}

// deriveLeader holds the election that follows from the wanted ISR and ELR. The wanted leader must still be the old one.
func (p *partitionCase) deriveLeader() {
	eligible := eligibleReplicas(p.want)
	if !p.Before.ELREnabled() {
		eligible = p.want.ISR // Apache's controller keeps the claims from the time when ELR was on, but they no longer count.
	}
	leader := p.firstThatCanLead(eligible)
	election, isElection := p.Request.(*kmsg.ElectLeadersRequest)
	prefersFirst := isElection && election.ElectionType == preferredElection && leader == p.want.Preferred()
	if slices.Contains(eligible, p.old.Leader) && p.canLead(p.want, p.old.Leader) && !prefersFirst {
		return
	}

	clean := p.want.InISR(leader) || slices.Contains(p.want.ELR, leader)
	if leader == records.NoLeader && p.permitsUnclean() {
		leader = p.firstThatCanLead(p.want.Replicas)
	}
	switch {
	case leader == records.NoLeader:
		p.goOffline()
	case !clean:
		p.electUncleanly(leader)
	default:
		p.electCleanly(leader)
	}
}

// eligibleReplicas returns the replicas that may lead without an unclean election: the ISR, or else the ELR, or else the last
// known leader.
func eligibleReplicas(state image.Partition) []int32 {
	if len(state.ISR) > 0 {
		return state.ISR
	}
	if slices.ContainsFunc(state.ELR, state.HasReplica) {
		return state.ELR
	}
	return state.LastKnownELR
}

// These are the election types of ElectLeaders.
const (
	preferredElection = 0
	uncleanElection   = 1
)

// permitsUnclean reports whether the request may cause an unclean election.
func (p *partitionCase) permitsUnclean() bool {
	switch req := p.Request.(type) {
	case *kmsg.ElectLeadersRequest:
		return req.ElectionType == uncleanElection
	case *kmsg.AlterPartitionAssignmentsRequest:
		return false
	case *kmsg.AssignReplicasToDirsRequest:
		return p.departingBroker() == req.BrokerID && p.allowsUnclean()
	}
	return p.allowsUnclean()
}

func (p *partitionCase) goOffline() {
	if len(p.want.ISR) == 0 && !p.Before.ELREnabled() {
		p.want.ISR = p.old.ISR // Without ELR, the last member stays.
	}
	if !p.old.HasLeader() {
		return
	}
	p.want.Leader = records.NoLeader
	p.want.LeaderEpoch++
	if p.Before.ELREnabled() && len(p.old.LastKnownELR) == 0 {
		p.want.LastKnownELR = []int32{p.old.Leader}
	}
}

func (p *partitionCase) electCleanly(leader int32) {
	p.want.Leader = leader
	p.want.LeaderEpoch++
	if !p.want.InISR(leader) {
		p.want.ISR = []int32{leader}
		p.want.ELR = collections.Without(p.want.ELR, leader)
	}
	if len(p.want.ISR) >= p.minISR(p.want) {
		p.want.ELR = nil
	}
	if p.Before.ELREnabled() {
		p.want.LastKnownELR = nil
	}
}

func (p *partitionCase) electUncleanly(leader int32) {
	p.want.Leader = leader
	p.want.LeaderEpoch++
	p.want.ISR = []int32{leader}
	p.want.ELR = nil
	p.want.LastKnownELR = nil
	p.want.RecoveryState = image.Recovering
}

// firstDirectory returns the directory of a replica that a broker has just been given.
func firstDirectory(b *image.Broker) records.UUID {
	switch len(b.LogDirs) {
	case 0:
		return records.DirectoryMigrating
	case 1:
		return b.LogDirs[0]
	}
	return records.DirectoryUnassigned
}
