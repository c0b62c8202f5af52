package balance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/records"
)

// askTimeout limits the wait for the brokers' answers.
const askTimeout = 10 * time.Second

// Collector asks the brokers for their sizes and offsets, but only while somebody needs them. Any goroutine may
// use it.
type Collector struct {
	// Ask sends DescribeLogDirs to a broker. With nil there are never any sizes.
	Ask func(context.Context, *image.Broker) (*kmsg.DescribeLogDirsResponse, error)
	// AskDisks sends DescribeLogDirs for no partition. With nil the disks are not watched.
	AskDisks func(context.Context, *image.Broker) (*kmsg.DescribeLogDirsResponse, error)
	// AskOffsets sends ListOffsets. With nil no broker tells any.
	AskOffsets func(context.Context, *image.Broker, *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error)
	// Beside runs a collection, usually on another goroutine.
	Beside func(func())
	// Life ends the questions to the brokers. They outlast the request that has caused them.
	Life context.Context

	mu      sync.Mutex
	latest  *sizes
	running chan struct{} // closed when the brokers have answered; nil while nobody asks them
	mute    map[int32]muteBroker
}

// sizes is what the brokers have answered at one time. It is immutable. The zero value knows nothing.
type sizes struct {
	at       time.Time
	image    *image.Image // at that time
	asked    []int32
	topics   map[records.UUID]*topicSizes
	spans    map[goals.Partition]*span // of the moves that were copying
	disks    map[int32][]directory     // of each broker that has answered
	dirs     map[int32][]directory     // those of them that can get replicas
	failures map[int32]error
}

// topicSizes has the sizes of one topic.
type topicSizes struct {
	cost  []int64   // of a copy of each partition: what its leader holds, or else its largest replica
	logs  []logSize // width for each partition
	width int
}

type logSize struct {
	size   int64
	broker int32
	dir    uint8 // its place in disks
	told   bool
}

type replica struct {
	goals.Partition
	broker int32
}

// directory is a log directory.
type directory struct {
	path              string
	total, free, held int64
}

// get returns the latest sizes. If they are too old it asks the brokers again, and may wait for them.
func (c *Collector) get(cluster *Cluster, maxAge time.Duration, wait bool) *sizes {
	var brokers []int32
	for b := range cluster.Image.Brokers() {
		if c.Ask != nil && !b.Manual() && cluster.live(b.ID) {
			brokers = append(brokers, b.ID)
		}
	}
	if len(brokers) == 0 {
		return new(sizes)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for range 2 { // a collection that has begun earlier may lack a broker
		if s := c.latest; s != nil && slices.Equal(s.asked, brokers) && cluster.Now.Sub(s.at).Abs() < maxAge {
			break
		}
		if c.running == nil {
			c.running = make(chan struct{})
			img, now, earlier := cluster.Image, cluster.Now, c.latest
			c.mu.Unlock()
			c.Beside(func() { c.collect(img, now, brokers, earlier) })
			c.mu.Lock()
		}
		running := c.running
		if !wait {
			break
		} else if running == nil {
			continue
		}
		c.mu.Unlock()
		<-running
		c.mu.Lock()
	}
	if c.latest == nil {
		return new(sizes)
	}
	return c.latest
}

func (c *Collector) collect(img *image.Image, now time.Time, brokers []int32, earlier *sizes) {
	ctx, cancel := context.WithTimeout(c.Life, askTimeout)
	defer cancel()
	s := &sizes{
		at: now, image: img, asked: brokers, topics: map[records.UUID]*topicSizes{},
		disks: map[int32][]directory{}, dirs: map[int32][]directory{}, failures: map[int32]error{},
	}
	var asking sync.WaitGroup
	var adding sync.Mutex
	for _, id := range brokers {
		b, _ := img.Broker(id)
		asking.Go(func() {
			resp, err := c.Ask(ctx, b)
			adding.Lock()
			defer adding.Unlock()
			if err == nil {
				err = s.add(id, resp)
			}
			if err != nil {
				s.failures[id] = err
			}
		})
	}
	s.spans = c.spans(img, now)
	asking.Wait()
	if earlier != nil && (len(s.failures) > 0 || len(brokers) < img.NumBrokers()) {
		s.remember(earlier)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.running)
	c.latest, c.running = s, nil
}

// spans returns the offsets of the moves that are copying.
func (c *Collector) spans(img *image.Image, now time.Time) map[goals.Partition]*span {
	var leaders, targets []replica
	for at, m := range goals.Read(img).Moves {
		if _, p := (&Cluster{Image: img}).partition(at); p != nil && p.HasLeader() && m.Stage(p) == goals.Copying {
			leaders, targets = append(leaders, replica{at, p.Leader}), append(targets, replica{at, m.Add})
		}
	}
	starts, ends := c.positions(img, now, logStart, leaders), c.positions(img, now, logEnd, slices.Concat(leaders, targets))
	all := map[goals.Partition]*span{}
	for i, leader := range leaders {
		if start, end, reached := starts[leader], ends[leader], ends[targets[i]]; cmp.Or(start.err, end.err, reached.err) == nil {
			all[leader.Partition] = &span{start.offset, end.offset, reached.offset}
		}
	}
	return all
}

// add notes the answer of a broker. It believes it only about the broker's own replicas.
func (s *sizes) add(broker int32, resp *kmsg.DescribeLogDirsResponse) error {
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	for _, dir := range resp.Dirs {
		if dir.ErrorCode != 0 || len(s.disks[broker]) == maxDirs {
			continue
		}
		for _, topic := range dir.Topics {
			t, known := s.image.TopicByName(topic.Topic)
			for _, log := range topic.Partitions {
				if known && !log.IsFuture {
					s.note(t, log.Partition, logSize{min(max(log.Size, 0), maxLog), broker, uint8(len(s.disks[broker])), true})
				}
			}
		}
		d := directory{pathOf(&dir), min(dir.TotalBytes, maxBytes), min(dir.UsableBytes, maxBytes), heldIn(&dir)}
		if s.disks[broker] = append(s.disks[broker], d); d.total > 0 && d.free >= 0 && !dir.IsCordoned {
			s.dirs[broker] = append(s.dirs[broker], d)
		}
	}
	if b, _ := s.image.Broker(broker); len(s.dirs[broker]) == 0 && !b.Cordoned() {
		return errors.New("it names no working log directory with its free space")
	}
	return nil
}

// These limit what a broker claims, so that sums do not overflow.
const maxBytes, maxLog = 1 << 58, 1 << 44

func (s *sizes) note(t *image.Topic, id int32, log logSize) {
	broker, size := log.broker, log.size
	p, ok := t.Partition(id)
	if !ok || !p.HasReplica(broker) {
		return
	}
	all := s.topics[t.ID]
	if all == nil {
		all = &topicSizes{cost: make([]int64, t.NumPartitions())}
		for _, p := range t.Partitions() {
			all.width = max(all.width, len(p.Replicas))
		}
		all.logs, s.topics[t.ID] = make([]logSize, len(all.cost)*all.width), all
	}
	all.logs[int(id)*all.width+slices.Index(p.Replicas, broker)] = log
	all.cost[id] = max(all.cost[id], size)
	if size, told := s.told(goals.Partition{Topic: t.ID, ID: id}, p.Leader); told {
		all.cost[id] = size
	}
}

// log returns what a broker has reported for its replica.
func (s *sizes) log(at goals.Partition, broker int32) (_ logSize, ok bool) {
	if all := s.topics[at.Topic]; all != nil && int(at.ID) < len(all.cost) {
		for _, l := range all.logs[int(at.ID)*all.width:][:all.width] {
			if l.told && l.broker == broker {
				return l, true
			}
		}
	}
	return logSize{}, false
}

// told returns the size in that report.
func (s *sizes) told(at goals.Partition, broker int32) (size int64, ok bool) {
	l, ok := s.log(at, broker)
	return l.size, ok
}

// directory returns a log directory with its size.
func (s *sizes) directory(broker int32, path string) (_ directory, ok bool) {
	for _, d := range s.disks[broker] {
		if d.path == path && d.total > 0 && d.free >= 0 {
			return d, true
		}
	}
	return directory{}, false
}

// remember keeps the earlier size of each partition of which no replica in sync has answered. One that
// is behind shows too little, and still needs room for the rest.
func (s *sizes) remember(earlier *sizes) {
	s.image.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		at, told := goals.Partition{Topic: t.ID, ID: id}, false
		for _, broker := range p.ISR {
			told = told || len(s.dirs[broker]) > 0
		}
		if told || earlier.of(at) <= s.of(at) {
			return true
		}
		if s.topics[t.ID] == nil {
			s.topics[t.ID] = &topicSizes{cost: make([]int64, t.NumPartitions())}
		}
		s.topics[t.ID].cost[id] = earlier.of(at)
		return true
	})
}

// complete reports whether all brokers that were asked have answered.
func (s *sizes) complete() bool { return len(s.dirs) > 0 && len(s.failures) == 0 }

// problem says why sizes are not complete.
func (s *sizes) problem() string {
	for _, id := range slices.Sorted(maps.Keys(s.failures)) {
		return fmt.Sprintf("broker %d does not tell its sizes (%v)", id, s.failures[id])
	}
	return "no broker has been asked for its sizes"
}

// of returns what a copy of a partition costs.
func (s *sizes) of(at goals.Partition) int64 {
	if all := s.topics[at.Topic]; all != nil && int(at.ID) < len(all.cost) {
		return all.cost[at.ID]
	}
	return 0
}

// held returns the size of a replica. One whose broker has not answered counts as a copy.
func (s *sizes) held(at goals.Partition, broker int32) int64 {
	if size, told := s.told(at, broker); told {
		return size
	}
	return s.of(at)
}

// will returns the size of a replica once it is in sync.
func (s *sizes) will(at goals.Partition, broker int32) int64 {
	if size := s.held(at, broker); size == s.of(at) || slices.Contains(s.inSync(at), broker) {
		return size
	}
	return s.of(at)
}

// sample returns the state of a new replica, if it and its leader have answered.
func (s *sizes) sample(at goals.Partition, broker int32) (_ sample, ok bool) {
	size, told := s.told(at, broker)
	return sample{s.of(at), size, s.spans[at]}, told && s.complete() && !slices.Contains(s.inSync(at), broker)
}

// space returns the room that a new replica needs. With any sizes it is at least 1, so nothing fits a
// full disk.
func (s *sizes) space(at goals.Partition) int64 { return max(s.of(at), int64(min(len(s.dirs), 1))) }

// copied returns the bytes of a partition that a broker had.
func (s *sizes) copied(at goals.Partition, broker int32) int64 {
	if slices.Contains(s.inSync(at), broker) {
		return s.of(at)
	}
	now, _ := s.sample(at, broker)
	if _, told := s.told(at, broker); !told {
		return 0
	}
	return s.of(at) - now.left()
}

// inSync returns the ISR that a partition had.
func (s *sizes) inSync(at goals.Partition) []int32 {
	if s.image == nil {
		return nil
	}
	t, ok := s.image.Topic(at.Topic)
	if !ok {
		return nil
	}
	p, _ := t.Partition(at.ID)
	return p.ISR
}

// room returns the bytes that the fullest directory of a broker can take, because the broker chooses
// the directory itself. Kafka may always hold a hundredth of what others leave free, since a disk
// that is shared, such as that of a laptop, may be beyond the limit for other reasons.
func (s *sizes) room(broker int32, limit int) (bytes int64, known bool) {
	bytes = math.MaxInt64
	for _, d := range s.dirs[broker] {
		bytes = min(bytes, max(d.free-d.total/100*int64(100-limit), (d.free+d.held)/100-d.held))
	}
	return bytes, len(s.dirs[broker]) > 0
}

// fullest describes the fullest directory of a broker, after a space.
func (s *sizes) fullest(broker int32) string {
	fill := func(d directory) int { return percent(d.total, d.free) }
	d := slices.MaxFunc(s.dirs[broker], func(a, b directory) int { return cmp.Compare(fill(a), fill(b)) })
	text := fmt.Sprintf(" The log directory %.200q of broker %d is %d %% full.", d.path, broker, fill(d))
	if len(s.dirs[broker]) > 1 {
		text += " A broker may choose any of its directories, so put that one into its cordoned.log.dirs."
	}
	return text
}
