package node

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller"
	"yakt/controller/access"
	"yakt/wire"
)

// A Receiver takes Kafka requests. It is a node, a controller or a signpost.
type Receiver interface {
	Begin(context.Context, access.Caller, kmsg.Request) (finish func() (kmsg.Response, error), ready bool)
}

// Handler passes requests from wire to a Receiver. Neither package imports the other.
func Handler(to Receiver) wire.Handler { return handler{to} }

type handler struct{ receiver Receiver }

// Versions implements wire.Handler.
func (handler) Versions() []wire.APIVersions {
	var served []wire.APIVersions
	for _, v := range controller.Versions() {
		served = append(served, wire.APIVersions(v))
	}
	return served
}

// Begin implements wire.Handler.
func (h handler) Begin(
	ctx context.Context, from wire.Caller, req kmsg.Request,
) (finish func() (kmsg.Response, error), ready bool) {
	caller := access.Caller{
		Principal:          from.Principal,
		TokenAuthenticated: from.Token,
		Host:               from.Host,
		Port:               from.Port,
		ClientID:           from.ClientID,
		Listener:           from.Listener,
		Internal:           from.Controller, // it could write to the log without any ACL
	}
	finish, ready = h.receiver.Begin(ctx, caller, req)
	if beat, ok := req.(*kmsg.BrokerHeartbeatRequest); ok {
		return keepAfterHeartbeat(from, beat.BrokerID, finish), ready
	}
	return finish, ready
}

// keepAfterHeartbeat marks the connection as a broker's once its heartbeat has succeeded.
func keepAfterHeartbeat(
	from wire.Caller, broker int32, finish func() (kmsg.Response, error),
) func() (kmsg.Response, error) {
	return func() (kmsg.Response, error) {
		resp, err := finish()
		if r, ok := resp.(*kmsg.BrokerHeartbeatResponse); ok && r.ErrorCode == 0 {
			from.Keep(broker)
		}
		return resp, err
	}
}
