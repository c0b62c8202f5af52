// Package escape keeps the text of others from acting on a terminal. Names and messages can come from any client or
// node, and a control character in one could move the cursor or forge a line.
package escape

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Text returns a text for one line of a terminal. Control characters, characters that
// reorder or hide text, and invalid bytes become escapes such as \n and \x1b.
func Text(text string) string {
	if isPrintableASCII(text) {
		return text
	}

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

// isPrintableASCII reports whether a text needs no escape, as most do, without decoding it.
func isPrintableASCII(text string) bool {
	for i := range len(text) {
		if text[i] < ' ' || text[i] >= asciiDelete {
			return false
		}
	}
	return true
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

// asciiDelete is the control character DEL. encoding/json escapes all control characters below it, but not this one.
const asciiDelete = unicode.MaxASCII

// JSON escapes the same characters as Text in encoded JSON. It uses JSON's notation, so a parser still reads the same
// value. The control characters below DEL stay: outside strings they lay out the JSON. The result may be the argument.
func JSON(encoded []byte) []byte {
	// Most texts are plain ASCII, and need no copy.
	mayNeedEscapes := slices.ContainsFunc(encoded, func(b byte) bool { return b >= asciiDelete })
	if !mayNeedEscapes {
		return encoded
	}

	var safe []byte
	for _, r := range string(encoded) {
		if r < asciiDelete || unicode.IsGraphic(r) {
			safe = utf8.AppendRune(safe, r)
			continue
		}
		// An escape of JSON is one unit of UTF-16, so some characters need two.
		for _, unit := range utf16.AppendRune(nil, r) {
			safe = fmt.Appendf(safe, `\u%04x`, unit)
		}
	}
	return safe
}
