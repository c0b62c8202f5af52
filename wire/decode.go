package wire

// This file decodes requests within Config.MaxPendingBytes. A decoded request takes many times its length
// in memory. So a request claims its length from that limit before its body is decoded, and holds it until
// its response is encoded. Package shares keeps one host from taking all of it.

import (
	"context"
	"runtime"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/bounded"
	"yakt/wire/internal/frame"
	"yakt/wire/shares"
)

const (
	// maxSmallRequest is the length up to which a request uses the pool for small requests.
	maxSmallRequest = 4 << 10
	// collectAfterBytes is the size from which a request leaves so much garbage that the collector runs after it.
	collectAfterBytes = 1 << 20
)

// pendingPools limits the bytes of the requests that have no response yet. A request uses one of three
// pools, by its length.
type pendingPools struct {
	// small is for requests up to maxSmallRequest, so that heartbeats do not wait for bulk requests.
	small *shares.Shares
	// medium is for requests that take at most an eighth of it.
	medium *shares.Shares
	// long is for all longer requests. A single one may take this whole pool, which is why they must not
	// share it with the others.
	long *shares.Shares
}

// newPendingPools gives half of the limit to medium requests, and half to long ones. Small requests get
// a quarter on top of that, but at least enough for one of them. By default that holds a Fetch and a registration
// of each of a thousand brokers twice over. All may wait at once after an outage, and heartbeats need the same pool.
func newPendingPools(limit int64) pendingPools {
	smallLimit := max(limit/4, maxSmallRequest)
	return pendingPools{
		small:  shares.New(smallLimit),
		medium: shares.New(limit / 2),
		long:   shares.New(limit / 2),
	}
}

// poolFor returns the pool that a request of this length uses.
func (p pendingPools) poolFor(length int64) *shares.Shares {
	switch {
	case length <= maxSmallRequest:
		return p.small
	case length <= p.medium.Limit()/8:
		return p.medium
	default:
		return p.long
	}
}

// isLong reports whether a request of this length uses the pool for long requests.
func (p pendingPools) isLong(length int64) bool { return p.poolFor(length) == p.long }

// pendingClaim is the part of a pool that one request holds. The zero value holds nothing.
type pendingClaim struct {
	pool  *shares.Shares
	host  string
	bytes int64
}

// release returns the bytes to their pool. It must be called only once.
func (p pendingClaim) release() {
	if p.pool == nil {
		return
	}

	// The garbage of a request may be many times larger than its length, see Config.MaxPendingBytes. It is
	// collected before the next long request may add its own.
	if p.bytes >= collectAfterBytes {
		runtime.GC()
	}
	p.pool.Release(p.host, p.bytes)
}

// decode waits until the limit has room for a request of the host, and decodes it. header and rest are what
// frame.ParseHeader has returned; decode adds the client id to the header. Unless there is an error, the
// caller must release the claim. With bounded.ErrTooManyEntries, it also returns the request for the refusal.
func (s *Server) decode(
	ctx context.Context, host string, header *frame.Header, rest []byte,
) (kmsg.Request, pendingClaim, error) {
	req, body, err := header.NewRequest(rest)
	if err != nil {
		return nil, pendingClaim{}, err
	}

	// A request that is longer than its pool gets the whole pool.
	length := int64(frame.MinRequestSize + len(rest))
	pool := s.pending.poolFor(length)
	claimed, err := pool.Claim(ctx, host, length)
	if err != nil {
		return nil, pendingClaim{}, err
	}
	memory := pendingClaim{pool: pool, host: host, bytes: claimed}

	if err := frame.DecodeRequest(req, body); err != nil {
		memory.release()
		return req, pendingClaim{}, err
	}
	return req, memory, nil
}

// refuseEntries handles a request with too many entries, of which req has only the first. It never reaches the Handler.
func (c *conn) refuseEntries(header frame.Header, req kmsg.Request) error {
	var refusal kmsg.Response
	if refuse := c.server.config.RefuseEntries; refuse != nil {
		refusal = refuse(req)
	}
	if refusal == nil {
		return frame.MalformedBody(req, bounded.ErrTooManyEntries)
	}

	c.server.log.Warn("request refused: too many entries",
		"peer", c.netConn.RemoteAddr(), "api", apiName(header.Key), "limit", bounded.MaxEntries)
	finish := func() (kmsg.Response, error) { return refusal, nil }
	c.answerOrQueue(call{header: header, finish: finish}, true)
	return nil
}
