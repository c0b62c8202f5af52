package image

// Shape stands for the leader and all lists of a partition. Partitions with equal shapes differ only in their epochs and
// their recovery state. The reverse is usual but not certain, because shapes compare the addresses of shared lists.
type Shape struct {
	replicas, isr *idList
	dirs          *dirList
	extras        extras
	leader        int32
}

// EachShape is EachPartition for a caller that treats partitions of one shape alike. It is quicker, because it reads no list.
func (i *Image) EachShape(yield func(t *Topic, id int32, shape Shape) bool) {
	i.topics.table.scan(func(_ string, t *Topic) bool {
		return t.each(func(id int32, p *partition) bool {
			return yield(t, id, Shape{replicas: p.replicas, isr: p.isr, dirs: p.dirs, extras: p.getExtras(), leader: p.leader})
		})
	})
}
