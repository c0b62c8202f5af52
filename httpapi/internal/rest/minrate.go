package rest

// This file holds clients to the rate of package minrate. net/http has one deadline for a whole request, and one for a
// whole response, so the metadata of a large cluster would never arrive over a slow link.
//
// The errors of setting a deadline are ignored: the response recorders of tests have no deadlines, and need none.

import (
	"io"
	"net/http"
	"time"

	"yakt/wire/minrate"
)

// A minRateResponse is a response whose write deadline moves with its progress.
type minRateResponse struct {
	http.ResponseWriter
	body *minrate.Writer
}

// NewMinRateResponse wraps a response so that its write deadline moves with its progress.
func NewMinRateResponse(w http.ResponseWriter, timeout time.Duration) http.ResponseWriter {
	type conn struct {
		io.Writer
		*http.ResponseController
	}
	return &minRateResponse{w, minrate.NewWriter(conn{w, http.NewResponseController(w)}, timeout)}
}

// Write implements http.ResponseWriter.
func (r *minRateResponse) Write(p []byte) (int, error) { return r.body.Write(p) }

// SetWriteDeadline is for http.ResponseController. Without it, the next write would undo a handler's deadline.
func (r *minRateResponse) SetWriteDeadline(at time.Time) error { return r.body.SetWriteDeadline(at) }

// Unwrap is for the other methods of http.ResponseController.
func (r *minRateResponse) Unwrap() http.ResponseWriter { return r.ResponseWriter }

// A minRateBody is the body of a request, whose read deadline moves with its progress.
type minRateBody struct {
	body       io.Reader
	connection *http.ResponseController
	deadline   minrate.Deadline
}

// NewMinRateBody returns a reader that moves the read deadline of a connection while the body arrives.
func NewMinRateBody(body io.Reader, connection *http.ResponseController, timeout time.Duration) io.Reader {
	return &minRateBody{body: body, connection: connection, deadline: minrate.NewDeadline(timeout)}
}

// Read implements io.Reader.
func (b *minRateBody) Read(p []byte) (int, error) {
	_ = b.connection.SetReadDeadline(b.deadline.At())
	n, err := b.body.Read(p[:min(len(p), minrate.MaxReadBytes)])
	b.deadline.Received(n)
	return n, err
}
