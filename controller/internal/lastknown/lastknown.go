// Package lastknown stores which brokers may be in the last known ELR of a partition.
//
// In KIP-966, the last known ELR has the replicas that left the ISR or the ELR through an unclean restart, since the
// partition last had min.insync.replicas in sync. The metadata no longer vouches for their logs, but after a crash of all
// replicas one of them may have the only copy of acknowledged records. So unclean recovery waits for them (decision 38).
//
// The field LastKnownElr of a partition cannot hold that set, because Apache's controller and older releases expect only the
// last leader there. This package stores a superset instead, with one mark for each broker. Package plan sets and clears the
// marks. They are configs beside the balancer's goals, which brokers and other controllers keep and ignore:
//
//	key     yakt.balance.policy.recovery.restarted.BROKER
//	value   true
package lastknown

import (
	"strconv"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/collections"
	"yakt/controller/internal/ownstate"
	"yakt/records"
)

// prefix begins the key of each mark.
const prefix = ownstate.RecoveryPrefix + "restarted."

// Marked returns the brokers that have a mark in an image. They need not be registered.
func Marked(img *image.Image) (brokers map[int32]bool) {
	for key := range img.Configs(image.ConfigBroker, ownstate.Resource) {
		suffix, isMark := strings.CutPrefix(key, prefix)
		if !isMark {
			continue
		}
		if id, err := strconv.ParseInt(suffix, 10, 32); err == nil {
			collections.Put(&brokers, int32(id), true)
		}
	}
	return brokers
}

// Mark returns the record that marks a broker.
func Mark(broker int32) *records.Config { return record(broker, new("true")) }

// Unmark returns the record that clears the mark of a broker.
func Unmark(broker int32) *records.Config { return record(broker, nil) }

func record(broker int32, value *string) *records.Config {
	key := prefix + strconv.Itoa(int(broker))
	return ownstate.Record(key, value)
}
