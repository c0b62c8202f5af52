package main

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// progress prints a line per second, beginning after one second. It serves one goroutine.
type progress struct {
	to    io.Writer
	shown time.Time
}

func newProgress(to io.Writer) *progress { return &progress{to, time.Now()} }

func (p *progress) show(format string, args ...any) {
	if time.Since(p.shown) >= time.Second {
		p.shown = time.Now()
		fmt.Fprintf(p.to, format+"\n", args...)
	}
}

// during prints a step and its seconds until done is called. It is for steps that do not know how
// far they are. Nothing else may print meanwhile.
func (p *progress) during(step string) (done func()) {
	ended := make(chan struct{})
	var printing sync.WaitGroup
	printing.Go(func() {
		for seconds := 1; ; seconds++ {
			select {
			case <-time.After(time.Second):
				p.show("%s: %d s", step, seconds)
			case <-ended:
				return
			}
		}
	})
	return func() {
		close(ended)
		printing.Wait()
	}
}
