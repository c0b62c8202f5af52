package node

import (
	"context"
	"errors"
	"log/slog"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/security"
	"yakt/wire"
)

// StandIn answers Kafka's protocol at the first listener of the settings while run runs, without a
// log, HTTP or a quorum. It has that listener's TLS, and leaves SASL to the handler.
func StandIn(
	ctx context.Context, s config.Settings, secure *security.Node, h wire.Handler, logger *slog.Logger,
	run func(ctx context.Context, addr string),
) error {
	port, err := listen(s.Addr)
	if err != nil {
		return err
	}
	secure.SASL = nil
	mux := newMux(port, &s, secure, logger)
	defer mux.Close()
	mux.HTTP().Close() // the mux then closes all connections of these protocols
	mux.Raft().Close()
	kafka := newKafkaServer(s, h, logger)
	serving, fail := context.WithCancelCause(ctx)
	go func() { fail(kafka.Serve(mux.Kafka())) }()
	run(serving, port.Addr().String())
	if ctx.Err() == nil {
		err = context.Cause(serving)
	}
	deadline, cancel := context.WithTimeout(context.WithoutCancel(ctx), ShutdownTimeout)
	defer cancel()
	return errors.Join(err, shutdownError("stop the Kafka server", kafka.Shutdown(deadline)))
}
