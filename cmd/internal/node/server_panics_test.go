package node

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestPanicIsShownForAnHourAfterTheLastOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPanicRecorder(slog.New(slog.DiscardHandler), true)
		if p.recent() != "" {
			t.Errorf("before any panic: %q", p.recent())
		}

		p.record("Metadata", "User:a", "host", "bug")
		time.Sleep(45 * time.Minute)
		p.record("CreateTopics", "User:a", "host", "bug")
		time.Sleep(45 * time.Minute)
		if !strings.Contains(p.recent(), "CreateTopics") {
			t.Errorf("45 minutes after a panic: %q", p.recent())
		}

		time.Sleep(15 * time.Minute)
		if p.recent() != "" || p.total() != 2 {
			t.Errorf("an hour after the last of 2 panics: %q, total %d", p.recent(), p.total())
		}
	})
}

func TestRepeatedPanicsAreAllCountedButNotAllLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		p := newPanicRecorder(slog.New(slog.NewTextHandler(&log, nil)), true)

		for range 1000 {
			p.record("Metadata", "User:a", "host", "bug")
		}

		logged := strings.Count(log.String(), `level=ERROR msg="request panicked"`)
		if logged != stacksAtOnce || p.total() != 1000 {
			t.Errorf("%d of 1000 panics are logged, and %d counted", logged, p.total())
		}
	})
}
