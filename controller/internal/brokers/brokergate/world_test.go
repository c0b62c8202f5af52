package brokergate

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/integration/harness/brokerstub"
	"yakt/integration/harness/handlerpool"
	"yakt/records"
)

type faults = handlerpool.Faults

// world has three controllers and two brokers, in virtual time. The tests are about broker 1.
type world struct {
	*testing.T
	img     *image.Image
	watches bool

	sick, other *handlerpool.Broker
	// logs is the number of logs that each broker lists.
	logs atomic.Int32
	// applied is the metadata offset of broker 1, which advances unless it is stalled.
	applied int64
	stalled bool

	nodes  [3]node
	leader int
}

type node struct {
	*Gate
	stop context.CancelFunc
}

func inWorld(t *testing.T, test func(*world)) { inWorldThat(t, true, test) }

func inWorldThat(t *testing.T, watches bool, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, img: new(image.Image), watches: watches, sick: new(handlerpool.Broker), other: new(handlerpool.Broker)}
		w.register(1)
		w.register(2)
		for i := range w.nodes {
			w.startNode(i)
		}
		w.gate().BeginTerm(w.img)
		w.pass(time.Minute)
		test(w)
	})
}

func (w *world) startNode(i int) {
	clients := map[int32]*handlerpool.Client{1: {Broker: w.sick, Sending: Sending}, 2: {Broker: w.other, Sending: Sending}}
	brokers := &brokerstub.Brokers{
		LogDirs: func(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
			topic := kmsg.DescribeLogDirsResponseDirTopic{Partitions: make([]kmsg.DescribeLogDirsResponseDirTopicPartition, w.logs.Load())}
			dir := kmsg.DescribeLogDirsResponseDir{Topics: []kmsg.DescribeLogDirsResponseDirTopic{topic}}
			return &kmsg.DescribeLogDirsResponse{Dirs: []kmsg.DescribeLogDirsResponseDir{dir}}, clients[b.ID].Request(ctx, true)
		},
		Disks: func(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
			return new(kmsg.DescribeLogDirsResponse), clients[b.ID].Request(ctx, false)
		},
		Offsets: func(ctx context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
			return new(kmsg.ListOffsetsResponse), clients[b.ID].Request(ctx, req.Topics[0].Topic == onSickDisk)
		},
		Configs: func(ctx context.Context, b *image.Broker, names []string) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
			return nil, clients[b.ID].Request(ctx, len(names) > 0)
		},
		Versions: func(ctx context.Context, b *image.Broker) error { return clients[b.ID].Connect(ctx) },
	}

	ctx, stop := context.WithCancel(w.Context())
	w.nodes[i] = node{New(Config{Brokers: brokers, Watches: w.watches, Logger: slog.New(slog.DiscardHandler)}), stop}
	w.nodes[i].Start(ctx)
}

func (w *world) gate() *Gate { return w.nodes[w.leader].Gate }

// stub returns the transport of the active controller.
func (w *world) stub() *brokerstub.Brokers { return w.gate().cfg.Brokers.(*brokerstub.Brokers) }

func (w *world) broker() *image.Broker {
	b, _ := w.img.Broker(1)
	return b
}

func (w *world) write(recs ...records.Record) {
	for _, r := range recs {
		e := w.img.Edit()
		e.Replay(r, w.img.EndOffset())
		w.img = e.Image()
	}
}

func (w *world) register(id int32) {
	w.write(&records.RegisterBroker{BrokerID: id, BrokerEpoch: w.img.EndOffset(), IncarnationID: records.UUID{1}})
}

// transfer makes the next controller the active one.
func (w *world) transfer() {
	w.gate().EndTerm()
	w.leader = (w.leader + 1) % len(w.nodes)
	w.gate().BeginTerm(w.img)
}

// crash is transfer after the active controller has lost its memory and its connections.
func (w *world) crash() {
	w.nodes[w.leader].stop()
	w.startNode(w.leader)
	w.transfer()
}

// pass lets time pass, with a tick each second.
func (w *world) pass(d time.Duration) {
	for ; d > 0; d -= time.Second {
		if !w.stalled {
			w.applied++
		}
		for _, n := range w.nodes {
			n.Tick(w.img)
		}
		w.write(w.markChanges()...)
		time.Sleep(time.Second) // virtual
		synctest.Wait()
	}
}

func (w *world) markChanges() []records.Record {
	return w.gate().SuspensionChanges(w.img, func(*image.Broker) (int64, bool) { return w.applied, w.stalled })
}

// state lists the evidence against broker 1, and whether any suspension is stored.
func (w *world) state() string {
	e := w.gate().Evidence(w.broker())
	var words []string
	switch {
	case e.Hung:
		words = append(words, "hung")
	case e.Unresponsive:
		words = append(words, "unresponsive")
	case e.Suspended:
		words = append(words, "suspended")
	case e.Pending:
		words = append(words, "pending")
	default:
		words = append(words, "healthy")
	}
	if len(stored.Suspensions.Read(w.img)) > 0 {
		words = append(words, "marked")
	}
	return strings.Join(words, "+")
}

// wantStates lets time pass, and checks the states through which broker 1 goes.
func (w *world) wantStates(d time.Duration, want string) {
	w.Helper()
	w.wantStatesFrom(w.state(), d, want)
}

// wantStatesAfterRepair ends the faults of broker 1. It reads the first state beforehand, because that wakes the waiting requests.
func (w *world) wantStatesAfterRepair(d time.Duration, want string) {
	w.Helper()
	first := w.state()
	w.sick.Set(faults{})
	w.wantStatesFrom(first, d, want)
}

func (w *world) wantStatesFrom(first string, d time.Duration, want string) {
	w.Helper()
	states := []string{first}
	for ; d > 0; d -= time.Second {
		w.pass(time.Second)
		if state := w.state(); state != states[len(states)-1] {
			states = append(states, state)
		}
	}
	if got := strings.Join(states, " "); got != want {
		w.Fatalf("the states are %q, expected %q", got, want)
	}
}

func (w *world) wantStateAfter(d time.Duration, want string) {
	w.Helper()
	w.pass(d)
	w.wantStates(0, want)
}

func (w *world) wantBlocked(want int) {
	w.Helper()
	if got := w.sick.Blocked(); got != want {
		w.Fatalf("the controllers block %d request handlers, expected %d", got, want)
	}
}

// hang lets a disk of broker 1 hang until the suspension is stored.
func (w *world) hang() {
	w.Helper()
	w.sick.Set(faults{DiskHangs: true})
	w.wantStateAfter(time.Minute, "hung+marked")
}

// The topics about which a test asks.
const (
	onSickDisk    = "sick"
	onHealthyDisk = "healthy"
)

// ask sends ListOffsets to broker 1, waits for a second, and says what the result means to an election.
func (w *world) ask(client brokerinfo.Client, topic string) string {
	ctx, cancel := context.WithTimeout(w.Context(), time.Second)
	defer cancel()
	_, err := client.ListOffsets(ctx, w.broker(), &kmsg.ListOffsetsRequest{Topics: []kmsg.ListOffsetsRequestTopic{{Topic: topic}}})
	switch {
	case err == nil:
		return "answered"
	case brokerinfo.IsWithheld(err):
		return "withheld"
	case brokerinfo.IsPending(err):
		return "pending"
	}
	return "cannot be queried"
}

func (w *world) wantResult(client brokerinfo.Client, topic, want string) {
	w.Helper()
	if got := w.ask(client, topic); got != want {
		w.Fatalf("the request about the %s disk is %q, expected %q", topic, got, want)
	}
}
