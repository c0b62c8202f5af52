package shared

// This file keeps the lists of brokers for Metadata. There are only a few, for each of the node's listeners.

import (
	"sync"

	"yakt/controller/image"
	"yakt/controller/query"
)

// BrokerLists implements query.BrokerLists for the state of the brokers that was last put. The zero value is ready, and any
// goroutine may use it.
type BrokerLists struct {
	mu    sync.Mutex
	state image.BrokerState
	lists map[query.Viewpoint]*query.BrokerList
}

// Get implements query.BrokerLists.
func (b *BrokerLists) Get(state image.BrokerState, from query.Viewpoint) *query.BrokerList {
	b.mu.Lock()
	defer b.mu.Unlock()
	if state != b.state {
		return nil
	}
	return b.lists[from]
}

// Put implements query.BrokerLists.
func (b *BrokerLists) Put(state image.BrokerState, from query.Viewpoint, list *query.BrokerList) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if state != b.state || b.lists == nil {
		b.state = state
		b.lists = map[query.Viewpoint]*query.BrokerList{}
	}
	b.lists[from] = list
}
