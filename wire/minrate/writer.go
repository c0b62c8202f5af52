package minrate

import (
	"io"
	"sync"
	"time"
)

// maxWriteBytes is the most that one write passes on, so that a large buffer shows its progress.
const maxWriteBytes = 64 << 10

// A Conn is the sending half of a connection.
type Conn interface {
	io.Writer
	SetWriteDeadline(time.Time) error
}

// A Writer writes one response to a connection, whose peer must read it at the minimum rate.
//
// It ignores the errors of setting a deadline. A closed connection fails in its next write anyway.
type Writer struct {
	conn Conn

	// mu guards deadline, so that another goroutine can interrupt a write.
	mu       sync.Mutex
	deadline Deadline
}

// NewWriter returns a Writer whose timeout begins now.
func NewWriter(conn Conn, timeout time.Duration) *Writer {
	w := &Writer{conn: conn, deadline: NewDeadline(timeout)}
	_ = conn.SetWriteDeadline(w.deadline.at)
	return w
}

// Write implements io.Writer.
func (w *Writer) Write(p []byte) (int, error) { return writeAndReport(w.conn, p, w.recordSent) }

// SetWriteDeadline replaces the present deadline. Progress moves the new one too, unless it has passed.
func (w *Writer) SetWriteDeadline(at time.Time) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.deadline.at = at
	return w.conn.SetWriteDeadline(at)
}

func (w *Writer) recordSent(bytes int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.deadline.Sent(bytes)
	_ = w.conn.SetWriteDeadline(w.deadline.at)
}

// writeAndReport writes p, and calls sent after each piece.
func writeAndReport(w io.Writer, p []byte, sent func(bytes int)) (int, error) {
	return WriteInPieces(p, maxWriteBytes, func(piece []byte) (int, error) {
		n, err := w.Write(piece)
		if err == nil {
			sent(n)
		}
		return n, err
	})
}

// WriteInPieces passes p to write in pieces of at most maxBytes, until one fails. write can then move a deadline with each
// piece, whereas a single write of a large buffer would show no progress until its end.
func WriteInPieces(p []byte, maxBytes int, write func(piece []byte) (int, error)) (written int, err error) {
	for written < len(p) && err == nil {
		var n int
		n, err = write(p[written:min(written+maxBytes, len(p))])
		written += n
	}
	return written, err
}
