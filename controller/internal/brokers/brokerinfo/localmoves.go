package brokerinfo

// This file has the requests for moves between the log directories of one broker (KIP-113). AlterReplicaLogDirs only begins or
// discards a copy, and the metadata may name the target before the broker uses it. So only DescribeLogDirs shows how far a move is.

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
	"yakt/records/collections"
)

const (
	// listingInterval is the time between two listings of a broker with local moves. They name only a few partitions.
	listingInterval = 500 * time.Millisecond
	// maxListingAge is how long a listing counts as evidence that all disks of its broker work.
	maxListingAge = time.Second
)

// DirClient sends the requests about single replicas and their log directories, through package brokergate.
type DirClient interface {
	// MayAlterCluster reports whether a broker grants the controller Alter on the cluster, which AlterReplicaLogDirs needs.
	MayAlterCluster(ctx context.Context, b *image.Broker) (bool, error)
	// DescribePartitions sends DescribeLogDirs for some partitions. topics must not be nil.
	DescribePartitions(ctx context.Context, b *image.Broker, topics []kmsg.DescribeLogDirsRequestTopic) (*kmsg.DescribeLogDirsResponse, error)
	// AlterReplicaLogDirs sends that request.
	AlterReplicaLogDirs(ctx context.Context, b *image.Broker, req *kmsg.AlterReplicaLogDirsRequest) (*kmsg.AlterReplicaLogDirsResponse, error)
}

// DirQuestion is what one poll asks of a broker.
type DirQuestion struct {
	// Targets has the paths of the directories into which it is to put some replicas.
	Targets map[image.PartitionKey]string
	// Partitions has those whose replicas it is to list afterwards. A list of all would make each move the slower, the more it has.
	Partitions map[image.PartitionKey]bool
}

// Listing is what one broker has said about its directories, and about some of its replicas.
type Listing struct {
	// Sizes has the answer of that broker alone. It is never nil, and has no directories after an error.
	*Sizes
	// Err is why the broker has not answered DescribeLogDirs, or the AlterReplicaLogDirs before it.
	Err error
	// Refusals has the error of each partition that this AlterReplicaLogDirs has failed for.
	Refusals map[image.PartitionKey]*kerr.Error
	// Current says that the listing has just arrived, and that no request has been sent since. Otherwise it is only for display.
	Current bool

	// asked has the partitions that the request has named.
	asked map[image.PartitionKey]bool
}

// Covers reports whether the broker was asked about a partition. Otherwise it means nothing that the listing lacks the replica.
func (l Listing) Covers(at image.PartitionKey) bool { return l.asked[at] }

// DirPoller sends each broker its AlterReplicaLogDirs and DescribeLogDirs in turn, so that a listing shows the effect of all
// earlier requests. Any goroutine may use it. The zero value is ready for use.
type DirPoller struct {
	// mu guards brokers, and what it points to.
	mu      sync.Mutex
	brokers map[int32]*polledBroker
}

// polledBroker is the state of the requests to one process of a broker.
type polledBroker struct {
	epoch int64
	// askedAt is when the latest requests began, and asking says that they have not ended.
	askedAt time.Time
	asking  bool
	latest  Listing
	// arrivedAt is the scheduler's time at which latest has arrived.
	arrivedAt time.Time
}

// stateOf returns the state for the process of a broker. The caller holds mu.
func (p *DirPoller) stateOf(b *image.Broker) *polledBroker {
	if known := p.brokers[b.ID]; known == nil || known.epoch != b.Epoch {
		collections.Put(&p.brokers, b.ID, &polledBroker{epoch: b.Epoch, latest: Listing{Sizes: new(Sizes)}})
	}
	return p.brokers[b.ID]
}

// Latest returns the latest listing of a broker's process.
func (p *DirPoller) Latest(c *Collector, b *image.Broker) Listing {
	p.mu.Lock()
	defer p.mu.Unlock()
	state := p.stateOf(b)

	listing := state.latest
	isRecent := c.Tasks().Now().Sub(state.arrivedAt) < maxListingAge
	listing.Current = isRecent && !state.asking && listing.Directories(b.ID) != nil
	return listing
}

// beginPoll marks a broker as being asked, if that is due.
func (p *DirPoller) beginPoll(b *image.Broker, now time.Time, q DirQuestion) (_ *polledBroker, isDue bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	state := p.stateOf(b)
	isDue = !state.asking && (len(q.Targets) > 0 || now.Sub(state.askedAt).Abs() >= listingInterval)
	if isDue {
		state.asking = true
		state.askedAt = now
	}
	return state, isDue
}

// Poll asks a broker for its moves, and then for a new listing. It does not wait. Without targets, it asks only if a listing is due.
// While earlier requests are under way, it does nothing.
func (p *DirPoller) Poll(c *Collector, img *image.Image, b *image.Broker, now time.Time, q DirQuestion) {
	state, isDue := p.beginPoll(b, now, q)
	if !isDue {
		return
	}

	c.Runner.Go(func() {
		listing := c.moveAndList(img, b, now, q)
		p.mu.Lock()
		defer p.mu.Unlock()
		state.asking = false
		state.latest = listing
		state.arrivedAt = c.Tasks().Now()
	})
}

// moveAndList sends the requests of one poll.
func (c *Collector) moveAndList(img *image.Image, b *image.Broker, now time.Time, q DirQuestion) Listing {
	ctx, cancel := c.Tasks().WithTimeout(c.Runner.Context(), describeTimeout+2*c.ReachabilityIn(img, b.ID).Allowance())
	defer cancel()

	listing := Listing{Sizes: newSizes(img, now, []int32{b.ID})}
	if len(q.Targets) > 0 {
		resp, err := c.Dirs.AlterReplicaLogDirs(ctx, b, alterRequest(img, q.Targets))
		if err != nil {
			listing.Err = err
			return listing
		}
		listing.Refusals = refusalsIn(img, resp)
	}

	// The latest listing of all replicas supplies what a partial one cannot show: the ids of the directories, the copies of other
	// tools, and the bytes of all logs. The room of a directory depends on the last two.
	whole := c.lastDirectoriesOf(b)
	listing.configs = c.Configs
	listing.lastKnown[b.ID] = whole
	listing.asked = maps.Clone(q.Partitions)
	for _, dir := range whole.dirs {
		for _, future := range dir.Futures {
			collections.Put(&listing.asked, future.PartitionKey, true)
		}
	}

	resp, err := c.Dirs.DescribePartitions(ctx, b, topicsToDescribe(img, listing.asked))
	if err == nil {
		err = listing.addAnswer(b.ID, resp)
	}
	listing.Err = err
	dirs := listing.allDirs[b.ID]
	for i := range dirs {
		dirs[i].Held = max(dirs[i].Held, whole.find(dirs[i].Path).Held)
	}
	return listing
}

// topicsToDescribe returns some partitions as DescribeLogDirs names them, without those whose topics are gone.
func topicsToDescribe(img *image.Image, partitions map[image.PartitionKey]bool) []kmsg.DescribeLogDirsRequestTopic {
	topics := []kmsg.DescribeLogDirsRequestTopic{} // nil would mean all.
	for _, at := range slices.SortedFunc(maps.Keys(partitions), image.PartitionKey.Compare) {
		t, exists := img.Topic(at.Topic)
		if !exists {
			continue
		}
		if len(topics) == 0 || topics[len(topics)-1].Topic != t.Name {
			topics = append(topics, kmsg.DescribeLogDirsRequestTopic{Topic: t.Name})
		}
		topic := &topics[len(topics)-1]
		topic.Partitions = append(topic.Partitions, at.ID)
	}
	return topics
}

// alterRequest returns the request that puts replicas into directories. The image must have their topics.
func alterRequest(img *image.Image, targets map[image.PartitionKey]string) *kmsg.AlterReplicaLogDirsRequest {
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()

	// The request names each directory once, and each topic once in it.
	for _, path := range slices.Compact(slices.Sorted(maps.Values(targets))) {
		dir := kmsg.AlterReplicaLogDirsRequestDir{Dir: path}
		var lastTopic records.UUID
		for _, at := range slices.SortedFunc(maps.Keys(targets), image.PartitionKey.Compare) {
			if targets[at] != path {
				continue
			}
			if at.Topic != lastTopic {
				t, _ := img.Topic(at.Topic)
				dir.Topics = append(dir.Topics, kmsg.AlterReplicaLogDirsRequestDirTopic{Topic: t.Name})
				lastTopic = at.Topic
			}
			topic := &dir.Topics[len(dir.Topics)-1]
			topic.Partitions = append(topic.Partitions, at.ID)
		}
		req.Dirs = append(req.Dirs, dir)
	}
	return req
}

// refusalsIn returns the errors of a response.
func refusalsIn(img *image.Image, resp *kmsg.AlterReplicaLogDirsResponse) (refusals map[image.PartitionKey]*kerr.Error) {
	for _, topic := range resp.Topics {
		t, known := img.TopicByName(topic.Topic)
		for _, p := range topic.Partitions {
			if known && p.ErrorCode != 0 {
				collections.Put(&refusals, image.PartitionKey{Topic: t.ID, ID: p.Partition}, kerr.TypedErrorForCode(p.ErrorCode))
			}
		}
	}
	return refusals
}

// ErrAlterDenied says that a broker does not grant the controller the permission for AlterReplicaLogDirs.
var ErrAlterDenied = errors.New("it does not grant the controller Alter on the cluster")

// askPermission notes in a collection whether a broker would accept AlterReplicaLogDirs. The request itself cannot test that,
// because a broker denies only the partitions that it names.
func (c *Collector) askPermission(ctx context.Context, running *collection, b *image.Broker) {
	isGranted, err := c.Dirs.MayAlterCluster(ctx, b)
	if err == nil && !isGranted {
		err = ErrAlterDenied
	}

	running.mu.Lock()
	defer running.mu.Unlock()
	collections.Put(&running.sizes.alterErrors, b.ID, err)
}

// CheckAlter returns nil if a broker with several directories has said that it accepts AlterReplicaLogDirs from the controller.
func (s *Sizes) CheckAlter(broker int32) error {
	err, wasAsked := s.alterErrors[broker]
	if !wasAsked {
		return errors.New("it has not been asked")
	}
	return err
}

// RegistrationOf returns the registration that a broker had when it was asked, or nil.
func (s *Sizes) RegistrationOf(broker int32) *image.Broker {
	if !s.Collected() {
		return nil
	}
	b, _ := s.image.Broker(broker)
	return b
}

// FutureOf returns the unfinished copy of a broker's replica, and the path of its directory. The path is "" if there is no copy.
func (s *Sizes) FutureOf(at image.PartitionKey, broker int32) (_ FutureReplica, path string) {
	for _, dir := range s.allDirs[broker] {
		for _, future := range dir.Futures {
			if future.PartitionKey == at {
				return future, dir.Path
			}
		}
	}
	return FutureReplica{}, ""
}
