package node

import (
	"context"
	"log/slog"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/security"
	"yakt/wire"
)

// A StandIn answers Kafka's protocol at the port of a controller, without a log, HTTP or a quorum.
type StandIn struct {
	// Addr is the address at which it listens.
	Addr string

	mux   *wire.Mux
	kafka *wire.Server
}

// NewStandIn opens the first listener of the settings, with its TLS. SASL is left to the handler.
func NewStandIn(s config.Settings, secure *security.Node, h wire.Handler, logger *slog.Logger) (*StandIn, error) {
	port, err := listen(s.Addr)
	if err != nil {
		return nil, err
	}
	secure.SASL = nil
	mux := newMux(port, &s, secure, logger)
	mux.HTTP().Close() // the mux then closes all connections of these protocols
	mux.Raft().Close()
	return &StandIn{Addr: port.Addr().String(), mux: mux, kafka: newKafkaServer(s, h, logger)}, nil
}

// Serve answers requests until Close.
func (s *StandIn) Serve() error { return s.kafka.Serve(s.mux.Kafka()) }

// Close closes the port. Requests in progress have ShutdownTimeout to finish.
func (s *StandIn) Close() error {
	defer s.mux.Close()
	ctx, cancel := context.WithTimeout(context.Background(), ShutdownTimeout)
	defer cancel()
	return shutdownError("stop the Kafka server", s.kafka.Shutdown(ctx))
}
