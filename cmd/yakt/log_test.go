package main

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestRepeatedWarningsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		logger := newLogger(&out, "info", "text")
		for range 100 {
			logger.With("peer", 1).Warn("bad request")
			logger.Info("topic created")
		}
		logger.Warn("disk nearly full")
		got := out.String()
		if strings.Count(got, "bad request") != 10 || strings.Count(got, "topic created") != 100 {
			t.Errorf("logged %s", got)
		}
		if !strings.Contains(got, "disk nearly full") {
			t.Error("one warning has suppressed another")
		}
		out.Reset()
		time.Sleep(time.Second)
		logger.Warn("bad request")
		logger.Warn("bad request")
		if got := out.String(); strings.Count(got, "\n") != 1 || !strings.HasSuffix(got, "dropped=90\n") {
			t.Errorf("logged %s a second later", got)
		}
	})
}
