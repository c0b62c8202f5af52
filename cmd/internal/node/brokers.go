package node

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
	"yakt/controller"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// brokerProbeTimeout ends a probe whose packets are lost. A refusal takes one round trip.
const brokerProbeTimeout = time.Second

// refusedOnWindows is WSAECONNREFUSED, which does not match syscall.ECONNREFUSED there.
const refusedOnWindows = syscall.Errno(10061)

// probeBroker is controller.Config.ProbeBroker.
func probeBroker(ctx context.Context, addr string, done func(reached string, err error)) {
	go func() {
		conn, err := (&net.Dialer{Timeout: brokerProbeTimeout}).DialContext(ctx, "tcp", addr)
		if errors.Is(err, refusedOnWindows) {
			err = syscall.ECONNREFUSED
		}
		if err != nil {
			done("", err)
			return
		}
		conn.Close()
		done(conn.RemoteAddr().String(), nil)
	}()
}

func dialPlain(ctx context.Context, addr string) (net.Conn, error) {
	return security.Connect(ctx, addr, nil)
}

// askBroker sends a client's request to a PLAINTEXT listener of a broker, without any credentials
// of this node.
func askBroker(ctx context.Context, addr, clientID string, req kmsg.Request) error {
	_, err := peers.Request(ctx, dialPlain, addr, clientID, req)
	return err
}

// waitingFile is the note in a data directory with the brokers that know lost records.
const waitingFile = "waiting-brokers.json"

// persistWaitingBrokers lets a controller recognize those brokers after a restart. By then its log may have
// other records at their positions.
func persistWaitingBrokers(cfg *controller.Config, dir string, logger *slog.Logger) {
	file := filepath.Join(dir, waitingFile)
	if err := migrate.ReadNote(file, &cfg.Waiting); err != nil && !errors.Is(err, os.ErrNotExist) {
		logger.Warn("cannot read which brokers knew lost records", "err", err)
	}
	cfg.StoreWaiting = func(all map[int32]records.SnapshotID) {
		if err := migrate.WriteNote(file, all); err != nil {
			logger.Warn("cannot store which brokers know lost records", "err", err)
		}
	}
}
