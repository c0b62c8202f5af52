package source

// The syntax of properties accepts any text as a path. This file finds the paths that are read differently than they look, with
// which a node would begin an empty cluster in another directory, and works out the line that was meant.

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"yakt/controller/configs"
	"yakt/records/properties"
	"yakt/records/text/shell"
)

// fileEndings has the endings of the keys that name a file. Such a key may have any prefix.
var fileEndings = []string{"ssl.keystore.location", "ssl.truststore.location", "yakt.broker.client.config"}

// DirKeys has the keys that name the data directory. The first one that is set counts.
var DirKeys = []string{"metadata.log.dir", "log.dirs", "log.dir"}

func isFileKey(key string) bool {
	return slices.ContainsFunc(fileEndings, func(ending string) bool { return strings.HasSuffix(key, ending) })
}

func isPathKey(key string) bool { return isFileKey(key) || slices.Contains(DirKeys, key) }

// A MisreadPath is a path, or a list of them, that is not read as it looks.
type MisreadPath struct {
	// Meant is the value that its author has probably meant.
	Meant string
	// IsAmbiguous says that the value has no damage, but has one reading in ISO 8859-1 and another in UTF-8.
	IsAmbiguous bool
	// Err names the causes and the line to write instead.
	Err error
}

var (
	// trailingComment matches a comment after a blank, or in the place of the value.
	trailingComment = regexp.MustCompile(`(^[#＃]|[\s\p{Zs}]([#＃]|//)).*`)
	// backslashSequence matches an escape sequence that makes sense in a path, or else a single backslash.
	backslashSequence = regexp.MustCompile(`\\(u[[:xdigit:]]{4}|[\\ :=#!/,])?`)
)

const quotes = `"'“”‘’`

// MisreadPath returns nil if the value is read as the path that it looks like.
func (v Value) MisreadPath() *MisreadPath {
	if _, err := v.MistypedKey(); err != nil {
		return nil // The damage is not in the path.
	}

	var causes []string
	written := asUTF8(v.written)
	isUTF8 := written != v.written

	if trailingComment.MatchString(written) {
		causes = append(causes, "the comment is read as a part of the path")
		written = trailingComment.ReplaceAllString(written, "")
	}
	isUTF8 = isUTF8 && outsideASCII.MatchString(written)

	if slices.Contains(backslashSequence.FindAllString(written, -1), `\`) {
		causes = append(causes, "single backslashes are read as escapes, and vanish from the path")
		written = withSlashes(written)
	}

	parsed, err := properties.Parse([]byte("path="+written), properties.UTF8)
	if err != nil {
		return nil
	}
	meant := configs.Trim(parsed[0].Value)

	if visible := trimEntries(meant, isInvisible); visible != meant {
		causes = append(causes, "the path begins or ends with an invisible character, such as a no-break space")
		meant = visible
	}
	if isQuote := func(r rune) bool { return strings.ContainsRune(quotes, r) }; strings.IndexFunc(meant, isQuote) == 0 {
		causes = append(causes, "the quotes are read as a part of the path")
		meant = trimEntries(meant, isQuote)
	}

	switch {
	case len(causes) > 0:
		err := fmt.Errorf("%v: %s: %s; %s", v.Origin, v.Key, strings.Join(causes, ", and "), v.AdviceToWrite(meant))
		return &MisreadPath{Meant: meant, Err: err}
	case isUTF8:
		err := fmt.Errorf("%v: %s: the path is in UTF-8, but Kafka reads it as ISO 8859-1; for the path as it looks, %s; for Kafka's reading, %s",
			v.Origin, v.Key, v.AdviceToWrite(meant), v.AdviceToWrite(v.Text))
		return &MisreadPath{Meant: meant, IsAmbiguous: true, Err: err}
	}
	return nil
}

// withSlashes turns the backslashes of a path for Windows into slashes, which work there too. It keeps the other escape sequences.
func withSlashes(written string) string {
	return backslashSequence.ReplaceAllStringFunc(written, func(sequence string) string {
		if strings.Trim(sequence, `\`) == "" {
			return strings.Repeat("/", len(sequence))
		}
		return sequence
	})
}

func isInvisible(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }

// trimEntries removes some characters around each entry of a list. It judges an entry in UTF-8 by that reading, because in
// ISO 8859-1 the last byte of an à is a no-break space.
func trimEntries(list string, isStray func(rune) bool) string {
	entries := strings.Split(list, ",")
	for i, entry := range entries {
		seen := asUTF8(configs.Trim(entry))
		if trimmed := strings.TrimFunc(seen, isStray); trimmed != seen {
			entries[i] = trimmed
		}
	}
	return strings.Join(entries, ",")
}

// AdviceToWrite returns the advice to give the key another path, with the text to paste at the value's origin.
func (v Value) AdviceToWrite(path string) string {
	// With an equals sign, the path may have swallowed the line of a password.
	if path == "" || strings.Contains(path, "=") {
		return `write only the path, with \uXXXX for each character outside ASCII` + v.Origin.quotingAdvice()
	}

	escaped := properties.Escape(path, "#")
	switch {
	case v.Origin.Kind == Override:
		return "write --override " + shell.Word(v.Key+"="+path)
	case v.Origin.Kind == Variable && shell.Word(escaped) != escaped:
		return fmt.Sprintf("write %s=%s (the quotes are for a shell)", v.Origin.Name, shell.Word(escaped))
	case v.Origin.Kind == Variable:
		return fmt.Sprintf("write %s=%s", v.Origin.Name, escaped)
	}
	return fmt.Sprintf("write %s=%s", v.Key, escaped)
}

// CheckFiles returns an error for each file that does not exist because its path is misread. ignored has the keys without an effect.
func (l *List) CheckFiles(ignored []string) error {
	var problems []error
	for _, v := range l.Values() {
		if !isFileKey(v.Key) || slices.Contains(ignored, v.Key) {
			continue
		}
		misread := v.MisreadPath()
		if misread == nil {
			continue
		}
		if _, err := os.Stat(v.Text); err != nil {
			problems = append(problems, misread.Err)
		}
	}
	return errors.Join(problems...)
}
