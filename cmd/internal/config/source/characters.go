package source

// Kafka reads properties as ISO 8859-1, and knows only the separators of ASCII. YAKt reads them in the same way. This file
// warns where that is probably not what the author has meant.

import (
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
)

// warnOfCharacters adds a warning for each mistyped line, and for each value in UTF-8. paths.go has the rules for paths.
func (l *List) warnOfCharacters() {
	for _, v := range l.Values() {
		if _, err := v.MistypedKey(); err != nil {
			l.warn("%v", err)
		} else if asUTF8(v.written) != v.written && !isPathKey(v.Key) {
			// The value may be a password, which works as long as each program misreads it alike.
			l.warn(`%v: %s is in UTF-8, but is read as ISO 8859-1, as in Kafka, so an ä counts as Ã¤; if another program `+
				`must get the same text, write each such character as \uXXXX, such as \u00e4 for ä%s`, v.Origin, v.Key, v.Origin.quotingAdvice())
		}
	}
}

// quotingAdvice ends the advice to write a backslash, which a shell would remove.
func (o Origin) quotingAdvice() string {
	if o.Kind == Variable {
		return ", and put the value in single quotes in a shell"
	}
	return ""
}

// asUTF8 returns the text that was meant if UTF-8 has been read as ISO 8859-1, such as ä for Ã¤. Any other text stays as it is.
func asUTF8(text string) string {
	content, err := charmap.ISO8859_1.NewEncoder().String(text)
	if err != nil || !utf8.ValidString(content) {
		return text
	}
	return content
}

var (
	outsideASCII = regexp.MustCompile(`[^[:ascii:]]`)
	// leadingKey matches a key after invisible characters, such as the indentation of a web page. Its group is the key.
	leadingKey = regexp.MustCompile(`^[\p{Zs}\p{Cf}]*([\w.-]*)`)
	// leadingWideSeparator matches the = and the : of East Asian input methods at the start of a value.
	leadingWideSeparator = regexp.MustCompile(`^[＝：]`)
)

// MistypedKey returns an error if a character outside ASCII stands in a key or for its separator, and the key that seems to be meant.
// The error quotes nothing else of the line, because the value has become a part of the key and may be a password.
func (v Value) MistypedKey() (meant string, _ error) {
	key := asUTF8(v.Key)
	stray := outsideASCII.FindString(key)
	if stray == "" {
		stray = leadingWideSeparator.FindString(asUTF8(v.written))
	}
	if stray == "" {
		return "", nil
	}

	meant = leadingKey.FindStringSubmatch(key)[1]
	subject := "the line"
	if strings.Contains(meant, ".") {
		subject = "the line of " + meant
	}
	character, _ := utf8.DecodeRuneInString(stray)
	return meant, fmt.Errorf("%v: %s is not read as a setting, because of the character %#U; type the key and its = again in ASCII",
		v.Origin, subject, character)
}
