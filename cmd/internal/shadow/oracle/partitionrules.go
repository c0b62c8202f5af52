package oracle

// This file has the rules for partitions that YAKt changes differently on purpose. A rule does not excuse a partition. It makes
// one change to Apache's result, and after all rules that must equal YAKt's. So a second difference in the same partition shows.
// A rule reads YAKt's result only where YAKt has a choice, and then checks that choice.

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
	"yakt/records/collections"
)

// These differences show in several ways.
const (
	ruleNewDisk        = "a replica on a new disk"
	ruleLostDirectory  = "AlterPartition that adds a replica whose log directory its broker lacks"
	ruleLostDiskMove   = "a reassignment that would leave only lost disks in sync"
	ruleRemovedReplica = "eligible leader replicas"
	ruleNobodyElected  = "ElectLeaders that elects nobody"
	ruleOnlyRemoved    = "an ELR with only removed replicas"
	ruleOwnMinimum     = "a partition with more replicas than partition 0"
	ruleELROff         = "turning ELR off"
	ruleActiveFollower = "the leader epoch after a follower's disk fails"
)

// RuleTwoEffects also explains differences that only show across two decisions.
const RuleTwoEffects = "a request with two effects on a partition"

type partitionRule struct {
	name string
	// adjust changes the field want, if the rule applies.
	adjust func(*partitionCase)
}

// partitionRules apply in this order.
var partitionRules = []partitionRule{
	{"placement of new replicas", (*partitionCase).takePlacement},
	{"partitions that a request does not name", (*partitionCase).leaveUnrelatedPartition},
	{"controlled shutdown", (*partitionCase).continueShutdown},
	{ruleLostDirectory, (*partitionCase).replaceLostDirectories},
	{ruleLostDiskMove, (*partitionCase).continueReassignment},
	{ruleNewTarget, (*partitionCase).followNewTarget},
	{RuleTwoEffects, (*partitionCase).keepFailedDirectory},
	{RuleTwoEffects, (*partitionCase).undoElectionOnFailedDisk},
	{ruleNewDisk, (*partitionCase).dropNewDiskFromELR},
	{ruleOwnMinimum, (*partitionCase).keepELRBelowOwnMinimum},
	{"an ELR beside a full ISR", (*partitionCase).dropOutdatedELR},
	{ruleRemovedReplica, (*partitionCase).dropRemovedFromELR},
	{"a replica that a reassignment adds", (*partitionCase).dropClaimOfAddedReplica},
	{ruleOnlyRemoved, (*partitionCase).electLastKnownLeader},
	{"an election that reaches `min.insync.replicas`", (*partitionCase).emptyELRAtMinimum},
	{ruleELROff, (*partitionCase).clearClaims},
	{"the last known leader", (*partitionCase).keepLastKnownLeader},
	{"the last member of the ISR and the ELR", (*partitionCase).rememberLastCandidate},
	{ruleElectionEndsMove, (*partitionCase).completeAfterElection},
	{ruleActiveFollower, (*partitionCase).raiseEpochForActiveFollower},
}

// explain returns the rules that lead from Apache's result to YAKt's, or nil if they do not. The rules change a copy of
// the case, so its caller keeps Apache's result.
func (p partitionCase) explain() []string {
	var names []string
	for _, rule := range partitionRules {
		before := p.want
		rule.adjust(&p)
		if !p.same(before, p.want) {
			names = append(names, rule.name)
		}
		if p.same(p.want, p.got) {
			return names
		}
	}
	return nil
}

// takePlacement accepts YAKt's choice of as many usable brokers, unless the request has chosen them.
func (p *partitionCase) takePlacement() {
	req, ok := p.Request.(*kmsg.CreateTopicsRequest)
	placed := func(t kmsg.CreateTopicsRequestTopic) bool {
		return t.Topic == p.place.Topic && len(t.ReplicaAssignment) == 0
	}
	if !ok || !slices.ContainsFunc(req.Topics, placed) || len(p.got.Replicas) != len(p.want.Replicas) {
		return
	}

	var isr []int32
	var directories []records.UUID
	for i, id := range p.got.Replicas {
		b, registered := p.Before.Broker(id)
		if !registered || !isUsable(b) || slices.Contains(p.got.Replicas[:i], id) {
			return
		}
		directories = append(directories, firstDirectory(b))
		if b.Active() {
			isr = append(isr, id)
		}
	}
	if len(isr) > 0 {
		p.want.Replicas = p.got.Replicas
		p.want.Directories = directories
		p.want.ISR = isr
		p.want.Leader = isr[0]
	}
}

// leaveUnrelatedPartition ignores a partition that YAKt has no reason to visit, and has left as it was.
func (p *partitionCase) leaveUnrelatedPartition() {
	if !p.concernsPartition() && p.same(p.got, p.old) {
		p.want = p.old
	}
}

// concernsPartition reports whether YAKt may have to change the partition for the request.
func (p *partitionCase) concernsPartition() bool {
	hasClaim := func(broker int32) bool { return p.old.InISR(broker) || slices.Contains(p.old.ELR, broker) }
	switch req := p.Request.(type) {
	case *kmsg.BrokerRegistrationRequest:
		return hasClaim(req.BrokerID)
	case *kmsg.UnregisterBrokerRequest:
		return hasClaim(req.BrokerID)
	case *kmsg.BrokerHeartbeatRequest:
		return p.old.HasReplica(req.BrokerID) && hasClaim(req.BrokerID) || p.want.Leader == req.BrokerID
	case *kmsg.AlterConfigsRequest, *kmsg.IncrementalAlterConfigsRequest:
		return p.old.HasLeader() || p.want.HasLeader()
	}
	return true
}

// continueShutdown: each heartbeat of a stopping broker visits the partitions that still have it as their last in-sync replica.
// ELR or unclean elections may have been turned on since the first one.
func (p *partitionCase) continueShutdown() {
	req, ok := p.Request.(*kmsg.BrokerHeartbeatRequest)
	if !ok || !slices.Equal(p.old.ISR, []int32{req.BrokerID}) || !p.same(p.want, p.old) {
		return
	}
	b, registered := p.Before.Broker(req.BrokerID)
	if !registered || b.Fenced || !b.InControlledShutdown {
		return
	}

	if p.Before.ELREnabled() {
		p.want.ISR = nil
		p.want.ELR = append(collections.Without(p.old.ELR, b.ID), b.ID)
	}
	successor := p.firstThatCanLead(p.old.Replicas)
	if successor != records.NoLeader && p.allowsUnclean() {
		p.electUncleanly(successor)
	}
}

// replaceLostDirectories: a replica that its leader reports as in sync gets a directory that works.
func (p *partitionCase) replaceLostDirectories() {
	if _, ok := p.Request.(*kmsg.AlterPartitionRequest); !ok {
		return
	}
	p.locateInSyncReplicas()

	// If the change also ends a reassignment that removes the leader, such a replica may be its successor.
	successor := p.firstThatCanLead(p.want.ISR)
	if !p.want.HasReplica(p.old.Leader) && LacksDirectory(p.Before, p.old, successor) {
		p.want.Leader = successor
		if p.Before.ELREnabled() {
			p.want.LastKnownELR = nil
		}
	}
}

// locateInSyncReplicas takes YAKt's directory for each member of the ISR that has lost its own, if its broker has that directory.
func (p *partitionCase) locateInSyncReplicas() {
	p.want.Directories = slices.Clone(p.want.Directories)
	for i, id := range p.want.Replicas {
		dir, isReplica := p.got.Directory(id)
		if isReplica && p.want.InISR(id) && LacksDirectory(p.Before, p.old, id) && !LacksDirectory(p.Before, p.got, id) {
			p.want.Directories[i] = dir
		}
	}
}

// continueReassignment: all in-sync replicas that would remain have lost their disks, so the replicas that Apache's controller
// removes may have the only copies. The request has its other effects, but the reassignment does not end.
func (p *partitionCase) continueReassignment() {
	if len(collections.Without(p.old.Replicas, p.want.Replicas...)) == 0 {
		return
	}
	continued := *p
	continued.want = p.reassigning()
	_, changesISR := p.Request.(*kmsg.AlterPartitionRequest)
	if changesISR {
		continued.locateInSyncReplicas()
	}

	hasDisk := func(id int32) bool {
		return !LacksDirectory(p.Before, p.old, id) || changesISR && !LacksDirectory(p.Before, continued.want, id)
	}
	remaining := collections.Without(continued.want.ISR, continued.want.Removing...)
	apacheEndsIt := slices.Equal(p.want.Replicas, collections.Without(continued.want.Replicas, continued.want.Removing...))
	if !apacheEndsIt || len(remaining) == 0 || slices.ContainsFunc(remaining, hasDisk) {
		return
	}

	continued.deriveELR()
	continued.deriveLeader()
	p.want = continued.want
}

// keepFailedDirectory: an assignment to a failed directory holds even if the same request ends a reassignment.
func (p *partitionCase) keepFailedDirectory() {
	req, ok := p.Request.(*kmsg.AssignReplicasToDirsRequest)
	endsReassignment := p.old.Reassigning() && !p.want.Reassigning()
	if !ok || !endsReassignment || p.departingBroker() != req.BrokerID {
		return
	}

	if i := slices.Index(p.want.Replicas, req.BrokerID); i >= 0 {
		p.want.Directories = slices.Clone(p.want.Directories)
		p.want.Directories[i], _ = p.requestedDirectory(req.BrokerID)
	}
}

// undoElectionOnFailedDisk: a request that assigns a replica to a failed directory does not elect that replica.
func (p *partitionCase) undoElectionOnFailedDisk() {
	req, ok := p.Request.(*kmsg.AssignReplicasToDirsRequest)
	if !ok || p.old.HasLeader() || p.want.Leader != req.BrokerID || !LacksDirectory(p.Before, p.want, req.BrokerID) {
		return
	}

	p.want.Leader = records.NoLeader
	p.want.RecoveryState = p.old.RecoveryState
	p.want.LastKnownELR = p.old.LastKnownELR
	if slices.Equal(p.want.Replicas, p.old.Replicas) { // The removal of a replica raises the epoch too.
		p.want.LeaderEpoch = p.old.LeaderEpoch
	}
	if len(p.old.ISR) == 0 { // The election has begun a new ISR.
		p.want.ISR = nil
		p.want.ELR = p.old.ELR
	}
}

// dropNewDiskFromELR: a replica that leaves a lost directory may be empty.
func (p *partitionCase) dropNewDiskFromELR() {
	p.want.ELR = slices.DeleteFunc(slices.Clone(p.want.ELR), p.losesClaimToNewDisk)
}

// losesClaimToNewDisk reports whether a member of the old ELR leaves a lost directory while the partition has a leader. A member
// of the ISR has no such claim to lose: it is assigned first, and becomes eligible afterwards.
func (p *partitionCase) losesClaimToNewDisk(broker int32) bool {
	oldDir, _ := p.old.Directory(broker)
	newDir, _ := p.want.Directory(broker)
	leavesLostDirectory := newDir != oldDir && LacksDirectory(p.Before, p.old, broker)
	return p.old.HasLeader() && slices.Contains(p.old.ELR, broker) && leavesLostDirectory
}

// keepELRBelowOwnMinimum: the ISR reaches only a minimum that the replicas of partition 0 have lowered, so it acknowledges nothing.
func (p *partitionCase) keepELRBelowOwnMinimum() {
	first := partitionAt(p.Before, image.Place{Topic: p.place.Topic})
	reachesOnlyThat := len(p.want.ISR) >= p.minISR(first) && len(p.want.ISR) < p.minISR(p.want)
	isUncleanElection := p.want.Leader != p.old.Leader && p.want.RecoveryState == image.Recovering
	if reachesOnlyThat && !isUncleanElection && !p.apacheClearsELR {
		p.deriveELR()
	}
}

// dropOutdatedELR: the ISR was large enough to acknowledge records that those replicas lack, so none of them has a claim.
func (p *partitionCase) dropOutdatedELR() {
	if len(p.old.ISR) < p.minISR(p.old) || p.apacheClearsELR {
		return
	}
	outdated := collections.Without(p.old.ELR, p.old.ISR...)
	p.want.ELR = collections.Without(p.want.ELR, outdated...)

	// The rest concerns a leader that has won by such a claim. In these requests it has another one.
	switch p.Request.(type) {
	case *kmsg.AlterPartitionRequest, *kmsg.ElectLeadersRequest:
		return
	}
	if !slices.Contains(outdated, p.want.Leader) {
		return
	}
	if p.allowsUnclean() {
		p.electUncleanly(p.firstThatCanLead(p.want.Replicas))
		return
	}

	p.want.Leader = records.NoLeader
	p.want.ISR = nil
	p.want.LastKnownELR = p.old.LastKnownELR
	if !p.old.HasLeader() {
		p.want.LeaderEpoch = p.old.LeaderEpoch
	} else if len(p.old.LastKnownELR) == 0 {
		p.want.LastKnownELR = []int32{p.old.Leader}
	}
}

func (p *partitionCase) dropRemovedFromELR() {
	removed := collections.Without(p.want.ELR, p.want.Replicas...)
	p.want.ELR = collections.Without(p.want.ELR, removed...)
}

func (p *partitionCase) dropClaimOfAddedReplica() {
	added := collections.Without(p.want.Replicas, p.old.Replicas...)
	p.want.ELR = collections.Without(p.want.ELR, added...)
	p.want.LastKnownELR = collections.Without(p.want.LastKnownELR, added...)
}

// electLastKnownLeader: the ELR has only removed replicas, so there is nobody to wait for. That leader also comes before the
// winner of an unclean election.
func (p *partitionCase) electLastKnownLeader() {
	emptied := len(p.want.ISR) == 0 && len(p.want.ELR) == 0 && len(partitionAt(p.apache, p.place).ELR) > 0
	hadOnlyRemoved := len(p.old.ISR) == 0 && len(p.old.ELR) > 0 && !slices.ContainsFunc(p.old.ELR, p.old.HasReplica)
	passedOver := hadOnlyRemoved && p.want.HasLeader()
	if (!emptied && !passedOver) || len(p.old.LastKnownELR) != 1 {
		return
	}
	if last := p.old.LastKnownELR[0]; p.canLead(p.old, last) && !LacksDirectory(p.apache, p.want, last) {
		p.electUncleanly(last)
	}
}

func (p *partitionCase) emptyELRAtMinimum() {
	if p.want.Leader != p.old.Leader && len(p.want.ISR) >= p.minISR(p.want) {
		p.want.ELR = nil
	}
}

func (p *partitionCase) clearClaims() {
	if _, ok := p.Request.(*kmsg.UpdateFeaturesRequest); ok && !p.apache.ELREnabled() {
		p.want.ELR = nil
		p.want.LastKnownELR = nil
	}
}

// keepLastKnownLeader: in a partition that is offline already, YAKt ignores an entry that names no replica.
func (p *partitionCase) keepLastKnownLeader() {
	if !p.old.HasLeader() && len(collections.Without(p.want.LastKnownELR, p.old.Replicas...)) > 0 {
		p.want.LastKnownELR = p.old.LastKnownELR
	}
}

// rememberLastCandidate: when the ISR and the ELR become empty, and no replica is the last known leader, YAKt records the
// replica that has left them last.
func (p *partitionCase) rememberLastCandidate() {
	hasCandidate := len(p.want.ISR)+len(p.want.ELR) > 0 || slices.ContainsFunc(p.want.LastKnownELR, p.old.HasReplica)
	if hasCandidate || !p.Before.ELREnabled() {
		return
	}
	for _, id := range slices.Concat(p.old.ISR, p.old.ELR) {
		if p.old.HasReplica(id) {
			p.want.LastKnownELR = []int32{id}
			return
		}
	}
}

// raiseEpochForActiveFollower: the controller has taken a follower out of the ISR whose broker is neither fenced nor shutting
// down. The leader would go on waiting for it within the same leader epoch, although enough replicas remain for writes.
func (p *partitionCase) raiseEpochForActiveFollower() {
	follower := p.departingBroker()
	b, registered := p.apache.Broker(follower)
	leavesISR := p.old.InISR(follower) && !p.want.InISR(follower)
	keepsEpoch := p.want.HasLeader() && p.want.LeaderEpoch == p.old.LeaderEpoch
	if !registered || !b.Active() || !leavesISR || !keepsEpoch || len(p.want.ISR) < p.minISROfLeader() {
		return
	}

	p.want.LeaderEpoch++
	if p.Before.ELREnabled() {
		p.want.LastKnownELR = nil // Each record that names a leader clears it.
	}
}

// topicConfig returns a dynamic config of the topic, or else of the controller, or else of all brokers, or else "".
func topicConfig(img *image.Image, settings *plan.Settings, topic, key string) string {
	ofTopic, _ := img.Config(image.ConfigTopic, topic, key)
	ofController, _ := img.Config(image.ConfigBroker, strconv.Itoa(int(settings.Self.ControllerID)), key)
	ofBrokers, _ := img.Config(image.ConfigBroker, "", key)
	return strings.TrimSpace(cmp.Or(ofTopic, ofController, ofBrokers))
}

// AllowsUnclean reports whether Apache's controller holds unclean elections in a topic by itself.
func AllowsUnclean(img *image.Image, settings *plan.Settings, topic string) bool {
	value := topicConfig(img, settings, topic, "unclean.leader.election.enable")
	return strings.EqualFold(value, "true") || value == "" && settings.UncleanElection
}

func (p *partitionCase) allowsUnclean() bool {
	return AllowsUnclean(p.Before, p.Settings, p.place.Topic)
}

// minISR returns the topic's min.insync.replicas, but at most the number of a partition's replicas.
func (p *partitionCase) minISR(of image.Partition) int {
	minISR, err := strconv.Atoi(topicConfig(p.Before, p.Settings, p.place.Topic, configs.MinISR))
	if err != nil {
		minISR = int(p.Settings.MinISR)
	}
	return min(minISR, len(of.Replicas))
}

// minISROfLeader returns the min.insync.replicas that the partition's leader applies, as far as the metadata shows it.
func (p *partitionCase) minISROfLeader() int {
	ofTopic, _ := p.Before.Config(image.ConfigTopic, p.place.Topic, configs.MinISR)
	ofLeader := brokerConfig(p.Before, strconv.Itoa(int(p.old.Leader)), configs.MinISR)
	minISR, err := strconv.Atoi(cmp.Or(configs.Trim(ofTopic), ofLeader, brokerConfig(p.Before, "", configs.MinISR)))
	if err != nil {
		minISR = p.minISR(p.want)
	}
	return min(minISR, len(p.want.Replicas))
}

// firstThatCanLead returns the first of the wanted replicas that is a candidate and can lead, or NoLeader.
func (p *partitionCase) firstThatCanLead(candidates []int32) int32 {
	for _, id := range p.want.Replicas {
		if slices.Contains(candidates, id) && p.canLead(p.want, id) {
			return id
		}
	}
	return records.NoLeader
}

// canLead reports whether a replica's broker and directory are online after Apache's decision.
func (p *partitionCase) canLead(state image.Partition, broker int32) bool {
	return canLeadIn(p.apache, state, broker)
}

func canLeadIn(img *image.Image, state image.Partition, broker int32) bool {
	b, registered := img.Broker(broker)
	return registered && b.Active() && state.HasReplica(broker) && !LacksDirectory(img, state, broker)
}

// LacksDirectory reports whether a replica is in a directory that its broker does not register.
func LacksDirectory(img *image.Image, p image.Partition, broker int32) bool {
	dir, isReplica := p.Directory(broker)
	b, registered := img.Broker(broker)
	return isReplica && registered && !b.HasOnlineDir(dir)
}
