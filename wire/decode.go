package wire

import (
	"context"
	"runtime"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/internal/frame"
	"yakt/wire/shares"
)

const (
	// smallRequest is the size up to which a request uses the separate part of pendingBytes.
	smallRequest = 4 << 10
	// largeRequest is the size from which a request is worth a garbage collection.
	largeRequest = 1 << 20
)

// pendingBytes limits the bytes of the requests that have no response yet. Small requests have a
// separate part, so that heartbeats do not wait for bulk requests. A single long request can take a
// whole part. So the longest ones have a part of their own, too.
type pendingBytes struct{ small, medium, long *shares.Shares }

func newPendingBytes(limit int64) pendingBytes {
	return pendingBytes{shares.New(max(limit/8, smallRequest)), shares.New(limit / 2), shares.New(limit / 2)}
}

// part returns the part that a request of n bytes uses.
func (p pendingBytes) part(n int64) *shares.Shares {
	switch {
	case n <= smallRequest:
		return p.small
	case n <= p.medium.Limit()/8:
		return p.medium
	}
	return p.long
}

// pending is the part of pendingBytes that one request uses. The zero value is none.
type pending struct {
	from  *shares.Shares
	host  string
	bytes int64
}

func (p pending) release() {
	if p.from == nil {
		return
	}
	if p.bytes >= largeRequest { // its garbage may be many times larger; see Config.MaxPendingBytes
		runtime.GC()
	}
	p.from.Release(p.host, p.bytes)
}

// decode returns the request in a frame that starts with h, once the memory limit has room for it.
func (s *Server) decode(ctx context.Context, host string, h *frame.Header, rest []byte) (kmsg.Request, pending, error) {
	req, body, err := h.NewRequest(rest)
	if err != nil {
		return nil, pending{}, err
	}
	n := int64(frame.MinRequestSize + len(rest))
	memory := pending{from: s.pending.part(n), host: host}
	if memory.bytes, err = memory.from.Claim(ctx, host, n); err != nil { // the whole part for a longer request
		return nil, pending{}, err
	}
	if err := frame.DecodeRequest(req, body); err != nil {
		memory.release()
		return nil, pending{}, err
	}
	return req, memory, nil
}
