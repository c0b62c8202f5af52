package survey

import (
	"context"
	"sync"
	"time"
)

// Shared lets concurrent requests share a survey, so that clients cannot flood the voters. The zero value is ready.
type Shared[Result any] struct {
	// running is held during a survey, and guards the other fields.
	running sync.Mutex
	// began is when the last complete survey began.
	began  time.Time
	result Result
}

// Get returns the result of a call of take that has not begun before this one. It fails only if ctx ends.
func (s *Shared[Result]) Get(ctx context.Context, take func(context.Context) Result) (Result, error) {
	askedAt := time.Now()
	s.running.Lock()
	defer s.running.Unlock()

	// Another request may have run a whole survey while this one waited for the lock.
	recentEnough := s.began.After(askedAt)
	if recentEnough || ctx.Err() != nil {
		return s.result, ctx.Err()
	}

	began := time.Now()
	result := take(ctx)

	// A survey that was cancelled takes healthy voters for silent, so no other request may get its result.
	if ctx.Err() == nil {
		s.began = began
		s.result = result
	}
	return s.result, ctx.Err()
}
