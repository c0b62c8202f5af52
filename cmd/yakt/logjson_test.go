package main

import (
	"errors"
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
