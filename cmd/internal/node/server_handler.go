package node

// This file connects package wire, which reads and writes Kafka's protocol, to the code that answers the requests.
// Packages wire and controller do not import each other, so their types for a caller and for the served versions
// are converted here.

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller"
	"yakt/controller/access"
	"yakt/wire"
)

// A Receiver takes Kafka requests. It is a node, a controller or a signpost.
type Receiver interface {
	// Begin accepts a request. finish waits for the response, and an error of it closes the connection. ready
	// reports that finish will not wait.
	Begin(context.Context, access.Caller, kmsg.Request) (finish func() (kmsg.Response, error), ready bool)
}

// Handler returns a handler for a wire.Server that passes each request to a Receiver.
func Handler(to Receiver) wire.Handler { return handler{receiver: to} }

// handler adapts a Receiver to wire.Handler.
type handler struct {
	receiver Receiver
}

// Versions implements wire.Handler. Each Receiver gets the requests for a controller, and those that are meant for a broker.
func (handler) Versions() []wire.APIVersions {
	var served []wire.APIVersions
	for _, versions := range slices.Concat(controller.Versions(), controller.BrokerVersions()) {
		served = append(served, wire.APIVersions(versions))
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
		// Another controller needs no ACL, since it could write to the log without any.
		Internal: from.Controller,
	}
	finish, ready = h.receiver.Begin(ctx, caller, req)

	if heartbeat, ok := req.(*kmsg.BrokerHeartbeatRequest); ok {
		return keepAfterHeartbeat(from, heartbeat.BrokerID, finish), ready
	}
	return finish, ready
}

// keepAfterHeartbeat wraps the finish of a heartbeat. If the heartbeat succeeds, the connection is marked as that
// of a registered broker, so that the server does not close it to stay within its limit of connections.
func keepAfterHeartbeat(
	from wire.Caller, brokerID int32, finish func() (kmsg.Response, error),
) func() (kmsg.Response, error) {
	return func() (kmsg.Response, error) {
		resp, err := finish()
		if heartbeat, ok := resp.(*kmsg.BrokerHeartbeatResponse); ok && heartbeat.ErrorCode == 0 {
			from.Keep(brokerID)
		}
		return resp, err
	}
}
