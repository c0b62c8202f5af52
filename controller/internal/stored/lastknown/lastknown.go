// Package lastknown stores the facts about brokers that decide for whom an unclean recovery waits
// (docs/design/elections.md#unclean-recovery-elects-the-best-log).
//
// In KIP-966, the last known ELR has the replicas that left the ISR or the ELR through an unclean restart, since the
// partition last had min.insync.replicas in sync. The metadata no longer vouches for their logs, but after a crash of all
// replicas one of them may have the only copy of acknowledged records.
//
// The field LastKnownElr of a partition cannot hold that set, because Apache's controller and older releases expect only the
// last leader there. This package stores a superset instead, with marks on brokers. They are configs beside the balancer's
// goals, which brokers and other controllers keep and ignore:
//
//	yakt.balance.policy.recovery.restarted.BROKER   true
//	yakt.balance.policy.recovery.left.BROKER        the offset of the operation that has last renewed the mark
//	yakt.balance.policy.recovery.crashed.BROKER     true
package lastknown

import (
	"slices"
	"strconv"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/stored/ownstate"
	"yakt/records"
	"yakt/records/collections"
)

// Kind is the fact that a mark stores.
type Kind int32

const (
	// Restarted says that the broker may be in the last known ELR of a partition.
	Restarted Kind = iota
	// Left says that the broker has lately left an ISR for which no last known ELR is kept, or did so just before an outage.
	Left
	// Crashed says that the broker has restarted uncleanly as the last member of an ISR, and has kept its place there.
	Crashed
)

// names has the part of a key that stands for each Kind.
var names = []string{Restarted: "restarted", Left: "left", Crashed: "crashed"}

// Set returns the record that marks a broker.
func (k Kind) Set(broker int32) *records.Config { return ownstate.Record(k.key(broker), new("true")) }

// Clear returns the record that deletes the mark of a broker.
func (k Kind) Clear(broker int32) *records.Config { return ownstate.Record(k.key(broker), nil) }

func (k Kind) key(broker int32) string {
	return ownstate.RecoveryPrefix + names[k] + "." + strconv.Itoa(int(broker))
}

type mark struct {
	kind   Kind
	broker int32
}

// Marks has the marks of an image, with their values. Their brokers need not be registered.
type Marks map[mark]string

// In returns the marks in an image.
func In(img *image.Image) Marks {
	var all map[mark]string
	for key, value := range ownstate.WithPrefix(img, ownstate.RecoveryPrefix) {
		name, number, _ := strings.Cut(key[len(ownstate.RecoveryPrefix):], ".")
		kind := slices.Index(names, name)
		if id, err := strconv.ParseInt(number, 10, 32); err == nil && kind >= 0 {
			collections.Put(&all, mark{Kind(kind), int32(id)}, value)
		}
	}
	return all
}

// Has reports whether a broker has a mark.
func (all Marks) Has(kind Kind, broker int32) bool {
	_, found := all[mark{kind, broker}]
	return found
}

// Brokers returns the brokers that have a mark of some kind, in ascending order.
func (all Marks) Brokers(kind Kind) (ids []int32) {
	for m := range all {
		if m.kind == kind {
			ids = append(ids, m.broker)
		}
	}
	slices.Sort(ids)
	return ids
}

// Departure is a mark of the kind Left. It differs from each earlier one of its broker.
type Departure struct {
	Broker int32
	offset string
}

// MarkDeparture returns the record that sets or renews that mark, in the operation at an offset.
func MarkDeparture(broker int32, offset int64) *records.Config {
	return ownstate.Record(Left.key(broker), new(strconv.FormatInt(offset, 10)))
}

// Departures returns the marks of the kind Left, in the order of their brokers.
func (all Marks) Departures() (departures []Departure) {
	for _, id := range all.Brokers(Left) {
		departures = append(departures, Departure{Broker: id, offset: all[mark{Left, id}]})
	}
	return departures
}
