package plan

// This file enforces the operator's policies that limit new partitions: the lowest replication factor, and the most
// partitions of a topic, of a broker and of the cluster. cluster_policies.go stores them.
//
// The topics that brokers create for themselves are exempt. No limit refuses them, and they count against none.

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
	"yakt/records/collections"
	"yakt/records/text/printed"
	"yakt/records/text/shell"
)

// brokersOwnTopics are the topics that brokers create for themselves. No limit applies to them: without
// them no group or transaction starts, and a broker with tiered storage shuts down.
var brokersOwnTopics = append(image.InternalTopics(), image.RemoteLogTopic)

// partitionLimits checks the new partitions of one request against the policies. Nil allows everything, and the methods
// that plans call accept nil. A limit of 0 is off.
type partitionLimits struct {
	// image is the cluster before the request.
	image *image.Image
	// seesCluster says that the caller may describe the cluster, and so may learn how many partitions it has.
	seesCluster bool

	// minFactor is the lowest replication factor of a new partition.
	minFactor int
	// maxPerTopic limits the partitions of a topic.
	maxPerTopic int
	// maxPerBroker limits the replicas on a broker.
	maxPerBroker int
	// maxInCluster limits the partitions of all topics together.
	maxInCluster int

	// added counts the new partitions of this request that have passed so far. It counts their replicas only if
	// maxPerBroker is on.
	added partitionTally
	// exempt caches the result of exemptTally. It is nil until a limit is near.
	exempt *partitionTally
}

// partitionTally counts some partitions, and their replicas on each broker.
type partitionTally struct {
	partitions int
	// replicas has the counts by broker id. It is nil until there is one.
	replicas map[int32]int
}

// addReplicas counts one replica on each of some brokers.
func (t *partitionTally) addReplicas(brokers ...int32) {
	for _, id := range brokers {
		collections.Put(&t.replicas, id, t.replicas[id]+1)
	}
}

// newPartitionLimits returns the limits for one request. It returns nil if no policy sets any.
func (v *View) newPartitionLimits() *partitionLimits {
	isSet := func(limit goals.Policy) bool { return limit.In(v.Image) > 0 }
	if !slices.ContainsFunc([]goals.Policy{goals.MinFactor, goals.MaxPerTopic, goals.MaxPerBroker, goals.MaxPartitions}, isSet) {
		return nil
	}
	return &partitionLimits{
		image:        v.Image,
		seesCluster:  v.allowed(access.Describe, access.Cluster),
		minFactor:    int(goals.MinFactor.In(v.Image)),
		maxPerTopic:  int(goals.MaxPerTopic.In(v.Image)),
		maxPerBroker: int(goals.MaxPerBroker.In(v.Image)),
		maxInCluster: int(goals.MaxPartitions.In(v.Image)),
	}
}

// forTopic returns the limits that apply to a topic: these, or nil if the topic is exempt.
func (l *partitionLimits) forTopic(topic string) *partitionLimits {
	if image.BrokersOwnTopic(topic) {
		return nil
	}
	return l
}

// exemptTally counts the partitions of the exempt topics, which the image's own counts include. The first call reads
// all those partitions, so callers first test whether a limit would be exceeded with them.
func (l *partitionLimits) exemptTally() *partitionTally {
	if l.exempt != nil {
		return l.exempt
	}

	l.exempt = new(partitionTally)
	for _, name := range brokersOwnTopics {
		topic, exists := l.image.TopicByName(name)
		if !exists {
			continue
		}
		for _, partition := range topic.Partitions() {
			l.exempt.partitions++
			l.exempt.addReplicas(partition.Replicas...)
		}
	}
	return l.exempt
}

// limitsBrokers reports whether the replicas on a broker are limited.
func (l *partitionLimits) limitsBrokers() bool { return l != nil && l.maxPerBroker > 0 }

// replicasOn returns the replicas that a broker has with this request so far, including those of exempt topics.
func (l *partitionLimits) replicasOn(broker int32) int {
	existing, _ := l.image.NumReplicas(broker)
	return existing + l.added.replicas[broker]
}

// exceeds reports whether a broker would have too many replicas with some more.
func (l *partitionLimits) exceeds(broker int32, more int) bool {
	if !l.limitsBrokers() {
		return false
	}

	fitsEvenWithExempt := l.replicasOn(broker)+more <= l.maxPerBroker
	if fitsEvenWithExempt {
		return false
	}
	return more > l.room(broker)
}

// room returns the number of replicas that a broker may still get. It is never negative.
func (l *partitionLimits) room(broker int32) int {
	if !l.limitsBrokers() {
		return math.MaxInt32
	}

	counted := l.replicasOn(broker) - l.exemptTally().replicas[broker]
	return max(l.maxPerBroker-counted, 0)
}

// check refuses the new partitions of a topic if they violate a policy. There must be at least one. existing is the
// number of partitions that the topic has already.
func (l *partitionLimits) check(topic string, existing int, partitions []*records.Partition) *Refusal {
	if l == nil {
		return nil
	}

	factor := len(partitions[0].Replicas)
	if factor < l.minFactor {
		return l.factorTooLow(topic, existing, factor)
	}

	inTopic := existing + len(partitions)
	if l.maxPerTopic > 0 && inTopic > l.maxPerTopic {
		return limitViolation(goals.MaxPerTopic, l.maxPerTopic, "topic %s would have %d partitions; ask for fewer.",
			topic, inTopic)
	}

	if refused := l.checkClusterSize(len(partitions)); refused != nil {
		return refused
	}
	return l.checkBrokerSizes(partitions)
}

// factorTooLow returns the refusal for partitions with too few replicas. Additional partitions of a topic get the factor
// of its first one, so then the topic itself needs more replicas first.
func (l *partitionLimits) factorTooLow(topic string, existing, factor int) *Refusal {
	if existing > 0 {
		requiredFactor := goals.MinFactor.Text(int64(l.minFactor))
		remedy := shell.Command("replicas", []string{topic, requiredFactor}, "--yes", "--wait")
		return limitViolation(goals.MinFactor, l.minFactor, "the partitions of topic %s have %s; first run `%s`.",
			topic, printed.Amount(factor, "replica"), remedy)
	}
	return limitViolation(goals.MinFactor, l.minFactor, "topic %s would have %s; ask for a higher replication factor, "+
		"or raise default.replication.factor on the controllers, and for an automatically created topic also on the brokers.",
		topic, printed.Amount(factor, "replica"))
}

// checkClusterSize refuses some more partitions if the cluster would have too many with them.
func (l *partitionLimits) checkClusterSize(more int) *Refusal {
	withExempt := l.image.NumPartitions() + l.added.partitions + more
	if l.maxInCluster == 0 || withExempt <= l.maxInCluster {
		return nil
	}

	counted := withExempt - l.exemptTally().partitions
	if counted <= l.maxInCluster {
		return nil
	}

	partitions := "more partitions"
	if l.seesCluster {
		partitions = printed.Amount(counted, "partition")
	}
	return limitViolation(goals.MaxPartitions, l.maxInCluster, "the cluster would have %s; "+
		"delete topics, or ask an administrator to raise the limit.", partitions)
}

// checkBrokerSizes refuses new partitions if a broker would have too many replicas with them.
func (l *partitionLimits) checkBrokerSizes(partitions []*records.Partition) *Refusal {
	if !l.limitsBrokers() {
		return nil
	}

	var tally partitionTally
	for _, partition := range partitions {
		for _, id := range partition.Replicas {
			// Most brokers have room even for a replica of every partition. That spares nearly all counting.
			if !l.exceeds(id, len(partitions)) {
				continue
			}

			tally.addReplicas(id)
			if l.exceeds(id, tally.replicas[id]) {
				return limitViolation(goals.MaxPerBroker, l.maxPerBroker, "broker %d would exceed that number of replicas; "+
					"ask for fewer partitions, or add a broker.", id)
			}
		}
	}
	return nil
}

// limitViolation returns a refusal that names a policy and its value. The format continues that sentence after "but".
func limitViolation(policy goals.Policy, limit int, format string, args ...any) *Refusal {
	allArgs := append([]any{policy, limit}, args...)
	return refuse(kerr.PolicyViolation, "The policy %s is %d, but "+format, allArgs...)
}

// count notes partitions that the request creates, so that they count against its later topics.
func (l *partitionLimits) count(partitions []*records.Partition) {
	if l == nil {
		return
	}

	l.added.partitions += len(partitions)
	if l.limitsBrokers() {
		for _, partition := range partitions {
			l.added.addReplicas(partition.Replicas...)
		}
	}
}
