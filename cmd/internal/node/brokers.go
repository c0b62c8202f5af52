package node

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
	"yakt/controller"
	"yakt/controller/plan"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// brokerProbeTimeout ends a probe whose packets are lost. A refusal takes one round trip.
const brokerProbeTimeout = time.Second

// pingTimeout is how long a busy broker may take to answer.
const pingTimeout = 4 * time.Second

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

// pingBroker is controller.Config.PingBroker.
func pingBroker(ctx context.Context, listeners []records.Endpoint, answered func()) {
	for _, e := range listeners {
		go func() {
			if answers(ctx, e) {
				answered()
			}
		}()
	}
}

// answers reports whether a listener answers ApiVersions, which needs no authentication, or asks for a client's
// certificate. An accepted connection proves nothing: the kernel accepts for a frozen broker, and a proxy for a dead one.
func answers(ctx context.Context, e records.Endpoint) (asksForCertificate bool) {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	dial := dialPlain
	if p := int(e.SecurityProtocol); p >= 0 && p < len(plan.SecurityProtocols) && strings.HasSuffix(plan.SecurityProtocols[p], "SSL") {
		secure := tls.Dialer{Config: &tls.Config{
			InsecureSkipVerify: true, // the request has nothing to protect
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
				asksForCertificate = true
				return new(tls.Certificate), nil
			},
		}}
		dial = func(ctx context.Context, addr string) (net.Conn, error) { return secure.DialContext(ctx, "tcp", addr) }
	}
	_, err := peers.Request(ctx, dial, peers.Addr(e.Host, e.Port), peers.ClientID, kmsg.NewPtrApiVersionsRequest())
	return err == nil || asksForCertificate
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

// rememberWaiting lets a controller recognize those brokers after a restart. By then its log may have
// other records at their positions.
func rememberWaiting(cfg *controller.Config, dir string, logger *slog.Logger) {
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
