package brokerinfo

import (
	"context"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

var dirA, dirB, dirC, spreadTopic = records.UUID{'a'}, records.UUID{'b'}, records.UUID{'c'}, records.UUID{7}

// spread gives broker 1 the directories a, b and c, and creates a topic whose partitions the metadata has in some directories.
func (c *sizedCluster) spread(dirs ...records.UUID) {
	c.apply(&records.RegisterBroker{BrokerID: 1, IncarnationID: records.UUID{1}, LogDirs: []records.UUID{dirA, dirB, dirC}})
	c.apply(&records.Topic{Name: "spread", TopicID: spreadTopic})
	for i, dir := range dirs {
		c.apply(&records.Partition{
			TopicID: spreadTopic, PartitionID: int32(i), Leader: 1, Replicas: []int32{1}, ISR: []int32{1}, Directories: []records.UUID{dir},
		})
	}
}

type (
	dirAnswer = kmsg.DescribeLogDirsResponseDir
	logAnswer = kmsg.DescribeLogDirsResponseDirTopicPartition
)

// holding returns a directory with some partitions of that topic, of 10 bytes each.
func holding(path string, partitions ...int32) dirAnswer {
	topic := kmsg.DescribeLogDirsResponseDirTopic{Topic: "spread"}
	for _, id := range partitions {
		topic.Partitions = append(topic.Partitions, logAnswer{Partition: id, Size: 10})
	}
	return dirAnswer{Dir: path, TotalBytes: 1000, UsableBytes: 400, Topics: []kmsg.DescribeLogDirsResponseDirTopic{topic}}
}

// receiving adds the future replica of a partition to a directory.
func receiving(dir dirAnswer, partition int32) dirAnswer {
	dir.Topics[0].Partitions = append(dir.Topics[0].Partitions, logAnswer{Partition: partition, Size: 4, OffsetLag: 6, IsFuture: true})
	return dir
}

func failed(path string) dirAnswer {
	return dirAnswer{Dir: path, ErrorCode: kerr.KafkaStorageError.Code}
}

// collectWith makes a new collection, in which broker 1 reports some directories.
func (c *sizedCluster) collectWith(dirs ...dirAnswer) *Sizes {
	c.spoil = func(_ context.Context, broker int32, resp *kmsg.DescribeLogDirsResponse) error {
		if broker == 1 {
			resp.Dirs = dirs
		}
		return nil
	}
	return c.collector.Sizes(SizesQuery{Image: c.img, Now: time.Now(), Live: func(int32) bool { return true }, Wait: true})
}

func (c *sizedCluster) wantIDs(sizes *Sizes, want ...records.UUID) {
	c.t.Helper()
	var got []records.UUID
	for _, d := range sizes.Directories(1) {
		got = append(got, d.ID)
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("the directories have the ids %v, expected %v", got, want)
	}
}

func TestDirectoriesShowWhatEachHolds(t *testing.T) {
	withSizedCluster(t, func(c *sizedCluster) {
		c.spread(dirA, dirA, dirB)
		cordoned := holding("/a", 0, 1, 99)
		cordoned.IsCordoned = true
		sizes := c.collectWith(failed("/c"), receiving(holding("/b", 2), 1), cordoned)

		second := image.PartitionKey{Topic: spreadTopic, ID: 1}
		want := []Directory{
			{Path: "/a", ID: dirA, Cordoned: true, Total: 1000, Free: 400, Held: 30, NumReplicas: 2, NumStrays: 1},
			{Path: "/b", ID: dirB, Total: 1000, Free: 400, Held: 14, NumReplicas: 1, Futures: []FutureReplica{{second, 4, 6}}},
			{Path: "/c", Failed: true},
		}
		if got := sizes.Directories(1); !reflect.DeepEqual(got, want) {
			c.t.Errorf("the directories are %+v, expected %+v", got, want)
		}
		if got := sizes.ReplicasIn(1, "/a"); !slices.Equal(got, []image.PartitionKey{{Topic: spreadTopic}, second}) {
			c.t.Errorf("/a holds %v", got)
		}
		if usable := sizes.UsableDirs(1); len(usable) != 1 || usable[0].Path != "/b" {
			c.t.Errorf("new replicas may go to %+v", usable)
		}
	})
}

func TestDirectoryGetsAnIDOnlyIfNoOtherIsPossible(t *testing.T) {
	var none records.UUID
	for name, test := range map[string]struct {
		metadata []records.UUID
		answer   []dirAnswer
		want     []records.UUID
	}{
		"one is empty":  {[]records.UUID{dirA, dirB}, []dirAnswer{holding("/a", 0), holding("/b", 1), holding("/c")}, []records.UUID{dirA, dirB, dirC}},
		"two are empty": {[]records.UUID{dirA}, []dirAnswer{holding("/a", 0), holding("/b"), holding("/c")}, []records.UUID{dirA, none, none}},
		"a replica is unassigned": {
			[]records.UUID{dirA, none}, []dirAnswer{holding("/a", 0, 1), holding("/b"), holding("/c")}, []records.UUID{dirA, none, none},
		},
		"its replicas disagree": {
			[]records.UUID{dirB, dirA}, []dirAnswer{holding("/a", 0, 1), holding("/b"), holding("/c")}, []records.UUID{none, none, none},
		},
		"two claim one id": {
			[]records.UUID{dirA, dirA}, []dirAnswer{holding("/a", 0), holding("/b", 1), holding("/c")}, []records.UUID{none, none, none},
		},
		"the metadata is ahead of a move": {
			[]records.UUID{dirB}, []dirAnswer{holding("/a", 0), receiving(holding("/b"), 0), holding("/c")}, []records.UUID{none, none, none},
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSizedCluster(t, func(c *sizedCluster) {
				c.spread(test.metadata...)
				c.wantIDs(c.collectWith(test.answer...), test.want...)
			})
		})
	}
}

func TestDirectoryKeepsItsIDUntilTheBrokerRestarts(t *testing.T) {
	withSizedCluster(t, func(c *sizedCluster) {
		c.spread(dirA, dirB)
		c.collectWith(holding("/a", 0), holding("/b", 1), holding("/c"))
		c.wantIDs(c.collectWith(holding("/a"), failed("/b"), holding("/c")), dirA, dirB, dirC)

		c.apply(&records.RegisterBroker{BrokerID: 1, BrokerEpoch: 9, IncarnationID: records.UUID{2}, LogDirs: []records.UUID{dirA, dirC}})
		c.wantIDs(c.collectWith(holding("/a"), failed("/b"), holding("/c")), records.UUID{}, records.UUID{}, records.UUID{})
	})
}
