package wire

import (
	"context"
	"runtime"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/internal/frame"
	"yakt/wire/shares"
)

const (
	// maxSmallRequest is the size up to which a request uses the separate part of pendingBytes.
	maxSmallRequest = 4 << 10
	// collectAfterBytes is the size from which a request is worth a garbage collection.
	collectAfterBytes = 1 << 20
)

// pendingPools limits the bytes of the requests that have no response yet. Small requests have a
// separate part, so that heartbeats do not wait for bulk requests. A single long request can take a
// whole part. So the longest ones have a part of their own, too.
type pendingPools struct{ small, medium, long *shares.Shares }

func newPendingPools(limit int64) pendingPools {
	return pendingPools{shares.New(max(limit/8, maxSmallRequest)), shares.New(limit / 2), shares.New(limit / 2)}
}

// poolFor returns the part that a request of n bytes uses.
func (p pendingPools) poolFor(n int64) *shares.Shares {
	switch {
	case n <= maxSmallRequest:
		return p.small
	case n <= p.medium.Limit()/8:
		return p.medium
	}
	return p.long
}

// pendingClaim is the part of pendingBytes that one request uses. The zero value is none.
type pendingClaim struct {
	pool  *shares.Shares
	host  string
	bytes int64
}

func (p pendingClaim) release() {
	if p.pool == nil {
		return
	}
	if p.bytes >= collectAfterBytes { // its garbage may be many times larger; see Config.MaxPendingBytes
		runtime.GC()
	}
	p.pool.Release(p.host, p.bytes)
}

// decode returns the request in a frame that starts with h, once the memory limit has room for it.
func (s *Server) decode(ctx context.Context, host string, h *frame.Header, rest []byte) (kmsg.Request, pendingClaim, error) {
	req, body, err := h.NewRequest(rest)
	if err != nil {
		return nil, pendingClaim{}, err
	}
	n := int64(frame.MinRequestSize + len(rest))
	memory := pendingClaim{pool: s.pending.poolFor(n), host: host}
	if memory.bytes, err = memory.pool.Claim(ctx, host, n); err != nil { // the whole part for a longer request
		return nil, pendingClaim{}, err
	}
	if err := frame.DecodeRequest(req, body); err != nil {
		memory.release()
		return nil, pendingClaim{}, err
	}
	return req, memory, nil
}
