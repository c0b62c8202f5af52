package judge

// This file finds what a decision means for users: who leads, what is offline, and what is refused. The comparison of one plan
// does not show that. YAKt may elect a leader in its next step, and may still be waiting because of an earlier decision.

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/shadow/oracle"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
	"yakt/records/collections"
)

// requestSize limits the partitions in a request that this package makes up. The plans refuse much larger ones.
const requestSize = 2000

// effect is one election, reassignment or request of an incident.
type effect struct {
	kind IncidentKind
	// topic is empty if the effect concerns none.
	topic string
	// apache and yakt are the leaders that the controllers choose, or NoLeader.
	apache, yakt int32
	// broker is the one that has failed, or noBroker.
	broker int32
	// others has the replicas besides Apache's leader.
	others []int32
	// unclean says that Apache's election is unclean. It is only set for the kinds that do not say so themselves.
	unclean bool
	// request and reason describe a refusal.
	request Kind
	reason  string
}

// comparison is the result of one candidate request for an operation.
type comparison struct {
	candidate   candidateRequest
	planned     oracle.Outcome
	differences []oracle.Difference
}

// withEffects completes the decision on a comparison with YAKt's next elections, and with the effects of both.
func (rp *replay) withEffects(c comparison, settings *plan.Settings) Decision {
	places := rp.affectedPartitions(c.planned)
	start, planned := rp.before, c.planned.State
	onNewDisk := map[image.Place]bool{}
	if len(rp.newReplicas) > 0 {
		start = rp.withDeferredAssignments(settings)
		planned = rp.planAll(start, c.candidate, settings).State
		for _, replica := range rp.newReplicas {
			onNewDisk[rp.placeOf(replica.partition)] = true
		}
	}
	yakt := planned
	if !rp.failsLastDirectory() {
		yakt = rp.electOffline(planned, places, settings)
	}

	differing := map[image.Place]bool{}
	for i, d := range c.differences {
		differing[d.Place] = true
		if next := partitionAt(yakt, d.Place); next.HasLeader() && !isOnline(planned, d.Place) {
			c.differences[i].YAKt += fmt.Sprint("; its next step elects broker ", next.Leader)
		}
	}

	var effects []effect
	for _, place := range places {
		outcome := outcomes{
			before: partitionAt(rp.before, place), apache: partitionAt(rp.after, place), yakt: partitionAt(yakt, place),
			topic: place.Topic, onNewDisk: onNewDisk[place],
		}
		if outcome.before.Replicas == nil || outcome.apache.Replicas == nil || outcome.yakt.Replicas == nil {
			continue // The operation creates or deletes the partition.
		}
		if e, matters := rp.effectOn(outcome, settings); matters {
			effects = append(effects, e)
		}

		if outcome.apache.Leader != outcome.yakt.Leader && !differing[place] {
			election := oracle.Election{
				Settings: settings, Place: place, Offline: partitionAt(planned, place), Apache: rp.after, YAKt: yakt,
				OnNewDisk: outcome.onNewDisk, UncleanRequested: requestsUncleanElection(c.candidate.request),
			}
			if outcome.onNewDisk {
				election.Offline = rp.offlineAtElection(start, place)
			}
			c.differences = append(c.differences, oracle.CompareLeaders(election)...)
		}
	}

	d := resultOf(c.differences)
	d.effects = append(effects, rp.trustInLastMember()...)
	if len(d.effects) == 0 {
		d.effects = rp.refusals(c.differences)
	}
	return d
}

// trustInLastMember returns an effect for each partition that a broker will lead unasked after a crash, because the cluster has
// no ELR. Only its registration shows that: the election will look like any other.
func (rp *replay) trustInLastMember() (effects []effect) {
	if rp.Kind != Registration || rp.after.ELREnabled() {
		return nil
	}
	old, known := rp.before.Broker(rp.Broker)
	restarted, _ := rp.after.Broker(rp.Broker)
	if !known || old.InControlledShutdown || old.IncarnationID == restarted.IncarnationID {
		return nil
	}

	rp.after.EachLeaderlessOfBroker(rp.Broker, func(t *image.Topic, _ int32, p *image.Partition) bool {
		others := collections.Without(p.Replicas, rp.Broker)
		isOnNewDisk := oracle.LacksDirectory(rp.after, *p, rp.Broker) // Its election is an incident of its own.
		if slices.Equal(p.ISR, list(rp.Broker)) && len(others) > 0 && !isOnNewDisk {
			effects = append(effects, effect{
				kind: LastMemberTrusted, topic: t.Name, apache: rp.Broker, yakt: records.NoLeader, broker: noBroker, others: others,
			})
		}
		return true
	})
	return effects
}

// failsLastDirectory reports whether the broker has lost all its disks. It then stops, although the metadata would let it lead.
func (rp *replay) failsLastDirectory() bool {
	r, changesBroker := rp.Records[len(rp.Records)-1].(*records.BrokerRegistrationChange)
	return rp.Kind == DirectoryFailure && changesBroker && len(r.LogDirs) == 0
}

// offlineAtElection returns a partition as the operation's election finds it. A broker that registers has left the ELR by then,
// or else the registration would not have made an election possible.
func (rp *replay) offlineAtElection(start *image.Image, place image.Place) image.Partition {
	p := partitionAt(start, place)
	if rp.Kind == Registration {
		p.ELR = collections.Without(p.ELR, rp.Broker)
	}
	return p
}

func requestsUncleanElection(request kmsg.Request) bool {
	req, isElection := request.(*kmsg.ElectLeadersRequest)
	return isElection && req.ElectionType == uncleanElection
}

// affectedPartitions returns the partitions that either controller changes, and the offline ones whose rules for elections change.
func (rp *replay) affectedPartitions(planned oracle.Outcome) []image.Place {
	var places []image.Place
	seen := map[image.Place]bool{}
	add := func(place image.Place) {
		if !seen[place] {
			seen[place] = true
			places = append(places, place)
		}
	}
	// addOffline takes the empty name for all topics.
	addOffline := func(name string) {
		from := image.Place{Topic: name}
		rp.after.EachPartitionOfBrokerFrom(from, records.NoLeader, func(topic *image.Topic, id int32, _ *image.Partition) bool {
			concerned := name == "" || topic.Name == name
			if concerned {
				add(image.Place{Topic: topic.Name, Partition: id})
			}
			return concerned
		})
	}

	for _, record := range slices.Concat(rp.Records, planned.Records) {
		switch r := record.(type) {
		case *records.PartitionChange:
			add(rp.placeOf(image.PartitionKey{Topic: r.TopicID, ID: r.PartitionID}))
		case *records.ClearELR:
			addOffline(r.TopicName)
		case *records.Config:
			if r.Name == uncleanKey && r.ResourceType == image.ConfigTopic {
				addOffline(r.ResourceName)
			} else if r.Name == uncleanKey {
				addOffline("")
			}
		}
	}
	return places
}

// electOffline returns the state after the elections that YAKt holds without a request, as soon as they are possible. It asks
// for these partitions only, because a search of all offline partitions after each decision would not keep up with an outage.
func (rp *replay) electOffline(img *image.Image, places []image.Place, settings *plan.Settings) *image.Image {
	var recs []records.Record
	view := rp.view(img, settings) // One view decodes the deferred assignments only once.
	for _, place := range places {
		if isOnline(img, place) {
			continue
		}
		req := &kmsg.ElectLeadersRequest{
			ElectionType: preferredElection, // For an offline partition, that admits each eligible replica.
			Topics:       list(kmsg.ElectLeadersRequestTopic{Topic: place.Topic, Partitions: list(place.Partition)}),
		}
		if oracle.AllowsUnclean(img, settings, place.Topic) {
			req.ElectionType = uncleanElection
		}
		recs = append(recs, plan.ElectLeaders(view, req).Records...)
	}
	if len(recs) == 0 {
		return img
	}
	return oracle.After(img, recs)
}

// outcomes is one partition before a decision, and after that of each controller.
type outcomes struct {
	topic                string
	before, apache, yakt image.Partition
	// onNewDisk says that Apache's leader is a new replica.
	onNewDisk bool
}

// effectOn returns the effect of the decision on a partition, if it has one that matters.
func (rp *replay) effectOn(o outcomes, settings *plan.Settings) (_ effect, matters bool) {
	e := effect{topic: o.topic, apache: o.apache.Leader, yakt: o.yakt.Leader, broker: noBroker}
	e.others = collections.Without(o.before.Replicas, e.apache)
	switch {
	case rp.keepsOnlyCopies(o):
		e.kind = ReassignmentContinued
	case e.apache == e.yakt:
		e.kind = rp.effectOfSameLeader(o, settings)
		if e.kind == BrokerFailed {
			e.broker = rp.Broker
		}
	case o.onNewDisk && !o.yakt.HasLeader():
		e.kind = NewDiskElected
	case o.onNewDisk:
		e.kind = NewDiskPreferred
	case !o.yakt.HasLeader():
		e.kind = KeptOffline
		e.unclean = isUnclean(o.before, o.apache)
	case o.apache.HasLeader():
		e.kind = OtherLeader
		e.unclean = isUnclean(o.before, o.apache)
	case isUnclean(o.before, o.yakt):
		e.kind = EarlierUncleanElection
	default:
		e.kind = KeptOnline
	}
	return e, e.kind != ""
}

// keepsOnlyCopies reports whether only Apache's controller ends a reassignment whose remaining in-sync replicas have lost their disks.
func (rp *replay) keepsOnlyCopies(o outcomes) bool {
	if len(o.yakt.Removing) == 0 || !slices.Equal(o.apache.Replicas, collections.Without(o.yakt.Replicas, o.yakt.Removing...)) {
		return false
	}
	remaining := collections.Without(o.yakt.ISR, o.yakt.Removing...)
	hasDisk := func(id int32) bool { return !oracle.LacksDirectory(rp.before, o.before, id) }
	return len(remaining) > 0 && !slices.ContainsFunc(remaining, hasDisk)
}

// effectOfSameLeader returns the kind of incident in which records may be lost, or a running YAKt uses more than the metadata,
// or "".
func (rp *replay) effectOfSameLeader(o outcomes, settings *plan.Settings) IncidentKind {
	leader := o.apache.Leader
	if !o.apache.HasLeader() || leader == o.before.Leader {
		return ""
	}

	if !isUnclean(o.before, o.apache) {
		b, registered := rp.before.Broker(rp.Broker)
		unannounced := registered && b.Active() && (rp.Kind == Fencing || rp.Kind == Registration)
		if unannounced && o.before.Leader == rp.Broker && plan.HasEnoughSuccessors(&o.before, rp.Broker) {
			return BrokerFailed
		}
		if o.onNewDisk {
			return SameUncleanElection
		}
		return ""
	}

	others := collections.Without(o.apache.Replicas, leader)
	runs := func(id int32) bool {
		b, registered := rp.after.Broker(id)
		return registered && b.Active()
	}
	waitsForAll := slices.Contains(o.before.LastKnownELR, leader) && !oracle.AllowsUnclean(rp.after, settings, o.topic)
	switch {
	case waitsForAll && len(others) > 0:
		return LastLeaderElected
	case slices.ContainsFunc(others, runs): // An unclean election compares only the logs of running brokers.
		return UncleanElection
	}
	return SameUncleanElection
}

// isUnclean reports whether a change elects a leader that is not known to have all acknowledged records.
func isUnclean(before, after image.Partition) bool {
	elected := after.HasLeader() && after.Leader != before.Leader
	return elected && after.RecoveryState == image.Recovering && !before.InISR(after.Leader) && !slices.Contains(before.ELR, after.Leader)
}

// refusals returns the effect of a request that YAKt refuses, if it does.
func (rp *replay) refusals(differences []oracle.Difference) []effect {
	for _, d := range differences {
		if d.Refusal != "" {
			return list(effect{
				kind: Refused, topic: rp.topic(), apache: records.NoLeader, yakt: records.NoLeader, broker: noBroker,
				request: rp.Kind, reason: d.Refusal,
			})
		}
	}
	return nil
}

// topic returns the topic of the operation's first record, or "".
func (rp *replay) topic() string {
	switch r := rp.Records[0].(type) {
	case *records.Topic:
		return r.Name
	case *records.RemoveTopic:
		return rp.topicName(r.TopicID)
	case *records.Partition:
		return rp.topicName(r.TopicID)
	case *records.PartitionChange:
		return rp.topicName(r.TopicID)
	case *records.Config:
		if r.ResourceType == image.ConfigTopic {
			return r.ResourceName
		}
	}
	return ""
}

func (rp *replay) placeOf(id image.PartitionKey) image.Place {
	return image.Place{Topic: rp.topicName(id.Topic), Partition: id.ID}
}

// partitionAt returns a partition. If the image lacks it, the result has neither replicas nor a leader.
func partitionAt(img *image.Image, place image.Place) image.Partition {
	if topic, ok := img.TopicByName(place.Topic); ok {
		if p, ok := topic.Partition(place.Partition); ok {
			return p
		}
	}
	return image.Partition{Leader: records.NoLeader}
}

func isOnline(img *image.Image, place image.Place) bool {
	return partitionAt(img, place).Leader != records.NoLeader
}
