package balance

import (
	"fmt"
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
	"yakt/integration/harness/replication"
)

func TestBrokersReplicateAsApachesDo(t *testing.T) {
	for _, s := range replication.Scenarios {
		t.Run(s.Name, func(t *testing.T) {
			w := newWorld(t, brokers(3)...)
			w.settings.MinISR = 2
			w.slow[2], w.slow[3] = 100*recordBytes, 100*recordBytes // the logs are short
			s.Play(t, scripted{w})
		})
	}
}

// scripted implements replication.Cluster.
type scripted struct{ w *world }

func (s scripted) Create(replicas ...int32)   { s.w.topic("orders", 0, replicas) }
func (s scripted) Write(records int)          { s.w.size["orders"] += int64(records) * recordBytes }
func (s scripted) Stop(broker int32)          { s.w.kill(broker) }
func (s scripted) Start(broker int32)         { s.w.revive(broker) }
func (s scripted) Reassign(replicas ...int32) { s.w.reassign("orders", 0, replicas...) }
func (s scripted) Compact(offset int)         { s.w.cleaned["orders"] = int64(offset) * recordBytes }
func (s scripted) Expire(offset int)          { s.w.deleted["orders"] = int64(offset) * recordBytes }

func (s scripted) Throttle(side replication.Side, broker int32, rate int) {
	s.w.setConfig(image.ConfigBroker, fmt.Sprint(broker), string(side)+".replication.throttled.rate", new(fmt.Sprint(rate)))
	s.w.setConfig(image.ConfigTopic, "orders", string(side)+".replication.throttled.replicas", new(goals.Entry(0, broker)))
}

func (s scripted) Pass(time.Duration) {
	s.w.now = s.w.now.Add(tick)
	s.w.copy()
}

func (s scripted) Partition() (leader int32, isr []int32) {
	p := s.w.partition("orders", 0)
	return p.Leader, p.ISR
}

func (s scripted) Log(broker int32) (replication.Log, error) {
	t, _ := s.w.img.TopicByName("orders")
	at, p := image.PartitionKey{Topic: t.ID}, s.w.partition("orders", 0)
	start, end := s.w.deleted["orders"], s.w.end(at, &p, broker)-s.w.truncated[at]
	return replication.Log{Start: int(start / recordBytes), End: int(end / recordBytes), Bytes: int(s.w.held("orders", start, end))}, nil
}
