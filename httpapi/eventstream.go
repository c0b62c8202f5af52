package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"yakt/controller/events"
)

const (
	// recheckInterval is the longest time between two checks of a stream's credentials and permissions.
	recheckInterval = time.Second
	// keepAliveInterval is the longest silence of a stream. Proxies and clients take more for a failure.
	keepAliveInterval = 10 * time.Second
	// noLeaderTimeout ends the streams of a node that is cut off, so that they move to another one.
	noLeaderTimeout = 15 * time.Second
	// socketBuffer limits what the kernel holds for a client that does not read. By itself, it lets
	// that grow to megabytes.
	socketBuffer = 64 << 10
)

// connKey is the key of the net.Conn in the context of its requests.
type connKey struct{}

// eventWriter writes one stream of server-sent events. It holds one small page at a time, and reads
// the next one only after the client has taken that.
type eventWriter struct {
	server          *Server
	w               http.ResponseWriter
	r               *http.Request
	query           events.Query
	viewer          *eventViewer
	lastWrite       time.Time
	lastCheck       time.Time // the credentials
	leaderLastKnown time.Time // this node last knew a leader
}

func (s *Server) streamEvents(w http.ResponseWriter, r *http.Request, q events.Query, v *eventViewer) error {
	if q.Before != nil {
		return badRequest("A stream has no end; remove the parameter before.")
	}
	if v.seesCluster && q.Topic == "" {
		v.rememberTopicPermissions() // notes the permissions on topics
	}
	q.Follow, q.Limit = true, maxEvents
	if q.After != nil { // an unknown position is refused with a status
		first := events.Query{After: q.After, Before: q.After, Hurry: true}
		if _, err := s.config.History.Read(r.Context(), first); err != nil {
			return historyError(err, q)
		}
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(s.draining, func() {
		cancel()
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now()) // ends a blocked write
	})()
	now := time.Now()
	e := &eventWriter{server: s, w: w, r: r, query: q, viewer: v, lastCheck: now, leaderLastKnown: now}
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{}) // its end would cancel the request
	if c, ok := ctx.Value(connKey{}).(interface{ SetWriteBuffer(int) error }); ok {
		_ = c.SetWriteBuffer(socketBuffer)
	}
	err := e.run(ctx)
	var p *problem
	switch {
	case ctx.Err() != nil:
	case e.lastWrite.IsZero():
		return historyError(err, q)
	case errors.As(historyError(err, e.query), &p):
		_ = e.write(appendMessage([]byte("event: end\n"), p))
	}
	return nil
}

func (e *eventWriter) run(ctx context.Context) error {
	for {
		if err := e.check(ctx); err != nil {
			return err
		}
		page, err := e.read(ctx)
		if err != nil {
			return err
		}
		var text []byte
		for i := range page.Events {
			text = appendMessage(fmt.Appendf(text, "id: %s\n", page.Events[i].ID), &page.Events[i])
		}
		if len(text) == 0 && time.Since(e.lastWrite) >= keepAliveInterval {
			// An id without data is no event, but a client resumes from there.
			text = []byte(": alive\n\n")
			if e.query.After != nil {
				text = fmt.Appendf(nil, "id: %s\n\n", e.query.After)
			}
		}
		if len(text) > 0 {
			if err := e.write(text); err != nil {
				return err
			}
		}
	}
}

// read returns the next events that the caller may see, or none after a while.
func (e *eventWriter) read(ctx context.Context) (events.Page, error) {
	q := e.query
	q.Show = func(event *events.Event) bool {
		e.viewer.image = e.server.config.Controller.Image() // an ACL may have changed during the wait
		return e.viewer.redactAndAllow(event)
	}
	if e.lastWrite.IsZero() && q.After != nil {
		return events.Page{}, nil // the client gets its header at once
	}
	page, err := e.server.config.History.Read(ctx, q)
	if err != nil {
		return page, err
	}
	if page.Next != "" {
		next, err := events.ParsePosition(page.Next)
		if err != nil {
			return page, err
		}
		e.query.After = &next
	}
	return page, e.check(ctx)
}

// check returns the problem that ends the stream, if there is one.
func (e *eventWriter) check(ctx context.Context) error {
	s, v := e.server, e.viewer
	v.image = s.config.Controller.Image()
	for _, p := range v.granted {
		if !v.viewer.may(p.Operation, p.Resource) {
			return permissionDenied(p.Operation, p.Resource)
		}
	}
	now := time.Now()
	if now.Sub(e.lastCheck) < recheckInterval {
		return nil
	}
	e.lastCheck = now
	if leader, _ := s.config.Controller.Leader(); leader >= 0 {
		e.leaderLastKnown = now
	}
	outdated := s.config.Outdated != nil && s.config.Outdated() && s.needsCurrentACLs(e.r, false)
	if outdated || now.Sub(e.leaderLastKnown) >= noLeaderTimeout {
		return newProblem(http.StatusServiceUnavailable, "This node has lost contact with the active controller. "+
			"Ask another node of the quorum, or retry in a moment.")
	}
	if again, ok := ctx.Value(loginRecheckKey{}).(func() error); ok {
		return again()
	}
	return nil
}

// write gives the client the WriteTimeout for some bytes.
func (e *eventWriter) write(text []byte) error {
	if e.lastWrite.IsZero() {
		setCommonHeaders(e.w, eventStreamType)
		e.w.Header().Set("X-Accel-Buffering", "no") // for nginx
	}
	e.lastWrite = time.Now()
	response := http.NewResponseController(e.w)
	_ = response.SetWriteDeadline(e.lastWrite.Add(e.server.config.WriteTimeout))
	if err := e.server.draining.Err(); err != nil {
		return err
	}
	if _, err := e.w.Write(text); err != nil {
		return err
	}
	return response.Flush()
}

// appendMessage appends a value as the data of a message. JSON has no line breaks in its strings.
func appendMessage[T any](text []byte, value *T) []byte {
	text = append(text, "data: "...)
	text = append(text, mustEncode(value)...)
	return append(text, "\n\n"...)
}
