package controller

import (
	"context"
	"runtime"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/query"
	"yakt/wire/shares"
)

// smallResponse is the size up to which the response to a query is built at once.
const smallResponse = 256 << 10

// ask answers a query. It does not build a large response yet, because that can take 500 MiB and
// thousands of clients may ask at the same time. The response does so when it is encoded, and waits
// for its turn first.
func (c *Controller) ask(
	ctx context.Context, from access.Caller, respond func(*query.Context) kmsg.Response,
) kmsg.Response {
	q := c.context(from)
	q.MaxResponseBytes, q.OnlyComplete = smallResponse, true
	resp := respond(q)
	logDenial(c.logger, from, kmsg.NameForKey(resp.Key()), q.Denied)
	if !q.Exceeded() {
		return resp
	}
	empty := kmsg.ResponseForKey(resp.Key())
	empty.SetVersion(resp.GetVersion())
	return &largeResponse{
		Response: empty,
		ctx:      ctx,
		host:     networkOf(from.Host),
		turns:    &c.building,
		build:    func() kmsg.Response { return respond(c.context(from)) }, // keeps no old image meanwhile
	}
}

// largeResponse is a response that is built when it is encoded.
type largeResponse struct {
	kmsg.Response // only has the key and the version
	ctx           context.Context
	host          string
	turns         *turns
	build         func() kmsg.Response
	countError    func(code int16) // nil: errors are not counted
}

// EachErrorCode calls f with the error codes of the response once it is built.
func (l *largeResponse) EachErrorCode(f func(code int16)) { l.countError = f }

// Deferred implements wire.DeferredResponse.
func (*largeResponse) Deferred() {}

// AppendTo implements kmsg.Response. It returns nil if the context ends first.
func (l *largeResponse) AppendTo(dst []byte) []byte {
	if l.turns.begin(l.ctx, l.host) != nil {
		return nil
	}
	defer l.turns.end()
	if shares.TakeProcessor(l.ctx) != nil {
		return nil
	}
	defer shares.ReturnProcessor()
	resp := l.build()
	resp.SetVersion(l.GetVersion())
	if own, ok := resp.(interface{ EachErrorCode(func(int16)) }); ok && l.countError != nil {
		own.EachErrorCode(l.countError)
	}
	return resp.AppendTo(dst)
}

// turns is the queue of large responses before shares.TakeProcessor. Addresses take turns: a client
// waits for one request of each other address, and not for all of them. Any goroutine may use it.
type turns struct {
	mu      sync.Mutex
	working int
	waiting []*waitingHost // one for each address; the first has the next turn
}

// waitingHost has the goroutines that wait for one address.
type waitingHost struct {
	host   string
	places []chan struct{} // closed when the turn begins
}

// begin waits for a turn. After nil, the caller must call end.
func (t *turns) begin(ctx context.Context, host string) error {
	t.mu.Lock()
	if t.working < max(1, runtime.GOMAXPROCS(0)/2) {
		t.working++
		t.mu.Unlock()
		return nil
	}
	place := make(chan struct{})
	i := slices.IndexFunc(t.waiting, func(l *waitingHost) bool { return l.host == host })
	if i < 0 {
		i = len(t.waiting)
		t.waiting = append(t.waiting, &waitingHost{host: host})
	}
	t.waiting[i].places = append(t.waiting[i].places, place)
	t.mu.Unlock()
	select {
	case <-place:
		return nil
	case <-ctx.Done():
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	select {
	case <-place: // the turn has begun meanwhile
		t.next()
	default:
		t.leave(host, place)
	}
	return ctx.Err()
}

// leave removes a place. The caller holds mu.
func (t *turns) leave(host string, place chan struct{}) {
	i := slices.IndexFunc(t.waiting, func(l *waitingHost) bool { return l.host == host })
	l := t.waiting[i]
	l.places = slices.DeleteFunc(l.places, func(p chan struct{}) bool { return p == place })
	if len(l.places) == 0 {
		t.waiting = slices.Delete(t.waiting, i, i+1)
	}
}

// end passes the turn on.
func (t *turns) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.next()
}

// next gives the caller's turn to the next address. The caller holds mu.
func (t *turns) next() {
	if len(t.waiting) == 0 {
		t.working--
		return
	}
	l := t.waiting[0]
	t.waiting = t.waiting[1:]
	close(l.places[0])
	if l.places = l.places[1:]; len(l.places) > 0 {
		t.waiting = append(t.waiting, l)
	}
}
