package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
)

// TestStalledReaderBlocksNoLine would deadlock if a line waited for the pipe.
func TestStalledReaderBlocksNoLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, pipe := io.Pipe()
		out := newOutput(pipe, pipe, "info", "text")
		const lines = 3 * maxUnwritten / 1000
		for i := range lines {
			out.logger.Info("event", "n", i, "text", strings.Repeat("x", 1000))
		}
		if err := out.end("text", io.EOF); !errors.As(err, new(loggedError)) {
			t.Errorf("main would print %v to the stalled reader", err)
		}

		read := make(chan []byte)
		go func() {
			text, _ := io.ReadAll(reader)
			read <- text
		}()
		if !out.flush() {
			t.Fatal("lines are left after the reader has resumed")
		}
		fmt.Fprintln(out.stdout, "banner")
		if err := out.end("text", io.EOF); err != io.EOF {
			t.Errorf("main does not print %v", err)
		}
		pipe.Close()
		text := string(<-read)
		kept, dropped := strings.Count(text, "msg=event"), out.dropped.Load()
		if dropped == 0 || uint64(kept)+dropped != lines || !strings.Contains(text, fmt.Sprintf(" n=%d ", kept-1)) {
			t.Errorf("of %d lines, the first %d are written and %d counted as dropped", lines, kept, dropped)
		}
		if end := text[len(text)-200:]; !strings.HasSuffix(end, fmt.Sprintf("lines=%d\nbanner\n", dropped)) {
			t.Errorf("the output ends with %q", end)
		}
	})
}
