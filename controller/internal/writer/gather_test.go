package writer

import "testing"

func TestBatchesGatherWhileOthersAreInFlight(t *testing.T) {
	for _, c := range []struct {
		name     string
		inFlight []int // operations of each flight
		waiting  int
		starts   bool
	}{
		{"the first batch starts at once", nil, 1, true},
		{"two clients do not wait for each other", []int{1}, 1, true},
		{"a lone client waits beside a large batch", []int{30}, 1, false},
		{"a batch as large as the others starts", []int{10, 10}, 20, true},
		{"a smaller one waits", []int{10, 10}, 17, false},
		{"steps of large operations are pipelined", []int{1, 1, 1}, 1, true},
		{"the limit holds", []int{1, 1, 1, 1}, 1000, false},
	} {
		w := &Writer{}
		for _, n := range c.inFlight {
			w.flights = append(w.flights, &flight{operations: make([]*Operation, n)})
		}
		if got := w.batchMayStart(c.waiting); got != c.starts {
			t.Errorf("%s: with %v in flight and %d waiting, it starts: %v", c.name, c.inFlight, c.waiting, got)
		}
	}
}
