package balance

import (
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

// Collector asks the brokers for their sizes, but only while somebody needs them. Any goroutine may
// use it.
type Collector struct {
	// Ask sends DescribeLogDirs to a broker. With nil there are never any sizes.
	Ask func(context.Context, *image.Broker) (*kmsg.DescribeLogDirsResponse, error)
	// Life ends the questions to the brokers. They outlast the request that has caused them.
	Life context.Context

	mu      sync.Mutex
	latest  *sizes
	running chan struct{} // closed when the brokers have answered; nil while nobody asks them
}

// sizes is what the brokers have answered at one time. It is immutable. The zero value knows nothing.
type sizes struct {
	at         time.Time
	image      *image.Image // at that time
	asked      []int32
	partitions map[records.UUID][]int64 // the largest replica of each
	behind     map[replica]int64        // the replicas that were not in sync
	dirs       map[int32][]directory    // of each broker that has answered
	failures   map[int32]error
}

type replica struct {
	goals.Partition
	broker int32
}

// directory is a log directory that can get replicas.
type directory struct{ total, free, held int64 }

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
			go c.collect(cluster.Image, cluster.Now, brokers)
		}
		if !wait {
			break
		}
		running := c.running
		c.mu.Unlock()
		<-running
		c.mu.Lock()
	}
	if c.latest == nil {
		return new(sizes)
	}
	return c.latest
}

func (c *Collector) collect(img *image.Image, now time.Time, brokers []int32) {
	ctx, cancel := context.WithTimeout(c.Life, askTimeout)
	defer cancel()
	s := &sizes{
		at: now, image: img, asked: brokers, partitions: map[records.UUID][]int64{}, behind: map[replica]int64{},
		dirs: map[int32][]directory{}, failures: map[int32]error{},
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
	asking.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.latest != nil {
		s.remember(c.latest)
	}
	close(c.running)
	c.latest, c.running = s, nil
}

// add notes the answer of a broker. It believes it only about the broker's own replicas.
func (s *sizes) add(broker int32, resp *kmsg.DescribeLogDirsResponse) error {
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	for _, dir := range resp.Dirs {
		if dir.ErrorCode != 0 {
			continue
		}
		d := directory{total: min(dir.TotalBytes, maxBytes), free: min(dir.UsableBytes, maxBytes)}
		for _, topic := range dir.Topics {
			t, known := s.image.TopicByName(topic.Topic)
			for _, log := range topic.Partitions {
				size := min(max(log.Size, 0), maxBytes>>14)
				if d.held += size; known && !log.IsFuture {
					s.note(broker, t, log.Partition, size)
				}
			}
		}
		if d.total > 0 && d.free >= 0 && !dir.IsCordoned {
			s.dirs[broker] = append(s.dirs[broker], d)
		}
	}
	if b, _ := s.image.Broker(broker); len(s.dirs[broker]) == 0 && !b.Cordoned() {
		return errors.New("it names no working log directory with its free space")
	}
	return nil
}

// maxBytes limits what a broker claims, so that sums do not overflow.
const maxBytes = 1 << 58

func (s *sizes) note(broker int32, t *image.Topic, id int32, size int64) {
	p, ok := t.Partition(id)
	if !ok || !p.HasReplica(broker) {
		return
	}
	if s.partitions[t.ID] == nil {
		s.partitions[t.ID] = make([]int64, t.NumPartitions())
	}
	s.partitions[t.ID][id] = max(s.partitions[t.ID][id], size)
	if !p.InISR(broker) {
		s.behind[replica{goals.Partition{Topic: t.ID, ID: id}, broker}] = size
	}
}

// remember keeps the earlier size of each partition whose leader has not answered. A replica that
// is behind shows too little, and still needs room for the rest.
func (s *sizes) remember(earlier *sizes) {
	for r := range s.behind {
		t, _ := s.image.Topic(r.Topic)
		if p, _ := t.Partition(r.ID); len(s.dirs[p.Leader]) == 0 {
			s.partitions[r.Topic][r.ID] = max(s.of(r.Partition), earlier.of(r.Partition))
		}
	}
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

// of returns the size of a partition.
func (s *sizes) of(at goals.Partition) int64 {
	if all := s.partitions[at.Topic]; int(at.ID) < len(all) {
		return all[at.ID]
	}
	return 0
}

// space returns the room that a new replica needs. With any sizes it is at least 1, so nothing fits a
// full disk.
func (s *sizes) space(at goals.Partition) int64 { return max(s.of(at), int64(min(len(s.dirs), 1))) }

// copied returns the bytes of a partition that a broker had.
func (s *sizes) copied(at goals.Partition, broker int32) int64 {
	if slices.Contains(s.inSync(at), broker) {
		return s.of(at)
	}
	return s.behind[replica{at, broker}]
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
func (s *sizes) room(broker int32, percent int) (bytes int64, known bool) {
	bytes = math.MaxInt64
	for _, d := range s.dirs[broker] {
		bytes = min(bytes, max(d.free-d.total/100*int64(100-percent), (d.free+d.held)/100-d.held))
	}
	return bytes, len(s.dirs[broker]) > 0
}
