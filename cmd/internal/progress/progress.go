// Package progress tells the operator how far a long command is.
package progress

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// Reporter prints a line per second, beginning after one second. It serves one goroutine.
type Reporter struct {
	to    io.Writer
	shown time.Time
}

// New returns a Reporter that prints to a writer.
func New(to io.Writer) *Reporter { return &Reporter{to, time.Now()} }

// Show prints a line, unless the last one is less than a second old.
func (p *Reporter) Show(format string, args ...any) {
	if time.Since(p.shown) >= time.Second {
		p.shown = time.Now()
		fmt.Fprintf(p.to, format+"\n", args...)
	}
}

// Offset shows how far a step is in a log. A log may reach beyond the end that was known.
func (p *Reporter) Offset(done string, at, end int64) {
	p.Show("%s up to offset %d of %d", done, at, max(at, end))
}

// During prints a step and its seconds until done is called. It is for steps that do not know how
// far they are. Nothing else may print meanwhile.
func (p *Reporter) During(step string) (done func()) {
	ended := make(chan struct{})
	var printing sync.WaitGroup
	printing.Go(func() {
		for seconds := 1; ; seconds++ {
			select {
			case <-time.After(time.Second):
				p.Show("%s: %d s", step, seconds)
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
