package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"yakt/cmd/internal/escape"
)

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
