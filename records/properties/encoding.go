package properties

// This file turns the bytes of a text file into characters. Unlike in Java, a byte order mark overrides the encoding
// that the caller expects, because editors on Windows write one.

import (
	"bytes"
	"errors"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Encoding tells which characters the bytes above 127 stand for, in a file without a byte order mark.
type Encoding int

const (
	// Latin1 is ISO 8859-1, in which Kafka reads the files of servers and tools.
	Latin1 Encoding = iota
	// UTF8 reads an invalid sequence as U+FFFD.
	UTF8
)

func (e Encoding) decoder() transform.Transformer {
	if e == UTF8 {
		return unicode.UTF8.NewDecoder()
	}
	return charmap.ISO8859_1.NewDecoder()
}

// DecodeText returns the text in a file of any format: without a byte order mark, and in UTF-8 if the mark is that of
// UTF-16. Other bytes stay as they are, even if they are not valid UTF-8.
func DecodeText(content []byte) (string, error) {
	// Read as UTF-8, such a file would give a password with a NUL beside each character, which nobody can type.
	firstUnit := content[:min(len(content), 2)]
	if bytes.Contains(firstUnit, []byte{0}) {
		return "", errors.New("the file has binary data, or is UTF-16 without a byte order mark; save it as UTF-8")
	}
	return decode(content, transform.Nop)
}

// errMixedEncodings is for a file in UTF-16 to which a program such as echo has appended single bytes.
var errMixedEncodings = errors.New("the file begins in UTF-16 and ends in another encoding; save all of it as UTF-8")

// decode returns the characters of a file. withoutMark decodes one that has no byte order mark.
func decode(content []byte, withoutMark transform.Transformer) (string, error) {
	if isUTF16(content) && len(content)%2 != 0 {
		return "", errMixedEncodings
	}
	decoded, _, err := transform.Bytes(unicode.BOMOverride(withoutMark), content)
	return trimPadding(string(decoded)), err
}

func isUTF16(content []byte) bool {
	return bytes.HasPrefix(content, []byte("\xff\xfe")) || bytes.HasPrefix(content, []byte("\xfe\xff"))
}

// endsWithoutASCII reports whether the last line of a text can be neither a property nor a comment. In UTF-16, each pair of
// appended bytes decodes as one character far beyond ASCII, so a line such as ssl.client.auth=required would have no effect.
func endsWithoutASCII(text string) bool {
	lastLine := text[strings.LastIndexAny(text, lineBreaks)+1:]
	return lastLine != "" && !strings.ContainsFunc(lastLine, func(r rune) bool { return r < utf8.RuneSelf })
}

// trimPadding removes NUL characters after the last line break. To Java they are just one more unknown key, so they must
// not make Parse refuse the file as binary data.
func trimPadding(text string) string {
	unpadded := strings.TrimRight(text, "\x00")
	if strings.HasSuffix(unpadded, "\n") {
		return unpadded
	}
	return text
}
