package httpapi

// This file reads the body of a request into memory. Two limits keep clients from exhausting that memory: one for each
// body, and a budget that all large bodies share (Config.MaxBodiesBytes).

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"yakt/httpapi/internal/rest"
)

const (
	// maxBodyBytes limits one body, unless its route has another limit. It is far above a list of the configs of a topic.
	maxBodyBytes = 1 << 20
	// smallBodyBytes is the size below which a body needs no share of Config.MaxBodiesBytes. So
	// requests of the usual size never wait for large ones.
	smallBodyBytes = 4 << 10
	// maxExcessBytes is how far beyond its limit the server reads a body, only to drop it.
	maxExcessBytes = 8 * maxBodyBytes
)

// readBody reads the body of a request into memory. After a success, the caller must call release when it no longer
// needs the body. That returns the body's share of the budget.
func (s *Server) readBody(w http.ResponseWriter, r *http.Request, limit int64) (body []byte, release func(), p *rest.Problem) {
	// Errors of setting a deadline are ignored: the response recorders of tests have no deadlines, and need none.
	connection := http.NewResponseController(w)
	limited := http.MaxBytesReader(w, r.Body, limit)
	if r.ContentLength > limit {
		// A read would tell a client that waits for "100 Continue" to send the body.
		if r.Header.Get("Expect") == "" {
			discardBody(r, limit+maxExcessBytes)
		}
		return nil, nil, tooLarge(limit)
	}

	release = func() {}
	body, err := io.ReadAll(io.LimitReader(limited, smallBodyBytes))
	mayHaveMore := err == nil && len(body) == smallBodyBytes
	if mayHaveMore {
		size := r.ContentLength
		if size < 0 {
			size = limit // The request does not announce its length.
		}
		share := min(size, s.config.MaxBodiesBytes) // A larger share would never find room.
		if !s.reserveBodyBytes(r.Context(), share) {
			closeAfterResponse(w)
			return nil, nil, rest.NewProblem(http.StatusServiceUnavailable,
				"Too many large requests are in progress. Nothing was changed; retry in a moment.")
		}
		release = func() { s.bodyBudget.Release(share) }

		// The client did not cause the wait for the budget, so its time starts again.
		body, err = readRest(body, rest.NewMinRateBody(limited, connection, s.config.BodyTimeout), size)

		// A slow body must not use up the time of the response.
		connection.SetWriteDeadline(time.Now().Add(s.config.WriteTimeout))
	}
	if err != nil {
		release()
		return nil, nil, abandonBody(w, r, err)
	}

	// If the deadline passed while a change is committed, net/http would take the connection for closed.
	connection.SetReadDeadline(time.Time{})

	// Editors and shells on Windows begin a file with a byte order mark, which is no valid JSON. These decoders never fail.
	body, _, _ = transform.Bytes(unicode.BOMOverride(transform.Nop), body)
	return body, release, nil
}

// reserveBodyBytes takes a share of the budget for large bodies. It returns false if there was no room within
// Config.BodyTimeout, or before ctx ended.
func (s *Server) reserveBodyBytes(ctx context.Context, size int64) bool {
	ctx, cancel := context.WithTimeout(ctx, s.config.BodyTimeout)
	defer cancel()
	return s.bodyBudget.Acquire(ctx, size) == nil
}

// readRest returns a whole body of at most size bytes, whose beginning has been read already.
func readRest(beginning []byte, remainder io.Reader, size int64) ([]byte, error) {
	// ReadFrom wants MinRead bytes of room before each read. With those, the buffer never has to grow.
	all := bytes.NewBuffer(make([]byte, 0, size+bytes.MinRead))
	all.Write(beginning)
	_, err := all.ReadFrom(remainder)
	return all.Bytes(), err
}

// abandonBody deals with the unread rest of a body after an error, and returns the response to the request.
func abandonBody(w http.ResponseWriter, r *http.Request, err error) *rest.Problem {
	var overLimit *http.MaxBytesError
	switch {
	case errors.As(err, &overLimit):
		discardBody(r, maxExcessBytes)
		return tooLarge(overLimit.Limit)
	case errors.Is(err, os.ErrDeadlineExceeded):
		closeAfterResponse(w)
		return rest.NewProblem(http.StatusRequestTimeout,
			"The body did not arrive in time; check its Content-Length and the connection.")
	default:
		return rest.NewProblem(http.StatusBadRequest, "The body cannot be read: %v. Send the request again.", err)
	}
}

// closeAfterResponse gives up a connection on which the rest of a body may still arrive. The server must not read
// that rest as the next request.
func closeAfterResponse(w http.ResponseWriter) { w.Header().Set("Connection", "close") }

// discardBody reads more of a long body if the client wants to close the connection. net/http would
// close it at once then, and the client might lose the response.
func discardBody(r *http.Request, bytes int64) {
	if r.Close {
		_, _ = io.CopyN(io.Discard, r.Body, bytes)
	}
}

// tooLarge returns the response to a body of more bytes than a limit.
func tooLarge(limit int64) *rest.Problem {
	return rest.NewProblem(http.StatusRequestEntityTooLarge, "The body is too large; send at most %d bytes.", limit)
}
