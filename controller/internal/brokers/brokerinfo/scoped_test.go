package brokerinfo

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// topicLister lets the brokers of a sizedCluster answer for single topics, and records what they are asked.
type topicLister struct {
	DirClient
	cluster *sizedCluster

	mu    sync.Mutex
	asked []image.Place
}

// withTopicLister also adds the broker 4, which has only the topic u.
func withTopicLister(t *testing.T, test func(*sizedCluster, *topicLister)) {
	withSizedCluster(t, func(c *sizedCluster) {
		lister := &topicLister{cluster: c}
		c.collector.Dirs = lister
		c.apply(&records.RegisterBroker{BrokerID: 4, IncarnationID: records.UUID{1}})
		c.apply(&records.Topic{Name: "u", TopicID: records.UUID{9}})
		c.apply(&records.Partition{TopicID: records.UUID{9}, Leader: 4, Replicas: []int32{4}, ISR: []int32{4}})
		test(c, lister)
	})
}

func (l *topicLister) DescribePartitions(
	ctx context.Context, b *image.Broker, topics []kmsg.DescribeLogDirsRequestTopic,
) (*kmsg.DescribeLogDirsResponse, error) {
	l.mu.Lock()
	for _, topic := range topics {
		for _, id := range topic.Partitions {
			l.asked = append(l.asked, image.Place{Topic: topic.Topic, Partition: id})
		}
	}
	l.mu.Unlock()
	return l.cluster.DescribeReplicas(ctx, b)
}

func TestReaderOfOneTopicAsksOnlyForItsReplicas(t *testing.T) {
	withTopicLister(t, func(c *sizedCluster, lister *topicLister) {
		c.want(100, 710)
		c.want(100, 710)
		want := slices.Repeat([]image.Place{{Topic: "t"}}, 3)
		if !slices.Equal(lister.asked, want) || c.requests.Load() != 3 {
			t.Errorf("%d requests have asked for %v, want 3 for %v", c.requests.Load(), lister.asked, want)
		}

		c.sizes[1] = 200
		time.Sleep(summaryMaxAge)
		c.want(200, 810)
	})
}

func TestReaderOfOneBrokerAsksOnlyThatOne(t *testing.T) {
	withTopicLister(t, func(c *sizedCluster, _ *topicLister) {
		bytesOn := func(broker int32) int64 {
			q := SizesQuery{Image: c.img, Now: time.Now(), Live: func(int32) bool { return true }}
			return c.collector.SummaryOfBroker(c.t.Context(), q, broker).Brokers[broker]
		}
		if got := []int64{bytesOn(2), bytesOn(2), bytesOn(3)}; !slices.Equal(got, []int64{110, 110, 500}) || c.requests.Load() != 2 {
			t.Errorf("%d requests have shown %v bytes", c.requests.Load(), got)
		}

		// The answer about the only topic of a broker is no answer about that broker.
		other, _ := c.img.TopicByName("u")
		c.summary(other)
		c.sizes[4] = 7
		if got := bytesOn(4); got != 7 {
			t.Errorf("broker 4 has %d bytes, want 7", got)
		}
	})
}

func TestSizesOfOneTopicServeNoOtherCaller(t *testing.T) {
	withTopicLister(t, func(c *sizedCluster, _ *topicLister) {
		c.want(100, 710)
		q := SizesQuery{Image: c.img, Now: time.Now(), Live: func(id int32) bool { return id != 4 }, MaxAge: time.Minute, Wait: true}
		c.collector.Sizes(q)
		if got := c.requests.Load(); got != 6 {
			t.Errorf("there were %d requests, want 3 for the reader and 3 for the plan", got)
		}
	})
}

func TestReadersOfDifferentTopicsShareOneCollectionOfAll(t *testing.T) {
	withTopicLister(t, func(c *sizedCluster, lister *topicLister) {
		c.spoil = func(context.Context, int32, *kmsg.DescribeLogDirsResponse) error {
			time.Sleep(time.Second)
			return nil
		}
		var readers sync.WaitGroup
		readers.Go(func() { c.want(100, 710) })
		synctest.Wait()

		other, _ := c.img.TopicByName("u")
		for range 10 {
			readers.Go(func() { c.want(100, 710) })
			readers.Go(func() {
				if _, measured := c.summary(other).Topics[other.ID]; !measured {
					t.Error("the reader of u has got the sizes of another topic")
				}
			})
		}
		readers.Wait()
		if len(lister.asked) != 3 || c.requests.Load() != 7 {
			t.Errorf("there were %d requests, of which %d named a topic; want 7 and 3", c.requests.Load(), len(lister.asked))
		}
	})
}

func TestReaderOfOneTopicOutwaitsNoHungBroker(t *testing.T) {
	withTopicLister(t, func(c *sizedCluster, _ *topicLister) {
		c.spoil = func(ctx context.Context, broker int32, _ *kmsg.DescribeLogDirsResponse) error {
			if broker != 1 {
				return nil
			}
			<-ctx.Done()
			return ctx.Err()
		}
		if sizes := c.want(110, unknown); sizes.Failures[1] != noAnswerInTime {
			t.Errorf("got %+v", sizes)
		}
	})
}

func TestRecreatedTopicDoesNotInheritASizeThatOnlyItsReaderHasSeen(t *testing.T) {
	withTopicLister(t, func(c *sizedCluster, _ *topicLister) {
		c.want(100, 710)
		c.apply(&records.RemoveTopic{TopicID: records.UUID{1}})
		c.createTopic(records.UUID{2})
		c.sizes[2] = 0 // Only this broker has applied the change.
		c.want(0, unknown)
	})
}
