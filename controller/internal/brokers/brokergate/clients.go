package brokergate

// This file has the requests that pass the gate, and says which lanes each may take.

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/transport"
)

// Routine returns the client for sizes, disks and log offsets.
func (g *Gate) Routine() brokerinfo.Client { return client{g, []laneID{routineLane}} }

// Recovery returns the client for the elections of offline partitions. It takes the reserved lane if the routine one is busy or
// suspended. Otherwise a hung disk would hide the best log of a partition on the broker's other disk.
func (g *Gate) Recovery() brokerinfo.Client { return client{g, []laneID{routineLane, reservedLane}} }

// DescribeConfigs asks a broker for some of its configs. Without names, it asks for all.
func (g *Gate) DescribeConfigs(ctx context.Context, b *image.Broker, names []string) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	c := client{g, []laneID{configsLane}}
	return sendAs(ctx, c, b, func(ctx context.Context) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
		return g.cfg.Brokers.AskConfigs(ctx, b, names)
	})
}

// client is the brokerinfo.Client that sends each request in the first of some lanes that is free.
type client struct {
	gate  *Gate
	lanes []laneID
}

func (c client) DescribeReplicas(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	return sendAs(ctx, c, b, func(ctx context.Context) (*kmsg.DescribeLogDirsResponse, error) {
		return c.gate.listLogs(ctx, b)
	})
}

func (c client) CanDescribeDisks() bool { return c.gate.cfg.Watches }

func (c client) DescribeDisks(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
	return sendAs(ctx, c, b, func(ctx context.Context) (*kmsg.DescribeLogDirsResponse, error) {
		return c.gate.cfg.Brokers.AskDisks(ctx, b)
	})
}

func (c client) ListOffsets(ctx context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	resp, err := sendCopy(ctx, c, b, req, transport.Brokers.AskOffsets)
	c.gate.recordOutcome(b, err)
	return resp, err
}

func (c client) FetchEpochs(ctx context.Context, b *image.Broker, req *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	return sendCopy(ctx, c, b, req, transport.Brokers.AskEpochs)
}

// sendCopy gives each attempt its own copy of a request, because the transport sets the version.
func sendCopy[Request, Response any](
	ctx context.Context, c client, b *image.Broker, req *Request,
	ask func(transport.Brokers, context.Context, *image.Broker, *Request) (*Response, error),
) (*Response, error) {
	return sendAs(ctx, c, b, func(ctx context.Context) (*Response, error) { return ask(c.gate.cfg.Brokers, ctx, b, new(*req)) })
}

// sendAs is Gate.send for one type of response.
func sendAs[Response any](ctx context.Context, c client, b *image.Broker, ask func(context.Context) (Response, error)) (Response, error) {
	if !c.gate.isStarted() {
		return ask(ctx)
	}
	result, err := c.gate.send(ctx, b, c.lanes, func(ctx context.Context) (any, error) { return ask(ctx) })
	resp, _ := result.(Response)
	return resp, err
}
