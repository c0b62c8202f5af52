package health

import (
	"maps"
	"slices"
)

// brokerTable has a value for each of some brokers. A scan looks brokers up several times for each replica, and with
// maps alone that would be most of its work. The zero value is empty.
type brokerTable[T any] struct {
	all map[int32]*T
	// recent has a slot for each value of the lowest byte of an id, with the broker that has used it last.
	recent [256]struct {
		broker int32
		value  *T
	}
}

// at returns the value of a broker, which the caller may change. It adds the zero value if the broker has none.
func (t *brokerTable[T]) at(broker int32) *T {
	slot := &t.recent[byte(broker)]
	if slot.broker == broker && slot.value != nil {
		return slot.value
	}

	if t.all == nil {
		t.all = map[int32]*T{}
	}
	slot.broker = broker
	slot.value = t.all[broker]
	if slot.value == nil {
		slot.value = new(T)
		t.all[broker] = slot.value
	}
	return slot.value
}

// ids returns the brokers that have a value, in order.
func (t *brokerTable[T]) ids() []int32 { return slices.Sorted(maps.Keys(t.all)) }
