package httpapi

// This file writes /v1/events as a stream of server-sent events (the EventSource format of HTML). Each message has the
// id of its event, with which a client can resume on any node.
//
// A stream has no natural end. This node ends it when the caller loses a permission or its credentials, when the node
// has lost contact with the active controller, and when it shuts down.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"yakt/controller/events"
	"yakt/httpapi/internal/rest"
)

const (
	// recheckInterval is the time between two checks of a stream's credentials, and of this node's contact with the
	// active controller.
	recheckInterval = time.Second
	// keepAliveInterval is the longest silence of a stream. Proxies and clients take more for a failure.
	keepAliveInterval = 10 * time.Second
	// noLeaderTimeout is how long a stream goes on while this node knows no leader. A node that is cut off learns of no
	// events, so its clients have to move to another one.
	noLeaderTimeout = 15 * time.Second
	// socketBuffer limits the bytes that the kernel holds for a client that does not read. By itself, it lets
	// that grow to megabytes.
	socketBuffer = 64 << 10
)

// connKey is the key of the net.Conn in the context of its requests.
type connKey struct{}

// eventWriter writes one stream of server-sent events. It holds one small page at a time, and reads
// the next one only after the client has taken that.
type eventWriter struct {
	server   *Server
	response http.ResponseWriter
	request  *http.Request

	// query selects the next page. Its After advances with each page.
	query events.Query
	// viewer decides what the caller may see, and remembers the permissions that the stream relies on.
	viewer *eventViewer

	// lastWrite is when the last write began. It is zero until the response has begun.
	lastWrite time.Time
	// lastCheck is when the credentials and the contact with the leader were last checked.
	lastCheck time.Time
	// leaderLastKnown is the last of those checks at which this node knew a leader.
	leaderLastKnown time.Time
}

// streamEvents writes the events of a query until the stream ends. It returns an error only if the response has not
// begun, so that the client can still get a status for it.
func (s *Server) streamEvents(w http.ResponseWriter, r *http.Request, query events.Query, v *eventViewer) error {
	if query.Before != nil {
		return rest.BadRequest("The parameter \"before\" cannot be used with a stream; remove it.")
	}

	// The stream has to end if the caller loses the permission to describe a topic. authorizeQuery has remembered those
	// permissions already, except for a caller that sees the cluster and asks for all topics.
	if v.seesCluster && query.Topic == "" {
		v.rememberTopicPermissions()
	}

	query.Follow = true
	query.Limit = maxEvents
	if err := s.checkStartOfStream(r.Context(), query); err != nil {
		return err
	}

	// A shutdown ends the stream at once, whether it waits for events or for the client.
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	stopWatchingShutdown := context.AfterFunc(s.draining, func() {
		cancel()
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now()) // This ends a blocked write.
	})
	defer stopWatchingShutdown()

	now := time.Now()
	e := &eventWriter{server: s, response: w, request: r, query: query, viewer: v, lastCheck: now, leaderLastKnown: now}
	prepareConnection(ctx, w)
	err := e.run(ctx)

	if ctx.Err() != nil {
		return nil // The client has left, or the server is shutting down.
	}
	if !e.hasBegun() {
		return historyError(err, query)
	}
	e.writeEnd(err)
	return nil
}

// checkStartOfStream returns an error if a stream is to start after an event that this node has not reached. That has
// to be known before the response begins, so that the client gets a status for it.
func (s *Server) checkStartOfStream(ctx context.Context, query events.Query) error {
	if query.After == nil {
		return nil
	}

	// This query is for an empty range at that position. Only its error matters.
	probe := events.Query{After: query.After, Before: query.After, Hurry: true}
	if _, err := s.config.History.Read(ctx, probe); err != nil {
		return historyError(err, query)
	}
	return nil
}

// prepareConnection makes the connection of a request fit for a response without an end.
func prepareConnection(ctx context.Context, w http.ResponseWriter) {
	// When the deadline for reading passed, net/http would cancel the request.
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{})

	type socket interface{ SetWriteBuffer(int) error }
	if conn, ok := ctx.Value(connKey{}).(socket); ok {
		_ = conn.SetWriteBuffer(socketBuffer)
	}
}

// hasBegun reports whether the stream has started to write its response.
func (e *eventWriter) hasBegun() bool { return !e.lastWrite.IsZero() }

// run writes one page after another, and returns the error that ends the stream.
func (e *eventWriter) run(ctx context.Context) error {
	for {
		if err := e.recheck(ctx); err != nil {
			return err
		}
		page, err := e.readNextPage(ctx)
		if err != nil {
			return err
		}

		// Before the first write, lastWrite is zero. So a stream begins with a sign of life even without events.
		var text []byte
		switch {
		case len(page.Events) > 0:
			text = eventMessages(page.Events)
		case time.Since(e.lastWrite) >= keepAliveInterval:
			text = e.keepAliveMessage()
		default:
			continue
		}
		if err := e.write(text); err != nil {
			return err
		}
	}
}

// readNextPage returns the next events that the caller may see, and moves the query past them. If there are none, it
// returns an empty page after about a second.
func (e *eventWriter) readNextPage(ctx context.Context) (events.Page, error) {
	// A read after a position may wait for events. The client gets its header first.
	if !e.hasBegun() && e.query.After != nil {
		return events.Page{}, nil
	}

	query := e.query
	query.Show = func(event *events.Event) bool {
		e.viewer.image = e.server.config.Controller.Image() // An ACL may have changed during the wait.
		return e.viewer.redactAndAllow(event)
	}
	page, err := e.server.config.History.Read(ctx, query)
	if err != nil {
		return page, err
	}

	if page.Next != "" {
		next, err := parseEventID(page.Next)
		if err != nil {
			return page, err
		}
		e.query.After = next
	}

	// A caller that has lost its access during the wait must not get this page.
	return page, e.recheck(ctx)
}

// recheck brings the stream's ACLs up to date, and returns the error that ends the stream, if there is one. It checks
// the permissions each time, and the leader and the credentials once in a recheckInterval.
func (e *eventWriter) recheck(ctx context.Context) error {
	e.viewer.image = e.server.config.Controller.Image()
	for _, needed := range e.viewer.granted {
		if !e.viewer.may(needed.Operation, needed.Resource) {
			return permissionDenied(needed.Operation, needed.Resource)
		}
	}

	now := time.Now()
	if now.Sub(e.lastCheck) < recheckInterval {
		return nil
	}
	e.lastCheck = now

	leader, _ := e.server.config.Controller.Leader()
	if leader >= 0 {
		e.leaderLastKnown = now
	}
	if e.isCutOff(now) {
		return rest.NewProblem(http.StatusServiceUnavailable, "This node has lost contact with the active controller. "+
			"Ask another node of the quorum, or retry in a moment.")
	}

	// Only a request with credentials of its own has this function.
	if recheckLogin, ok := ctx.Value(loginRecheckKey{}).(func() error); ok {
		return recheckLogin()
	}
	return nil
}

// isCutOff reports whether this node is too much out of touch to go on with the stream. It may then miss events, or
// the revocation of a permission.
func (e *eventWriter) isCutOff(now time.Time) bool {
	const loggedIn = false // A login only makes a difference for changes.
	if e.server.isOutdated() && e.server.needsCurrentACLs(e.request, loggedIn) {
		return true
	}
	return now.Sub(e.leaderLastKnown) >= noLeaderTimeout
}

// write sends some messages, after the header if they are the first. Config.WriteTimeout begins anew with each write.
func (e *eventWriter) write(text []byte) error {
	if !e.hasBegun() {
		rest.SetCommonHeaders(e.response, eventStreamType)
		e.response.Header().Set("X-Accel-Buffering", "no") // This tells nginx to pass each message on at once.
	}

	e.lastWrite = time.Now()
	connection := http.NewResponseController(e.response)
	_ = connection.SetWriteDeadline(e.lastWrite.Add(e.server.config.WriteTimeout))

	// This check comes after the new deadline, which may just have replaced the one that a shutdown has set.
	if err := e.server.draining.Err(); err != nil {
		return err
	}

	if _, err := e.response.Write(text); err != nil {
		return err
	}
	return connection.Flush()
}

// writeEnd tells the client why the stream ends, in a message named "end". It writes nothing unless the reason is a
// problem, which is meant for clients.
func (e *eventWriter) writeEnd(reason error) {
	var p *rest.Problem
	if errors.As(historyError(reason, e.query), &p) {
		_ = e.write(appendMessage([]byte("event: end\n"), p))
	}
}

// keepAliveMessage returns a message that only shows that the stream is alive.
func (e *eventWriter) keepAliveMessage() []byte {
	if e.query.After == nil {
		return []byte(": alive\n\n") // A line that begins with a colon is a comment.
	}
	// An id without data is no event, but a client resumes from there.
	return fmt.Appendf(nil, "id: %s\n\n", e.query.After)
}

// eventMessages returns one message for each event, with its id and its JSON.
func eventMessages(all []events.Event) []byte {
	var text []byte
	for i := range all {
		event := &all[i]
		text = fmt.Appendf(text, "id: %s\n", event.ID)
		text = appendMessage(text, event)
	}
	return text
}

// appendMessage appends a value as the data of a message, and the empty line that ends the message. The data fits into
// one line, because JSON has no line breaks in its strings.
func appendMessage[T any](text []byte, value *T) []byte {
	text = append(text, "data: "...)
	text = append(text, rest.MustEncode(value)...)
	return append(text, "\n\n"...)
}
