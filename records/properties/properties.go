// Package properties reads files as java.util.Properties does. Beyond that it follows a byte order
// mark of UTF-8 or UTF-16, and refuses files that cannot be meant as properties.
package properties

// Kafka reads its settings and meta.properties with that class, so YAKt must find the same keys and values in such
// a file. Parse has four steps:
//
//  1. decode, in encoding.go, turns the bytes into characters.
//  2. logicalLines drops comments, and joins a line that ends in a backslash with the next one.
//  3. splitKeyValue cuts each logical line into its key and its value.
//  4. unescape replaces the escape sequences in both, such as \n and \u00e4.

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

const (
	// maxFileSize is far above any real file, and keeps a wrong one from filling the memory.
	maxFileSize = 1 << 20
	// maxControlChars is how many control characters the keys of a text file may have by accident. A file with more
	// is refused, because its keys would not be the ones that were meant.
	maxControlChars = 3

	// blanks are the characters that Java skips around a key.
	blanks = " \t\f"
	// separators are the characters that can stand between a key and its value, besides blanks.
	separators = "=:"
	// lineBreaks are the characters that end a line, alone or as the pair \r\n.
	lineBreaks = "\r\n"
)

// errTooLarge is the error for content of more than maxFileSize bytes.
var errTooLarge = errors.New("the file is larger than 1 MiB, too large for settings; check its name")

// Property is one assignment. If a key occurs twice, the later one counts.
type Property struct {
	Key   string
	Value string
	// Line is the number of the line on which the key begins, counted from 1.
	Line int
	// Written is the value with its escape sequences still in it.
	Written string
}

// ReadFile returns the content of a file or a pipe of at most 1 MiB. Its errors name the path.
func ReadFile(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	info, err := file.Stat()
	if err == nil && info.IsDir() {
		return nil, &fs.PathError{Op: "read", Path: path, Err: errors.New("this is a directory; name a file")}
	}

	// A pipe has no size in advance. So one more byte than allowed is read, which shows that there are too many.
	content, err := io.ReadAll(io.LimitReader(file, maxFileSize+1))
	if err == nil && len(content) > maxFileSize {
		return nil, &fs.PathError{Op: "read", Path: path, Err: errTooLarge}
	}
	return content, err
}

// ReadText is ReadFile followed by DecodeText.
func ReadText(path string) (string, error) {
	content, err := ReadFile(path)
	if err != nil {
		return "", err
	}
	text, err := DecodeText(content)
	if err != nil {
		return "", &fs.PathError{Op: "read", Path: path, Err: err}
	}
	return text, nil
}

// Parse returns the properties in their order. An error names each line with a mistake, but quotes
// no value, because that may be a password.
func Parse(content []byte, encoding Encoding) ([]Property, error) {
	if len(content) > maxFileSize {
		return nil, errTooLarge
	}
	text, err := decode(content, encoding.decoder())
	if err != nil {
		return nil, err
	}
	if isUTF16(content) && endsWithoutASCII(text) {
		return nil, errMixedEncodings
	}

	var properties []Property
	var problems []error
	controlChars := 0
	for _, line := range logicalLines(text) {
		rawKey, rawValue := splitKeyValue(line.text)

		controlChars += countControlChars(rawKey)
		if controlChars > maxControlChars {
			return nil, fmt.Errorf("line %d has binary data or another encoding, such as UTF-16 without a byte order mark; "+
				"use a text file in ISO 8859-1 or UTF-8", line.number)
		}

		key, keyOK := unescape(rawKey)
		value, valueOK := unescape(rawValue)
		if !keyOK || !valueOK {
			problems = append(problems, fmt.Errorf(
				`line %d: \u is not followed by four hex digits; write a backslash as \\`, line.number))
		}
		properties = append(properties, Property{Key: key, Value: value, Line: line.number, Written: rawValue})
	}

	if len(problems) > 0 {
		return nil, errors.Join(problems...)
	}
	return properties, nil
}

// countControlChars returns the number of control characters in a key, without those that are blanks.
func countControlChars(key string) int {
	count := 0
	for _, c := range []byte(key) {
		if c < ' ' && c != '\t' && c != '\f' {
			count++
		}
	}
	return count
}

// A logicalLine is the text of one property, which can span several lines of the file.
type logicalLine struct {
	// text has no line breaks, and none of the backslashes that continue a line.
	text string
	// number is the number of its first line in the file, counted from 1.
	number int
}

// logicalLines drops comments and blank lines, and joins a line that ends in a backslash with the
// next one.
func logicalLines(text string) []logicalLine {
	var lines []logicalLine
	// joined has the parts of the logical line so far, and firstNumber is the line on which it begins.
	var joined strings.Builder
	firstNumber := 0

	for number := 1; text != ""; number++ {
		line, lineBreak, rest := cutLine(text)
		text = rest
		line = strings.TrimLeft(line, blanks)

		// A line that continues another one is never a comment.
		if joined.Len() == 0 {
			if isBlankOrComment(line) {
				continue
			}
			firstNumber = number
		}

		part, continues := cutContinuation(line)
		joined.WriteString(part)

		// The last line of the text has nothing to continue with, so it completes its logical line. If that is
		// just a backslash, it becomes an empty property, unless the text ends in \r\n. So that ending is left to
		// the code below the loop, which drops an empty line.
		endsText := rest == "" && lineBreak != "\r\n"
		if !continues || endsText {
			lines = append(lines, logicalLine{text: joined.String(), number: firstNumber})
			joined.Reset()
		}
	}

	if joined.Len() > 0 {
		lines = append(lines, logicalLine{text: joined.String(), number: firstNumber})
	}
	return lines
}

// cutLine splits a text into its first line, the line break after that, and the rest. The last line can lack a break.
func cutLine(text string) (line, lineBreak, rest string) {
	end := strings.IndexAny(text, lineBreaks)
	if end < 0 {
		return text, "", ""
	}

	next := end + 1
	if strings.HasPrefix(text[end:], "\r\n") {
		next++
	}
	return text[:end], text[end:next], text[next:]
}

// isBlankOrComment reports whether a line has no property. Its leading blanks must have been removed.
func isBlankOrComment(line string) bool {
	return line == "" || line[0] == '#' || line[0] == '!'
}

// cutContinuation reports whether a line ends in a backslash that continues it, and returns the line without that.
func cutContinuation(line string) (part string, continues bool) {
	// Two backslashes stand for a literal one, so only an odd number continues the line.
	backslashes := len(line) - len(strings.TrimRight(line, `\`))
	if backslashes%2 == 0 {
		return line, false
	}
	return line[:len(line)-1], true
}

// splitKeyValue cuts a logical line at its first =, : or blank that has no backslash before it.
func splitKeyValue(line string) (key, value string) {
	for i := 0; i < len(line); i++ {
		if line[i] == '\\' {
			i++ // The character after a backslash belongs to the key.
			continue
		}

		endsKey := strings.IndexByte(separators+blanks, line[i]) >= 0
		if endsKey {
			return line[:i], trimSeparator(line[i:])
		}
	}
	return line, ""
}

// trimSeparator removes what stands between a key and its value: blanks, with at most one = or : among them.
func trimSeparator(afterKey string) string {
	value := strings.TrimLeft(afterKey, blanks)
	hasSeparator := value != "" && strings.IndexByte(separators, value[0]) >= 0
	if hasSeparator {
		value = strings.TrimLeft(value[1:], blanks)
	}
	return value
}

// unescape replaces the escape sequences in a key or a value. It returns false for a \u without four hex digits. The
// text must not end in a single backslash, which logicalLines ensures.
func unescape(text string) (unescaped string, ok bool) {
	if !strings.Contains(text, `\`) {
		return text, true
	}

	rest := []rune(text)
	result := make([]rune, 0, len(rest))
	for len(rest) > 0 {
		r, length, valid := firstCharacter(rest)
		if !valid {
			return "", false
		}
		result = appendJoiningSurrogates(result, r)
		rest = rest[length:]
	}

	// Half a surrogate pair becomes a question mark, as it does when Java sends it.
	for i, r := range result {
		if utf16.IsSurrogate(r) {
			result[i] = '?'
		}
	}
	return string(result), true
}

// controlEscapes has the letters that stand for a control character after a backslash.
var controlEscapes = map[rune]rune{'t': '\t', 'n': '\n', 'r': '\r', 'f': '\f'}

const (
	// escapeLength is the length of a backslash and the character after it.
	escapeLength = 2
	// unicodeEscapeLength is the length of \u and its four hex digits.
	unicodeEscapeLength = escapeLength + 4
)

// firstCharacter returns the character with which a text begins, literally or as an escape sequence, and how much
// of the text it takes. It returns false for a \u without four hex digits.
func firstCharacter(text []rune) (r rune, length int, ok bool) {
	if text[0] != '\\' {
		return text[0], 1, true
	}

	escaped := text[1]
	if escaped == 'u' {
		if len(text) < unicodeEscapeLength {
			return 0, 0, false
		}
		hexDigits := string(text[escapeLength:unicodeEscapeLength])
		codeUnit, err := strconv.ParseUint(hexDigits, 16, 16)
		if err != nil {
			return 0, 0, false
		}
		return rune(codeUnit), unicodeEscapeLength, true
	}

	if control, ok := controlEscapes[escaped]; ok {
		return control, escapeLength, true
	}
	// Any other character after a backslash stands for itself.
	return escaped, escapeLength, true
}

// appendJoiningSurrogates appends r to a text. Java writes a character above U+FFFF as two \u sequences, a surrogate
// pair. If r completes one, that character replaces the first half instead.
func appendJoiningSurrogates(text []rune, r rune) []rune {
	if len(text) > 0 {
		last := len(text) - 1
		joined := utf16.DecodeRune(text[last], r)
		if joined != utf8.RuneError {
			text[last] = joined
			return text
		}
	}
	return append(text, r)
}

// Escape returns a key or a value in printable ASCII, which reads the same in any encoding. special has further characters
// that get a backslash.
func Escape(text, special string) string {
	var escaped strings.Builder
	for _, unit := range utf16.Encode([]rune(text)) {
		switch char := rune(unit); {
		case char < ' ' || char > '~':
			fmt.Fprintf(&escaped, `\u%04x`, unit)
		case char == '\\' || strings.ContainsRune(special, char):
			escaped.WriteString(`\` + string(char))
		default:
			escaped.WriteRune(char)
		}
	}
	return escaped.String()
}
