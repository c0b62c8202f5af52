package liveness

import (
	"testing"
	"time"

	"yakt/controller/internal/writer"
)

// TestPauseExtendsNoSessionBeyondNow has a long round of the writer. Two brokers sent heartbeats
// before it, and one of them also during it.
func TestPauseExtendsNoSessionBeyondNow(t *testing.T) {
	const pause = 12 * time.Second
	const timeout = 9 * time.Second
	s := New(Config{SessionTimeout: timeout})
	began := time.UnixMilli(0)
	s.ensureSession(1, 1).lastContact = began
	s.ensureSession(2, 1).lastContact = began.Add(pause - time.Second)
	now := began.Add(pause)
	s.extendSessions(pause, now)
	for id := int32(1); id <= 2; id++ {
		if !s.Alive(id, 1, now.Add(timeout-1)) || s.Alive(id, 1, now.Add(timeout)) {
			t.Errorf("the session of broker %d does not end one timeout after the pause", id)
		}
	}
}

// TestRequestsWithUnknownIDsLeaveNoRecord has a stranger whose heartbeats wait for the writer.
func TestRequestsWithUnknownIDsLeaveNoRecord(t *testing.T) {
	s := New(Config{})
	first, second := s.Hold(7, 1, func(writer.Outcome) {}), s.Hold(7, 1, func(writer.Outcome) {})
	if first(writer.Outcome{}); len(s.brokers) != 1 {
		t.Error("the end of one operation releases the other")
	}
	if second(writer.Outcome{}); len(s.brokers) != 0 {
		t.Errorf("%d records remain", len(s.brokers))
	}
}
