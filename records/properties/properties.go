// Package properties reads files as java.util.Properties does. Beyond that it skips a byte order
// mark, reads UTF-16, and refuses files that cannot be meant as properties.
package properties

import (
	"bytes"
	"encoding/binary"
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

// maxFileSize is far above any real file, and keeps a wrong one from filling the memory.
const maxFileSize = 1 << 20

// Property is one assignment. If a key occurs twice, the later one counts.
type Property struct {
	Key, Value string
	Line       int // on which the key begins, from 1
}

// Encoding tells which characters the bytes above 127 stand for. A file in UTF-16 needs none.
type Encoding int

const (
	// Latin1 is ISO 8859-1, in which Kafka reads the files of servers and tools.
	Latin1 Encoding = iota
	// UTF8 reads each invalid byte as U+FFFD.
	UTF8
)

// ReadFile returns the content of a file or a pipe of at most 1 MiB. Its errors name the path.
func ReadFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.IsDir() {
		return nil, &fs.PathError{Op: "read", Path: path, Err: errors.New("this is a directory; name a file")}
	}
	content, err := io.ReadAll(io.LimitReader(f, maxFileSize+1))
	if err == nil && len(content) > maxFileSize {
		return nil, &fs.PathError{Op: "read", Path: path, Err: errTooLarge}
	}
	return content, err
}

var errTooLarge = errors.New("the file is larger than 1 MiB, too large for settings; check its name")

// Parse returns the properties in their order. An error names each line with a mistake, but quotes
// no value, because that may be a password.
func Parse(content []byte, encoding Encoding) ([]Property, error) {
	if len(content) > maxFileSize {
		return nil, errTooLarge
	}
	text, err := decode(content, encoding)
	if err != nil {
		return nil, err
	}
	var all []Property
	var problems []error
	controls := 0
	for _, l := range logicalLines(text) {
		key, value := splitKeyValue(l.text)
		if controls += countControlChars(key); controls > maxControlChars {
			return nil, fmt.Errorf("line %d has binary data or another encoding; "+
				"use a text file in ISO 8859-1, UTF-8 or UTF-16", l.number)
		}
		key, keyOK := unescape(key)
		value, valueOK := unescape(value)
		if !keyOK || !valueOK {
			problems = append(problems, fmt.Errorf(
				`line %d: \u is not followed by four hex digits; write a backslash as \\`, l.number))
		}
		all = append(all, Property{key, value, l.number})
	}
	if len(problems) > 0 {
		return nil, errors.Join(problems...)
	}
	return all, nil
}

// maxControlChars is how many control characters the keys of a text file may have by accident.
const maxControlChars = 3

func countControlChars(key string) (n int) {
	for _, c := range []byte(key) {
		if c < ' ' && c != '\t' && c != '\f' {
			n++
		}
	}
	return n
}

// decode returns the characters of a file.
func decode(content []byte, encoding Encoding) (string, error) {
	if order := utf16Order(content); order != nil {
		return decodeUTF16(content, order)
	}
	content = bytes.TrimPrefix(content, []byte("\uFEFF"))
	if unpadded := bytes.TrimRight(content, "\x00"); bytes.HasSuffix(unpadded, []byte("\n")) {
		content = unpadded // to Java, the padding is one more unknown key
	}
	if encoding == UTF8 {
		return string(bytes.Runes(content)), nil
	}
	text := make([]byte, 0, len(content))
	for _, c := range content {
		text = utf8.AppendRune(text, rune(c))
	}
	return string(text), nil
}

// utf16Order recognizes UTF-16 by its byte order mark, or by four ASCII characters at its start. It
// returns nil for anything else.
func utf16Order(content []byte) binary.ByteOrder {
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		ascii := 0
		for i := 0; i < 8 && i+1 < len(content); i += 2 {
			switch unit := order.Uint16(content[i:]); {
			case i == 0 && unit == 0xFEFF:
				return order
			case unit >= '\t' && unit < utf8.RuneSelf:
				ascii++
			}
		}
		if ascii == 4 {
			return order
		}
	}
	return nil
}

// decodeUTF16 refuses a file to which another program has appended single bytes. Their keys would
// turn into other characters, and so have no effect.
func decodeUTF16(content []byte, order binary.ByteOrder) (string, error) {
	units := make([]uint16, len(content)/2)
	for i := range units {
		units[i] = order.Uint16(content[2*i:])
	}
	text := strings.TrimPrefix(string(utf16.Decode(units)), "\uFEFF")
	last := text[strings.LastIndexAny(text, "\r\n")+1:]
	appended := last != "" && !strings.ContainsFunc(last, func(r rune) bool { return r < utf8.RuneSelf })
	if len(content)%2 != 0 || appended {
		return "", errors.New("the file begins in UTF-16 and ends in another encoding; save all of it as UTF-8")
	}
	return text, nil
}

// blanks are the characters that Java skips around a key.
const blanks = " \t\f"

type logicalLine struct {
	text   string
	number int
}

// logicalLines drops comments and blank lines, and joins a line that ends in a backslash with the
// next one.
func logicalLines(text string) (all []logicalLine) {
	var joined strings.Builder
	first := 0
	for number := 1; text != ""; number++ {
		end := strings.IndexAny(text, "\r\n")
		if end < 0 {
			end = len(text)
		}
		part, isLast := strings.TrimLeft(text[:end], blanks), len(text)-end <= 1
		if strings.HasPrefix(text[end:], "\r\n") {
			end++
		}
		text = text[min(end+1, len(text)):]
		if joined.Len() == 0 {
			if part == "" || part[0] == '#' || part[0] == '!' {
				continue
			}
			first = number
		}
		continues := (len(part)-len(strings.TrimRight(part, `\`)))%2 == 1
		if continues {
			part = part[:len(part)-1]
		}
		joined.WriteString(part)
		if !continues || isLast {
			all = append(all, logicalLine{joined.String(), first})
			joined.Reset()
		}
	}
	if joined.Len() > 0 {
		all = append(all, logicalLine{joined.String(), first})
	}
	return all
}

// splitKeyValue cuts a line at its first =, : or blank without a backslash.
func splitKeyValue(line string) (key, value string) {
	for i := 0; i < len(line); i++ {
		if line[i] == '\\' {
			i++
		} else if strings.IndexByte("=:"+blanks, line[i]) >= 0 {
			value = strings.TrimLeft(line[i:], blanks)
			if value != "" && (value[0] == '=' || value[0] == ':') {
				value = strings.TrimLeft(value[1:], blanks)
			}
			return line[:i], value
		}
	}
	return line, ""
}

var escapes = map[rune]rune{'t': '\t', 'n': '\n', 'r': '\r', 'f': '\f'}

// unescape replaces the backslashes of a key or value, which never ends in a single one. Half a
// surrogate pair becomes a question mark, as it does when Java sends it.
func unescape(text string) (_ string, ok bool) {
	if !strings.Contains(text, `\`) {
		return text, true
	}
	in := []rune(text)
	out := make([]rune, 0, len(in))
	for i := 0; i < len(in); i++ {
		r := in[i]
		if r == '\\' {
			i++
			if r = in[i]; r == 'u' {
				unit, err := strconv.ParseUint(string(in[i+1:min(i+5, len(in))]), 16, 16)
				if i += 4; err != nil || i >= len(in) {
					return "", false
				}
				r = rune(unit)
			} else if control, ok := escapes[r]; ok {
				r = control
			}
		}
		if n := len(out); n > 0 && utf16.DecodeRune(out[n-1], r) != utf8.RuneError {
			r, out = utf16.DecodeRune(out[n-1], r), out[:n-1]
		}
		out = append(out, r)
	}
	for i, r := range out {
		if utf16.IsSurrogate(r) {
			out[i] = '?'
		}
	}
	return string(out), true
}
