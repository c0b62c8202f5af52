// Package progress tells the operator how far a long command is.
package progress

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// Reporter prints at most one line per second. It prints nothing in the first second, so a quick command stays
// silent. Only one goroutine may use it at a time.
type Reporter struct {
	to io.Writer
	// lastShown is when the last line was printed. Before the first line, it is when the Reporter was created.
	lastShown time.Time
}

// New returns a Reporter that prints to a writer.
func New(to io.Writer) *Reporter { return &Reporter{to: to, lastShown: time.Now()} }

// Show prints a line, unless the last one is less than a second old.
func (r *Reporter) Show(format string, args ...any) {
	if time.Since(r.lastShown) < time.Second {
		return
	}
	r.lastShown = time.Now()
	fmt.Fprintf(r.to, format+"\n", args...)
}

// Offset shows how far a step has come in a log. done says what the step has done, such as "copied".
func (r *Reporter) Offset(done string, at, end int64) {
	end = max(end, at) // A log may reach beyond the end that was known.
	r.Show("%s up to offset %d of %d", done, at, end)
}

// Size formats a number of bytes for a line of progress. Its unit keeps a small amount from appearing as nothing.
func Size(bytes int64) string {
	const kib, mib = 1 << 10, 1 << 20
	switch {
	case bytes >= mib:
		return fmt.Sprintf("%.1f MiB", float64(bytes)/mib)
	case bytes >= kib:
		return fmt.Sprintf("%d KiB", bytes/kib)
	}
	return fmt.Sprintf("%d B", bytes)
}

// During prints a step and its seconds until done is called. It is for steps that do not know how
// far they are. It prints from a goroutine of its own, so nothing else may print until done has returned.
func (r *Reporter) During(step string) (done func()) {
	ended := make(chan struct{})
	var printing sync.WaitGroup
	printing.Go(func() { r.countSeconds(step, ended) })

	return func() {
		close(ended)
		printing.Wait()
	}
}

// countSeconds shows each second how long a step has taken, until ended is closed.
func (r *Reporter) countSeconds(step string, ended <-chan struct{}) {
	for seconds := 1; ; seconds++ {
		select {
		case <-time.After(time.Second):
			r.Show("%s: %d s", step, seconds)
		case <-ended:
			return
		}
	}
}
