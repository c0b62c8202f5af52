package brokerinfo

// This file stores the sizes of the replicas. A large cluster has a million, and each preview reads them several times. So
// recording or reading one takes few accesses to memory, and none to the image's trees.

import (
	"yakt/controller/image"
	"yakt/records"
)

// topicSizes has the sizes of one topic.
type topicSizes struct {
	id records.UUID
	// topic is from the image of the Sizes.
	topic *image.Topic
	// next has the sizes of the topic that follows in that image. It may be nil.
	next *topicSizes

	// copySizes has for each partition what a new replica has to copy: what its leader holds, or else its largest replica.
	copySizes []int64
	// reports has width places for each partition, in the order of its replicas.
	reports []replicaReport
	// width is the highest number of replicas that a partition of the topic has.
	width int
}

// replicaReport is the place for what a broker says about one of its replicas.
type replicaReport struct {
	// assigned is false in a place that its partition does not need. Otherwise broker and leads are from the metadata.
	assigned bool
	leads    bool
	// reported is false until an answer has filled dirIndex and size.
	reported bool
	// dirIndex is the place of the replica's directory among those of its broker in Sizes.allDirs.
	dirIndex uint8
	broker   int32
	size     int64
}

// newTopicSizes returns empty places for all replicas of a topic.
func newTopicSizes(t *image.Topic) *topicSizes {
	sizes := &topicSizes{id: t.ID, topic: t, copySizes: make([]int64, t.NumPartitions())}
	for _, p := range t.Partitions() {
		sizes.width = max(sizes.width, len(p.Replicas))
	}

	sizes.reports = make([]replicaReport, len(sizes.copySizes)*sizes.width)
	for id, p := range t.Partitions() {
		places := sizes.reportsOf(id)
		for i, broker := range p.Replicas[:min(len(p.Replicas), len(places))] {
			places[i] = replicaReport{assigned: true, broker: broker, leads: broker == p.Leader}
		}
	}
	return sizes
}

// reportsOf returns the places of one partition, or nil if the topic lacks it.
func (t *topicSizes) reportsOf(partition int32) []replicaReport {
	if partition < 0 || int(partition) >= len(t.copySizes) {
		return nil
	}
	first := int(partition) * t.width
	return t.reports[first : first+t.width]
}

// add records the size of a replica. It returns false if the metadata gives the broker no such replica.
func (t *topicSizes) add(partition, broker int32, dirIndex uint8, size int64) (assigned bool) {
	places := t.reportsOf(partition)
	leader := -1
	for i := range places {
		place := &places[i]
		if place.assigned && place.broker == broker {
			place.reported, place.dirIndex, place.size = true, dirIndex, size
			assigned = true
		}
		if place.leads && place.reported {
			leader = i
		}
	}

	// A new replica copies from the leader, so its size counts. The largest replica stands in until it has answered.
	switch {
	case !assigned:
	case leader >= 0:
		t.copySizes[partition] = places[leader].size
	default:
		t.copySizes[partition] = max(t.copySizes[partition], size)
	}
	return assigned
}

// addTopics makes the places for the answers about a collection's topics, in the order in which passes over the image read them.
// It also indexes them by name: brokers list their topics in no order, which makes the image's tree slow.
func (c *collection) addTopics() {
	c.mu.Lock()
	defer c.mu.Unlock()

	s := c.sizes
	topics, count := c.topics()
	s.topics = make(map[records.UUID]*topicSizes, count)
	s.topicsByName = make(map[string]*topicSizes, count)
	var previous *topicSizes
	for t := range topics {
		added := newTopicSizes(t)
		s.topics[t.ID] = added
		s.topicsByName[t.Name] = added
		if previous != nil {
			previous.next = added
		}
		previous = added
	}
}

// topicNamed returns the places for an answer about a topic, and makes them if necessary. It returns nil for an unknown topic.
func (s *Sizes) topicNamed(name string) *topicSizes {
	if s.topicsByName != nil {
		return s.topicsByName[name]
	}

	t, exists := s.image.TopicByName(name)
	if !exists {
		return nil
	}
	if s.topics[t.ID] == nil {
		s.topics[t.ID] = newTopicSizes(t)
	}
	return s.topics[t.ID]
}

// topicOf returns the sizes of a partition's topic. It returns nil if nothing is known of the topic, or if the
// partition was added later.
func (s *Sizes) topicOf(at image.PartitionKey) *topicSizes {
	// A pass over the image asks for the same topic many times, and then for the next.
	topic := s.lastRead.Load()
	if topic == nil || topic.id != at.Topic {
		if topic != nil && topic.next != nil && topic.next.id == at.Topic {
			topic = topic.next
		} else {
			topic = s.topics[at.Topic]
		}
		s.lastRead.Store(topic)
	}

	if topic == nil || int(at.ID) >= len(topic.copySizes) {
		return nil
	}
	return topic
}
