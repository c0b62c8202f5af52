package linear

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/linear/model"
)

// imageInterval is the time between two reads of a node's whole image.
const imageInterval = 300 * time.Millisecond

// images has the image that a node has shown at each offset. All nodes must show the same one.
type images struct {
	mu       sync.Mutex
	byOffset map[int64]nodeImage
}

type nodeImage struct {
	node int
	text string
}

// compare adds an image. It returns an error if another node has shown a different one at this
// offset.
func (s *images) compare(offset int64, node int, text string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byOffset == nil {
		s.byOffset = map[int64]nodeImage{}
	}
	first, ok := s.byOffset[offset]
	if !ok {
		s.byOffset[offset] = nodeImage{node, text}
		s.dropOld(offset)
		return nil
	}
	if first.text == text {
		return nil
	}
	return fmt.Errorf("at offset %d node %d shows %s, and node %d shows %s",
		offset, node+1, harness.SurplusLine(text, first.text), first.node+1, harness.SurplusLine(first.text, text))
}

func (s *images) dropOld(offset int64) {
	if len(s.byOffset) <= 1000 {
		return
	}
	for old := range s.byOffset {
		if old < offset-10_000 {
			delete(s.byOffset, old)
		}
	}
}

// processView has the responses of one process so far. None may be older than the one before.
type processView struct {
	restarts int // of the node, when the process began
	reads    model.Reads
	offset   int64
	epoch    int32
	configs  map[string]string // by topic and config name
	replaced map[string]string // earlier configs, as name=value, with the value that came next
}

func newProcessView(restarts int) *processView {
	return &processView{restarts: restarts, configs: map[string]string{}, replaced: map[string]string{}}
}

// read reads topics and images from one node again and again.
func (c *client) read(ctx context.Context, all *images) {
	c.pinned = true
	var view *processView
	var nextImage time.Duration
	for ctx.Err() == nil {
		if !c.connect(ctx) {
			harness.Pause(ctx, 10*retryBackoff)
			continue
		}
		if view == nil || view.restarts != c.restarts {
			view = newProcessView(c.restarts)
		}
		if err := c.readTopics(view); err != nil {
			c.disconnect()
			harness.Pause(ctx, retryBackoff)
		}
		if now := c.now(); now > nextImage && c.conn != nil {
			nextImage = now + imageInterval
			c.readImage(view, all)
		}
		harness.Pause(ctx, retryBackoff)
	}
}

var errRestarted = errors.New("the node has restarted")

// sameProcess reports whether the node still runs the process of the view.
func (c *client) sameProcess(view *processView) bool {
	return int(c.nodeRestarts[c.node].Load()) == view.restarts
}

// readTopics reads the topics that clients change at present. An error concerns the connection.
func (c *client) readTopics(view *processView) error {
	names := c.topics.all()
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.SetVersion(12)
	for _, name := range names {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = kmsg.StringPtr(name)
		metadata.Topics = append(metadata.Topics, topic)
	}
	resp, err := c.conn.RequestWithin(metadata, requestTimeout)
	if err != nil {
		return err
	}
	c.count("metadata")
	if !c.sameProcess(view) {
		return errRestarted
	}
	for _, t := range resp.(*kmsg.MetadataResponse).Topics {
		c.checkTopic(view, &t)
	}
	resp, err = c.conn.RequestWithin(describeConfigs(names), requestTimeout)
	if err != nil {
		return err
	}
	c.count("describe configs")
	if !c.sameProcess(view) {
		return errRestarted
	}
	for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		c.checkConfigs(view, r)
	}
	return nil
}

func (c *client) checkTopic(view *processView, t *kmsg.MetadataResponseTopic) {
	if t.ErrorCode != 0 {
		view.reads.NoTopic(*t.Topic)
		return
	}
	var partitions []model.SeenPartition
	for _, p := range t.Partitions {
		partitions = append(partitions, model.SeenPartition{ID: p.Partition, LeaderEpoch: p.LeaderEpoch})
	}
	c.observe(observation{topic: *t.Topic, id: t.TopicID}, observed{c.id, c.node, c.now()})
	if err := view.reads.Topic(*t.Topic, t.TopicID, partitions); err != nil {
		c.problem("node %d shows an older state: %v", c.node+1, err)
	}
}

func (c *client) checkConfigs(view *processView, r kmsg.DescribeConfigsResponseResource) {
	configs := topicConfigs(r)
	for _, name := range configNames {
		value := configs[name]
		if value != "" {
			c.observe(observation{topic: r.ResourceName, config: name, value: value}, observed{c.id, c.node, c.now()})
		}
		if err := view.config(r.ResourceName+" "+name, value); err != nil {
			c.problem("node %d shows an older state: %v", c.node+1, err)
		}
	}
}

// config takes the value of a config, or "" if it is not set. Clients set each value once, so a
// replaced value never returns.
func (v *processView) config(key, value string) error {
	old := v.configs[key]
	if old == value {
		return nil
	}
	if old != "" {
		v.replaced[key+"="+old] = value
	}
	v.configs[key] = value
	if next, ok := v.replaced[key+"="+value]; ok && value != "" {
		return fmt.Errorf("%s is %s again after %q replaced it", key, value, next)
	}
	return nil
}

// readImage reads the whole image over HTTP.
func (c *client) readImage(view *processView, all *images) {
	offset, epoch, text, err := c.quorum.Nodes[c.node].ImageText()
	if err != nil || !c.sameProcess(view) {
		return
	}
	c.count("images")
	if offset < view.offset || epoch < view.epoch {
		c.problem("node %d shows an older state: its image is at offset %d, epoch %d; expected at least %d, %d",
			c.node+1, offset, epoch, view.offset, view.epoch)
	}
	view.offset, view.epoch = offset, epoch
	if err := all.compare(offset, c.node, text); err != nil {
		c.problem("two nodes differ: %v", err)
	}
}
