package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
)

// Change sends a change that is safe to repeat, and decodes the response. Any node forwards it to
// the active controller. While the nodes have none, Change tries again until the timeout.
func (c *Client) Change(ctx context.Context, method, path string, body, into any) (err error) {
	if c.Timeout <= 0 {
		return errors.New("--timeout must be positive, such as 30s")
	}
	var text []byte
	if body != nil {
		if text, err = json.Marshal(body); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	var unavailable error // of the latest attempt that was answered
	for {
		var refused error
		answered, unknown := false, false
		err := c.Ask(ctx, func(ctx context.Context, addr string) error {
			response, err := c.do(ctx, addr, method, path, nil, text)
			if err == nil {
				defer response.Close()
				err = json.NewDecoder(io.LimitReader(response, maxJSON)).Decode(into)
			}
			p, isProblem := errors.AsType[*Problem](err)
			if isProblem && p.Status != http.StatusServiceUnavailable {
				refused = err // the others would say the same
				return nil
			}
			answered, unknown = answered || isProblem, unknown || errors.Is(err, context.DeadlineExceeded)
			return err
		})
		switch {
		case err == nil:
			return refused
		case unknown:
			return errors.Join(unavailable, fmt.Errorf("%w\nthe change may still happen; check with `yakt events`", err))
		case !answered || Pause(ctx) != nil:
			return err
		}
		unavailable = err
	}
}
