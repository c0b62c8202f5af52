package health

// This file has the value that all checks work on, and the simple questions that they ask about the quorum.

import (
	"iter"
	"maps"
	"slices"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

// cluster joins the metadata image with the facts that the controllers have reported. It is made for one answer, and
// only one goroutine may use it.
type cluster struct {
	img *image.Image
	// facts is the caller's input, with the leader, the offset and the staleness as newCluster has corrected them.
	facts Facts
	// sight says which topics the answer may name.
	sight Sight
	// active is the leader's report on itself and on the brokers. It is the zero value if there is none.
	active Node
	// recoveries has the elections in that report that go by the replicas' logs.
	recoveries recoveryIndex
	// restore is the latest loss of metadata, or nil if no partition is in doubt.
	restore *image.Restore
	// loss says which brokers may follow the log since the latest loss of metadata. It is nil if there was none.
	loss *image.Loss
	// racks is nil unless the cluster has several racks.
	racks report.Racks
	// marginOf returns the in-sync replicas of a partition that are on usable brokers, and how many it needs. The
	// list is only valid until the next call.
	marginOf func(*image.Topic, *image.Partition) report.Margin
	// stopMarginOf is marginOf without the replicas that may be on a failed disk. Such a doubt raises no alarm, but no stop
	// may rely on those replicas.
	stopMarginOf func(*image.Topic, *image.Partition) report.Margin

	// classifyBrokers fills the following fields before any check runs.

	// lostMetadata has the brokers that know records which the controllers lack, with the evidence.
	lostMetadata map[int32]string
	// hosts has what the scan asks about the broker of each replica.
	hosts brokerTable[replicaHost]
	// brokerConditions says for each registered broker whether it serves, or why it does not.
	brokerConditions map[int32]report.Condition
	// unusableBrokers has the brokers that are known not to serve.
	unusableBrokers map[int32]bool
	// laggingBrokers has the unfenced brokers that lack current metadata.
	laggingBrokers []int32
	// hasUnknownBroker says that there is no evidence either way for at least one broker.
	hasUnknownBroker bool
	// sharedAddresses has the brokers that advertise the address of another node, with that address.
	sharedAddresses map[int32]string

	// logins has the results of classifyLogins, which also runs before any check.
	logins loginFindings

	// scan fills the following fields, so they only cover the partitions that it was given.

	// scanned iterates over the partitions that the answer is about. Without a scan, those are all partitions.
	scanned partitionIterator
	// scansAll says that the scan is that of scanAll.
	scansAll bool
	// lostDirs has for each broker the failed log directories in which it has replicas.
	lostDirs map[int32][]records.UUID
	// accessWaits has the topics whose elections could wait for access to their logs. Only scanAll fills it.
	accessWaits accessWaits

	// The following fields are caches, which are filled on demand.

	// lastTopic is the topic that visible was last asked about, and lastTopicVisible was the answer.
	lastTopic        *image.Topic
	lastTopicVisible bool
	// overdue says for reassignments whether they have taken too long. It is nil until isOverdue needs it.
	overdue map[events.PartitionID]bool
	// leadersWithFollowers has the answers of hasInSyncFollower, by broker.
	leadersWithFollowers map[int32]bool
	// droppedByLeader has the answers of droppedFollowers.
	droppedByLeader map[int32][]int32
	// missedOnlyBy has the answers of followersMissedOnlyBy. It is nil until that is called.
	missedOnlyBy map[int32][]int32
	// stopObjection has the result of objectionToStopOfStalled. It is nil until that is called.
	stopObjection *string
	// throttledTopics has the results of throttledTopicOf that are not nil.
	throttledTopics map[*image.Topic]*throttledTopic
	// losses has the result of possibleLosses. It is nil until that is called.
	losses []events.Event
	// copies has the result of findLastCopies. It is nil until that is called.
	copies *lastCopies
	// absentReplicas has the results of absentReplicasOf. It is nil until that is called.
	absentReplicas *brokerTable[absentReplicas]
	// outOfSyncPairs has the result of outOfSyncFollowers. It is nil until that is called.
	outOfSyncPairs map[followerOfLeader]bool
}

// replicaHost is a broker as the scan sees it. The zero value stands for one that is not registered.
type replicaHost struct {
	registration *image.Broker
	// serves says that there is evidence of its work. usable is also set if there is none either way.
	serves, usable bool
	// lifeless says that it is fenced, silent or has crashed.
	lifeless bool
	// cutOff says that it only seems so, because it cannot reach the active controller.
	cutOff bool
	// hasNewDirectory says that it has started replicas again in another log directory.
	hasNewDirectory bool
	// reportsFailedDir says that its heartbeats name a failed log directory.
	reportsFailedDir bool
	// stalled says that it keeps its session, but has stopped working.
	stalled bool
	// isolated says that LEADER_ISOLATED names it. Only Explain finds that out; see findIsolatedLeaders.
	isolated bool
	// action is what it needs in order to serve.
	action Action
	// hasFollower says that the scan has met a partition which it leads, and whose ISR has a follower.
	hasFollower bool
}

// partitionIterator calls a function for some partitions, as image.Image.EachPartition does for all of them.
type partitionIterator func(yield func(*image.Topic, int32, *image.Partition) bool)

// newCluster prepares one answer. It decides whether there is a leader, and which brokers serve.
func newCluster(img *image.Image, facts Facts, sight Sight) *cluster {
	c := &cluster{
		img:                  img,
		facts:                facts,
		sight:                sight,
		racks:                report.RacksOf(img),
		scanned:              img.EachPartition,
		lostDirs:             map[int32][]records.UUID{},
		droppedByLeader:      map[int32][]int32{},
		leadersWithFollowers: map[int32]bool{},
		throttledTopics:      map[*image.Topic]*throttledTopic{},
	}
	c.facts.Offset = img.EndOffset()
	c.restore = img.Restore()
	c.loss = img.Loss()

	// A leader that has lost its majority may not have noticed that yet, but it can commit nothing.
	reachable := c.countVoters(func(m Member) bool { return m.Reachable || m.isUnknown() })
	if reachable < majority(c.numVoters()) && !facts.Led {
		c.facts.LeaderID = -1
	}
	if !c.hasLeader() {
		c.facts.Stale = true
	}
	for _, m := range facts.Members {
		if m.ID == c.facts.LeaderID && m.Node != nil {
			c.active = *m.Node
			c.recoveries = indexRecoveries(m.Node.Recoveries)
		}
	}

	c.classifyBrokers()
	c.classifyLogins()
	c.findCutOffBrokers()
	c.marginOf = report.BrokerFaults{Gone: c.unusableBrokers, StaticMinISR: c.staticMinISR}.Margins(img)
	c.stopMarginOf = c.brokerFaults().Margins(img)
	return c
}

// hasLeader reports whether the controllers have a leader with a majority.
func (c *cluster) hasLeader() bool { return c.facts.LeaderID >= 0 }

// visible reports whether the caller may see a topic. It remembers the last answer, so a scan checks the permission
// once for each topic, and not for each partition.
func (c *cluster) visible(topic *image.Topic) bool {
	if topic != c.lastTopic {
		c.lastTopicVisible = c.sight.Topic(topic.Name)
		c.lastTopic = topic
	}
	return c.lastTopicVisible
}

// member returns the member of the quorum with an id, or the zero value if there is none.
func (c *cluster) member(id int32) Member {
	i := slices.IndexFunc(c.facts.Members, func(m Member) bool { return m.ID == id })
	if i < 0 {
		return Member{}
	}
	return c.facts.Members[i]
}

// reports yields the id of each member that has reported on itself, with its report.
func (c *cluster) reports() iter.Seq2[int32, *Node] {
	return func(yield func(int32, *Node) bool) {
		for _, m := range c.facts.Members {
			if m.Node == nil {
				continue
			}
			if !yield(m.ID, m.Node) {
				return
			}
		}
	}
}

// countVoters returns the number of voters that meet a condition.
func (c *cluster) countVoters(condition func(Member) bool) int {
	n := 0
	for _, m := range c.facts.Members {
		if m.votes() && condition(m) {
			n++
		}
	}
	return n
}

// numVoters returns the number of all voters, whether they serve or not.
func (c *cluster) numVoters() int {
	return c.countVoters(func(Member) bool { return true })
}

// spareControllers returns by how many the voters that serve exceed a majority.
func (c *cluster) spareControllers() int {
	return c.countVoters(c.controllerServes) - majority(c.numVoters())
}

// majority returns how many of some voters are needed to elect a leader, or to commit a change.
func majority(voters int) int { return voters/2 + 1 }

// brokerTable has a value for each of some brokers. A scan looks brokers up several times for each replica, and with
// maps alone that would be most of its work. The zero value is empty.
type brokerTable[T any] struct {
	all map[int32]*T
	// recent has a slot for each value of the lowest byte of an id, with the broker that has used it last.
	recent [256]struct {
		broker int32
		value  *T
	}
}

// at returns the value of a broker, which the caller may change. It adds the zero value if the broker has none.
func (t *brokerTable[T]) at(broker int32) *T {
	slot := &t.recent[byte(broker)]
	if slot.broker == broker && slot.value != nil {
		return slot.value
	}

	if t.all == nil {
		t.all = map[int32]*T{}
	}
	slot.broker = broker
	slot.value = t.all[broker]
	if slot.value == nil {
		slot.value = new(T)
		t.all[broker] = slot.value
	}
	return slot.value
}

// ids returns the brokers that have a value, in order.
func (t *brokerTable[T]) ids() []int32 { return slices.Sorted(maps.Keys(t.all)) }
