package node

// This file does the I/O that the controller needs in its dealings with brokers: it probes their ports, passes
// requests to them, and stores which of them know lost records. The controller gets these functions in its Config.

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

	"yakt/cmd/internal/connect/brokerclient"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/observe/logaccess"
	"yakt/controller"
	"yakt/controller/transport"
	"yakt/raftlog/migrate"
	"yakt/records"
)

const (
	// brokerProbeTimeout ends a probe whose packets are lost. A refusal takes one round trip.
	brokerProbeTimeout = time.Second
	// refusedOnWindows is WSAECONNREFUSED, which does not match syscall.ECONNREFUSED there.
	refusedOnWindows = syscall.Errno(10061)

	// waitingBrokersFile is the file in a data directory with the brokers that know lost records.
	waitingBrokersFile = "waiting-brokers.json"
)

// brokerTransport is the controller's transport.Brokers.
type brokerTransport struct {
	*brokerclient.Client
	logAccess *logaccess.Checker
}

// AccessTo implements transport.Brokers.
func (t brokerTransport) AccessTo(broker int32) transport.Access { return t.logAccess.AccessTo(broker) }

// Probe opens a TCP connection to a listener of a broker, and closes it without sending anything. It does
// not block. It calls done later, with the IP address and port that accepted, or with an error.
//
// A refusal is syscall.ECONNREFUSED on each platform. For early fencing, that is part of the evidence that the
// broker's process has ended.
func (brokerTransport) Probe(ctx context.Context, addr string, done func(reached string, err error)) {
	go func() {
		dialer := net.Dialer{Timeout: brokerProbeTimeout}
		conn, err := dialer.DialContext(ctx, "tcp", addr)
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

// Relay sends a client's request to a PLAINTEXT listener of a broker, without any credentials
// of this node. The controller uses it for topics that only a broker can create.
func (brokerTransport) Relay(ctx context.Context, addr, clientID string, req kmsg.Request) error {
	_, err := peers.Request(ctx, dialPlain, addr, clientID, req)
	return err
}

// dialPlain connects without TLS and without a login.
func dialPlain(ctx context.Context, addr string) (net.Conn, error) {
	return security.Connect(ctx, addr, nil)
}

// persistWaitingBrokers loads the waiting brokers from a data directory into cfg, and lets the controller store
// them there. A broker waits if it knows records that the controllers have lost, as after a restore from an old
// backup. Without the file, the controller might not recognize it after a restart: by then its own log may have
// other records at the broker's position.
func persistWaitingBrokers(cfg *controller.Config, dir string, logger *slog.Logger) {
	file := filepath.Join(dir, waitingBrokersFile)

	err := migrate.ReadStateFile(file, &cfg.Waiting)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		logger.Warn("cannot read the list of brokers whose metadata log is ahead of the quorum's", "err", err,
			"advice", "such a broker may go undetected; if `yakt status` listed one before this start, follow "+
				"\"A broker's metadata log is ahead\" in docs/recover/disasters.md")
	}

	onTask := cfg.OnTask
	cfg.StoreWaiting = func(logEnds map[int32]records.SnapshotID) {
		err := migrate.WriteStateFile(file, logEnds)
		onTask("store the list of brokers that are ahead", err)
		if err != nil {
			logger.Warn("cannot store the list of brokers whose metadata log is ahead of the quorum's", "err", err,
				"advice", "after a restart, this controller may not detect these brokers; check the data directory's disk and permissions")
		}
	}
}
