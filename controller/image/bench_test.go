package image_test

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"

	"yakt/controller/image"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// cluster returns an image of topics with the given number of partitions. Each partition has three
// replicas, placed like Kafka's: the first leader of a topic is random, the leader of each
// partition is the next broker, and the followers shift after each round.
func cluster(brokers int32, topics, partitions int) *image.Image {
	random := rand.New(rand.NewPCG(1, 2))
	e := new(image.Image).Edit()
	offset := int64(0)
	put := func(r records.Record) {
		e.Replay(r, offset)
		offset++
	}
	dirs := make([]records.UUID, brokers)
	for b := range brokers {
		dirs[b] = records.UUID{0: 9, 14: byte(b >> 8), 15: byte(b)}
		put(&records.RegisterBroker{BrokerID: b, BrokerEpoch: offset, LogDirs: dirs[b : b+1]})
	}
	for t := range topics {
		topic := records.UUID{1: 7, 13: byte(t >> 16), 14: byte(t >> 8), 15: byte(t)}
		put(&records.Topic{Name: fmt.Sprintf("topic-%06d", t), TopicID: topic})
		first, shift := random.Int32N(brokers), random.Int32N(brokers-3)
		for p := range int32(partitions) {
			leader := (first + p) % brokers
			move := (shift+p/brokers)%(brokers-3) + 1
			r := &records.Partition{PartitionID: p, TopicID: topic, Leader: leader}
			r.Replicas = []int32{leader, (leader + move) % brokers, (leader + move + 1) % brokers}
			r.ISR = r.Replicas
			for _, b := range r.Replicas {
				r.Directories = append(r.Directories, dirs[b])
			}
			put(r)
		}
	}
	return e.Image()
}

// BenchmarkMemory reports the memory for each partition in a cluster of a million, including all
// indexes.
func BenchmarkMemory(b *testing.B) {
	for _, partitions := range []int{1, 10, 100} {
		b.Run(fmt.Sprintf("partitions=%d", partitions), func(b *testing.B) {
			topics := tier.BenchmarkSize(min(1_000_000/partitions, 200_000), 100)
			var before, after runtime.MemStats
			for b.Loop() {
				runtime.GC()
				runtime.ReadMemStats(&before)
				i := cluster(100, topics, partitions)
				runtime.GC()
				runtime.ReadMemStats(&after)
				b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/float64(i.NumPartitions()), "bytes/partition")
				runtime.KeepAlive(i)
			}
		})
	}
}

// BenchmarkScanOfScatteredTopics reads small topics that were not created in the order of their names.
func BenchmarkScanOfScatteredTopics(b *testing.B) {
	random := rand.New(rand.NewPCG(1, 2))
	e := new(image.Image).Edit()
	offset := int64(0)
	put := func(r records.Record) {
		e.Replay(r, offset)
		offset++
	}
	for t := range tier.BenchmarkSize(300_000, 100) {
		topic := records.UUID{1: 7, 5: byte(t >> 16), 6: byte(t >> 8), 7: byte(t)}
		put(&records.Topic{Name: fmt.Sprint("topic-", random.Uint64()), TopicID: topic})
		for p := range 1 + random.Int32N(4) {
			put(&records.Partition{PartitionID: p, TopicID: topic, Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}})
		}
	}
	i := e.Image()

	for b.Loop() {
		i.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool { return p.InISR(3) })
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(i.NumTopics()), "ns/topic")
}

func BenchmarkScan(b *testing.B) {
	i := cluster(100, 1000, 100)
	n := float64(i.NumPartitions())
	b.Run("all", func(b *testing.B) {
		for b.Loop() {
			led := 0
			i.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
				if p.Leader == 5 || p.InISR(5) {
					led++
				}
				return true
			})
		}
		b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/n, "ns/partition")
	})
	b.Run("of broker", func(b *testing.B) {
		for b.Loop() {
			led := 0
			i.EachPartitionOfBroker(5, func(*image.Topic, int32, *image.Partition) bool {
				led++
				return true
			})
		}
		b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/n, "ns/partition")
	})
}

func BenchmarkReplay(b *testing.B) {
	i := cluster(100, 1000, 100)
	random := rand.New(rand.NewPCG(3, 4))
	changes := make([]*records.PartitionChange, 10_000)
	for c := range changes {
		t := random.IntN(1000)
		changes[c] = records.NewPartitionChange(records.UUID{1: 7, 14: byte(t >> 8), 15: byte(t)}, random.Int32N(100))
		topic, _ := i.Topic(changes[c].TopicID)
		p, _ := topic.Partition(changes[c].PartitionID)
		changes[c].ISR = p.Replicas[:2]
	}
	b.Run("changes in one edit", func(b *testing.B) {
		b.ReportAllocs()
		e := i.Edit()
		for n := 0; b.Loop(); n++ {
			e.Replay(changes[n%len(changes)], int64(n))
		}
	})
	b.Run("changes with an image each", func(b *testing.B) {
		b.ReportAllocs()
		e := i.Edit()
		for n := 0; b.Loop(); n++ {
			e.Replay(changes[n%len(changes)], int64(n))
			e.Image()
		}
	})
	b.Run("restore", func(b *testing.B) {
		b.ReportAllocs()
		var all []records.Record
		for r := range i.Records() {
			all = append(all, r)
		}
		e := new(image.Image).Edit()
		for n := 0; b.Loop(); n++ {
			if n%len(all) == 0 {
				e = new(image.Image).Edit()
			}
			e.Replay(all[n%len(all)], int64(n))
		}
	})
	b.Run("an image without a change", func(b *testing.B) {
		b.ReportAllocs()
		e := i.Edit()
		for n := 0; b.Loop(); n++ {
			e.Replay(&records.NoOp{}, int64(n))
			e.Image()
		}
	})
}

// BenchmarkNewTopics creates topics with random names, 50 in each batch.
func BenchmarkNewTopics(b *testing.B) {
	random := rand.New(rand.NewPCG(5, 6))
	e := new(image.Image).Edit()
	created := 0
	create := func() {
		var id records.UUID
		binary.BigEndian.PutUint64(id[:], random.Uint64())
		e.Replay(&records.Topic{Name: fmt.Sprintf("%016x", random.Uint64()), TopicID: id}, int64(created))
		e.Replay(&records.Partition{TopicID: id, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}}, int64(created))
		if created++; created%50 == 0 {
			e.Image()
		}
	}
	for range 20_000 {
		create()
	}
	b.ReportAllocs()
	for b.Loop() {
		create()
	}
}
