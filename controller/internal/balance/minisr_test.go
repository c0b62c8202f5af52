package balance

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/report"
)

// In these tests the brokers' files have another min.insync.replicas than the controller's.

// answerMinISR lets the brokers answer with the value in their files.
func (w *world) answerMinISR(ask func(context.Context, *image.Broker) (int, error)) {
	askConfigs := func(ctx context.Context, b *image.Broker) (brokerinfo.Configs, error) {
		minISR, err := ask(ctx, b)
		return brokerinfo.Configs{StaticMinISR: minISR}, err
	}
	w.collector.Configs = brokerinfo.NewConfigCache(askConfigs, slog.New(slog.DiscardHandler))
}

func (w *world) setMinISRInFiles(n int) {
	w.minISRInFiles = n
	w.answerMinISR(func(context.Context, *image.Broker) (int, error) { return n, nil })
}

func TestFactorIsCheckedAgainstTheBrokersFiles(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", mib, []int32{1, 2, 3})
	w.settings.MinISR = 3
	w.setMinISRInFiles(2)

	w.wantRefusal(add(factor("orders", 1)), kerr.InvalidReplicationFactor, "min.insync.replicas", "at least 2")
	w.store(add(factor("orders", 2)))
	w.finish()
	if p := w.partition("orders", 0); len(p.Replicas) != 2 {
		t.Errorf("the partition is %+v, expected two replicas", p)
	}
}

// The world fails the test if the new replica is elected while it lacks records.
func TestStallByTheBrokersFilesLosesNoRecordWithoutOffsets(t *testing.T) {
	for _, isTold := range []bool{true, false} {
		w := newWorld(t, brokers(2)...)
		w.shy = []int32{1, 2}
		w.setMinISRInFiles(2)
		if !isTold {
			w.answerMinISR(func(context.Context, *image.Broker) (int, error) { return 0, errors.New("denied") })
		}
		w.topic("orders", 100*mib, []int32{1})
		w.store(report.GoalChange{Add: []report.Goal{drain(1)}, Rate: 10 * mib, AcceptStalls: true})
		w.untilMoving(1)
		w.produce("orders", 300*mib)
		w.finish()
		w.wantPartition("orders", 2, 2)
	}
}
