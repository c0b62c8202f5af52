package main

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"
)

type masked struct{ Password string }

func (masked) String() string { return "[hidden]" }

func TestJSONLogHasTheValuesOfTheTextLog(t *testing.T) {
	var out strings.Builder
	newLogger(&out, "info", jsonFormat).Warn("event", "node", 1, "took", time.Second, "user", masked{"secret"},
		"err", errors.New("two\n\"lines\""))
	const want = `"level":"WARN","msg":"event","node":1,"took":"1s","user":"[hidden]","err":"two\n\"lines\""}` + "\n"
	if !strings.HasSuffix(out.String(), want) {
		t.Errorf("got %s, want %s", out.String(), want)
	}
}

func TestJSONLogEscapesWhatActsOnATerminal(t *testing.T) {
	var log strings.Builder
	slog.New(newHandler(&log, jsonFormat, slog.LevelInfo)).Info("refused", "client", "süd\u009b\u202e")
	if !strings.Contains(log.String(), `"client":"süd\u009b\u202e"`) {
		t.Errorf("%q", log.String())
	}
}
