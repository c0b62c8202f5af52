package oracle

// This file has the rules for requests that YAKt answers differently on purpose. A rule names the API, the error code, and
// what the request or the state must be like. It never asks a plan, because it would then excuse that plan's mistakes.

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// dispute is a subject for which the responses have different error codes.
type dispute struct {
	*comparison
	subject string
	// apacheError and yaktError are nil for a success.
	apacheError, yaktError *kerr.Error
}

// onlyYAKtRefuses reports whether YAKt answers with this error where Apache's controller succeeds.
func (d dispute) onlyYAKtRefuses(err *kerr.Error) bool {
	return d.apacheError == nil && d.yaktError == err
}

// requestRule explains a dispute. It also explains that only the controller which has accepted changes the subject.
type requestRule struct {
	name    string
	applies func(dispute) bool
}

var requestRules = []requestRule{
	{"BrokerRegistration", forAPI(registersAfterCleanStop)},
	{"malformed registrations", forAPI(isMalformedRegistration)},
	{"AssignReplicasToDirs", forAPI(namesUnknownDirectory)},
	{ruleNewDisk, forAPI(defersNewReplica)},
	{ruleLostDirectory, forAPI(addsReplicaOnFailedDisk)},
	{ruleLostDiskMove, forAPI(cancelsTowardsLostDisk)},
	{ruleLostDiskMove, forAPI(keepsRemovedLeader)},
	{ruleNobodyElected, forAPI(electsNobody)},
	{ruleOnlyRemoved, forAPI(electsDespiteRemovedReplicas)},
	{"added partitions", forAPI(growsUnevenTopic)},
	{ruleELROff, forAPI(disablesNeededELR)},
	{"ACL requests", forAPI(namesRangeWithZone)},
	{"configs for a controller's id", configuresController},
	{"`cordoned.log.dirs`", cordonsNothing},
	{"lists of throttled replicas", throttlesHugeID},
	{"numbers in configs", hasExoticNumber},
	{"the node that configs are for", namesNoNode},
	{"broker configs that no broker has forwarded", needsCheckByBroker},
}

// forAPI limits a rule to the requests of one type.
func forAPI[Req kmsg.Request](applies func(dispute, Req) bool) func(dispute) bool {
	return func(d dispute) bool {
		req, ok := d.Request.(Req)
		return ok && applies(d, req)
	}
}

// registersAfterCleanStop: the previous process has left its epoch on disk, so its session need not end first. YAKt goes on
// to its other checks, which Apache's controller has not reached.
func registersAfterCleanStop(d dispute, req *kmsg.BrokerRegistrationRequest) bool {
	old, registered := d.Before.Broker(req.BrokerID)
	stoppedCleanly := registered && old.Fenced && req.PreviousBrokerEpoch == old.Epoch
	return d.apacheError == kerr.DuplicateBrokerRegistration && stoppedCleanly
}

func isMalformedRegistration(d dispute, req *kmsg.BrokerRegistrationRequest) bool {
	malformed := req.BrokerID < 0 || d.Settings.ControllerIDs(req.BrokerID)
	var listeners, features []string
	for _, l := range req.Listeners {
		malformed = malformed || l.Host == "" || l.Port == 0 || slices.Contains(listeners, l.Name)
		listeners = append(listeners, l.Name)
	}
	for _, f := range req.Features {
		malformed = malformed || slices.Contains(features, f.Name)
		features = append(features, f.Name)
	}
	return d.yaktError == kerr.InvalidRegistration && malformed
}

func namesUnknownDirectory(d dispute, req *kmsg.AssignReplicasToDirsRequest) bool {
	b, registered := d.Before.Broker(req.BrokerID)
	unknown := func(dir kmsg.AssignReplicasToDirsRequestDirectory) bool {
		return dir.ID != records.DirectoryLost && !b.HasOnlineDir(dir.ID)
	}
	return d.onlyYAKtRefuses(kerr.LogDirNotFound) && registered && slices.ContainsFunc(req.Directories, unknown)
}

// defersNewReplica: a replica leaves a lost directory while its partition has no leader. The whole request fails only if
// all its replicas do.
func defersNewReplica(d dispute, req *kmsg.AssignReplicasToDirsRequest) bool {
	for _, dir := range req.Directories {
		for _, topic := range dir.Topics {
			for _, entry := range topic.Partitions {
				place := image.Place{Topic: d.topicName(topic.TopicID), Partition: entry.Partition}
				p := partitionAt(d.Before, place)
				disputed := d.subject == wholeRequest || d.subject == placeSubject(place)
				waits := !p.HasLeader() && len(p.Replicas) > 1 && LacksDirectory(d.Before, p, req.BrokerID)
				if disputed && !waits {
					return false
				}
			}
		}
	}
	return d.onlyYAKtRefuses(kerr.LeaderNotAvailable)
}

func addsReplicaOnFailedDisk(d dispute, _ *kmsg.AlterPartitionRequest) bool {
	p := d.partition()
	joinsWithoutDirectory := func(id int32) bool { return !p.old.InISR(id) && LacksDirectory(d.Before, p.old, id) }
	// The same change may have ended a reassignment, and removed the replica that has joined.
	removed := Without(p.old.Replicas, p.want.Replicas...)
	return d.yaktError == kerr.IneligibleReplica && slices.ContainsFunc(slices.Concat(p.want.ISR, removed), joinsWithoutDirectory)
}

// cancelsTowardsLostDisk: the added replicas may have the only copies.
func cancelsTowardsLostDisk(d dispute, _ *kmsg.AlterPartitionAssignmentsRequest) bool {
	p := d.partition()
	cancelled := len(p.old.Adding) > 0 && !slices.ContainsFunc(p.old.Adding, p.want.HasReplica)
	isr := Without(p.old.ISR, p.old.Adding...)
	waitsForDisk := !p.old.HasLeader() && len(isr) > 0 && LacksDirectory(d.Before, p.old, isr[0])
	return d.onlyYAKtRefuses(kerr.InvalidReplicaAssignment) && cancelled && waitsForDisk
}

// keepsRemovedLeader: YAKt has not ended the reassignment, so the sender still leads.
func keepsRemovedLeader(d dispute, _ *kmsg.AlterPartitionRequest) bool {
	return d.apacheError == kerr.NewLeaderElected && d.yaktError == nil && slices.Contains(d.partition().explain(), ruleLostDiskMove)
}

// electsNobody: the partition gets no new leader from Apache's controller either.
func electsNobody(d dispute, _ *kmsg.ElectLeadersRequest) bool {
	p := d.partition()
	nobody := p.want.Leader == records.NoLeader || p.want.Leader == p.old.Leader
	return d.apacheError == nil && isUnavailable(d.yaktError) && p.old.Replicas != nil && nobody
}

func electsDespiteRemovedReplicas(d dispute, _ *kmsg.ElectLeadersRequest) bool {
	return isUnavailable(d.apacheError) && d.yaktError == nil && slices.Contains(d.partition().explain(), ruleOnlyRemoved)
}

func isUnavailable(err *kerr.Error) bool {
	return err == kerr.PreferredLeaderNotAvailable || err == kerr.EligibleLeadersNotAvailable
}

// partition returns the partition that is the subject. If neither controller has changed it, its states are zero values.
func (d dispute) partition() *partitionCase {
	for _, place := range d.touchedPartitions() {
		if placeSubject(place) == d.subject {
			return d.partitionCase(place)
		}
	}
	return d.partitionCase(image.Place{})
}

// growsUnevenTopic: the topic has no single number of replicas, and YAKt goes by the final one of partition 0.
func growsUnevenTopic(d dispute, req *kmsg.CreatePartitionsRequest) bool {
	for _, entry := range req.Topics {
		factor, uneven := finalFactor(d.Before, entry.Topic)
		if topicSubject(entry.Topic) != d.subject || !uneven {
			continue
		}

		refusal := kerr.InvalidReplicaAssignment
		fits := !slices.ContainsFunc(entry.Assignment, func(a kmsg.CreatePartitionsRequestTopicAssignment) bool {
			return len(a.Replicas) != factor
		})
		if entry.Assignment == nil {
			refusal = kerr.InvalidReplicationFactor
			fits = factor <= numUsableBrokers(d.Before)
		}
		if fits {
			return d.yaktError == nil && d.apacheError == refusal
		}
		return d.onlyYAKtRefuses(refusal)
	}
	return false
}

// finalFactor returns how many replicas partition 0 has after its reassignment, and whether any partition has another number now.
func finalFactor(img *image.Image, topic string) (factor int, uneven bool) {
	t, ok := img.TopicByName(topic)
	if !ok {
		return 0, false
	}
	first, _ := t.Partition(0)
	factor = len(Without(first.Replicas, first.Removing...))
	for _, p := range t.Partitions() {
		uneven = uneven || len(p.Replicas) != factor
	}
	return factor, uneven
}

// numUsableBrokers counts the brokers that can get new replicas.
func numUsableBrokers(img *image.Image) int {
	n := 0
	for b := range img.Brokers() {
		if isUsable(b) {
			n++
		}
	}
	return n
}

func isUsable(b *image.Broker) bool { return (b.Fenced || !b.InControlledShutdown) && !b.Cordoned() }

func disablesNeededELR(d dispute, req *kmsg.UpdateFeaturesRequest) bool {
	disables := slices.ContainsFunc(req.FeatureUpdates, func(u kmsg.UpdateFeaturesRequestFeatureUpdate) bool {
		return u.Feature == records.FeatureELRVersion && u.MaxVersionLevel == 0
	})
	needed := false
	d.Before.EachLeaderless(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		needed = len(p.ISR) == 0
		return !needed
	})
	return d.onlyYAKtRefuses(kerr.InvalidUpdateVersion) && disables && needed
}

func namesRangeWithZone(d dispute, req *kmsg.CreateACLsRequest) bool {
	hasZone := func(c kmsg.CreateACLsRequestCreation) bool {
		return creationSubject(c) == d.subject && strings.Contains(c.Host, "%") && strings.Contains(c.Host, "/")
	}
	return d.onlyYAKtRefuses(kerr.InvalidRequest) && slices.ContainsFunc(req.Creations, hasZone)
}
