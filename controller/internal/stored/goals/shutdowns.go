package goals

// This file stores the controlled shutdowns that the policy max.shutdown.delay holds back, so that a failover does not
// restart their time. Package liveness decides on the delays, and package plan writes them.

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/stored/ownstate"
	"yakt/records"
)

// shutdownPrefix begins the whole key of a delay. It stands among the policies, where older releases ignore unknown keys.
const shutdownPrefix = prefix + policyPrefix + "shutdown."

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
func (d ShutdownDelay) Record(broker int32) records.Record {
	value := fmt.Sprint(d.Epoch, d.Waited.Milliseconds(), d.At.UnixMilli(), d.Awaited)
	return record(shutdownKey(broker), value, true)
}

// ShutdownDelayOf returns the stored delay of a broker's present process, if it has one.
func ShutdownDelayOf(img *image.Image, b *image.Broker) (ShutdownDelay, bool) {
	value, stored := img.Config(image.ConfigBroker, ownstate.Resource, shutdownKey(b.ID))
	if !stored {
		return ShutdownDelay{}, false
	}
	delay, ok := decodeShutdownDelay(value)
	return delay, ok && delay.Epoch == b.Epoch
}

// ForgetShutdownDelay returns the record that deletes the delay of any process of a broker, or nothing if none is stored.
func ForgetShutdownDelay(img *image.Image, broker int32) []records.Record {
	if _, stored := img.Config(image.ConfigBroker, ownstate.Resource, shutdownKey(broker)); !stored {
		return nil
	}
	return []records.Record{record(shutdownKey(broker), "", false)}
}

// BeginsShutdownDelay returns the broker and the delay of a record, if it is the first to store that delay. before is the
// image without the record.
func BeginsShutdownDelay(before *image.Image, r *records.Config) (broker int32, _ ShutdownDelay, ok bool) {
	id, isDelay := strings.CutPrefix(r.Name, shutdownPrefix)
	if !isDelay || r.Value == nil || !scan(id, "%d", &broker) {
		return 0, ShutdownDelay{}, false
	}

	delay, ok := decodeShutdownDelay(*r.Value)
	earlierValue, _ := before.Config(image.ConfigBroker, ownstate.Resource, r.Name)
	earlier, hasEarlier := decodeShutdownDelay(earlierValue)
	continues := hasEarlier && earlier.Epoch == delay.Epoch
	return broker, delay, ok && !continues
}

func shutdownKey(broker int32) string { return shutdownPrefix + strconv.Itoa(int(broker)) }

func decodeShutdownDelay(value string) (d ShutdownDelay, ok bool) {
	var waitedMs, atMs int64
	ok = scan(value, "%d %d %d %d", &d.Epoch, &waitedMs, &atMs, &d.Awaited)
	d.Waited = time.Duration(waitedMs) * time.Millisecond
	d.At = time.UnixMilli(atMs)
	return d, ok
}
