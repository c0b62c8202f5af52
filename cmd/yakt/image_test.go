package main

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestCommandsOfOtherImagesStartTheServer(t *testing.T) {
	for command, want := range map[string]string{
		"": "", "/etc/kafka/docker/run": "", "yakt quorum status": "quorum status", "-d run.sh": "-d run.sh",
	} {
		if got, err := imageArgs(strings.Fields(command)); err != nil || !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%q: got %q, %v", command, got, err)
		}
	}
	for _, command := range []string{"bash -c x", "/bin/sh", "/opt/kafka/bin/kafka-server-start.sh x"} {
		if _, err := imageArgs(strings.Fields(command)); err == nil || !strings.Contains(err.Error(), "no shell") {
			t.Errorf("%q: %v", command, err)
		}
	}
}

func TestExampleInAnErrorCanBePasted(t *testing.T) {
	var out strings.Builder
	printError(&out, "yakt", errors.New("one\ntwo:\n\n  services:\n\nend"))
	if want := "yakt: one\nyakt: two:\n\n  services:\n\nend\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func TestErrorIsEscapedAfterAnEmptyLine(t *testing.T) {
	var out strings.Builder
	printError(&out, "yakt", errors.New("refused\n\n\x1b[2J\nend"))
	if want := "yakt: refused\n\n\\x1b[2J\nend\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}
