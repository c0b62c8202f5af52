package properties

// This file turns the bytes of a properties file into characters. The caller chooses between ISO 8859-1 and UTF-8.
// Unlike Java, this also skips a byte order mark, and recognizes UTF-16 by the first bytes.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Encoding tells which characters the bytes above 127 stand for. A file in UTF-16 needs none.
type Encoding int

const (
	// Latin1 is ISO 8859-1, in which Kafka reads the files of servers and tools.
	Latin1 Encoding = iota
	// UTF8 reads each invalid byte as U+FFFD.
	UTF8
)

const (
	// byteOrderMark is the character with which some editors begin a file in UTF-8 or UTF-16.
	byteOrderMark = '\uFEFF'
	// codeUnitSize is the size in bytes of a code unit of UTF-16. Most characters take one unit.
	codeUnitSize = 2
	// asciiUnitsForUTF16 is the number of ASCII characters at its start by which a file without a byte order mark is
	// recognized as UTF-16. In the other encodings, every second one of these bytes would be a NUL character.
	asciiUnitsForUTF16 = 4
)

// DecodeText returns the text in a file of any format: without a byte order mark, and in UTF-8 if the file is in UTF-16.
// Other bytes stay as they are, even if they are not valid UTF-8.
func DecodeText(content []byte) (string, error) {
	if order, isUTF16 := byteOrderOf(content); isUTF16 {
		return decodeUTF16(content, order)
	}
	content = bytes.TrimPrefix(content, []byte(string(byteOrderMark)))
	return string(trimPadding(content)), nil
}

// decode returns the characters of a properties file.
func decode(content []byte, encoding Encoding) (string, error) {
	text, err := DecodeText(content)
	if _, isUTF16 := byteOrderOf(content); isUTF16 {
		return text, err
	}
	if encoding == UTF8 {
		// The conversion to runes replaces each invalid byte.
		return string([]rune(text)), nil
	}
	return decodeLatin1([]byte(text)), nil
}

// byteOrderOf returns the byte order of a file in UTF-16. It returns false for any other file.
func byteOrderOf(content []byte) (_ binary.ByteOrder, isUTF16 bool) {
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		if beginsInUTF16(content, order) {
			return order, true
		}
	}
	return nil, false
}

// trimPadding removes NUL bytes after the last line break. To Java they are just one more unknown key, so they must
// not make Parse refuse the file as binary data.
func trimPadding(content []byte) []byte {
	unpadded := bytes.TrimRight(content, "\x00")
	if bytes.HasSuffix(unpadded, []byte("\n")) {
		return unpadded
	}
	return content
}

// decodeLatin1 returns the characters of a file in ISO 8859-1, where each byte is the number of its character.
func decodeLatin1(content []byte) string {
	text := make([]byte, 0, len(content))
	for _, b := range content {
		text = utf8.AppendRune(text, rune(b))
	}
	return string(text)
}

// beginsInUTF16 reports whether a file begins with a byte order mark, or with four ASCII characters, in UTF-16 of this
// byte order.
func beginsInUTF16(content []byte, order binary.ByteOrder) bool {
	if len(content) >= codeUnitSize && order.Uint16(content) == byteOrderMark {
		return true
	}

	if len(content) < asciiUnitsForUTF16*codeUnitSize {
		return false
	}
	for i := range asciiUnitsForUTF16 {
		unit := order.Uint16(content[i*codeUnitSize:])
		isASCIIText := unit >= '\t' && unit < utf8.RuneSelf // No character below the tab occurs in a text.
		if !isASCIIText {
			return false
		}
	}
	return true
}

// decodeUTF16 returns the characters of a file in UTF-16. It refuses a file to which another program has appended
// lines in single bytes. Their keys would turn into other characters, and so have no effect.
func decodeUTF16(content []byte, order binary.ByteOrder) (string, error) {
	units := make([]uint16, len(content)/codeUnitSize)
	for i := range units {
		units[i] = order.Uint16(content[i*codeUnitSize:])
	}
	text := string(utf16.Decode(units))
	text = strings.TrimPrefix(text, string(byteOrderMark))

	endsInHalfUnit := len(content)%codeUnitSize != 0
	if endsInHalfUnit || endsInMisreadBytes(text) {
		return "", errors.New("the file begins in UTF-16 and ends in another encoding; save all of it as UTF-8")
	}
	return text, nil
}

// endsInMisreadBytes reports whether the last line of a text has characters, but none of ASCII. That is what text in
// single bytes becomes if it is read as UTF-16: each pair of bytes makes one character far beyond ASCII.
func endsInMisreadBytes(text string) bool {
	lastLineStart := strings.LastIndexAny(text, lineBreaks) + 1
	lastLine := text[lastLineStart:]
	hasASCII := strings.ContainsFunc(lastLine, func(r rune) bool { return r < utf8.RuneSelf })
	return lastLine != "" && !hasASCII
}
