// Package suspension stores to which broker processes the controllers send no more routine requests, because two of them
// are unanswered (docs/design/broker-liveness.md#one-gate-for-all-queries-to-a-broker). Without that, each new active
// controller would block two more request handlers.
//
// Package brokergate sets and clears the suspensions. They are configs beside the balancer's goals, which brokers, Apache's
// controller and older releases keep and ignore:
//
//	key     yakt.balance.policy.suspended.BROKER
//	value   the broker epoch
package suspension

import (
	"strconv"

	"yakt/controller/image"
	"yakt/controller/internal/stored/ownstate"
	"yakt/records"
	"yakt/records/collections"
)

// Epochs has the broker epoch of each stored suspension, by broker id.
type Epochs map[int32]int64

// Read returns the suspensions in an image, including those of processes that are no longer registered.
func Read(img *image.Image) Epochs {
	var marks map[int32]int64
	for key, value := range ownstate.WithPrefix(img, ownstate.SuspensionPrefix) {
		id, idErr := strconv.ParseInt(key[len(ownstate.SuspensionPrefix):], 10, 32)
		epoch, epochErr := strconv.ParseInt(value, 10, 64)
		if idErr == nil && epochErr == nil {
			collections.Put(&marks, int32(id), epoch)
		}
	}
	return marks
}

// Covers reports whether the registered process of a broker is suspended.
func (m Epochs) Covers(b *image.Broker) bool {
	epoch, marked := m[b.ID]
	return marked && epoch == b.Epoch
}

// Suspend returns the record that suspends the registered process of a broker.
func Suspend(b *image.Broker) *records.Config {
	return record(b.ID, new(strconv.FormatInt(b.Epoch, 10)))
}

// Resume returns the record that clears the suspension of a broker.
func Resume(broker int32) *records.Config { return record(broker, nil) }

func record(broker int32, value *string) *records.Config {
	return ownstate.Record(ownstate.SuspensionPrefix+strconv.Itoa(int(broker)), value)
}
