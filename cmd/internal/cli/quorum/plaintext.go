package quorum

import (
	"context"
	"strconv"
	"strings"
	"time"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
	"yakt/wire"
)

// plaintextTimeout limits the question to one controller, which may be down.
const plaintextTimeout = time.Second

// findPlaintext asks all controllers at once whether they accept plain text.
func findPlaintext(ctx context.Context, q *client.Quorum) {
	ctx, cancel := context.WithTimeout(ctx, plaintextTimeout)
	defer cancel()
	accepts := peers.All(q.Members, func(m client.Member) *bool { return acceptsPlaintext(ctx, m.Endpoints) })
	for i := range q.Members {
		q.Members[i].Plaintext = accepts[i]
	}
}

// acceptsPlaintext returns whether any endpoint accepts plain text, or nil if that is unknown.
func acceptsPlaintext(ctx context.Context, endpoints []string) (accepts *bool) {
	for _, endpoint := range endpoints {
		_, addr, _ := strings.Cut(endpoint, "://")
		conn, err := security.Connect(ctx, addr, nil)
		if err != nil {
			return nil
		}
		defer conn.Close()
		answers, err := wire.AcceptsPlaintext(ctx, conn)
		if err != nil {
			return nil
		}
		if accepts = &answers; answers {
			break
		}
	}
	return accepts
}

// plaintext returns the ids of the controllers that accept plain text. It returns none if the
// cluster has no TLS at all: neither this command uses it, nor does a controller demand it.
func (q state) plaintext() (ids []string) {
	secure := q.secure
	for _, m := range q.Members {
		switch {
		case m.Plaintext == nil:
		case *m.Plaintext:
			ids = append(ids, strconv.Itoa(int(m.ID)))
		default:
			secure = true
		}
	}
	if !secure {
		return nil
	}
	return ids
}
