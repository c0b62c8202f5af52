package health

// This file spares the scan of a whole cluster most of its work. Many partitions have the same replicas in the same
// roles, so one of them is judged for all.

import (
	"yakt/controller/image"
	"yakt/httpapi/health/guarantee"
)

// Few partitions are alike in a cluster with hundreds of brokers, or many disks in each. These limit what the search loses then.
const (
	maxCohorts = 1 << 16
	// Beyond trialCohorts, each partition that has joined a cohort allows cohortsPerJoin further ones.
	trialCohorts   = 4096
	cohortsPerJoin = 8
)

// cohort stands for partitions that no check can tell apart.
type cohort struct {
	// topic and id name the first of them.
	topic *image.Topic
	id    int32
	size  int32
	// rank is the place of their state in AllStates.
	rank int
	// confined says that their replicas are all in one rack.
	confined bool
	// placement is what each of them adds to the verdict on its topic.
	placement guarantee.Placement
}

// scanAll gives the result of a scan of all partitions. It takes those beyond limit cohorts one by one.
func (c *cluster) scanAll(limit int) *scanResult {
	result := &scanResult{guarantee: guaranteeCensus{sight: c.sight}}
	topics := guarantee.NewScan(guarantee.NewJudge(c.img, GuaranteeFacts(c.facts)), func(topic *image.Topic, answer guarantee.Answer) {
		result.guarantee.add(topic, answer)
		c.accessWaits.add(topic.Name, &answer, c.sight)
	})
	cohorts, rest := c.findCohorts(limit, topics)
	c.scansAll = true

	var first image.Partition
	for _, alike := range cohorts {
		first, _ = alike.topic.Partition(alike.id)
		c.addToScan(result, alike.topic, alike.id, &first, int(alike.size))
	}
	if rest != nil {
		c.img.EachPartitionFrom(*rest, func(topic *image.Topic, id int32, stored *image.Partition) bool {
			c.addToScan(result, topic, id, stored, 1)
			topics.Enter(topic)
			topics.Add(topics.PlacementOf(stored))
			return true
		})
	}
	topics.End()

	for i := range result.groups {
		c.clearLeaders(&result.groups[i].remedy)
	}
	c.clearLeaders(&result.nextFailure.remedy)
	c.explainListed(&result.groups)
	return result
}

// findCohorts returns at most limit cohorts, in the order of their first partitions. rest is where the partitions begin that
// they do not cover, or nil. It also adds each partition before rest to topics.
func (c *cluster) findCohorts(limit int, topics *guarantee.Scan) (cohorts []cohort, rest *image.Place) {
	// A partition is a cohort by itself if the report lists it, if the facts say something about its election, or if a
	// throttle may be the cause of its state.
	var numVisible [len(AllStates)]int
	numConfined := 0
	standsAlone := func(topic *image.Topic, id int32, like *cohort) bool {
		_, hasRecovery := c.recoveries.listed[image.PartitionKey{Topic: topic.ID, ID: id}]
		mayBeThrottled := AllStates[like.rank] != Well && c.throttledTopicOf(topic) != nil
		listHasRoom := numVisible[like.rank] < MaxListed || (like.confined && numConfined < MaxListed)
		return hasRecovery || mayBeThrottled || (listHasRoom && c.visible(topic))
	}

	index := cohortIndex{topics: topics, byMinISR: map[string]map[image.Shape]int{}}
	joins := 0
	var stored image.Partition
	c.img.EachShape(func(topic *image.Topic, id int32, shape image.Shape) bool {
		positions := index.of(topic)
		if i, known := positions[shape]; known && !standsAlone(topic, id, &cohorts[i]) {
			cohorts[i].size++
			joins++
			topics.Add(cohorts[i].placement)
			return true
		}
		if len(cohorts) >= min(limit, trialCohorts+joins*cohortsPerJoin) {
			rest = &image.Place{Topic: topic.Name, Partition: id}
			return false
		}

		stored, _ = topic.Partition(id)
		rank := c.classify(topic, id, &stored).state.rank()
		added := cohort{topic: topic, id: id, size: 1, rank: rank, confined: c.confiningRack(&stored) != ""}
		added.placement = topics.PlacementOf(&stored)
		topics.Add(added.placement)

		// Each reassignment has its own age.
		if !standsAlone(topic, id, &added) && !stored.Reassigning() {
			positions[shape] = len(cohorts)
		}
		cohorts = append(cohorts, added)

		if numVisible[rank] < MaxListed && c.visible(topic) {
			numVisible[rank]++
		}
		if added.confined && numConfined < MaxListed && c.visible(topic) {
			numConfined++
		}
		return true
	})
	return cohorts, rest
}

// cohortIndex has the positions of the cohorts that further partitions may join.
type cohortIndex struct {
	// topics reads the configs of each topic, once for both purposes. The method of makes its argument the current topic there.
	topics *guarantee.Scan
	// byMinISR keeps topics apart by their min.insync.replicas, the only config of theirs on which a state depends.
	byMinISR map[string]map[image.Shape]int
	// lastTopic and lastPositions are the argument and the result of the previous call of the method of.
	lastTopic     *image.Topic
	lastPositions map[image.Shape]int
}

// of returns the positions for the partitions of a topic. The caller may add to them.
func (x *cohortIndex) of(topic *image.Topic) map[image.Shape]int {
	if topic != x.lastTopic {
		minISR := x.topics.Enter(topic).MinISR
		if x.byMinISR[minISR] == nil {
			x.byMinISR[minISR] = map[image.Shape]int{}
		}
		x.lastTopic = topic
		x.lastPositions = x.byMinISR[minISR]
	}
	return x.lastPositions
}
