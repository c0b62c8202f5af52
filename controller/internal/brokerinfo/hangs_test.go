package brokerinfo

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

type timeout struct{ error }

func (timeout) Unanswered() {}

// hangingBroker is a Client and a Runner for one broker. Its fields may change while all goroutines are blocked.
type hangingBroker struct {
	Client
	ctx context.Context
	// thawed is nil while the disk works, and is closed when it works again.
	thawed chan struct{}
	// mute says that the disks are not told either, and unreachable that connections time out.
	mute, unreachable bool
	// lost is the number of further requests whose connections are dead.
	lost int
	// blocked counts the requests that have had to wait for the disk.
	blocked, logs int
}

func (b *hangingBroker) Context() context.Context  { return b.ctx }
func (b *hangingBroker) Go(work func())            { go work() }
func (b *hangingBroker) CanDescribeDisks() bool    { return true }
func (b *hangingBroker) CanDescribeReplicas() bool { return true }

func (b *hangingBroker) DescribeDisks(context.Context, *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	if b.mute {
		return nil, timeout{context.DeadlineExceeded}
	}
	return &kmsg.DescribeLogDirsResponse{Dirs: []kmsg.DescribeLogDirsResponseDir{{Dir: "/a", TotalBytes: 9, UsableBytes: 9}}}, nil
}

func (b *hangingBroker) DescribeReplicas(ctx context.Context, _ *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	switch {
	case b.unreachable:
		<-ctx.Done()
		return nil, errors.New("dial: timeout")
	case b.lost > 0:
		b.lost--
		<-ctx.Done()
		return nil, timeout{ctx.Err()}
	case b.thawed != nil:
		b.blocked++
		select {
		case <-b.thawed:
		case <-ctx.Done():
			return nil, timeout{ctx.Err()}
		}
	}
	topic := kmsg.DescribeLogDirsResponseDirTopic{Partitions: make([]kmsg.DescribeLogDirsResponseDirTopicPartition, b.logs)}
	dir := kmsg.DescribeLogDirsResponseDir{Topics: []kmsg.DescribeLogDirsResponseDirTopic{topic}}
	return &kmsg.DescribeLogDirsResponse{Dirs: []kmsg.DescribeLogDirsResponseDir{dir}}, nil
}

func TestHungDiskIsToldFromOtherFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := new(image.Image).Edit()
		e.Replay(&records.RegisterBroker{BrokerID: 1, BrokerEpoch: 1, IncarnationID: records.UUID{1}}, 1)
		img := e.Image()
		registration, _ := img.Broker(1)

		b := &hangingBroker{ctx: t.Context(), mute: true, thawed: make(chan struct{})}
		collector := &Collector{Client: b, Runner: b, ProbesLogs: true}
		var m DiskMonitor
		expect := func(situation string, seconds int, want bool) {
			t.Helper()
			hung := false
			for range seconds {
				m.Poll(collector, DiskPoll{Image: img, Now: time.Now(), Serves: func(int32) bool { return true }})
				time.Sleep(time.Second)
				synctest.Wait()
				hung = hung || m.LogActivity(registration, time.Now()).HungFor > 0
			}
			if hung != want {
				t.Fatalf("%s: hung is %v", situation, hung)
			}
		}
		thaw := func() {
			close(b.thawed)
			synctest.Wait()
			b.thawed = nil
		}

		expect("it has never answered", 100, false)
		thaw()
		b.mute = false
		expect("it is healthy", 100, false)
		b.lost = 1
		expect("one connection is dead", 100, false)
		b.unreachable = true
		expect("a firewall drops the connections", 100, false)
		b.unreachable = false
		expect("the firewall is gone", 20, false)

		b.thawed = make(chan struct{})
		expect("it is busy", 25, false)
		expect("its disk hangs", 300, true)
		if b.blocked != 2 {
			t.Errorf("the questions block %d request handlers, expected 2", b.blocked)
		}
		thaw()
		expect("its disk works again", 100, false)

		before := time.Now()
		for _, logs := range []int{0, 7} {
			b.logs = logs
			expect("it lists its logs", 20, false)
			if changed := m.LogActivity(registration, time.Now()).ChangedAt; changed.Before(before) != (logs == 0) {
				t.Errorf("with %d new logs, the latest change was at %v", logs, changed)
			}
		}
	})
}
