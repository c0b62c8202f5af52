// Package escape keeps the text of others from acting on a terminal. Names and messages can come from any client or
// node, and a control character in one could move the cursor or forge a line.
package escape

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Text returns a text for one line of a terminal. Control characters, characters that
// reorder or hide text, and invalid bytes become escapes such as \n and \x1b.
func Text(text string) string {
	var safe strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		character := text[:size]
		text = text[size:]

		// An invalid byte decodes as the replacement character, which is graphic. A real one has three bytes.
		invalidByte := r == utf8.RuneError && size == 1
		if unicode.IsGraphic(r) && !invalidByte {
			safe.WriteString(character)
		} else {
			quoted := strconv.QuoteToASCII(character)
			safe.WriteString(strings.Trim(quoted, `"`))
		}
	}
	return safe.String()
}

// Lines is Text for a text of several lines. It keeps the line breaks, so a value that must not begin a line of its
// own needs Text first. Escaping a text a second time does not change it.
func Lines(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = Text(line)
	}
	return strings.Join(lines, "\n")
}
