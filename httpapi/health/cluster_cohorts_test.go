package health

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/httpapi/health/guarantee"
	"yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// randomOutage has many partitions on few placements, in topics with different minimums. Some brokers are down, and some
// have returned with one disk less.
func randomOutage(random *rand.Rand) *world {
	w := newWorld(random.IntN(4) > 0)
	recoveries := new(report.Recoveries)
	w.Members[0].Node.Recoveries = recoveries

	for n := range byte(6) {
		topic := &records.Topic{Name: fmt.Sprint("topic-", n), TopicID: records.UUID{8, n}}
		all := []records.Record{topic}
		for id := range int32(2 * MaxListed) {
			first := 101 + random.Int32N(3)
			p := &records.Partition{TopicID: topic.TopicID, PartitionID: id, Replicas: []int32{first, first + 1, first + 2}}
			p.ISR = p.Replicas[:1+random.IntN(3)]
			p.Leader = p.ISR[random.IntN(len(p.ISR))]
			p.Directories = []records.UUID{dirsOf(first)[0], dirsOf(first + 1)[random.IntN(2)], dirsOf(first + 2)[0]}
			if random.IntN(20) == 0 {
				p.AddingReplicas = p.Replicas[2:]
			}
			if random.IntN(20) == 0 {
				recoveries.Partitions = append(recoveries.Partitions,
					report.Recovery{TopicID: topic.TopicID, Partition: id, Awaited: p.Replicas[2:]})
			}
			all = append(all, p)
		}
		w.replay(all...)
		w.setMinISR(image.ConfigTopic, topic.Name, 1+random.IntN(3))
	}

	for _, i := range random.Perm(5)[:random.IntN(6)] {
		w.fence(true, int32(101+i))
		if random.IntN(3) == 0 {
			w.start(int32(101+i), true)
		}
	}
	return w
}

func TestCohortsGiveTheResultOfAScanOfEachPartition(t *testing.T) {
	tier.Gate(t)
	for seed := range uint64(40) {
		w := randomOutage(rand.New(rand.NewPCG(seed, 0)))
		sight := Sight{
			Topic:   func(name string) bool { return !strings.HasSuffix(name, fmt.Sprint(seed%3)) },
			Configs: func(string) bool { return true },
		}
		sight.Guarantee = sight.Topic
		describe := func(c *cluster, result *scanResult) string {
			listed, _ := worstPartitions(result.groups[:])
			needs := &result.needs
			checks, _ := c.statusChecks(result).sorted().render()
			return fmt.Sprint(checks, listed, needs.helped, needs.beyondHelp, needs.enough(c.downBrokers()))
		}

		c := newCluster(w.img, w.Facts, sight)
		judge := guarantee.NewJudge(w.img, GuaranteeFacts(w.Facts))
		oneByOne := c.scan(w.img.EachPartition)
		oneByOne.guarantee.sight = sight
		for topic := range w.img.Topics() {
			if topic.NumPartitions() > 0 {
				oneByOne.guarantee.add(topic, judge.Topic(topic))
			}
		}
		want := describe(c, oneByOne)
		for _, limit := range []int{0, 3 * MaxListed, maxCohorts} {
			c := newCluster(w.img, w.Facts, sight)
			if got := describe(c, c.scanAll(limit)); got != want {
				t.Fatalf("seed %d, at most %d cohorts:\n got %s\nwant %s", seed, limit, got, want)
			}
		}
		topics := guarantee.NewScan(judge, func(*image.Topic, guarantee.Answer) {})
		if cohorts, _ := c.findCohorts(maxCohorts, topics); len(cohorts) == w.img.NumPartitions() {
			t.Errorf("seed %d: no two partitions share a cohort", seed)
		}
	}
}

func TestBrokerTableKeepsIDsWithTheSameLowestByteApart(t *testing.T) {
	var counts brokerTable[int]
	for _, id := range []int32{0, 256, 256, 0, 0, 7} {
		*counts.at(id)++
	}
	if got := fmt.Sprint(counts.ids(), *counts.at(0), *counts.at(256), *counts.at(512)); got != "[0 7 256] 3 2 0" {
		t.Error(got)
	}
}

// BenchmarkOutage measures a report on 200,000 partitions with a replica in each of three racks of 67 brokers. Their
// placements either repeat, or are nearly all different.
func BenchmarkOutage(b *testing.B) {
	for _, placements := range []int{10_000, 1_000_000} {
		for racksDown := range 4 {
			b.Run(fmt.Sprintf("placements=%d/racksDown=%d", placements, racksDown), func(b *testing.B) {
				w := largeOutage(placements, racksDown)
				b.ReportAllocs()
				for b.Loop() {
					w.Status(w.img)
				}
			})
		}
	}
}

func largeOutage(placements, racksDown int) *world {
	const firstBroker, perRack, perTopic = 1000, 67, 4
	w := newWorld(true)
	var all []records.Record
	for i := range int32(3 * perRack) {
		isDown := int(i/perRack) < racksDown
		all = append(all, &records.RegisterBroker{BrokerID: firstBroker + i, IncarnationID: records.UUID{1}, Fenced: isDown})
		w.seen(report.Serving, firstBroker+i)
	}

	draws := testenv.Rand()
	for n := range tier.BenchmarkSize(200_000, 400) {
		topic := n / perTopic
		p := &records.Partition{TopicID: records.UUID{8, byte(topic), byte(topic >> 8)}, PartitionID: int32(n % perTopic)}
		if p.PartitionID == 0 {
			all = append(all, &records.Topic{Name: fmt.Sprint("topic-", topic), TopicID: p.TopicID})
		}
		random := rand.New(rand.NewPCG(draws.Uint64N(uint64(placements)), 0))
		for rack := range int32(3) {
			p.Replicas = append(p.Replicas, firstBroker+rack*perRack+random.Int32N(perRack))
		}
		p.ISR = p.Replicas[racksDown:]
		p.EligibleLeaderReplicas = p.Replicas[1:max(racksDown, 1)]
		p.Leader = p.Replicas[2]
		if len(p.ISR) == 0 {
			p.Leader = records.NoLeader
			p.LastKnownELR = p.Replicas[2:]
		}
		all = append(all, p)
	}
	w.replay(all...)
	return w
}
