package groups

// This file reads the offsets of groups, and where the logs start and end.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// readGroups adds the members and the offsets of groups.
func (r reader) readGroups(ctx context.Context, groups []*group) {
	r.readMembers(ctx, groups)

	var committing, sharing []*group
	for _, g := range groups {
		if g.Type == shareType {
			sharing = append(sharing, g)
		} else {
			committing = append(committing, g)
		}
	}
	r.readCommittedOffsets(ctx, committing)
	r.readShareOffsets(ctx, sharing)

	for _, g := range groups {
		slices.SortFunc(g.Partitions, func(a, b *partition) int { return a.compare(b.partitionID) })
	}
}

var errOpenTransaction = errors.New("an open transaction is about to commit offsets; wait until it has ended")

func (r reader) readCommittedOffsets(ctx context.Context, groups []*group) {
	answers := r.Admin.FetchManyOffsets(ctx, namesOf(groups)...)
	for _, g := range groups {
		answer, isAnswered := answers[g.Name]
		if !isAnswered || answer.Err != nil {
			g.fail(cmp.Or(answer.Err, errNoAnswer))
			continue
		}
		answer.Fetched.Each(func(o kadm.OffsetResponse) {
			switch {
			case errors.Is(o.Err, kerr.UnstableOffsetCommit):
				g.fail(errOpenTransaction)
			case o.Err != nil:
				g.fail(o.Err)
			case o.At >= 0:
				g.partition(partitionID{o.Topic, o.Partition}).Offset = &o.At
			}
		})
	}
}

func (r reader) readShareOffsets(ctx context.Context, groups []*group) {
	if len(groups) == 0 {
		return // kadm would ask for all groups.
	}
	answers, err := r.Admin.DescribeShareGroupOffsets(ctx, namesOf(groups)...)
	for _, g := range groups {
		answer, isAnswered := answers[g.Name]
		if !isAnswered {
			answer.Err = cmp.Or(err, errNoAnswer)
		}
		if answer.Err != nil {
			g.fail(answer.Err)
			continue
		}
		for _, o := range answer.Offsets.Sorted() {
			if o.Err != nil {
				g.fail(o.Err)
			} else if o.StartOffset >= 0 {
				p := g.partition(partitionID{o.Topic, o.Partition})
				p.Offset = &o.StartOffset
				if o.Lag >= 0 {
					p.unacknowledged = &o.Lag
				}
			}
		}
	}
}

// measure sets the lag of groups. It reads the logs after the offsets, so that a busy group is never ahead of its log.
func (r reader) measure(ctx context.Context, groups []*group) {
	names := map[string]bool{}
	for _, g := range groups {
		for _, p := range g.Partitions {
			names[p.Topic] = true
		}
	}

	topics, err := r.readTopics(ctx, slices.Collect(maps.Keys(names)), false)
	logs := r.readLogs(ctx, topics)
	logs.err = err
	for _, g := range groups {
		g.measure(logs)
	}
}

// topics has the metadata of topics by name, also of those that do not exist or that the caller may not describe.
type topics map[string]kmsg.MetadataResponseTopic

// readTopics does not use kadm, which fails for all topics if the caller may not describe one.
func (r reader) readTopics(ctx context.Context, names []string, withPermissions bool) (topics, error) {
	if len(names) == 0 {
		return nil, nil // The request would ask for all topics.
	}
	req := kmsg.NewPtrMetadataRequest()
	req.IncludeTopicAuthorizedOperations = withPermissions
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := req.RequestWith(ctx, r.Kafka)
	if err != nil {
		return nil, err
	}

	found := topics{}
	for _, t := range resp.Topics {
		if t.Topic != nil {
			found[*t.Topic] = t
		}
	}
	return found, nil
}

// check returns why a topic cannot be read, or nil.
func (t topics) check(name string) error {
	topic, isAnswered := t[name]
	switch {
	case !isAnswered, topic.ErrorCode == kerr.UnknownTopicOrPartition.Code:
		return errors.New("the topic does not exist")
	case topic.ErrorCode == kerr.TopicAuthorizationFailed.Code:
		return errors.New("you need the permission Describe on the topic")
	}
	return kerr.ErrorForCode(topic.ErrorCode)
}

// readable returns the names of the topics that pass check.
func (t topics) readable() []string {
	return slices.DeleteFunc(slices.Collect(maps.Keys(t)), func(name string) bool { return t.check(name) != nil })
}

// logs has the starts and the ends of the partitions of some topics.
type logs struct {
	topics       topics
	leaders      map[partitionID]int32
	starts, ends listing
	// err says why not even the topics are known.
	err error
}

// listing is the result of a request for one offset in each partition. After an error, it may still have some.
type listing struct {
	offsets kadm.ListedOffsets
	err     error
}

func (r reader) readLogs(ctx context.Context, topics topics) logs {
	l := logs{topics: topics, leaders: map[partitionID]int32{}}
	names := topics.readable()
	if len(names) == 0 {
		return l // kadm would ask for all topics.
	}
	for _, name := range names {
		for _, p := range topics[name].Partitions {
			l.leaders[partitionID{name, p.Partition}] = p.Leader
		}
	}

	// The end is the high watermark, as in Kafka's tool. It includes the messages of open transactions.
	var requests sync.WaitGroup
	requests.Go(func() { l.starts.offsets, l.starts.err = r.Admin.ListStartOffsets(ctx, names...) })
	requests.Go(func() { l.ends.offsets, l.ends.err = r.Admin.ListEndOffsets(ctx, names...) })
	requests.Wait()
	return l
}

// bounds are the first offset of a log, and the one after its last.
type bounds struct{ start, end int64 }

func (b bounds) clamp(offset int64) int64 { return min(max(offset, b.start), b.end) }

func (l logs) bounds(id partitionID) (bounds, error) {
	end, err := l.lookUp(l.ends, id)
	if err != nil {
		return bounds{}, err
	}
	start, err := l.lookUp(l.starts, id)
	return bounds{min(start, end), end}, err // The log may have moved on between the two responses.
}

// lookUp returns the offset of a partition in a listing, or why it is unknown.
func (l logs) lookUp(in listing, id partitionID) (int64, error) {
	listed, isListed := in.offsets.Lookup(id.Topic, id.Partition)
	if isListed && listed.Err == nil && listed.Offset >= 0 {
		return listed.Offset, nil
	}

	if err := cmp.Or(l.err, l.topics.check(id.Topic)); err != nil {
		return 0, err
	}
	leader, exists := l.leaders[id]
	switch {
	case !exists:
		return 0, errors.New("the partition does not exist")
	case leader < 0:
		return 0, errors.New("the partition is offline; see `yakt why`")
	}
	return 0, fmt.Errorf("broker %d: %w", leader, cmp.Or(listed.Err, errorOfBroker(in.err, leader), errNoAnswer))
}

// errorOfBroker picks a broker's part from the error of a request to several brokers, if it has one.
func errorOfBroker(err error, broker int32) error {
	if failures, isPartial := errors.AsType[*kadm.ShardErrors](err); isPartial {
		for _, failure := range failures.Errs {
			if failure.Broker.NodeID == broker {
				return failure.Err
			}
		}
	}
	return err
}
