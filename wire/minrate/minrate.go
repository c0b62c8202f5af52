// Package minrate limits transfers whose size grows with the cluster. A fixed deadline would cut off a large transfer on a
// slow link, and every retry of it. Here each byte moves the deadline instead, by the time that it takes at the minimum
// rate. So a transfer fails only when it has fallen behind that rate by its timeout, as when the peer stalls or trickles.
//
//	minrate.go  the rule, as a Deadline
//	writer.go   applies it to the write deadline of a connection, for servers
//	context.go  applies it to a context, for clients
//
// Each caller chooses its timeout. docs/reference/failures.md#when-a-link-is-slow has the rule for operators.
package minrate

import "time"

const (
	// BytesPerSecond is the minimum rate.
	BytesPerSecond = 32 << 10

	// MaxReadBytes is the most that one read may ask for. The reader of a chunked HTTP body returns only when its buffer
	// is full, so a large buffer would hide the progress.
	MaxReadBytes = 16 << 10

	// bufferTime is how long a sender may see no progress although its peer keeps the rate. Linux buffers up to 4 MiB,
	// and wakes a blocked writer only when a third of that has left.
	bufferTime = 45 * time.Second
)

// TimeFor returns how long some bytes take at the minimum rate.
func TimeFor(bytes int64) time.Duration {
	return time.Duration(float64(bytes) / BytesPerSecond * float64(time.Second))
}

// A Deadline is the time at which a transfer fails, unless it makes progress before.
type Deadline struct {
	at time.Time
	// timeout is how far the transfer may fall behind the minimum rate.
	timeout time.Duration
}

// NewDeadline returns the deadline of a transfer that begins now.
func NewDeadline(timeout time.Duration) Deadline {
	return Deadline{at: time.Now().Add(timeout), timeout: timeout}
}

// At returns the present deadline.
func (d *Deadline) At() time.Time { return d.at }

// Received moves the deadline for bytes that have arrived.
func (d *Deadline) Received(bytes int) { d.extend(bytes, d.timeout) }

// Sent moves the deadline for bytes that have been written, and may still be in a buffer.
func (d *Deadline) Sent(bytes int) { d.extend(bytes, max(d.timeout, bufferTime)) }

// extend moves the deadline to at most maxAhead from now. Without that limit, a peer could stall for hours after a quick
// start. A deadline that has passed stays, because it may have been set to interrupt the transfer.
func (d *Deadline) extend(bytes int, maxAhead time.Duration) {
	now := time.Now()
	left := d.at.Sub(now)
	if left > 0 && left < maxAhead {
		d.at = now.Add(min(left+TimeFor(int64(bytes)), maxAhead))
	}
}
