package image

// This file lets a scan for one broker's partitions pass over most topics without reading them. With hundreds of
// brokers and small topics, the fencing of each broker would otherwise read the whole cluster.

// brokerFilterWords gives a filter 256 bits. Brokers have consecutive ids as a rule, so up to 256 share no bit.
const brokerFilterWords = 4

// brokerFilter is a Bloom filter of broker ids, with one bit for each. It can only rule a broker out. It never loses a
// bit, so a broker that has left a topic costs a needless look, until the image is next read from a checkpoint.
type brokerFilter [brokerFilterWords]uint64

// filterBit returns the place of a broker in a filter.
func filterBit(broker int32) (word uint32, bit uint64) {
	return uint32(broker) / 64 % brokerFilterWords, idBit(broker)
}

// mayHave returns false if no partition has ever named the broker.
func (f *brokerFilter) mayHave(broker int32) bool {
	word, bit := filterBit(broker)
	return f[word]&bit != 0
}

func (f *brokerFilter) add(broker int32) {
	word, bit := filterBit(broker)
	f[word] |= bit
}

func (f *brokerFilter) addAll(brokers *idList) {
	for _, id := range brokers.all() {
		f.add(id)
	}
}

// addPartition adds the replicas of a partition, and each broker for which partition.dependsOn is true. That includes
// records.NoLeader. A log can name brokers in an ISR that are no replicas, so the replicas alone are not enough.
func (f *brokerFilter) addPartition(p *partition) {
	f.add(p.leader)
	f.addAll(p.replicas)
	f.addAll(p.isr)
	if p.extras != nil {
		f.addAll(p.extras.elr)
		f.addAll(p.extras.lastKnownELR)
	}
}
