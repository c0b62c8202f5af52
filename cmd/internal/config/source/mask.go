package source

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// minSecret is the length from which a secret is hidden in any message. A shorter one, such as a
// node id, is only hidden next to its key, since it would match too much else.
const minSecret = 6

// Mask returns an error in which references stand for the text that providers have returned. The
// code that checks values can therefore quote them without knowing their origin.
func (l *List) Mask(err error) error {
	if err == nil {
		return nil
	}
	type secret struct{ key, reference, text string }
	var secrets []secret
	for _, v := range l.values {
		for _, s := range v.resolved {
			for _, text := range spellings(s.text) {
				if strings.Contains(err.Error(), text) {
					secrets = append(secrets, secret{v.Key, s.reference, text})
				}
			}
		}
	}
	if len(secrets) == 0 {
		return err
	}
	slices.SortFunc(secrets, func(a, b secret) int {
		return cmp.Or(cmp.Compare(len(b.text), len(a.text)), cmp.Compare(a.key, b.key))
	})
	var out strings.Builder
	for line := range strings.Lines(err.Error()) {
		for at := 0; at < len(line); {
			i := slices.IndexFunc(secrets, func(s secret) bool {
				return strings.HasPrefix(line[at:], s.text) && (len(s.text) >= minSecret ||
					strings.Contains(line, s.key) && isWord(line[:at], line[at+len(s.text):]))
			})
			if i < 0 {
				out.WriteByte(line[at])
				at++
				continue
			}
			out.WriteString("[value of " + secrets[i].reference + "]")
			at += len(secrets[i].text)
		}
	}
	return errors.New(out.String())
}

// spellings returns the forms in which a message may have a text or an entry of it.
func spellings(text string) (all []string) {
	parts := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(",;\r\n", r) })
	for _, part := range append(parts, text) {
		if part = trim(part); part != "" {
			quoted := strconv.Quote(part)
			all = append(all, part, quoted[1:len(quoted)-1], strings.ToUpper(part), strings.ToLower(part))
		}
	}
	return all
}

// isWord reports whether the text between before and after is not a part of a longer word, of a key
// or of the file and line that a message begins with.
func isWord(before, after string) bool {
	left, _ := utf8.DecodeLastRuneInString(before)
	right, _ := utf8.DecodeRuneInString(after)
	inWord := func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) || r == '.' }
	return !inWord(left) && !inWord(right) && (left != ':' || right != ':')
}
