package node

import (
	"context"
	"net"
	"time"
)

// brokerProbeTimeout ends a probe whose packets are lost. A refusal takes one round trip.
const brokerProbeTimeout = time.Second

// probeBroker is controller.Config.ProbeBroker.
func probeBroker(ctx context.Context, addr string, done func(reached string, err error)) {
	go func() {
		conn, err := (&net.Dialer{Timeout: brokerProbeTimeout}).DialContext(ctx, "tcp", addr)
		if err != nil {
			done("", err)
			return
		}
		conn.Close()
		done(conn.RemoteAddr().String(), nil)
	}()
}
