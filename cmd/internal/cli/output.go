package cli

// This file has the helpers with which commands print. Much of what they print was chosen by others, such as client ids
// and the names of racks. Control characters in such a text could act on the operator's terminal, or hide a part of
// the output. So Line and WriteJSON escape them.

import (
	"fmt"
	"io"
	"os"
	"reflect"
	"strings"

	"yakt/records/text/escape"
)

// Line formats and writes a line. It escapes each argument whose type is a kind of string, but not the format.
func Line(w io.Writer, format string, args ...any) {
	for i, arg := range args {
		value := reflect.ValueOf(arg)
		if value.Kind() == reflect.String {
			args[i] = escape.Text(value.String())
		}
	}
	fmt.Fprintf(w, format+"\n", args...)
}

// List joins names for a sentence. It returns "none" for an empty list.
func List(names []string) string {
	joined := strings.Join(names, ", ")
	if joined == "" {
		return "none"
	}
	return joined
}

// IsDevice reports whether a stream is a terminal, or another device that holds no data.
func IsDevice(stream io.Writer) bool {
	if screen, isScreen := stream.(completingWriter); isScreen {
		stream = screen.to
	}
	file, isFile := stream.(*os.File)
	if !isFile {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// WriteJSON writes a value and a line break. Without an indent, that is one line. It escapes the
// same characters as escape.Text, some of which encoding/json leaves to the terminal.
func WriteJSON(w io.Writer, value any, indent string) error {
	return Completer(Verbatim).WriteJSON(w, value, indent)
}

// SafeJSON is a writer for encoded JSON. It applies escape.JSON, so each write must have whole characters.
type SafeJSON struct{ To io.Writer }

// Write implements io.Writer.
func (s SafeJSON) Write(text []byte) (int, error) {
	if _, err := s.To.Write(escape.JSON(text)); err != nil {
		return 0, err
	}
	return len(text), nil
}
