package balance

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// oneDisk has a broker whose disk of 1000 MiB is 86 % full.
func oneDisk(t *testing.T) *world {
	w := newWorld(t, brokers(2)...)
	w.disks[1], w.watches = []int64{1000 * mib}, true
	w.topic("orders", 860*mib, []int32{1})
	return w
}

func TestDiskIsFullWhenItsForecastSays(t *testing.T) {
	tier.Gate(t)
	w := oneDisk(t)
	w.pass(time.Hour)
	if d := w.watched().Disks; len(d) != 2 || !d[0].Filling || d[0].Percent != 86 || d[0].FullInSeconds != 0 || d[1].Filling {
		t.Fatalf("the disks are %+v", d)
	}
	w.inflow["orders"] = 50 << 10
	w.pass(20 * time.Minute)
	w.pass(time.Duration(w.watched().Disks[0].FullInSeconds) * time.Second)
	if off := w.size["orders"] - 1000*mib; off < -2*mib || off > 2*mib || len(w.asked) > 0 {
		t.Errorf("the forecast is off by %d bytes, and the brokers have listed replicas: %v", off, w.asked)
	}
}

func TestForecastEndsWithItsBurst(t *testing.T) {
	w := oneDisk(t)
	w.inflow["orders"] = 2 * mib
	w.pass(40 * time.Second)
	during := w.watched().Disks[0].FullInSeconds
	w.inflow["orders"] = 0
	if w.pass(40 * time.Second); during == 0 || w.watched().Disks[0].FullInSeconds > 0 {
		t.Errorf("the forecast was %d s, and the disk is %+v", during, w.watched().Disks[0])
	}
}

func TestRetentionIsNoGrowth(t *testing.T) {
	tier.Gate(t)
	for _, period := range []time.Duration{37 * time.Second, 5 * time.Minute, 3 * time.Hour} {
		w := oneDisk(t)
		w.inflow["orders"] = 100 * mib / int64(period/time.Second)
		for tooth := range 6 {
			for range period / time.Second {
				if w.pass(time.Second); tooth > 1 && w.watched().Disks[0].FullInSeconds > 0 && w.watched().Disks[0].FullInSeconds < 86400 {
					t.Fatalf("tooth %d of %v: the disk is %+v", tooth, period, w.watched().Disks[0])
				}
			}
			w.deleted["orders"] = w.size["orders"] - 860*mib
		}
	}
}

func TestLargeDiskThatOtherFilesFillIsNoThreatWhileItHasRoom(t *testing.T) {
	const gib = 1 << 30
	for _, c := range []struct {
		others, own int64
		filling     bool
	}{{900 * gib, gib, false}, {500 * gib, 401 * gib, true}, {970 * gib, 0, true}} {
		w := oneDisk(t)
		w.disks[1], w.otherFiles[1], w.size["orders"] = []int64{1000 * gib}, c.others, c.own
		if w.pass(10 * time.Minute); w.watched().Disks[0].Filling != c.filling || w.balancer.Filling()[1] != c.filling || w.asked[1] > 1 {
			t.Errorf("%+v: the disk is %+v after %d lists", c, w.watched().Disks[0], w.asked[1])
		}
	}
}

func TestBrokerThatRefusesIsAskedRarely(t *testing.T) {
	w := newWorld(t, brokers(1)...)
	w.watches, w.mute = true, []int32{1}
	if w.pass(time.Hour); w.questions > 20 || w.watched().Unchecked[1] == "" {
		t.Fatalf("%d questions; the watch is %+v", w.questions, w.watched())
	}
	w.mute = nil
	if w.pass(brokerinfo.MaxDiskBackoff + time.Second); len(w.watched().Disks) != 1 || len(w.watched().Unchecked) > 0 {
		t.Fatalf("the watch is %+v", w.watched())
	}
	w.kill(1)
	if w.pass(time.Second); len(w.watched().Disks) > 0 {
		t.Errorf("a dead broker has the disks %+v", w.watched().Disks)
	}
}

// BenchmarkWatch gives the share of a core that the watch takes with both policies on, without the connections.
func BenchmarkWatch(b *testing.B) {
	w := newWorld(b, brokers(1000)...)
	for i := range 100 {
		recs := []records.Record{&records.Topic{Name: fmt.Sprint(i), TopicID: records.UUID{9, byte(i)}}}
		for id, replicas := range striped(10_000, 3, 1000) {
			recs = append(recs, &records.Partition{
				TopicID: records.UUID{9, byte(i)}, PartitionID: int32(id), Replicas: replicas, ISR: replicas, Leader: replicas[0],
			})
		}
		w.write(recs...)
	}
	w.set("repair.after=30m", "relieve.above=85%")
	onlyDisks := new(client)
	collector := &brokerinfo.Collector{Client: onlyDisks, Runner: runner{b.Context(), func(ask func()) { ask() }}}
	onlyDisks.AskDisks = func(context.Context, *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
		return &kmsg.DescribeLogDirsResponse{Dirs: []kmsg.DescribeLogDirsResponseDir{{Dir: "/a", TotalBytes: 100, UsableBytes: 50}}}, nil
	}
	for b.Loop() {
		w.now = w.now.Add(WatchInterval)
		w.balancer.Watch(w.cluster(), collector)
	}
	if watch := w.watched(); b.N > 20 && len(watch.Disks) != 1000 {
		b.Fatalf("%d disks", len(watch.Disks))
	}
	b.ReportMetric(100*b.Elapsed().Seconds()/float64(b.N)/WatchInterval.Seconds(), "%core")
	b.ReportMetric(1000/brokerinfo.DiskPollInterval(w.img).Seconds(), "questions/s")
}
