package link

import (
	"slices"
	"sync"
)

// A connLimit bounds the accepted connections whose purpose is not known yet. When it is full, it closes the oldest
// one and admits the new one. Clients that connect and stay silent therefore cannot keep controllers out. A real
// controller is done long before its connection is the oldest.
type connLimit struct {
	capacity int

	mu sync.Mutex
	// slots has the admitted connections, oldest first.
	slots []*connSlot
}

// A connSlot is the place of one connection in a connLimit.
type connSlot struct {
	// evict closes the connection.
	evict func()
}

// enter admits a connection. evict must close it. The caller calls leave, once or more, when the
// connection has ended or needs no limit any more.
func (l *connLimit) enter(evict func()) (leave func()) {
	slot := &connSlot{evict: evict}

	l.mu.Lock()
	var oldest *connSlot
	if len(l.slots) >= l.capacity {
		oldest = l.slots[0]
		l.slots = slices.Delete(l.slots, 0, 1)
	}
	l.slots = append(l.slots, slot)
	l.mu.Unlock()

	if oldest != nil {
		oldest.evict()
	}
	return func() { l.release(slot) }
}

// release frees a slot, unless that has happened already.
func (l *connLimit) release(slot *connSlot) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.slots = slices.DeleteFunc(l.slots, func(other *connSlot) bool { return other == slot })
}
