package stored

// This file stores the controlled shutdowns that the policy max.shutdown.delay holds back, so that a failover does not
// restart their time. Package liveness decides on the delays, and package plan writes them.

import (
	"fmt"
	"time"

	"yakt/controller/image"
	"yakt/records"
)

// ShutdownDelay is the state of a delayed shutdown at one time.
type ShutdownDelay struct {
	// Epoch is the broker epoch of the process that waits.
	Epoch int64
	// Waited is the time since that process asked to shut down.
	Waited time.Duration
	// At is when Waited was measured, by the clock of the active controller.
	At time.Time
	// Awaited is one of the brokers that have to catch up.
	Awaited int32
}

// WaitedUntil returns for how long the process has waited at a later time. now may come from another controller's clock.
// Even if that is behind, the time that was measured already still counts.
func (d ShutdownDelay) WaitedUntil(now time.Time) time.Duration {
	return d.Waited + max(now.Sub(d.At), 0)
}

// Record returns the record that stores the delay for a broker.
func (d ShutdownDelay) Record(broker int32) records.Record { return ShutdownDelays.Of(broker).Set(d) }

// ShutdownDelayOf returns the stored delay of a broker's present process, if it has one.
func ShutdownDelayOf(img *image.Image, b *image.Broker) (ShutdownDelay, bool) {
	delay, ok := ShutdownDelays.Of(b.ID).Get(img)
	return delay, ok && delay.Epoch == b.Epoch
}

// ForgetShutdownDelay returns the record that deletes the delay of any process of a broker, or nothing if none is stored.
func ForgetShutdownDelay(img *image.Image, broker int32) []records.Record {
	key := ShutdownDelays.Of(broker)
	if !key.Exists(img) {
		return nil
	}
	return []records.Record{key.Delete()}
}

// BeginsShutdownDelay returns the broker and the delay of a record, if it is the first to store that delay. before is the
// image without the record.
func BeginsShutdownDelay(before *image.Image, r *records.Config) (broker int32, _ ShutdownDelay, ok bool) {
	if r.Value == nil {
		return 0, ShutdownDelay{}, false
	}

	broker, delay, ok := ShutdownDelays.Decode(r.Name, *r.Value)
	earlier, hasEarlier := ShutdownDelays.Of(broker).Get(before)
	continues := hasEarlier && earlier.Epoch == delay.Epoch
	return broker, delay, ok && !continues
}

// shutdownDelayFormat is Epoch, Waited in milliseconds, At in milliseconds since 1970, and Awaited.
var shutdownDelayFormat = &format[ShutdownDelay]{
	encode: func(d ShutdownDelay) string {
		return fmt.Sprint(d.Epoch, d.Waited.Milliseconds(), d.At.UnixMilli(), d.Awaited)
	},
	decode: func(text string) (d ShutdownDelay, valid bool) {
		var waitedMs, atMs int64
		valid = scan(text, "%d %d %d %d", &d.Epoch, &waitedMs, &atMs, &d.Awaited)
		d.Waited = time.Duration(waitedMs) * time.Millisecond
		d.At = time.UnixMilli(atMs)
		return d, valid
	},
}
