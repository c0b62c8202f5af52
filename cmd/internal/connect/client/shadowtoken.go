package client

// This file answers a shadow that demands its token. A command cannot know beforehand that its server is one.

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"

	"yakt/cmd/internal/connect/shadowtoken"
	"yakt/httpapi"
)

// shadowRefusal returns the problem in an error if that is a shadow's demand for its token, and otherwise nil.
func shadowRefusal(err error) *Problem {
	if problem, ok := errors.AsType[*Problem](err); ok && strings.HasPrefix(problem.Detail, httpapi.ShadowDemandsToken) {
		return problem
	}
	return nil
}

// resendWithShadowToken repeats a request that a shadow has refused. Without a token, it returns that refusal.
func (c *Client) resendWithShadowToken(ctx context.Context, addr string, req *http.Request, refusal *Problem) (io.ReadCloser, error) {
	conn, err := c.openDirect(ctx, addr)
	if err != nil {
		return nil, err
	}
	token := shadowtoken.Find(conn.RemoteAddr())
	if token == "" {
		conn.Close()
		return nil, refusal
	}

	req = req.Clone(ctx) // The caller may send its request again, on a connection to another peer.
	req.Header.Set("Authorization", "Bearer "+token)
	body, err := c.sendOn(ctx, conn, addr, req, nil)
	if refusal := shadowRefusal(err); refusal != nil {
		return nil, refusal // The usual advice for the status 401 is about --command-config.
	}
	return body, err
}
