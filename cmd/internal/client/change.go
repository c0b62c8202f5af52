package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
)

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
			return false, errors.Join(unavailable, fmt.Errorf("%w\nthe change may still happen; check with `yakt events`", err))
		}
		unavailable = err
		return Status(err) == http.StatusServiceUnavailable, err
	})
}
