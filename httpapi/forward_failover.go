package httpapi

// This file lets a change ride out an election. A node holds the change until there is a leader, and retries it if an
// attempt has failed. It must never apply a change twice, so it retries only with proof that the attempt had no effect:
//
//   - the leader has not received the body (heldBody), or
//   - the supposed leader has answered that it has changed nothing (refusalToServe in forward.go).

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"yakt/httpapi/internal/rest"
	"yakt/records/sleep"
	"yakt/wire/minrate"
)

const (
	// failoverTimeout is how long a node holds a change after the first failed attempt. An election takes 0.1 s after a
	// crash, and a second or two if the leader falls silent.
	failoverTimeout = 5 * time.Second
	// The pause between two attempts doubles from minRetryBackoff to maxRetryBackoff.
	minRetryBackoff = 10 * time.Millisecond
	maxRetryBackoff = 200 * time.Millisecond
	// leaderCheckInterval is how often a node that waits for the leader checks whether that is still the leader.
	leaderCheckInterval = 50 * time.Millisecond
)

// forwardUnlessActive has the leader answer a change, or answers with the reason why that has failed. It returns false
// instead if this node is the active controller, or becomes it meanwhile. The caller must then make the change.
func (s *Server) forwardUnlessActive(w http.ResponseWriter, r *http.Request, body []byte) (answered bool) {
	var giveUpAt time.Time
	for pause := minRetryBackoff; !s.config.Admin.Active(); pause = min(2*pause, maxRetryBackoff) {
		p, mayRetry := s.forward(w, r, body)
		if p == nil {
			return true
		}

		// Only the client's node holds a change. It will look for the next leader, which this node must not do for it.
		if !mayRetry || wasForwarded(r) {
			rest.WriteProblem(w, p)
			return true
		}

		if giveUpAt.IsZero() {
			giveUpAt = time.Now().Add(failoverTimeout)
		}
		if time.Now().After(giveUpAt) || !sleep.For(r.Context(), pause) {
			s.config.Logger.Warn("no active controller has accepted the "+
				"request", "method", r.Method, "path", r.URL.Path, "reason", p.Detail)
			rest.WriteProblem(w, p)
			return true
		}
	}
	return false
}

// awaitOtherLeader returns true once this node no longer takes a node for the leader, or false if ctx ends first.
func (s *Server) awaitOtherLeader(ctx context.Context, leader int32) bool {
	for sleep.For(ctx, leaderCheckInterval) {
		if current, _ := s.config.Controller.Leader(); current != leader {
			return true
		}
	}
	return false
}

// heldBody is the body of a forwarded change. It leaves this node only after the leader has asked for it with the
// status 100 Continue (RFC 9110). Leaders of all releases do that, and none acts before it has read the whole body.
//
// Without that step, a change that is written to the open connection of a dead leader would have an unknown outcome,
// although it was sent after the crash.
type heldBody struct {
	content io.Reader
	// decide runs for whichever comes first: the first Read, or withdraw.
	decide sync.Once
	// sent says that Read came first.
	sent bool
}

// holdBody gives a request to the leader its body. A read gets none, so it can always be withdrawn.
func holdBody(request *http.Request, content []byte) *heldBody {
	if onlyReads(request) {
		return new(heldBody)
	}

	// The leader would not wait for an empty body. White space means the same to it.
	if len(content) == 0 {
		content = []byte(" ")
	}
	body := &heldBody{content: minrate.MeterReader(request.Context(), bytes.NewReader(content))}
	request.Body = io.NopCloser(body)
	request.ContentLength = int64(len(content))
	request.Header.Set("Expect", "100-continue")
	request.ProtoMajor, request.ProtoMinor = 1, 1 // Otherwise net/http would not wait.
	return body
}

// Read implements io.Reader.
func (b *heldBody) Read(p []byte) (int, error) {
	b.decide.Do(func() { b.sent = true })
	if !b.sent {
		return 0, errors.New("the request was withdrawn")
	}
	return b.content.Read(p)
}

// withdraw makes sure that the leader never gets the body. It returns false if it is too late for that. Any goroutine
// may call it.
func (b *heldBody) withdraw() bool {
	b.decide.Do(func() {})
	return !b.sent
}
