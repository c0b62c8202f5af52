package brokerinfo

// This file turns a collection of sizes into the figures that people see. The balancer estimates what it does not know. A
// summary never does: a size is either reported, or unknown.

import (
	"context"
	"fmt"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/scheduler"
	"yakt/controller/report"
	"yakt/records"
)

const (
	// readerWait is how long after the start of a request to a broker people wait for its answer. The request goes on, so
	// a late answer serves later readers.
	readerWait = 3 * time.Second
	// summaryMaxAge is the age from which on a reader causes a new collection.
	summaryMaxAge = 10 * time.Second
	// incompleteMaxAge replaces it for the reader of one topic that lacks a size, such as that of a replica being created.
	incompleteMaxAge = time.Second

	// deletionTime is how long a serving broker may take to remove the logs of a deleted topic.
	deletionTime = 5 * time.Second
	// observeInterval is the least time between two images that Observe keeps.
	observeInterval = time.Second
)

var noAnswerInTime = fmt.Sprintf("it has not answered within %v", readerWait)

// Summary returns recent sizes, and collects them if necessary. It waits at most readerWait for each collection. If topic
// is not nil, the sizes are from after its creation, and may count only its replicas. It ignores q.MaxAge and q.Wait.
func (c *Collector) Summary(ctx context.Context, q SizesQuery, topic *image.Topic) *report.Sizes {
	brokers := c.brokersToAsk(q)
	if len(brokers) == 0 {
		return new(report.Sizes)
	}
	if topic != nil {
		if sizes := c.summaryOfTopic(ctx, q, topic.ID); sizes != nil {
			return sizes
		}
	}
	if latest := c.latestCollection(); latest != nil && latest.suits(q.Now, brokers, topic) {
		return latest.summary()
	}

	var running *collection
	for range maxCollections {
		running = c.joinCollection(q, brokers)
		ended := awaitUntil(ctx, running.done, running.readersWaitUntil)
		if !ended || running.suits(q.Now, brokers, topic) {
			break
		}
	}
	return running.summary()
}

// awaitUntil waits until done is closed, and reports whether it is. It gives up at a deadline, or when ctx ends.
func awaitUntil(ctx context.Context, done <-chan struct{}, deadline time.Time) bool {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	select {
	case <-done:
	case <-ctx.Done():
	}
	return scheduler.IsClosed(done)
}

// latestCollection returns the last collection that has ended, or nil.
func (c *Collector) latestCollection() *collection {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.latest
}

// joinCollection returns the running collection. It starts one if there is none.
func (c *Collector) joinCollection(q SizesQuery, brokers []int32) *collection {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.collecting != nil {
		return c.collecting
	}
	return c.startCollection(q.Image, q.Now, brokers)
}

// suits reports whether a collection that has ended is good enough for a reader. topic may be nil.
func (c *collection) suits(now time.Time, brokers []int32, topic *image.Topic) bool {
	if !c.satisfies(now, summaryMaxAge, brokers) {
		return false
	}
	if topic == nil {
		return true
	}

	sizes := c.summary().Topics[topic.ID]
	if len(sizes.Partitions) < topic.NumPartitions() {
		return false
	}
	return sizes.Total.AllReplicas != report.UnknownBytes || c.satisfies(now, incompleteMaxAge, brokers)
}

// summary returns the figures of the answers so far. Callers get the same pointer until another broker answers.
func (c *collection) summary() *report.Sizes {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.summarized != nil {
		return c.summarized
	}

	s := c.sizes
	summary := &report.Sizes{CollectedAt: s.collectedAt, Brokers: map[int32]int64{}, Failures: map[int32]string{}}
	for _, broker := range s.asked {
		switch {
		case s.failures[broker] != nil:
			summary.Failures[broker] = s.failures[broker].Error()
		case !c.answered[broker]:
			summary.Failures[broker] = noAnswerInTime
		case s.lacksDirs[broker]:
			summary.Failures[broker] = "one of its log directories is offline"
		default:
			summary.Brokers[broker] = s.bytesHeldBy(broker)
		}
	}
	summary.Topics = c.summarizeTopics()
	summary.LogDirs, summary.Paths = s.summarizeLogDirs()
	summary.Replica = c.replica

	c.summarized = summary
	return summary
}

// replica is report.Sizes.Replica. A table of all replicas would cost each summary more than its few readers of one topic need.
func (c *collection) replica(at image.PartitionKey, broker int32) (_ report.Replica, reported bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	answer, reported := c.sizes.report(at, broker)
	return report.Replica{Path: c.sizes.PathOf(at, broker), Bytes: answer.size}, reported
}

// summarizeLogDirs returns the fields LogDirs and Paths of report.Sizes.
func (s *Sizes) summarizeLogDirs() (logDirs map[int32][]report.LogDir, paths map[records.UUID]string) {
	logDirs, paths = map[int32][]report.LogDir{}, map[records.UUID]string{}
	for b := range s.image.Brokers() {
		for _, d := range s.Directories(b.ID) {
			dir := report.LogDir{
				Path: d.Path, ID: d.ID, Failed: d.Failed, Cordoned: d.Cordoned,
				LogBytes: d.Held, NumReplicas: d.NumReplicas, NumFutureReplicas: len(d.Futures),
			}
			if d.HasSize() {
				dir.TotalBytes, dir.FreeBytes, dir.Percent = d.Total, d.Free, max(d.Percent(), 0)
			}
			logDirs[b.ID] = append(logDirs[b.ID], dir)
		}
		for _, d := range s.LastKnownDirectories(b.ID) {
			if d.ID != records.ZeroUUID {
				paths[d.ID] = d.Path
			}
		}
	}
	return logDirs, paths
}

// bytesHeldBy returns the bytes of all replicas that a broker has listed.
func (s *Sizes) bytesHeldBy(broker int32) (bytes int64) {
	for _, dir := range s.allDirs[broker] {
		bytes = addBytes(bytes, dir.Held)
	}
	return bytes
}

// addBytes returns the sum of two sizes, which is unknown if either is.
func addBytes(a, b int64) int64 {
	if a == report.UnknownBytes || b == report.UnknownBytes {
		return report.UnknownBytes
	}
	return min(a+b, maxBytes)
}

// summarizeTopics returns the sizes of the collection's topics.
func (c *collection) summarizeTopics() map[records.UUID]report.TopicSizes {
	topics, count := c.topics()
	all := make(map[records.UUID]report.TopicSizes, count)
	for t := range topics {
		all[t.ID] = c.summarizeTopic(t)
	}
	return all
}

// summarizeTopic returns the sizes of a topic of the collection's image.
func (c *collection) summarizeTopic(t *image.Topic) report.TopicSizes {
	recreated := wasJustRecreated(t, c.recentImages)
	topic := report.TopicSizes{Name: t.Name, Partitions: make([]report.Size, t.NumPartitions())}
	for id, p := range t.Partitions() {
		size := c.sizes.summarizePartition(image.PartitionKey{Topic: t.ID, ID: id}, &p, recreated)
		topic.Partitions[id] = size
		topic.Total.OneCopy = addBytes(topic.Total.OneCopy, size.OneCopy)
		topic.Total.AllReplicas = addBytes(topic.Total.AllReplicas, size.AllReplicas)
	}
	return topic
}

// summarizePartition returns the size of a partition. recreated says that its topic has just replaced one of the same name.
func (s *Sizes) summarizePartition(at image.PartitionKey, p *image.Partition, recreated bool) report.Size {
	size := report.Size{OneCopy: report.UnknownBytes}
	ofLeader := int64(report.UnknownBytes)
	for _, broker := range p.Replicas {
		replica, reported := s.report(at, broker)

		// DescribeLogDirs names topics without their ids. A broker that has yet to apply the deletion reports the old log.
		mayBeOldLog := recreated && replica.size > 0
		if !reported || mayBeOldLog {
			size.AllReplicas = report.UnknownBytes
			continue
		}

		size.AllReplicas = addBytes(size.AllReplicas, replica.size)
		if broker == p.Leader {
			ofLeader = replica.size
		}
		// A replica outside the ISR may hold only a part of the partition.
		if slices.Contains(p.ISR, broker) {
			size.OneCopy = max(size.OneCopy, replica.size)
		}
	}

	if ofLeader != report.UnknownBytes {
		size.OneCopy = ofLeader
	}
	return size
}

// observedImage is the metadata of one time.
type observedImage struct {
	image *image.Image
	at    time.Time
}

// Observe remembers the metadata of the last deletionTime, so that a summary can tell which topics were just recreated.
func (c *Collector) Observe(img *image.Image, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if n := len(c.recentImages); n > 0 && now.Sub(c.recentImages[n-1].at).Abs() < observeInterval {
		return
	}
	isOld := func(o observedImage) bool { return now.Sub(o.at).Abs() > deletionTime }
	c.recentImages = append(slices.DeleteFunc(c.recentImages, isOld), observedImage{img, now})
}

// imagesBefore returns the known metadata of the deletionTime before now. The caller holds mu.
func (c *Collector) imagesBefore(now time.Time) []observedImage {
	images := slices.Clone(c.recentImages)

	// A topic may have lived for less than observeInterval, and still have been measured.
	for _, measured := range []*collection{c.latest, c.scoped} {
		if measured != nil && now.Sub(measured.sizes.collectedAt).Abs() <= deletionTime {
			images = append(images, observedImage{measured.sizes.image, measured.sizes.collectedAt})
		}
	}
	return images
}

// wasJustRecreated reports whether another topic had the name of t in one of some images.
func wasJustRecreated(t *image.Topic, recent []observedImage) bool {
	return slices.ContainsFunc(recent, func(o observedImage) bool {
		earlier, existed := o.image.TopicByName(t.Name)
		return existed && earlier.ID != t.ID
	})
}
