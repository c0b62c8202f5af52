// Package sleep is time.Sleep for code that has a context. It is below records only so that every layer may import it.
package sleep

import (
	"context"
	"time"
)

// For waits for a duration. It returns false if ctx ends first.
func For(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
