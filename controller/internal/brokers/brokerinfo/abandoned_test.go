package brokerinfo

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

func TestOnlyACopyThatCannotReplaceItsReplicaIsToBeRemoved(t *testing.T) {
	failedDir := records.UUID{'x'}
	for name, test := range map[string]struct {
		assigned          records.UUID
		dirs              []dirAnswer
		abandoned, remove bool
	}{
		"a running move":                   {dirA, []dirAnswer{holding("/a", 0), receiving(holding("/b"), 0)}, false, false},
		"one beside a third, failed disk":  {dirA, []dirAnswer{holding("/a", 0), receiving(holding("/b"), 0), failed("/c")}, false, false},
		"a copy that is being deleted":     {failedDir, []dirAnswer{holding("/a"), receiving(holding("/b"), 0)}, false, false},
		"the replica's disk has failed":    {failedDir, []dirAnswer{failed("/a"), receiving(holding("/b"), 0)}, true, true},
		"it has failed just before a swap": {dirB, []dirAnswer{failed("/a"), receiving(holding("/b"), 0)}, true, false},
		"a new replica beside its copy":    {dirB, []dirAnswer{receiving(holding("/b", 0), 0)}, true, true},
	} {
		withSizedCluster(t, func(c *sizedCluster) {
			c.spread(test.assigned)
			sizes := c.collectWith(test.dirs...)
			at := image.PartitionKey{Topic: spreadTopic}
			if _, copiedTo := sizes.FutureOf(at, 1); sizes.HasAbandonedCopy(at, 1) != test.abandoned || (copiedTo == "") != test.abandoned {
				t.Errorf("%s: the directories are %+v", name, sizes.Directories(1))
			}

			var want []report.AbandonedCopy
			if test.remove {
				want = []report.AbandonedCopy{{Broker: 1, Topic: "spread", Path: "/b"}}
			}
			b, _ := c.img.Broker(1)
			copies := FindAbandonedCopies(test.dirs)
			if got := copies.ToRemove(c.img, b); !slices.Equal(got, want) {
				t.Errorf("%s: %v is to be removed, expected %v", name, got, want)
			}

			// A broker deletes the copy with the replica.
			change := records.NewPartitionChange(spreadTopic, 0)
			change.Replicas, change.Directories = []int32{2}, []records.UUID{{}}
			c.apply(change)
			if got := copies.ToRemove(c.img, b); got != nil {
				t.Errorf("%s: without the replica, %v is to be removed", name, got)
			}
		})
	}
}

// partialLister is a DirClient that lists directories with no other log than the copy of partition 1, if it is asked for that.
type partialLister struct{ DirClient }

func (partialLister) DescribePartitions(
	_ context.Context, _ *image.Broker, topics []kmsg.DescribeLogDirsRequestTopic,
) (*kmsg.DescribeLogDirsResponse, error) {
	resp := &kmsg.DescribeLogDirsResponse{Dirs: []dirAnswer{holding("/a"), holding("/b")}}
	if len(topics) == 1 && slices.Contains(topics[0].Partitions, 1) {
		resp.Dirs = []dirAnswer{holding("/a", 1), receiving(holding("/b"), 1)}
	}
	return resp, nil
}

func TestPartialListingShowsTheSameRoomAsAWholeOne(t *testing.T) {
	withSizedCluster(t, func(c *sizedCluster) {
		c.spread(dirA, dirA, dirB)
		whole := c.collectWith(holding("/a", 0, 1), receiving(holding("/b", 2), 1)).Directories(1)

		c.collector.Dirs = partialLister{}
		b, _ := c.img.Broker(1)
		partial := c.collector.moveAndList(c.img, b, time.Now(), DirQuestion{}).Directories(1)
		for i, want := range whole {
			if got := partial[i]; got.ID != want.ID || got.Held != want.Held || !slices.Equal(got.Futures, want.Futures) {
				t.Errorf("the directory is %+v, expected %+v", got, want)
			}
		}
	})
}
