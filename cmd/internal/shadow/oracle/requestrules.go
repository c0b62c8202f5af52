package oracle

// This file has the rules for requests that YAKt answers differently on purpose. A rule names the API, the error code, and
// what the request or the state must be like. It never asks a plan, because it would then excuse that plan's mistakes.

import (
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
	"yakt/records/collections"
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

// requestRule explains a dispute. It also explains that only the controller which has accepted changes the subject. So a rule
// under which only YAKt accepts must check what YAKt has stored.
type requestRule struct {
	name    string
	applies func(dispute) bool
	// refusal is the text for Difference.Refusal.
	refusal string
}

var requestRules = []requestRule{
	{"BrokerRegistration", forAPI(registersAfterCleanStop), ""},
	{"malformed registrations", forAPI(isMalformedRegistration), "the broker's id, listeners or features are invalid"},
	{"AssignReplicasToDirs", forAPI(namesUnknownDirectory), "the broker has never reported that log directory"},
	{ruleNewDisk, forAPI(defersNewReplica), ""},
	{ruleLostDirectory, forAPI(addsReplicaOnFailedDisk), "the replica that joins the ISR may be on a failed disk"},
	{ruleLostDiskMove, forAPI(cancelsTowardsLostDisk), "the replicas that the cancellation deletes may have the only copies of the records"},
	{ruleLostDiskMove, forAPI(keepsRemovedLeader), ""},
	{ruleNobodyElected, forAPI(electsNobody), "the election finds no new leader"},
	{ruleOnlyRemoved, forAPI(electsDespiteRemovedReplicas), ""},
	{"added partitions", forAPI(growsUnevenTopic), "added partitions need as many replicas as partition 0 will have"},
	{ruleELROff, forAPI(disablesNeededELR), "an offline partition needs its eligible leader replicas to elect a leader"},
	{"ACL requests", forAPI(namesRangeWithZone), "the address range has a zone"},
	{"configs for a controller's id", configuresController, "YAKt would not apply that config to a controller"},
	{"a controller's log levels", forAPI(setsOwnLogLevel), "a controller cannot change its log levels at run time"},
	{"`cordoned.log.dirs`", cordonsNothing, ""},
	{"lists of throttled replicas", throttlesHugeID, "an id in the list of throttled replicas has more than 32 bits"},
	{"numbers in configs", hasExoticNumber, "the value is not a decimal number"},
	{"the node that configs are for", namesNoNode, "no node would read the config under that id"},
	{"broker configs that no broker has forwarded", needsCheckByBroker, "the value is invalid, or only a broker can check it"},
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
	if d.apacheError != kerr.DuplicateBrokerRegistration || !stoppedCleanly {
		return false
	}

	switch d.yaktError {
	case nil:
		return isRegisteredAnew(d, req)
	case kerr.BrokerIDNotRegistered:
		return req.IsMigratingZkBroker
	case kerr.InvalidRegistration:
		return isMalformedRegistration(d, req) || hasUnfitDirectories(d.Before, req) || lacksFeature(d.Before, req)
	case kerr.UnsupportedVersion:
		return lacksFeature(d.Before, req)
	}
	return false
}

// isRegisteredAnew reports whether YAKt has stored the registration as that of a new process.
func isRegisteredAnew(d dispute, req *kmsg.BrokerRegistrationRequest) bool {
	want := &records.RegisterBroker{
		BrokerID: req.BrokerID, IncarnationID: req.IncarnationID, BrokerEpoch: d.Before.EndOffset(), Rack: req.Rack, Fenced: true,
	}
	for _, dir := range req.LogDirs {
		want.LogDirs = append(want.LogDirs, dir)
	}
	for _, l := range req.Listeners {
		want.EndPoints = append(want.EndPoints, records.Endpoint{Name: l.Name, Host: l.Host, Port: l.Port, SecurityProtocol: l.SecurityProtocol})
	}
	for _, f := range req.Features {
		want.Features = append(want.Features, records.FeatureRange{Name: f.Name, Min: f.MinSupportedVersion, Max: f.MaxSupportedVersion})
	}
	describe := brokerItem(req.BrokerID).describe
	return describe(d.yakt) == describe(After(d.Before, []records.Record{want}))
}

// hasUnfitDirectories reports whether a registration has no directory, or one that is reserved, repeated or another broker's.
func hasUnfitDirectories(img *image.Image, req *kmsg.BrokerRegistrationRequest) bool {
	unfit := len(req.LogDirs) == 0
	for i, dir := range req.LogDirs {
		const numReserved = 100
		reserved := [15]byte(dir[:15]) == [15]byte{} && dir[15] < numReserved
		unfit = unfit || reserved || slices.Contains(req.LogDirs[:i], dir)
		for other := range img.Brokers() {
			unfit = unfit || other.ID != req.BrokerID && slices.Contains(other.LogDirs, records.UUID(dir))
		}
	}
	return unfit
}

// lacksFeature reports whether the broker does not support the cluster's level of some feature.
func lacksFeature(img *image.Image, req *kmsg.BrokerRegistrationRequest) bool {
	unnamed := maps.Collect(img.Features())
	unnamed[records.FeatureKRaftVersion] = img.KRaftVersion()
	for _, f := range req.Features {
		if level := unnamed[f.Name]; level < f.MinSupportedVersion || level > f.MaxSupportedVersion {
			return true
		}
		delete(unnamed, f.Name)
	}
	return slices.ContainsFunc(slices.Collect(maps.Values(unnamed)), func(level int16) bool { return level > 0 })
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
	for _, place := range d.assignedPartitions(req) {
		disputed := d.subject == wholeRequest || d.subject == placeSubject(place)
		if disputed && !d.assignmentWaits(place, req.BrokerID) {
			return false
		}
	}
	return d.onlyYAKtRefuses(kerr.LeaderNotAvailable)
}

func (c *comparison) assignedPartitions(req *kmsg.AssignReplicasToDirsRequest) []image.Place {
	var places []image.Place
	for _, dir := range req.Directories {
		for _, topic := range dir.Topics {
			for _, entry := range topic.Partitions {
				places = append(places, image.Place{Topic: c.topicName(topic.TopicID), Partition: entry.Partition})
			}
		}
	}
	return places
}

// assignmentWaits reports whether a broker's replica may get another directory only once its partition has a leader.
func (c *comparison) assignmentWaits(place image.Place, broker int32) bool {
	p := partitionAt(c.Before, place)
	return !p.HasLeader() && len(p.Replicas) > 1 && LacksDirectory(c.Before, p, broker)
}

func addsReplicaOnFailedDisk(d dispute, _ *kmsg.AlterPartitionRequest) bool {
	p := d.partition()
	joinsWithoutDirectory := func(id int32) bool { return !p.old.InISR(id) && LacksDirectory(d.Before, p.old, id) }
	// The same change may have ended a reassignment, and removed the replica that has joined.
	removed := collections.Without(p.old.Replicas, p.want.Replicas...)
	return d.yaktError == kerr.IneligibleReplica && slices.ContainsFunc(slices.Concat(p.want.ISR, removed), joinsWithoutDirectory)
}

// cancelsTowardsLostDisk: the added replicas may have the only copies.
func cancelsTowardsLostDisk(d dispute, _ *kmsg.AlterPartitionAssignmentsRequest) bool {
	p := d.partition()
	cancelled := len(p.old.Adding) > 0 && !slices.ContainsFunc(p.old.Adding, p.want.HasReplica)
	isr := collections.Without(p.old.ISR, p.old.Adding...)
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
			return d.yaktError == nil && d.apacheError == refusal && (req.ValidateOnly || hasGrown(d, entry, factor))
		}
		return d.onlyYAKtRefuses(refusal)
	}
	return false
}

// hasGrown reports whether YAKt has added the requested partitions, each with a leader and this number of replicas.
func hasGrown(d dispute, entry kmsg.CreatePartitionsRequestTopic, factor int) bool {
	old, _ := d.Before.TopicByName(entry.Topic) // finalFactor has found the topic.
	grown, exists := d.yakt.TopicByName(entry.Topic)
	if !exists || grown.NumPartitions() != int(entry.Count) {
		return false
	}

	for id := int32(old.NumPartitions()); id < entry.Count; id++ {
		p, _ := grown.Partition(id)
		i := int(id) - old.NumPartitions()
		asAssigned := entry.Assignment == nil || i < len(entry.Assignment) && slices.Equal(p.Replicas, entry.Assignment[i].Replicas)
		isr := slices.DeleteFunc(slices.Clone(p.Replicas), func(broker int32) bool { return !canLeadIn(d.Before, p, broker) })
		if len(p.Replicas) != factor || !asAssigned || len(isr) == 0 || !slices.Equal(p.ISR, isr) || p.Leader != isr[0] {
			return false
		}
	}
	return true
}

// finalFactor returns how many replicas partition 0 has after its reassignment, and whether any partition has another number now.
func finalFactor(img *image.Image, topic string) (factor int, uneven bool) {
	t, ok := img.TopicByName(topic)
	if !ok {
		return 0, false
	}
	first, _ := t.Partition(0)
	factor = len(collections.Without(first.Replicas, first.Removing...))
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
