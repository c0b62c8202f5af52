package writer

import (
	"testing"

	"yakt/controller/internal/writer/fair"
)

// TestNewWorkWakesTheRunLoop prevents work that waits for the next tick.
func TestNewWorkWakesTheRunLoop(t *testing.T) {
	for name, add := range map[string]func(*Writer){
		"an event":  func(w *Writer) { w.Post(func() {}) },
		"a request": func(w *Writer) { w.Submit(new(Operation)) },
		"a task":    func(w *Writer) { w.Schedule(new(Operation)) },
	} {
		w := newWriter()
		add(w)
		add(w) // A second signal must not block.
		if len(w.Woken()) != 1 {
			t.Errorf("%s does not wake the run loop", name)
		}
	}
}

// TestRequestWithoutAPlaceInTheQueueIsRefused prevents a client that never gets a response.
func TestRequestWithoutAPlaceInTheQueueIsRefused(t *testing.T) {
	w := newWriter()
	for range fair.Capacity {
		w.Submit(new(Operation))
	}
	op := track(nil)
	w.Submit(&op.Operation)
	if !op.failed() || op.outcomes[0].Refusal() != errOverloaded {
		t.Errorf("the outcomes are %v", op.outcomes)
	}
}
