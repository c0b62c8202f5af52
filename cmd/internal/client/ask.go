package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"yakt/cmd/internal/peers"
)

// RetryPause is the time between two attempts.
const RetryPause = 100 * time.Millisecond

// Retry repeats an attempt until it succeeds, or says that it must not be repeated. If ctx ends first,
// Retry returns the last error that this end has not caused.
func Retry(ctx context.Context, attempt func() (again bool, err error)) (last error) {
	for {
		again, err := attempt()
		if err == nil || !again {
			return err
		}
		if last == nil || !Ended(ctx) {
			last = err
		}
		if !peers.Pause(ctx, RetryPause) {
			return last
		}
	}
}

// Ended reports whether ctx has ended. A dial may notice a deadline before ctx does.
func Ended(ctx context.Context) bool {
	deadline, limited := ctx.Deadline()
	return ctx.Err() != nil || limited && !time.Now().Before(deadline)
}

// ErrNoServer is the error of a client without an address.
var ErrNoServer = errors.New("--server is empty; set it to the address of a running controller")

// Final marks an error for Ask: the other servers would say the same.
type Final struct{ Err error }

func (f Final) Error() string { return f.Err.Error() }

// Ask calls a function with each server in turn, until one succeeds or returns a Final. Each gets its
// share of the time that remains, so that a machine that is down does not use it all.
func (c *Client) Ask(ctx context.Context, ask func(ctx context.Context, addr string) error) error {
	var failures []error
	runs := false // a server has answered, so the address is not at fault
	for i, addr := range c.Servers {
		share, cancel := ctx, func() {}
		if deadline, ok := ctx.Deadline(); ok {
			share, cancel = context.WithTimeout(ctx, time.Until(deadline)/time.Duration(len(c.Servers)-i))
		}
		err := ask(share, addr)
		cancel()
		if final, ok := err.(Final); ok || err == nil {
			return final.Err
		}
		failures, runs = append(failures, err), runs || !DialFailed(err) || errors.Is(err, errNoLeader)
	}
	err := cmp.Or(errors.Join(failures...), ErrNoServer)
	if failures != nil && !runs {
		return fmt.Errorf("%w; set --server to a running controller", err)
	}
	return err
}

// DialFailed reports whether an error is that of a connection which was never usable.
func DialFailed(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	return ok && failed.Op == "dial"
}

// AddServers appends the addresses that are new, so that later calls survive the loss of a server.
func (c *Client) AddServers(addrs ...string) {
	for _, addr := range addrs {
		if !slices.Contains(c.Servers, addr) {
			c.Servers = append(c.Servers, addr)
		}
	}
}

// Prefer lets later calls begin with these addresses.
func (c *Client) Prefer(addrs ...string) {
	all := slices.Concat(addrs, c.Servers)
	c.Servers = nil
	c.AddServers(all...)
}

// Change sends a change that is safe to repeat, and decodes the response. Any node forwards it to
// the active controller. While the nodes have none, Change tries again until the timeout.
func (c *Client) Change(ctx context.Context, method, path string, body, into any) (err error) {
	var text []byte
	if body != nil {
		if text, err = json.Marshal(body); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	var unavailable error // of the latest attempt that was answered
	return Retry(ctx, func() (again bool, _ error) {
		err := c.Ask(ctx, func(ctx context.Context, addr string) error {
			err := c.doJSON(ctx, addr, method, path, text, into)
			if Refused(err) {
				return Final{err}
			}
			return err
		})
		if errors.Is(err, context.DeadlineExceeded) {
			return false, errors.Join(unavailable, fmt.Errorf("%w\nif the command asked for a change, that may still happen; check with `yakt events`", err))
		}
		unavailable = err
		return Status(err) == http.StatusServiceUnavailable, err
	})
}
