package brokergate

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/harness/brokerstub"
	"yakt/records"
)

func TestAbandonedCopyIsKnownUntilABrokerListsItNoMore(t *testing.T) {
	inWorld(t, func(w *world) {
		w.write(&records.Topic{Name: "t", TopicID: records.UUID{7}}, &records.Partition{TopicID: records.UUID{7}, Replicas: []int32{1}})
		var hasCopy, isDenied atomic.Bool
		for _, n := range w.nodes {
			n.cfg.Brokers.(*brokerstub.Brokers).LogDirs = func(_ context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
				if isDenied.Load() {
					return &kmsg.DescribeLogDirsResponse{ErrorCode: kerr.ClusterAuthorizationFailed.Code}, nil
				}
				topic := kmsg.DescribeLogDirsResponseDirTopic{Topic: "t", Partitions: []kmsg.DescribeLogDirsResponseDirTopicPartition{{}}}
				if hasCopy.Load() {
					topic.Partitions = append(topic.Partitions, kmsg.DescribeLogDirsResponseDirTopicPartition{IsFuture: true})
				}
				dir := kmsg.DescribeLogDirsResponseDir{Dir: "/a", Topics: []kmsg.DescribeLogDirsResponseDirTopic{topic}}
				return &kmsg.DescribeLogDirsResponse{Dirs: []kmsg.DescribeLogDirsResponseDir{dir}}, nil
			}
		}
		expect := func(when string, after time.Duration, want int) {
			w.Helper()
			w.pass(after)
			if got := w.gate().AbandonedCopies(w.img); len(got) != want {
				w.Errorf("%s, the copies are %v, expected %d", when, got, want)
			}
		}
		restart := func() {
			w.write(&records.RegisterBroker{BrokerID: 1, BrokerEpoch: w.img.EndOffset(), IncarnationID: records.UUID{1}, Fenced: true})
		}
		unfence := func() { w.write(&records.UnfenceBroker{ID: 1, Epoch: w.broker().Epoch}) }

		expect("at first", time.Minute, 0)
		hasCopy.Store(true)
		expect("without any goal", time.Minute, 1)
		w.transfer()
		expect("after a failover", 3*time.Second, 1)
		isDenied.Store(true)
		expect("while the broker refuses to list its logs", time.Minute, 1)
		isDenied.Store(false)
		restart()
		expect("while it starts", time.Minute, 1)
		unfence()
		expect("before its first listing", 0, 1)
		expect("after that", time.Minute, 1)

		// Nothing could ever clear the word of an earlier process otherwise.
		isDenied.Store(true)
		restart()
		unfence()
		expect("once the next process has refused too", time.Minute, 0)
		isDenied.Store(false)
		expect("once it answers", 10*time.Minute, 1)

		hasCopy.Store(false)
		restart()
		unfence()
		expect("after the removal", 3*time.Second, 0)
	})
}
