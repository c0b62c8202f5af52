// Package cli has what all commands share. A command returns a Result, and Execute prints it as
// text or JSON. The packages below have the commands, one package for each group.
package cli

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"yakt/cmd/internal/escape"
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

// WriteJSON writes a value and a line break. Without an indent, that is one line. It escapes the
// same characters as escape.Text, some of which encoding/json leaves to the terminal.
func WriteJSON(w io.Writer, value any, indent string) error {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetIndent("", indent)
	if err := encoder.Encode(value); err != nil {
		return err
	}
	_, err := io.WriteString(SafeJSON{w}, text.String())
	return err
}

// SafeJSON escapes the same characters as escape.Text in JSON. Each write must have whole characters.
type SafeJSON struct{ To io.Writer }

// Write implements io.Writer.
func (s SafeJSON) Write(text []byte) (int, error) {
	safe := make([]byte, 0, len(text))
	for _, r := range string(text) {
		if r < unicode.MaxASCII || unicode.IsGraphic(r) {
			safe = utf8.AppendRune(safe, r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			safe = fmt.Appendf(safe, `\u%04x`, unit)
		}
	}
	if _, err := s.To.Write(safe); err != nil {
		return 0, err
	}
	return len(text), nil
}

// Line writes a line. The texts among the arguments may come from strangers, so it escapes them.
func Line(w io.Writer, format string, args ...any) {
	for i, arg := range args {
		if text := reflect.ValueOf(arg); text.Kind() == reflect.String {
			args[i] = escape.Text(text.String())
		}
	}
	fmt.Fprintf(w, format+"\n", args...)
}
