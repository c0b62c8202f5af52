package brokergate

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/harness/handlerpool"
)

// countMoves counts the requests for a local move that reach broker 1 and name a directory.
func (w *world) countMoves() *atomic.Int32 {
	var moves atomic.Int32
	client := &handlerpool.Client{Broker: w.sick, Sending: Sending}
	w.stub().AlterDirs = func(
		ctx context.Context, _ *image.Broker, req *kmsg.AlterReplicaLogDirsRequest,
	) (*kmsg.AlterReplicaLogDirsResponse, error) {
		moves.Add(int32(len(req.Dirs)))
		return new(kmsg.AlterReplicaLogDirsResponse), client.Request(ctx, true)
	}
	return &moves
}

func (w *world) askForMove() error {
	ctx, cancel := context.WithTimeout(w.Context(), time.Second)
	defer cancel()
	req := &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{{Dir: "/a"}}}
	_, err := w.gate().AlterReplicaLogDirs(ctx, w.broker(), req)
	return err
}

func TestBrokerWithAHungDiskGetsNoLocalMove(t *testing.T) {
	inWorld(t, func(w *world) {
		moves := w.countMoves()
		if err := w.askForMove(); err != nil || moves.Load() != 1 {
			w.Fatalf("a healthy broker has got %d moves: %v", moves.Load(), err)
		}
		w.hang()
		if err := w.askForMove(); err == nil || moves.Load() != 1 {
			w.Errorf("the broker has got %d moves: %v", moves.Load(), err)
		}
	})
}

func TestLocalMoveThatHangsIsNotRepeated(t *testing.T) {
	inWorld(t, func(w *world) {
		moves := w.countMoves()
		w.sick.Set(faults{DiskHangs: true})
		for range 60 {
			if w.askForMove() == nil {
				w.Fatal("a hung broker has answered")
			}
			w.pass(4 * time.Second)
		}
		w.wantBlocked(2)
		if moves.Load() != 1 {
			w.Errorf("the broker has got %d moves", moves.Load())
		}
	})
}
