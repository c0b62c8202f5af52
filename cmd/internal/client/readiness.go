package client

import (
	"context"
	"errors"
	"net/http"
	"time"
)

// readinessTimeout is short, because the node has just failed to answer and may be frozen.
const readinessTimeout = time.Second

// WhyNotReady returns what the /readyz of a YAKt node complains of, or nothing. A node that starts,
// or waits for its quorum, answers no Kafka request, and only this tells it from one that is down.
// It may outlast the deadline of ctx.
func (c *Client) WhyNotReady(ctx context.Context, addr string) string {
	if errors.Is(ctx.Err(), context.Canceled) {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), readinessTimeout)
	defer cancel()
	body, err := (&Client{TLS: c.TLS}).Get(ctx, addr, "/readyz", nil) // it needs no credentials
	if err == nil {
		body.Close()
	} else if Status(err) == http.StatusServiceUnavailable {
		return err.Error()
	}
	return ""
}
