package node

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"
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
