package image

// This file lists the topics of each broker. With hundreds of brokers and many small topics, each fencing would
// otherwise read the whole cluster to find a few hundred partitions.
//
// A list may have a topic twice, and topics that the broker has left. So a change only adds to a list, which is cheap,
// and a list is written anew once it has grown too long.

import (
	"slices"

	"yakt/controller/image/internal/cow"
	"yakt/records"
)

const (
	// spareEntries is how many entries a list may have beyond twice the broker's partitions.
	spareEntries = 64
	// fullScanShare says that a scan reads all topics if a broker's list has more than this share, as 1 in so many.
	// Looking them up one by one would then take longer.
	fullScanShare = 8
	// namesPerNode makes a node of a list 256 bytes large. With a node for each name, the lists would have more objects
	// than the topics, and the garbage collector would have to visit them one after another.
	namesPerNode = 14
)

// topicList is a linked list of names, so images share all but its first node. nil is the empty list.
type topicList struct {
	// owner marks the edit that has created this node. Only that one may add names to it, see package cow.
	owner *cow.Owner
	// names is filled from its beginning. Only the first node of a list has room left.
	names [namesPerNode]string
	next  *topicList
	// length counts the names of this node and of all after it.
	length int
}

func (l *topicList) len() int {
	if l == nil {
		return 0
	}
	return l.length
}

// own returns the names in the list's first node.
func (l *topicList) own() []string {
	if l == nil {
		return nil
	}
	return l.names[:l.length-l.next.len()]
}

// with returns the list with one more name. The partitions of a new topic follow each other, so it is enough to compare
// with the newest name.
func (l *topicList) with(o *cow.Owner, name string) *topicList {
	own := l.own()
	switch {
	case len(own) > 0 && own[len(own)-1] == name:
		return l
	case l == nil || len(own) == namesPerNode:
		l = &topicList{owner: o, next: l, length: l.len()}
	case l.owner != o:
		l = &topicList{owner: o, names: l.names, next: l.next, length: l.length}
	}

	l.names[len(l.own())] = name
	l.length++
	return l
}

// sorted returns each name once, in order.
func (l *topicList) sorted() []string {
	names := make([]string, 0, l.len())
	for ; l != nil; l = l.next {
		names = append(names, l.own()...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// listTopic adds a topic to the lists of the brokers that one of its partitions names. The partition is stored and
// counted already. The brokers of listed have the topic, as they had a replica of the partition before.
//
// A log can name a leader, or a member of the ISR or ELR, that is no replica. Scans must find those too.
func (all *topics) listTopic(o *cow.Owner, name string, p *partition, listed *idList) {
	add := func(brokers ...int32) {
		for _, broker := range brokers {
			if broker != records.NoLeader && !listed.has(broker) {
				all.listFor(o, broker, name)
			}
		}
	}

	if p.replicas != listed {
		add(p.replicas.all()...)
		listed = p.replicas
	}
	add(p.leader)
	add(p.isr.all()...)
	if p.extras != nil {
		add(p.extras.elr.all()...)
		add(p.extras.lastKnownELR.all()...)
	}
}

// listFor adds a topic to the list of a broker. It drops the needless entries if there are too many, so that creating
// and deleting topics for years takes no more memory.
func (all *topics) listFor(o *cow.Owner, broker int32, name string) {
	load := all.counts.writableLoad(o, broker)
	load.topics = load.topics.with(o, name)

	mostNeeded := int(load.replicas) + int(load.dependent)
	if load.topics.len() <= 2*mostNeeded+spareEntries {
		return
	}

	lacksBroker := func(_ int32, p *partition) bool { return !p.replicas.has(broker) && !p.dependsOn(broker) }
	var needed *topicList
	for _, name := range load.topics.sorted() {
		if t, exists := all.table.named(name); exists && !t.each(lacksBroker) {
			needed = needed.with(o, name)
		}
	}
	load.topics = needed
}

// dropUnneededList frees the list of a broker that no partition names. A retired broker gets no further entry, so listFor
// would never do that.
func (all *topics) dropUnneededList(o *cow.Owner, broker int32) {
	load := all.counts.loadOf(broker)
	if load.topics != nil && load.replicas == 0 && load.dependent == 0 {
		all.counts.writableLoad(o, broker).topics = nil
	}
}

// scanOfBroker calls yield by name for the topics from a name on, until it returns false. It may leave out those in
// which no partition names the broker. For records.NoLeader it leaves out none.
func (all *topics) scanOfBroker(broker int32, from string, yield func(name string, t *Topic) bool) {
	list := all.counts.loadOf(broker).topics
	if broker == records.NoLeader || list.len() > all.table.len()/fullScanShare {
		all.table.scanFrom(from, yield)
		return
	}

	names := list.sorted()
	first, _ := slices.BinarySearch(names, from)
	for _, name := range names[first:] {
		if t, exists := all.table.named(name); exists && !yield(name, t) {
			return
		}
	}
}
