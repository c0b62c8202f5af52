package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	_ "yakt/integration/harness/testenv"
)

type greet struct {
	Format
	err error
}

type greeting struct {
	Name string `json:"name"`
}

func (g greeting) Text(w io.Writer) { fmt.Fprintln(w, "hello", g.Name) }

func (g greet) Run(_ context.Context, screen io.Writer) (Result, error) {
	fmt.Fprintln(screen, "working")
	return greeting{"world"}, g.err
}

func TestJSONKeepsProgressOffStandardOutput(t *testing.T) {
	failure := errors.New("not ready")
	for _, test := range []struct {
		command        greet
		stdout, stderr string
	}{
		{greet{}, "working\nhello world\n", ""},
		{greet{err: failure}, "working\nhello world\n", ""},
		{greet{Format{JSON: true}, failure}, "{\n  \"name\": \"world\"\n}\n", "working\n"},
	} {
		var stdout, stderr strings.Builder
		err := Execute(t.Context(), test.command, &stdout, &stderr, Verbatim)
		if !errors.Is(err, test.command.err) || stdout.String() != test.stdout || stderr.String() != test.stderr {
			t.Errorf("%+v prints %q and %q, %v", test.command, &stdout, &stderr, err)
		}
	}
}

// greetByName has a result that prints its name without escaping it.
type greetByName string

func (greetByName) wantsJSON() bool { return false }

func (name greetByName) Run(context.Context, io.Writer) (Result, error) {
	return greeting{string(name)}, nil
}

func TestResultCannotActOnTheTerminal(t *testing.T) {
	var out strings.Builder
	err := Execute(t.Context(), greetByName("a\x1b[2J\r\nZoë"), &out, io.Discard, Verbatim)
	if want := "hello a\\x1b[2J\\r\nZoë\n"; err != nil || out.String() != want {
		t.Errorf("got %q, %v, want %q", out.String(), err, want)
	}
}
