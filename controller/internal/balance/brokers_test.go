package balance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/transport"
	"yakt/records/collections"
)

// The brokers of a world replicate as Apache's do. A follower joins the ISR at the high watermark, which
// stands still while the ISR is below min.insync.replicas, and leaves it once it has lagged for too long.
// replication_test.go compares them with Apache's brokers.

const (
	lagTime     = 30 * time.Second
	recordBytes = 1 << 10
	// wireSpeed is what a follower in the ISR fetches a second. No throttle applies to it.
	wireSpeed = 20 * mib
)

// client is a brokerinfo.Client whose answers a test can replace.
type client struct {
	Ask, AskDisks func(context.Context, *image.Broker) (*kmsg.DescribeLogDirsResponse, error)
	AskOffsets    func(context.Context, *image.Broker, *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error)
}

func (c *client) CanDescribeDisks() bool { return c.AskDisks != nil }

func (c *client) DescribeReplicas(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	if c.Ask == nil {
		return nil, transport.ErrNotAsked
	}
	return c.Ask(ctx, b)
}

func (c *client) DescribeDisks(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	return c.AskDisks(ctx, b)
}

func (c *client) ListOffsets(ctx context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	if c.AskOffsets == nil {
		return nil, transport.ErrNotAsked
	}
	return c.AskOffsets(ctx, b, req)
}

func (c *client) FetchEpochs(context.Context, *image.Broker, *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	return nil, transport.ErrNotAsked
}

// runner is a brokerinfo.Runner.
type runner struct {
	ctx context.Context
	run func(func())
}

func (r runner) Context() context.Context { return r.ctx }
func (r runner) Go(f func())              { r.run(f) }

// replica names the replica of a partition on a broker.
type replica struct {
	image.PartitionKey
	broker int32
}

// follower is a replica that lacks records.
type follower struct {
	start, end int64     // bytes
	caughtUp   time.Time // when it last counted as that
}

// mark is the offset, in bytes, from which a follower may join the ISR in one leader epoch.
type mark struct {
	offset      int64
	leaderEpoch int32
}

// held returns the bytes that compaction has left between two offsets.
func (w *world) held(topic string, from, to int64) int64 {
	cleaned := min(max(w.cleaned[topic], from), to)
	return max((cleaned-from)/10+to-cleaned, 0)
}

// after returns the offset that a fetch of some bytes reaches.
func (w *world) after(topic string, offset, bytes int64) int64 {
	sparse := min(max(w.cleaned[topic]-offset, 0), 10*bytes)
	return offset + sparse + bytes - sparse/10
}

func perTick(bytesPerSecond int64) int64 { return bytesPerSecond * int64(tick) / int64(time.Second) }

// end returns the end of a log in bytes.
func (w *world) end(at image.PartitionKey, p *image.Partition, broker int32) int64 {
	t, _ := w.img.Topic(at.Topic)
	if f := w.copied[replica{at, broker}]; f != nil {
		return f.end
	} else if !p.InISR(broker) {
		return 0
	}
	return w.size[t.Name]
}

// mayLose returns what producers write in the last moments before an election.
func (w *world) mayLose(t *image.Topic) int64 {
	return w.inflow[t.Name] * int64(brokerinfo.MaxLogEndAge/time.Second)
}

// garbage is a replica that has moved away. Its broker no longer lists it, and deletes it a minute later.
type garbage struct {
	broker  int32
	bytes   int64
	deleted time.Time
}

func (w *world) collectGarbage(before *image.Image) {
	before.EachPartition(func(t *image.Topic, id int32, was *image.Partition) bool {
		for _, broker := range collections.Without(was.ISR, w.partition(t.Name, id).Replicas...) {
			if w.watches {
				w.garbage = append(w.garbage, garbage{broker, w.held(t.Name, w.deleted[t.Name], w.size[t.Name]), w.now.Add(time.Minute)})
			}
		}
		return true
	})
}

// replicasOf returns what a broker lists, and what it takes of its disk.
func (w *world) replicasOf(broker int32) (listed []kmsg.DescribeLogDirsResponseDirTopic, bytes int64) {
	w.img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		at, start := image.PartitionKey{Topic: t.ID, ID: id}, w.deleted[t.Name]
		if f := w.copied[replica{at, broker}]; f != nil {
			start = f.start
		}
		if size := w.held(t.Name, start, w.end(at, p, broker)) + w.extra[broker]; p.HasReplica(broker) && !offline(p, broker) {
			bytes += size
			listed = append(listed, kmsg.DescribeLogDirsResponseDirTopic{
				Topic: t.Name, Partitions: []kmsg.DescribeLogDirsResponseDirTopicPartition{{Partition: id, Size: size}},
			})
		}
		return true
	})
	for _, g := range w.garbage {
		if g.broker == broker && w.now.Before(g.deleted) {
			bytes += g.bytes
		}
	}
	return listed, bytes
}

func (w *world) logDirs(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	w.mu.Lock()
	w.asked[b.ID]++
	w.mu.Unlock()
	resp, err := w.disksOnly(ctx, b)
	if err == nil {
		resp.Dirs[0].Topics, _ = w.replicasOf(b.ID)
	}
	return resp, err
}

// disksOnly answers without partitions. A file system that brokers share shows each only its own part as used, as ZFS does.
func (w *world) disksOnly(_ context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.questions++; slices.Contains(w.mute, b.ID) {
		return nil, errors.New("it has no PLAINTEXT listener")
	}
	resp := &kmsg.DescribeLogDirsResponse{}
	for i, total := range w.disks[b.ID] {
		resp.Dirs = append(resp.Dirs, kmsg.DescribeLogDirsResponseDir{Dir: fmt.Sprint("/disk ", i), TotalBytes: total, UsableBytes: total})
	}
	resp.Dirs[len(resp.Dirs)-1].UsableBytes -= w.otherFiles[b.ID]
	_, own := w.replicasOf(b.ID)
	resp.Dirs[0].UsableBytes -= own
	if other, shares := w.sharing[b.ID]; shares {
		_, theirs := w.replicasOf(other)
		resp.Dirs[0].TotalBytes -= theirs
		resp.Dirs[0].UsableBytes -= theirs
	}
	return resp, nil
}

func (w *world) offsets(_ context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	if slices.Contains(w.mute, b.ID) {
		return nil, errors.New("it has no PLAINTEXT listener")
	}
	resp := new(kmsg.ListOffsetsResponse)
	for _, topic := range req.Topics {
		t, _ := w.img.TopicByName(topic.Topic)
		out := kmsg.ListOffsetsResponseTopic{Topic: topic.Topic}
		for _, asked := range topic.Partitions {
			p, _ := t.Partition(asked.Partition)
			one := kmsg.ListOffsetsResponseTopicPartition{Partition: asked.Partition}
			switch {
			case slices.Contains(w.shy, b.ID):
				one.ErrorCode = kerr.TopicAuthorizationFailed.Code
			case slices.Contains(w.outOfDate, b.ID):
				one.ErrorCode = kerr.UnknownLeaderEpoch.Code
			case !p.HasReplica(b.ID) || offline(&p, b.ID):
				one.ErrorCode = kerr.NotLeaderForPartition.Code
			case asked.Timestamp == brokerinfo.LogStart:
				one.Offset = w.deleted[t.Name] / recordBytes
			default:
				one.Offset = w.end(image.PartitionKey{Topic: t.ID, ID: asked.Partition}, &p, b.ID) / recordBytes
			}
			out.Partitions = append(out.Partitions, one)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp, nil
}

// limit returns the rate of a throttle if it applies to a replica, or else 0.
func (w *world) limit(t *image.Topic, id, broker int32, side string) int64 {
	list := goals.Listed(w.img, t.Name, side+".replication.throttled.replicas")
	if !slices.Contains(list, fmt.Sprint(id, ":", broker)) && !slices.Contains(list, "*") {
		return 0
	}
	own, _ := w.img.Config(image.ConfigBroker, fmt.Sprint(broker), side+".replication.throttled.rate")
	shared, _ := w.img.Config(image.ConfigBroker, "", side+".replication.throttled.rate")
	bytes, _ := strconv.ParseInt(cmp.Or(own, shared), 10, 64)
	return bytes
}

// copy lets producers write and each broker fetch. Its throttled replicas share the rate, and the others
// are done at once.
func (w *world) copy() {
	c, earlier, marks := w.cluster(), w.copied, w.marks
	w.copied, w.marks = map[replica]*follower{}, map[image.PartitionKey]mark{}
	c.MinISR = cmp.Or(w.minISRInFiles, c.MinISR)
	c.Configs = nil // The brokers know their files, whatever the controller has fetched.
	var fetching []replica
	shares := map[int32]int64{}
	w.img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		at := image.PartitionKey{Topic: t.ID, ID: id}
		if old, stands := marks[at]; len(p.ISR) < min(c.MinISROf(t, p.Leader).Needed, len(p.Replicas)) {
			if w.marks[at] = old; !stands || old.leaderEpoch != p.LeaderEpoch {
				w.marks[at] = mark{w.size[t.Name], p.LeaderEpoch}
			}
		}
		if f := earlier[replica{at, p.Leader}]; f != nil {
			w.truncated[at] += w.size[t.Name] - f.end
		}
		for _, broker := range collections.Without(p.Replicas, p.Leader) {
			r, f := replica{at, broker}, earlier[replica{at, broker}]
			switch {
			case f != nil:
			case !p.InISR(broker):
				f = &follower{start: w.deleted[t.Name], end: w.deleted[t.Name]}
			case w.slow[broker] != 0:
				f = &follower{start: w.deleted[t.Name], end: w.size[t.Name], caughtUp: w.now}
			default:
				continue
			}
			w.copied[r] = f
			if p.HasLeader() && w.conditions[broker] == "" && w.conditions[p.Leader] == "" && !offline(p, broker) {
				if fetching = append(fetching, r); !p.InISR(broker) && w.limit(t, id, broker, "follower") > 0 {
					shares[broker]++
				}
			}
		}
		return true
	})
	for topic, bytes := range w.inflow {
		w.size[topic] += perTick(bytes)
	}
	for _, r := range fetching {
		w.fetch(r, shares[r.broker])
	}
}

// fetch lets a follower copy for a tick, and its leader change the ISR.
func (w *world) fetch(r replica, shares int64) {
	t, _ := w.img.Topic(r.Topic)
	p, f, size := w.partition(t.Name, r.ID), w.copied[r], w.size[t.Name]
	speed := int64(wireSpeed)
	if !p.InISR(r.broker) {
		speed = min(cmp.Or(w.limit(t, r.ID, r.broker, "follower")/max(shares, 1), math.MaxInt64>>31),
			cmp.Or(w.limit(t, r.ID, p.Leader, "leader"), math.MaxInt64>>31))
	}
	if slow := w.slow[r.broker]; slow != 0 {
		speed = min(speed, max(slow, 0))
	}
	f.end = min(w.after(t.Name, max(f.end, w.deleted[t.Name]), speed/int64(time.Second/tick)), size)
	mark, stands := w.marks[r.PartitionKey]
	isr := p.ISR
	switch {
	case !p.InISR(r.broker) && (f.end == size || stands && f.end >= mark.offset):
		isr, f.caughtUp = append(slices.Clone(isr), r.broker), w.now
		if slices.Contains(p.Adding, r.broker) {
			w.arrivals[r.PartitionKey]++
		}
	case f.end == size:
	case p.InISR(r.broker) && w.now.Sub(f.caughtUp) > lagTime:
		isr = collections.Without(isr, r.broker)
	}
	if f.end == size {
		delete(w.copied, r)
	}
	if len(isr) != len(p.ISR) {
		req := &kmsg.AlterPartitionRequest{Version: 2, BrokerID: p.Leader, BrokerEpoch: 1}
		req.Topics = []kmsg.AlterPartitionRequestTopic{{TopicID: t.ID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{{
			Partition: r.ID, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, NewISR: isr,
		}}}}
		w.do(func(v *plan.View) plan.Result { return plan.AlterPartition(v, req) })
	}
}
