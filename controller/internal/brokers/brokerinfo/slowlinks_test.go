package brokerinfo

import (
	"bytes"
	"context"
	"io"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/harness/throttle"
	"yakt/records"
	"yakt/wire/minrate"
)

// distantBroker sends a megabyte for each request, at a limited rate.
type distantBroker struct {
	logBroker
	rate int
	// completed is set once a response has arrived in time.
	completed bool
}

func (b *distantBroker) transfer(ctx context.Context) error {
	io.Copy(io.Discard, minrate.MeterReader(ctx, throttle.Reader(bytes.NewReader(make([]byte, 1<<20)), b.rate)))
	b.completed = ctx.Err() == nil
	return ctx.Err()
}

func (*distantBroker) Go(work func()) { work() }

func (b *distantBroker) DescribeReplicas(ctx context.Context, _ *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	return new(kmsg.DescribeLogDirsResponse), b.transfer(ctx)
}

func (b *distantBroker) ListOffsets(ctx context.Context, _ *image.Broker, _ *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	return new(kmsg.ListOffsetsResponse), b.transfer(ctx)
}

func (b *distantBroker) FetchEpochs(ctx context.Context, _ *image.Broker, _ *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	return new(kmsg.FetchResponse), b.transfer(ctx)
}

func TestAnswersOfBrokersMustKeepTheMinimumRate(t *testing.T) {
	edit := new(image.Image).Edit()
	edit.Replay(&records.RegisterBroker{BrokerID: 1, IncarnationID: records.UUID{1}}, 0)
	img := edit.Image()
	everyBroker := SizesQuery{Image: img, Now: time.Now(), Live: func(int32) bool { return true }}
	query := LogsQuery{Image: img, Broker: 1, Timeout: LogsTimeout}

	for name, ask := range map[string]func(*Collector, *inquiry){
		"sizes":   func(c *Collector, _ *inquiry) { c.Sizes(everyBroker) },
		"offsets": func(_ *Collector, q *inquiry) { q.positions(LogEnd, []Subject{{}}) },
		"epochs":  func(_ *Collector, q *inquiry) { q.fetchEpochs(nil) },
	} {
		t.Run(name, func(t *testing.T) {
			throttle.Run(t, func(_ *testing.T, rate int) bool {
				broker := &distantBroker{rate: rate}
				collector := &Collector{Client: broker, Runner: broker}
				ask(collector, &inquiry{LogsQuery: query, ctx: broker.Context(), tasks: collector.Tasks(), client: broker})
				return broker.completed
			})
		})
	}
}
