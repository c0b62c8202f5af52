package liveness

import (
	"testing"

	"yakt/controller/internal/writer"
)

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
