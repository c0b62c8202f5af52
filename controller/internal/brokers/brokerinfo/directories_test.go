package brokerinfo

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

var dirA, dirB, dirC, spreadTopic = records.UUID{'a'}, records.UUID{'b'}, records.UUID{'c'}, records.UUID{7}

// spread gives broker 1 the directories a, b and c, and creates a topic whose partitions the metadata has in some directories.
// The broker is outside their ISRs, which must not hide its replicas.
func (c *sizedCluster) spread(dirs ...records.UUID) {
	c.apply(&records.RegisterBroker{BrokerID: 1, IncarnationID: records.UUID{1}, LogDirs: []records.UUID{dirA, dirB, dirC}})
	c.apply(&records.Topic{Name: "spread", TopicID: spreadTopic})
	for i, dir := range dirs {
		c.apply(&records.Partition{
			TopicID: spreadTopic, PartitionID: int32(i), Leader: 2, Replicas: []int32{1, 2}, ISR: []int32{2}, Directories: []records.UUID{dir, {}},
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

func TestSummaryKeepsThePathsOfABrokerThatNoLongerAnswers(t *testing.T) {
	withSizedCluster(t, func(c *sizedCluster) {
		c.spread(dirA, dirB)
		c.collectWith(holding("/a", 0), holding("/b", 1), holding("/c"))
		second := image.PartitionKey{Topic: spreadTopic, ID: 1}
		summary := c.summary(nil)
		want := report.LogDir{Path: "/b", ID: dirB, TotalBytes: 1000, FreeBytes: 400, Percent: 60, LogBytes: 10, NumReplicas: 1}
		if replica, _ := summary.Replica(second, 1); summary.LogDirs[1][1] != want || replica != (report.Replica{Path: "/b", Bytes: 10}) {
			c.t.Errorf("the directories are %+v, and the replica is %+v", summary.LogDirs[1], replica)
		}

		c.spoil = func(context.Context, int32, *kmsg.DescribeLogDirsResponse) error { return errors.New("no answer") }
		time.Sleep(summaryMaxAge)
		synctest.Wait()
		summary = c.summary(nil)
		if _, reported := summary.Replica(second, 1); reported || len(summary.LogDirs) > 0 || summary.Paths[dirB] != "/b" {
			c.t.Errorf("the summary is %+v", summary)
		}
	})
}

// BenchmarkListDisks turns the answers of three brokers with two disks each into the figures of `yakt disks`. Each broker has
// a replica of every partition.
func BenchmarkListDisks(b *testing.B) {
	const brokers, partitionsPerTopic = 3, 10
	for _, partitions := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(partitions), func(b *testing.B) {
			dirOf := func(broker, disk int32) records.UUID { return records.UUID{1, byte(broker), byte(disk)} }
			edit := new(image.Image).Edit()
			for id := range int32(brokers) {
				edit.Replay(&records.RegisterBroker{BrokerID: id, LogDirs: []records.UUID{dirOf(id, 0), dirOf(id, 1)}}, 0)
			}
			answer := &kmsg.DescribeLogDirsResponse{Dirs: []dirAnswer{{Dir: "/a", TotalBytes: 1 << 40}, {Dir: "/b", TotalBytes: 1 << 40}}}
			for i := range partitions / partitionsPerTopic {
				topic := &records.Topic{Name: fmt.Sprint("topic-", i), TopicID: records.UUID{2, byte(i >> 8), byte(i)}}
				edit.Replay(topic, 0)
				var logs [2][]logAnswer
				for id := range int32(partitionsPerTopic) {
					disk := id % 2
					logs[disk] = append(logs[disk], logAnswer{Partition: id, Size: 10})
					edit.Replay(&records.Partition{
						TopicID: topic.TopicID, PartitionID: id, Replicas: []int32{0, 1, 2}, ISR: []int32{0, 1, 2},
						Directories: []records.UUID{dirOf(0, disk), dirOf(1, disk), dirOf(2, disk)},
					}, 0)
				}
				for disk := range answer.Dirs {
					listed := kmsg.DescribeLogDirsResponseDirTopic{Topic: topic.Name, Partitions: logs[disk]}
					answer.Dirs[disk].Topics = append(answer.Dirs[disk].Topics, listed)
				}
			}
			img := edit.Image()

			for b.Loop() {
				collected := &collection{sizes: newSizes(img, time.Now(), []int32{0, 1, 2}), answered: map[int32]bool{}}
				for id := range int32(brokers) {
					collected.addOutcome(id, answer, nil)
				}
				if dir := collected.summary().LogDirs[2][1]; dir.NumReplicas != partitions/2 || dir.ID != dirOf(2, 1) {
					b.Fatalf("the last directory is %+v", dir)
				}
			}
		})
	}
}
