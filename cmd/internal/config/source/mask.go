package source

// This file keeps the secrets from config providers out of errors. The code that checks a value can then quote it
// without knowing where it came from: afterwards, Mask turns each secret into "[value of ${provider:key}]".

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"yakt/controller/configs"
)

// minSecretLength is the length from which a secret is hidden wherever it appears. A shorter one, such as a node id,
// would match too much else. It is hidden only as a whole word, in a line that names its key.
const minSecretLength = 6

// secret is one spelling of a text that a provider has returned.
type secret struct {
	// key is the property whose value has the reference.
	key string
	// reference is what messages show instead of the text.
	reference string
	text      string
}

// Mask returns an error in which references stand for the text that providers have returned. If err has no such text,
// it is returned itself. Otherwise the result wraps nothing, because the wrapped errors would still have the secrets.
func (l *List) Mask(err error) error {
	if err == nil {
		return nil
	}

	message := err.Error()
	secrets := l.secretsIn(message)
	if len(secrets) == 0 {
		return err
	}

	var masked strings.Builder
	for line := range strings.Lines(message) {
		masked.WriteString(maskLine(line, secrets))
	}
	return errors.New(masked.String())
}

// secretsIn returns the secrets that occur anywhere in a message. The longest ones come first, so that a secret which
// begins with another one is hidden completely.
func (l *List) secretsIn(message string) []secret {
	var secrets []secret
	for _, v := range l.values {
		for _, s := range v.substitutions {
			for _, text := range spellings(s.text) {
				if strings.Contains(message, text) {
					secrets = append(secrets, secret{key: v.Key, reference: s.reference, text: text})
				}
			}
		}
	}

	slices.SortFunc(secrets, func(a, b secret) int {
		longestFirst := cmp.Compare(len(b.text), len(a.text))
		return cmp.Or(longestFirst, cmp.Compare(a.key, b.key))
	})
	return secrets
}

// spellings returns the forms in which a message may quote a text. It may have the whole text, or one entry of a list
// or one line. Each of these may be as it is, escaped by %q, or in upper or lower case.
func spellings(text string) []string {
	isSeparator := func(r rune) bool { return strings.ContainsRune(",;\r\n", r) }
	parts := append(strings.FieldsFunc(text, isSeparator), text)

	var all []string
	for _, part := range parts {
		part = configs.Trim(part)
		if part == "" {
			continue
		}

		quoted := strconv.Quote(part)
		escaped := quoted[1 : len(quoted)-1]
		all = append(all, part, escaped, strings.ToUpper(part), strings.ToLower(part))
	}
	return all
}

// maskLine replaces the secrets in one line, from left to right. At each position, the first secret that fits wins.
func maskLine(line string, secrets []secret) string {
	var masked strings.Builder
	position := 0
	for position < len(line) {
		i := slices.IndexFunc(secrets, func(s secret) bool { return s.mustHideAt(line, position) })
		if i < 0 {
			masked.WriteByte(line[position])
			position++
			continue
		}

		masked.WriteString("[value of " + secrets[i].reference + "]")
		position += len(secrets[i].text)
	}
	return masked.String()
}

// mustHideAt reports whether the secret begins at a position of a line, and has to be hidden there.
func (s secret) mustHideAt(line string, position int) bool {
	if !strings.HasPrefix(line[position:], s.text) {
		return false
	}
	if len(s.text) >= minSecretLength {
		return true
	}

	before := line[:position]
	after := line[position+len(s.text):]
	return strings.Contains(line, s.key) && standsAlone(before, after)
}

// standsAlone reports whether the text between before and after is a word of its own. It is not if it is a part of a
// longer word or of a key, or if it is the line number in the FILE:LINE: with which a message begins.
func standsAlone(before, after string) bool {
	left, _ := utf8.DecodeLastRuneInString(before)
	right, _ := utf8.DecodeRuneInString(after)

	continuesWord := func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) || r == '.' }
	if continuesWord(left) || continuesWord(right) {
		return false
	}

	isLineNumber := left == ':' && right == ':'
	return !isLineNumber
}
