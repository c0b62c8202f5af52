package client

// This file keeps a command working while some controllers are down, or while they elect a leader. Ask tries one
// server after the other, Retry repeats an attempt, and Change does both for a request that changes the cluster.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"yakt/records/sleep"
	"yakt/wire/minrate"
)

// RetryBackoff is the back-off between two attempts.
const RetryBackoff = 100 * time.Millisecond

// Retry repeats an attempt until it succeeds, or says that it must not be repeated. If ctx ends first, Retry returns
// the error of the last attempt that ran to its end, or that of the first attempt if none did.
func Retry(ctx context.Context, attempt func() (again bool, err error)) error {
	var lastErr error
	for {
		again, err := attempt()
		if err == nil || !again {
			return err
		}

		// An attempt that the end of ctx has cut short only reports that end. It must not hide the real reason.
		if lastErr == nil || !Ended(ctx) {
			lastErr = err
		}

		if !sleep.For(ctx, RetryBackoff) {
			return lastErr
		}
	}
}

// Ended reports whether ctx has ended. It also compares the deadline with the clock, because a dial may fail at the
// deadline a moment before ctx.Err reports it.
func Ended(ctx context.Context) bool {
	if ctx.Err() != nil {
		return true
	}
	deadline, hasDeadline := ctx.Deadline()
	return hasDeadline && !time.Now().Before(deadline)
}

// ErrNoServer is the error of a client without an address.
var ErrNoServer = errors.New("--server is empty; set it to the address of a running controller")

// Final wraps an error that the other servers would return too. It makes Ask stop, and return Err.
type Final struct{ Err error }

func (f Final) Error() string { return f.Err.Error() }

// Ask calls a function with each server in turn, until one call succeeds or returns a Final. If all fail, the error
// has all their errors.
func (c *Client) Ask(ctx context.Context, ask func(ctx context.Context, addr string) error) error {
	var failures []error
	anyAnswered := false
	for i, addr := range c.Servers {
		serverCtx, cancel := withShareOfDeadline(ctx, len(c.Servers)-i)
		err := ask(serverCtx, addr)
		cancel()

		if err == nil {
			return nil
		}
		if final, ok := err.(Final); ok {
			return final.Err
		}

		err = c.explain(addr, err)
		failures = append(failures, err)
		if !Unanswered(err) {
			anyAnswered = true
		}
	}

	if len(failures) == 0 {
		return ErrNoServer
	}
	err := errors.Join(failures...)
	if anyAnswered {
		return err
	}
	return WithServerAdvice(err)
}

// withShareOfDeadline returns a context for one of the servers that are left to try. It gets an equal share of the
// remaining time, so that a machine that is down does not use it all.
func withShareOfDeadline(ctx context.Context, serversLeft int) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return ctx, func() {}
	}
	return minrate.WithTimeout(ctx, time.Until(deadline)/time.Duration(serversLeft))
}

// DialFailed reports whether an error is that of a connection which was never usable. That includes a failure of the
// TLS handshake or of the login; see security.DialError.
func DialFailed(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	return ok && failed.Op == "dial"
}

// AddServers appends the addresses that are new to Servers, so that later calls survive the loss of a server.
func (c *Client) AddServers(addrs ...string) {
	for _, addr := range addrs {
		if !slices.Contains(c.Servers, addr) {
			c.Servers = append(c.Servers, addr)
		}
	}
}

// Prefer puts these addresses at the front of Servers, so that later calls try them first.
func (c *Client) Prefer(addrs ...string) {
	all := slices.Concat(addrs, c.Servers)
	c.Servers = nil
	c.AddServers(all...)
}

// Change sends an HTTP request that changes the cluster, with body as JSON, and decodes the response into result. Any
// node forwards it to the active controller. While the nodes have none, Change retries until the client's timeout.
//
// The change must be safe to repeat, because it goes to the next server if one does not answer.
func (c *Client) Change(ctx context.Context, method, path string, body, result any) error {
	return c.change(ctx, method, path, body, result, func(err error) bool { return !Refused(err) })
}

// ChangeOnce is Change for a request that must not be applied twice. A repeated deletion could remove a topic that somebody
// has created meanwhile. So the request is only sent again if it has reached no node, or the node has not taken it.
func (c *Client) ChangeOnce(ctx context.Context, method, path string, body, result any) error {
	hadNoEffect := func(err error) bool { return DialFailed(err) || Status(err) == http.StatusServiceUnavailable }
	return c.change(ctx, method, path, body, result, hadNoEffect)
}

// change implements Change and ChangeOnce. mayRepeat says whether the request goes to the next server after an error.
func (c *Client) change(ctx context.Context, method, path string, body, result any, mayRepeat func(error) bool) error {
	var content []byte
	if body != nil {
		var err error
		content, err = json.Marshal(body)
		if err != nil {
			return err
		}
	}

	ctx, cancel := minrate.WithTimeout(ctx, c.Timeout)
	defer cancel()

	outcomeIsOpen := false // It is set once a node may have taken a change without responding.
	sendTo := func(ctx context.Context, addr string) error {
		err := c.doJSON(ctx, addr, method, path, content, result)
		if method != http.MethodGet && !DialFailed(err) && Status(err) == 0 {
			outcomeIsOpen = true
		}
		if err != nil && !mayRepeat(err) {
			return Final{err}
		}
		return err
	}

	// previousErr is the error of the attempt before this one. After a timeout, it says why no node took the change.
	var previousErr error
	return Retry(ctx, func() (again bool, _ error) {
		err := c.Ask(ctx, sendTo)

		if errors.Is(err, context.DeadlineExceeded) {
			if outcomeIsOpen { // The user must not conclude that nothing has changed.
				err = fmt.Errorf("%w\nif the command asked for a change, that may still happen; check with `yakt events`", err)
			}
			return false, errors.Join(previousErr, err)
		}

		previousErr = err
		return Status(err) == http.StatusServiceUnavailable && !LeaderLacksRoute(err), err
	})
}
