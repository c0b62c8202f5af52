package brokeradmin

// This file keeps a command from waiting for the same broker again and again. franz-go sends a request that any broker can answer
// to a random one, also to one that has just timed out.

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// hungBrokers remembers the addresses at which a connection or a response has timed out. It forgets each after another timeout,
// so that a watch notices a recovery.
type hungBrokers struct {
	timeout time.Duration
	// timedOut has the time.Time of the last timeout by address.
	timedOut sync.Map
}

// OnBrokerRead implements kgo.HookBrokerRead. The client closes the connection after an error, so the next request dials again.
func (h *hungBrokers) OnBrokerRead(broker kgo.BrokerMetadata, _ int16, _ int, _, _ time.Duration, err error) {
	h.record(joinAddr(broker.Host, int(broker.Port)), err)
}

// record does nothing unless the error is a timeout.
func (h *hungBrokers) record(addr string, err error) {
	if failure, isNetwork := errors.AsType[net.Error](err); isNetwork && failure.Timeout() {
		h.timedOut.Store(addr, time.Now())
	}
}

// check refuses an address that has just timed out. The type of its error makes the client go on to another broker.
func (h *hungBrokers) check(addr string) error {
	if at, hasHung := h.timedOut.Load(addr); hasHung && time.Since(at.(time.Time)) < h.timeout {
		return &net.OpError{Op: "dial", Err: fmt.Errorf("%s has not responded within %s", addr, h.timeout)}
	}
	return nil
}
