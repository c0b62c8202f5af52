package events

// This file has `yakt events --follow`. A node sends the new events of its history as a stream of server-sent events
// (the media type text/event-stream). If the stream fails, the reader turns to the next server. It continues there
// after the last id that it has seen, so that no event is missed or printed twice.

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"yakt/cmd/internal/connect/client"
	"yakt/controller/events"
)

const (
	// maxConnectTime limits the wait for the beginning of a stream. A shorter --timeout takes its place.
	maxConnectTime = 10 * time.Second
	// idleTimeout ends a stream on which nothing arrives. A node sends something every ten seconds.
	idleTimeout = 30 * time.Second
)

// follow prints new events until no server has answered for the timeout, or all refuse the caller.
func (r *reader) follow(ctx context.Context) error {
	servers := r.cluster.Servers
	attempts := 0
	lastAnswer := time.Now()
	refusals := 0 // These are counted since the last stream.

	err := client.Retry(ctx, func() (again bool, _ error) {
		addr := servers[attempts%len(servers)]
		attempts++
		began, streamErr := r.stream(ctx, addr)
		if began {
			lastAnswer = time.Now()
			refusals = 0
		}

		// Another server cannot help if standard output fails.
		if err := r.out.Flush(); err != nil {
			return false, err
		}

		status := client.Status(streamErr)
		if status == http.StatusUnauthorized || status == http.StatusForbidden {
			refusals++
		}
		again = refusals < len(servers) && time.Since(lastAnswer) < r.flags.Timeout
		return again, fmt.Errorf("%w\nto continue without missing an event, add --after %s", streamErr, r.after)
	})

	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// message is one server-sent event. In the stream it is a few lines of the form "field: value", and then an empty line.
type message struct {
	// id is the position after which the reader can continue, once it has handled the message.
	id string
	// name is the field "event". It is empty if the message has an event of the history.
	name string
	// data is that event as JSON, if there is one.
	data string
}

// addLine takes the field in a line of the stream. It ignores any other line.
func (m *message) addLine(line string) {
	field, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
	switch field {
	case "id":
		m.id = value
	case "event":
		m.name = value
	case "data":
		m.data = value
	}
}

// stream prints the events of one node until that fails. began says whether the node has accepted the request.
func (r *reader) stream(ctx context.Context, addr string) (began bool, err error) {
	// The watchdog cancels the request if the node is silent for too long, which ends a read that waits.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watchdog := time.AfterFunc(min(r.flags.Timeout, maxConnectTime), cancel)
	defer watchdog.Stop()

	path := r.path(map[string]string{"after": r.after})
	body, err := r.cluster.Get(ctx, addr, path, map[string]string{"Accept": "text/event-stream"})
	if err != nil {
		return false, err
	}
	defer body.Close()

	lines := bufio.NewReader(body)
	var current message
	for {
		// The events so far are shown before a read that may have to wait.
		if lines.Buffered() == 0 {
			if err := r.out.Flush(); err != nil {
				return true, nil // The writer keeps its error, and follow reports it.
			}
		}

		// The watchdog only runs during the read, so a slow reader of the output does not end the stream.
		watchdog.Reset(idleTimeout)
		line, err := lines.ReadString('\n')
		watchdog.Stop()
		if err != nil {
			return true, fmt.Errorf("%s: the stream has ended: %w", addr, err)
		}

		if line != "\n" {
			current.addLine(line)
			continue
		}
		if err := r.handleMessage(current); err != nil {
			return true, fmt.Errorf("%s: %w", addr, err)
		}
		current = message{}
	}
}

// handleMessage prints the event in a message, if it has one, and then records its position. A message named "end" needs
// no handling: after it the node closes the stream, and the next request learns the reason again.
func (r *reader) handleMessage(m message) error {
	hasEvent := m.name == "" && m.data != ""
	if hasEvent {
		var event events.Event
		if err := json.Unmarshal([]byte(m.data), &event); err != nil {
			return err
		}
		if err := r.print(event); err != nil {
			return err
		}
	}

	if _, err := events.ParsePosition(m.id); err == nil {
		r.after = m.id
	}
	return nil
}
