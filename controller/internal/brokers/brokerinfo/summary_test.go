package brokerinfo

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

const unknown = report.UnknownBytes

// sizedCluster has the brokers 1 to 3, and the topic t with one partition that broker 1 leads. Broker 3 is out of sync.
type sizedCluster struct {
	Client
	t         *testing.T
	img       *image.Image
	collector *Collector
	// sizes has what each broker reports for partition 0 of t. spoil may change its response, or make it fail.
	sizes    map[int32]int64
	spoil    func(context.Context, int32, *kmsg.DescribeLogDirsResponse) error
	requests atomic.Int32
}

func withSizedCluster(t *testing.T, test func(*sizedCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &sizedCluster{t: t, img: new(image.Image), sizes: map[int32]int64{1: 100, 2: 110, 3: 500}}
		c.collector = &Collector{Client: c, Runner: c}
		for id := range int32(3) {
			c.apply(&records.RegisterBroker{BrokerID: id + 1, IncarnationID: records.UUID{1}})
		}
		c.createTopic(records.UUID{1})
		test(c)
	})
}

func (c *sizedCluster) apply(r records.Record) {
	edit := c.img.Edit()
	edit.Replay(r, c.img.EndOffset())
	c.img = edit.Image()
}

func (c *sizedCluster) createTopic(id records.UUID) {
	c.apply(&records.Topic{Name: "t", TopicID: id})
	c.apply(&records.Partition{TopicID: id, Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2}})
}

func (c *sizedCluster) Context() context.Context { return c.t.Context() }
func (*sizedCluster) Go(work func())             { go work() }

func (c *sizedCluster) DescribeReplicas(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	c.requests.Add(1)
	logs := []kmsg.DescribeLogDirsResponseDirTopicPartition{{Size: c.sizes[b.ID]}}
	resp := &kmsg.DescribeLogDirsResponse{Dirs: []kmsg.DescribeLogDirsResponseDir{{
		TotalBytes: 1000, Topics: []kmsg.DescribeLogDirsResponseDirTopic{{Topic: "t", Partitions: logs}},
	}}}
	if c.spoil == nil {
		return resp, nil
	}
	return resp, c.spoil(ctx, b.ID, resp)
}

func (c *sizedCluster) summary(topic *image.Topic) *report.Sizes {
	q := SizesQuery{Image: c.img, Now: time.Now(), Live: func(int32) bool { return true }}
	return c.collector.Summary(c.t.Context(), q, topic)
}

// want checks the size of t, as the reader of that one topic gets it.
func (c *sizedCluster) want(oneCopy, allReplicas int64) *report.Sizes {
	c.t.Helper()
	topic, _ := c.img.TopicByName("t")
	sizes := c.summary(topic)
	got, measured := sizes.Topics[topic.ID]
	if want := (report.Size{OneCopy: oneCopy, AllReplicas: allReplicas}); !measured || got.Total != want {
		c.t.Errorf("the size is %+v, want %+v", got, want)
	}
	return sizes
}

func TestReadersShareACollectionUntilItIsOld(t *testing.T) {
	withSizedCluster(t, func(c *sizedCluster) {
		c.spoil = func(context.Context, int32, *kmsg.DescribeLogDirsResponse) error {
			time.Sleep(time.Second)
			return nil
		}
		var readers sync.WaitGroup
		for range 10 {
			readers.Go(func() { c.want(100, 710) })
		}
		readers.Wait()
		c.sizes[1] = 200
		if sizes := c.want(100, 710); c.requests.Load() != 3 || sizes.Brokers[2] != 110 {
			t.Errorf("%d requests have led to %+v", c.requests.Load(), sizes)
		}

		time.Sleep(summaryMaxAge)
		c.want(200, 810)
	})
}

func TestHungBrokerMakesOnlyItsOwnPartUnknown(t *testing.T) {
	withSizedCluster(t, func(c *sizedCluster) {
		wakes := make(chan struct{})
		c.spoil = func(_ context.Context, broker int32, _ *kmsg.DescribeLogDirsResponse) error {
			if broker == 1 {
				<-wakes
			}
			return nil
		}
		sizes := c.want(110, unknown)
		if _, known := sizes.Brokers[1]; known || sizes.Failures[1] != noAnswerInTime || sizes.Brokers[3] != 500 {
			t.Errorf("got %+v", sizes)
		}

		close(wakes)
		synctest.Wait()
		c.want(100, 710)
	})
}

func TestSizeIsUnknownWithoutAnInSyncReplica(t *testing.T) {
	withSizedCluster(t, func(c *sizedCluster) {
		c.spoil = func(_ context.Context, broker int32, resp *kmsg.DescribeLogDirsResponse) error {
			switch broker {
			case 1:
				return errors.New("connection refused")
			case 2:
				resp.Dirs[0].Topics = nil
				resp.Dirs = append(resp.Dirs, kmsg.DescribeLogDirsResponseDir{ErrorCode: kerr.KafkaStorageError.Code})
			}
			return nil
		}
		if sizes := c.want(unknown, unknown); len(sizes.Brokers) != 1 || len(sizes.Failures) != 2 {
			t.Errorf("a broker without an answer or with a failed disk has a size: %+v", sizes)
		}

		c.spoil = nil
		time.Sleep(incompleteMaxAge)
		c.want(100, 710)
	})
}

func TestRecreatedTopicDoesNotInheritASize(t *testing.T) {
	for name, see := range map[string]func(*sizedCluster){
		"measured": func(c *sizedCluster) { c.summary(nil) },
		"observed": func(c *sizedCluster) { c.collector.Observe(c.img, time.Now()) },
	} {
		t.Run(name, func(t *testing.T) {
			withSizedCluster(t, func(c *sizedCluster) {
				see(c)
				c.apply(&records.RemoveTopic{TopicID: records.UUID{1}})
				c.createTopic(records.UUID{2})
				c.sizes[2] = 0 // Only this broker has applied the change.
				c.want(0, unknown)

				time.Sleep(deletionTime + time.Second)
				c.collector.Observe(c.img, time.Now())
				c.want(100, 600)
			})
		})
	}
}

func TestConfigsAreSharedUntilAStoredOneChanges(t *testing.T) {
	withSizedCluster(t, func(c *sizedCluster) {
		reader := ConfigReader{
			Ask: func(ctx context.Context, b *image.Broker, _ []string) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
				c.requests.Add(1)
				if b.ID == 2 {
					<-ctx.Done()
				}
				return nil, ctx.Err()
			},
		}
		wantRequests := func(n int32, brokers ...int32) report.ConfigAnswers {
			c.t.Helper()
			answers := reader.Read(c.t.Context(), c, c.img, brokers)
			if got := c.requests.Swap(0); got != n {
				c.t.Errorf("there were %d requests, want %d", got, n)
			}
			return answers
		}

		wantRequests(1, 1)
		wantRequests(0, 1)
		for _, resource := range []string{"", "1"} {
			c.apply(&records.Config{ResourceType: image.ConfigBroker, ResourceName: resource, Name: "a", Value: new("b")})
			wantRequests(1, 1)
		}

		answers := wantRequests(1, 1, 2, 99)
		if len(answers.Configs) != 1 || len(answers.Failures) != 1 || answers.Failures[2] != noAnswerInTime {
			t.Errorf("with a hung broker: %+v", answers)
		}
		wantRequests(1, 1, 2) // The answer of broker 1 has expired, and broker 2 still has its first request.
	})
}

func TestPlanTakesSomewhatOlderSizesRatherThanWaitForASlowBroker(t *testing.T) {
	for name, test := range map[string]struct {
		responseTime, age time.Duration
		waits             bool
	}{
		"all are quick":     {time.Millisecond, 20 * time.Second, true},
		"one is slow":       {time.Second, 20 * time.Second, false},
		"the sizes are old": {time.Second, time.Minute, true},
	} {
		withSizedCluster(t, func(c *sizedCluster) {
			// Virtual time stands still until the caller waits, so no collection can end by winning a race with it.
			c.spoil = func(context.Context, int32, *kmsg.DescribeLogDirsResponse) error {
				time.Sleep(test.responseTime)
				return nil
			}
			c.collector.Reachability = func(*image.Broker) (r Reachability) {
				r.RecordResponse(test.responseTime, 0)
				return r
			}
			q := SizesQuery{Image: c.img, Now: time.Now(), Live: func(int32) bool { return true }, Wait: true}
			q.MaxAge, q.SlowGrace = 10*time.Second, 30*time.Second
			first := c.collector.Sizes(q)

			q.Now = q.Now.Add(test.age)
			if isNew := c.collector.Sizes(q) != first; isNew != test.waits {
				t.Errorf("%s: the plan has new sizes: %v", name, isNew)
			}

			time.Sleep(test.responseTime)
			synctest.Wait()
			if c.collector.latestCollection().sizes == first {
				t.Errorf("%s: nothing has replaced the older sizes", name)
			}
		})
	}
}
