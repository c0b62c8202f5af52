// Package cli has what all commands share. A command returns a Result, and Execute prints it as
// text or JSON. The packages below have the commands, one package for each group.
package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"unicode"
)

// A Command is a struct with the flags and arguments of a subcommand, in the tags of kong.
type Command interface {
	// Run does the work, and reports on screen what the operator must know meanwhile. It may return
	// a result, an error, both or neither.
	Run(ctx context.Context, screen io.Writer) (Result, error)
}

// A Result is what a command has found or done. Its JSON is that of encoding/json.
type Result interface {
	// Text writes the result for people. The writer keeps its first error for Execute.
	Text(w io.Writer)
}

// A Stream is a result that writes itself piece by piece, as text or as JSON.
type Stream func(stdout io.Writer) error

// Text implements Result. Execute calls the function instead.
func (Stream) Text(io.Writer) {}

// Exit is an error that sets the exit code. Without Err, the result has said everything.
type Exit struct {
	Code int
	Err  error
}

func (e Exit) Error() string {
	if e.Err == nil {
		return ""
	}
	return e.Err.Error()
}

func (e Exit) Unwrap() error { return e.Err }

// Format gives a command the flag --json.
type Format struct {
	JSON bool `help:"Print the result as JSON. Progress then goes to standard error."`
}

func (f Format) wantsJSON() bool { return f.JSON }

// Execute runs a command and prints its result.
func Execute(ctx context.Context, c Command, stdout, stderr io.Writer) error {
	format, _ := c.(interface{ wantsJSON() bool })
	asJSON := format != nil && format.wantsJSON()
	screen := stdout
	if asJSON {
		screen = stderr
	}
	result, err := c.Run(ctx, screen)
	if stream, ok := result.(Stream); ok {
		return errors.Join(err, stream(stdout))
	}
	switch {
	case result == nil:
		return err
	case asJSON:
		return errors.Join(err, WriteJSON(stdout, result, "  "))
	}
	text := bufio.NewWriter(stdout)
	result.Text(text)
	return errors.Join(err, text.Flush())
}

// List joins names for a sentence.
func List(names []string) string { return cmp.Or(strings.Join(names, ", "), "none") }

// Entries returns the entries of a list on the command line, which commas or spaces separate.
func Entries(args ...string) []string {
	return strings.FieldsFunc(strings.Join(args, ","), func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
}

// Decimal reads a number on the command line that fits into so many bits. A leading zero never means octal.
func Decimal(text string, bits int) (int64, error) {
	return strconv.ParseInt(strings.TrimSpace(text), 10, bits)
}

// Amount returns "1 broker" or "2 brokers".
func Amount(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// IsDevice reports whether a stream is a terminal, or another device that holds no data.
func IsDevice(stream io.Writer) bool {
	file, _ := stream.(*os.File)
	info, err := file.Stat() // it fails without a file
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}
